//! Recognizes messages with a counter, such as a TTL. They may end at any time, however many copies of them there are.
//!
//! The evidence does not depend on which message caused which: a node has received a message, and without a timer or a client it
//! sends the same type with numbers that no message had before.

use rustc_hash::FxHashSet;

use super::trace::Trace;

/// The types and numbers that were recognized. They outlast a trace, because a later one may begin after their first copy.
#[derive(Default)]
pub(super) struct Counters(FxHashSet<(u64, u64)>);

impl Counters {
    /// Sets `has_counter` in all hops.
    pub fn mark(&mut self, trace: &mut Trace) {
        let (mut sent, mut received) = (FxHashSet::default(), FxHashSet::default());
        for hop in &mut trace.hops {
            let (kind, numbers) = (hop.content.kind, hop.content.numbers);
            let is_derived =
                hop.cause.is_some() && !hop.follows_request && received.contains(&(hop.src, kind));
            if sent.insert((kind, numbers)) && is_derived {
                self.0.insert((kind, numbers));
            }
            received.insert((hop.dest, kind));
            hop.has_counter = self.0.contains(&(kind, numbers));
        }
        self.0.retain(|known| sent.contains(known));
    }
}
