//! Converts between [`Decision`] and the released [`Entry`]. The released [`Fate`] cannot gain a field for
//! the failure of a service call. Only replies use `Fate::replicas`, so a request stores its failure there,
//! after a marker.

use crate::nemesis::CallFailure;
use crate::schedule::{Decision, Entry, Fate, Message, MessageFate};

/// The first element of `Fate::replicas` if it encodes a call failure. No replica has this index.
const MARKER: usize = usize::MAX;

impl Decision {
    pub(crate) fn into_released(self) -> Entry {
        match self {
            Decision::Message(name, fate) => Entry::Message(Message { name, fate: fate.into_released() }),
            Decision::Fault(fault) => Entry::Fault(fault.to_released()),
            Decision::Other(entry) => entry,
        }
    }
}

impl MessageFate {
    pub(crate) fn from_released(fate: &Fate) -> MessageFate {
        let &Fate { is_lost, latency_ms, again_ms, versions_back, ref replicas } = fate;
        let failure = match replicas[..] {
            [MARKER, index] => CallFailure::ALL.get(index).copied(),
            _ => None,
        };
        let replicas = if failure.is_some() { Vec::new() } else { replicas.clone() };
        MessageFate { is_lost, latency_ms, again_ms, versions_back, replicas, failure }
    }

    pub(crate) fn into_released(self) -> Fate {
        let MessageFate { is_lost, latency_ms, again_ms, versions_back, replicas, failure } = self;
        let replicas = failure.map_or(replicas, |failure| vec![MARKER, failure as usize]);
        Fate { is_lost, latency_ms, again_ms, versions_back, replicas }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_and_replicas_survive_the_released_type() {
        let late = MessageFate { latency_ms: Some(7), again_ms: Some(9), ..MessageFate::default() };
        let requests = CallFailure::ALL.map(|failure| MessageFate { failure: Some(failure), ..late.clone() });
        let reply = MessageFate { replicas: vec![0, 1], versions_back: 2, ..late };
        for fate in requests.into_iter().chain([reply]) {
            assert_eq!(MessageFate::from_released(&fate.clone().into_released()), fate);
        }
    }
}
