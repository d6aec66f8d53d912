//! The failure of a service call, in the released [`Fate`] of its request. That struct cannot gain a field. Only replies
//! have replicas, so a request holds its failure there, after a number that no replica has.

use crate::nemesis::CallFailure;
use crate::schedule::Fate;

const MARKER: usize = usize::MAX;

impl Fate {
    /// How the call fails, if the message is a request to a service.
    pub(crate) fn failure(&self) -> Option<CallFailure> {
        let [MARKER, place] = self.replicas[..] else { return None };
        CallFailure::ALL.get(place).copied()
    }

    pub(crate) fn set_failure(&mut self, failure: CallFailure) {
        self.replicas = vec![MARKER, failure as usize];
    }

    /// The replicas that `lww-kv` chooses, if the message is its reply.
    pub(crate) fn chosen_replicas(&self) -> &[usize] {
        if self.failure().is_some() { &[] } else { &self.replicas }
    }
}
