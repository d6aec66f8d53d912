//! Answers the calls of a new instance with the outcomes that an earlier instance got for the same calls.

use crate::guest::Failure;
use crate::node::calls::{CallKind, Calls};
use crate::node::event::Event;

/// Outcomes in the order of their arrival. Each is paired with the hash of its call's arguments, because call
/// IDs differ between instances.
#[derive(Clone, Default)]
pub(in crate::node) struct RecordedOutcomes(Vec<(u64, Result<String, Failure>)>);

impl RecordedOutcomes {
    pub fn push(&mut self, digest: u64, outcome: Result<&str, &Failure>) {
        self.0.push((digest, outcome.map(str::to_owned).map_err(Failure::clone)));
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The hash and the reply of each call that succeeded.
    pub fn successes(&self) -> impl Iterator<Item = (u64, &str)> {
        self.0.iter().filter_map(|(digest, outcome)| Some((*digest, outcome.as_deref().ok()?)))
    }

    /// Closes `call` with the oldest unused outcome of an equal call, and returns the event to deliver. If
    /// there is no such outcome, the call stays open.
    pub fn answer(&mut self, calls: &mut Calls, call: u64) -> Option<Event<'static>> {
        let (_, digest) = calls.get(call)?;
        let (_, outcome) = self.0.extract_if(.., |(recorded, _)| *recorded == digest).next()?;
        calls.withdraw(call);
        Some(Event::Reply { call, outcome: outcome.map(Into::into) })
    }

    /// Like [`RecordedOutcomes::answer`], but also completes a disk sync, which needs no recorded outcome.
    pub fn answer_or_sync(&mut self, calls: &mut Calls, call: u64) -> Option<Event<'static>> {
        let (CallKind::Sync, _) = calls.get(call)? else { return self.answer(calls, call) };
        calls.withdraw(call);
        Some(Event::Synced(call))
    }
}
