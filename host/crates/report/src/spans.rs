//! Defines `spans.json`, which stores the duration of each fault, the nodes' lifecycle, and the client
//! operation that each message belongs to. Neither the history nor the message journal has this information.

use std::borrow::Cow;
use std::mem;
use std::sync::Arc;

use glomers_simulator::Run;
use glomers_simulator::journal::{MessageId, Note};
use glomers_simulator::lifecycle::Change;
use glomers_simulator::nemesis::Span;
use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};

/// The contents of `spans.json`.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct SpansFile<'r> {
    pub faults: Cow<'r, [Span]>,
    pub exchanges: Exchanges,
    #[serde(default, skip_serializing_if = "<[Note]>::is_empty")]
    pub notes: Cow<'r, [Note]>,
    /// `None` in a run of a release that did not record it.
    pub lifecycle: Option<Cow<'r, [Change]>>,
}

impl<'r> From<&'r Run> for SpansFile<'r> {
    fn from(run: &'r Run) -> SpansFile<'r> {
        let (faults, exchanges) = (Cow::Borrowed(&run.faults[..]), Exchanges(run.exchanges.clone()));
        let (notes, lifecycle) =
            (Cow::Borrowed(&run.journal.notes[..]), Some(Cow::Borrowed(&run.lifecycle[..])));
        SpansFile { faults, exchanges, notes, lifecycle }
    }
}

/// Maps messages to the client operations that they belong to. Each pair holds a message ID and the index of
/// the operation's invocation in the history. The pairs are sorted by message ID.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(try_from = "Steps")]
pub struct Exchanges(pub Arc<Vec<(MessageId, u32)>>);

/// The form in which `spans.json` stores [`Exchanges`]: parallel lists of message IDs and operation indices.
/// Both lists are delta-encoded to keep the file small.
#[derive(Deserialize)]
struct Steps {
    messages: Vec<i64>,
    operations: Vec<i64>,
}

impl Exchanges {
    /// Iterates over `(message ID, index)` pairs. `index` identifies the client operation that the message
    /// belongs to, as the position of the operation's invocation in the history.
    pub fn iter(&self) -> impl Iterator<Item = (MessageId, usize)> {
        self.0.iter().map(|(message, operation)| (*message, *operation as usize))
    }
}

impl Serialize for Exchanges {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut steps = serializer.serialize_struct("Steps", 2)?;
        steps.serialize_field("messages", &Column(&self.0, |(message, _)| message))?;
        steps.serialize_field("operations", &Column(&self.0, |(_, operation)| operation))?;
        steps.end()
    }
}

/// Serializes either the message IDs or the operation indices of a slice of pairs, as a delta-encoded list.
/// The function extracts the wanted element from each pair.
struct Column<'e>(&'e [(MessageId, u32)], fn((MessageId, u32)) -> u32);

impl Serialize for Column<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut before = 0;
        serializer.collect_seq(self.0.iter().map(|pair| {
            let number = i64::from((self.1)(*pair));
            number - mem::replace(&mut before, number)
        }))
    }
}

impl TryFrom<Steps> for Exchanges {
    type Error = &'static str;

    fn try_from(steps: Steps) -> Result<Exchanges, &'static str> {
        if steps.messages.len() != steps.operations.len() {
            return Err("`messages` and `operations` differ in length");
        }
        let pairs = prefix_sums(steps.messages).zip(prefix_sums(steps.operations));
        let pair = |(message, operation): (Option<i64>, Option<i64>)| {
            Some((MessageId::try_from(message?).ok()?, u32::try_from(operation?).ok()?))
        };
        let pairs: Option<Vec<_>> = pairs.map(pair).collect();
        pairs.map(|pairs| Exchanges(pairs.into())).ok_or("a message or operation number is out of range")
    }
}

/// Decodes a delta-encoded list. Yields `None` from the first overflow onwards.
fn prefix_sums(steps: Vec<i64>) -> impl Iterator<Item = Option<i64>> {
    let mut sum = Some(0i64);
    steps.into_iter().map(move |step| {
        sum = sum.and_then(|sum| sum.checked_add(step));
        sum
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exchanges_round_trip_through_delta_encoding() {
        let exchanges = Exchanges(vec![(1_000_000, 7), (1_000_001, 9), (1_000_005, 7)].into());
        let text = serde_json::to_string(&exchanges).unwrap();
        assert_eq!(text, r#"{"messages":[1000000,1,4],"operations":[7,2,-2]}"#);
        assert_eq!(serde_json::from_str::<Exchanges>(&text).unwrap(), exchanges);
    }

    #[test]
    fn damaged_exchanges_are_refused() {
        for text in [
            r#"{"messages":[1],"operations":[]}"#,
            r#"{"messages":[-1],"operations":[0]}"#,
            r#"{"messages":[0],"operations":[-1]}"#,
            r#"{"messages":[1,9223372036854775807],"operations":[0,0]}"#,
        ] {
            assert!(serde_json::from_str::<Exchanges>(text).is_err(), "{text}");
        }
    }
}
