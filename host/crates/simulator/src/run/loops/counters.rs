//! Recognizes messages with a counter, such as a TTL. Such traffic may end at any time, however many copies
//! are in flight, so it is not reported as a loop.
//!
//! A counter is inferred when a node receives a message and, without a timer or a client request, sends the
//! same type with numbers that no earlier message had. This does not depend on exact causal links.

use rustc_hash::FxHashSet;

use super::trace::Trace;

/// The `(kind, numbers)` hashes of the messages known to carry a counter. They are kept between traces,
/// because a later trace may begin after a message's first copy.
#[derive(Default)]
pub(super) struct Counters(FxHashSet<(u64, u64)>);

impl Counters {
    /// Marks each message of the trace that appears to carry a counter, by setting its `has_counter`.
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
