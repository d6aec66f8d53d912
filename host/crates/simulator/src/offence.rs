//! What nodes do that they should not, and that does not end the run. Most of it is fatal under Maelstrom, which stops
//! reading a node's output at such a message and says nothing (spec §3.4, §19); here the run goes on and the node is named.

use glomers_checker::checker::Anomaly;
use glomers_protocol::{excerpt, without_numbers};

use super::journal::MessageId;

/// How many different causes of one kind are reported for a node. Further ones are counted with the last.
const MAX_CAUSES: usize = 8;

/// What Maelstrom does about it, in words.
pub const MUTED: &str = "Maelstrom would stop reading this node's output";

/// A kind of misbehaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A line of its output is not a message.
    NotAMessage,
    /// Something stands behind a message in its line. Maelstrom passes over that.
    MoreThanAMessage,
    /// A line of its output is not UTF-8. Maelstrom replaces what it cannot read.
    NotUtf8,
    /// A message in the name of somebody who does not exist.
    UnknownSource,
    /// A message in the name of somebody else who is there, and did not send it. Maelstrom believes it.
    FalseSource,
    /// A message to somebody who does not exist and never did.
    UnknownDestination,
    /// A message to a node that has not been started yet.
    TooEarly,
    /// A message to a client that has given up and is gone.
    TooLate,
    /// An answer to a client that is there and has given up. Maelstrom discards it in silence.
    Late,
    /// A message to a client that is there, which answers nothing the client waits for.
    AnswersNothing,
    /// A request that a service cannot make sense of, refuses as malformed, or has to complete.
    BadRequest,
    /// A request to a service without a `msg_id`, though an answer is wanted.
    NamelessRequest,
    /// More output than the bench can read.
    Flood,
    /// It does not read its input.
    Deaf,
    /// It did not get ready again after it was restarted.
    NotRestarted,
    /// It left every request unanswered to the end.
    Mute,
}

impl Kind {
    /// The same as findings name it.
    pub fn anomaly(self) -> Anomaly {
        match self {
            Kind::NotAMessage | Kind::MoreThanAMessage => Anomaly::NotAMessage,
            Kind::NotUtf8 => Anomaly::NotUtf8,
            Kind::UnknownSource => Anomaly::UnknownSource,
            Kind::FalseSource => Anomaly::FalseSource,
            Kind::UnknownDestination => Anomaly::UnknownDestination,
            Kind::TooEarly => Anomaly::TooEarly,
            Kind::TooLate => Anomaly::TooLate,
            Kind::Late => Anomaly::Late,
            Kind::AnswersNothing => Anomaly::AnswersNothing,
            Kind::BadRequest => Anomaly::BadRequest,
            Kind::NamelessRequest => Anomaly::NamelessRequest,
            Kind::Flood => Anomaly::Flood,
            Kind::Deaf => Anomaly::Deaf,
            Kind::NotRestarted => Anomaly::NotRestarted,
            Kind::Mute => Anomaly::Mute,
        }
    }

    /// Whether offences of this kind can have unrelated causes, each of which needs its own warning.
    fn has_causes(self) -> bool {
        matches!(self, Kind::BadRequest | Kind::AnswersNothing | Kind::TooLate)
    }

    /// Whether Maelstrom would read nothing further from the node, whatever the timing.
    pub(crate) fn always_mutes(self) -> bool {
        matches!(self, Kind::NotAMessage | Kind::UnknownSource | Kind::UnknownDestination)
    }

    /// Whether it makes a run invalid under `--strict`.
    pub fn is_invalid_if_strict(self) -> bool {
        self.is_fatal_under_maelstrom() || matches!(self, Kind::FalseSource | Kind::MoreThanAMessage)
    }

    /// Whether Maelstrom would read nothing further from the node.
    pub fn is_fatal_under_maelstrom(self) -> bool {
        self.always_mutes() || matches!(self, Kind::TooEarly | Kind::TooLate)
    }
}

/// Something that should not have happened and did not end the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offence {
    /// Which node.
    pub culprit: String,
    /// The first time, on the run's clock.
    pub time_ns: u64,
    /// What kind.
    pub kind: Kind,
    /// What, the first time, in words.
    pub text: String,
    /// The beginning of what it wrote, the first time.
    pub quote: Option<String>,
    /// The first message that shows it.
    pub message: Option<MessageId>,
    /// How often.
    pub count: usize,
}

impl Offence {
    /// What tells it from other offences of its kind: its description without numbers, or nothing if they are all alike.
    pub(super) fn cause(&self) -> Option<String> {
        self.kind.has_causes().then(|| without_numbers(&self.text))
    }

    /// The message that shows it, if none does yet.
    pub(super) fn shown_by(&mut self, message: MessageId) {
        self.message.get_or_insert(message);
    }
}

/// All offences of a run: what a node does again is counted.
#[derive(Debug, Default)]
pub(super) struct Offences(Vec<Offence>);

impl Offences {
    /// Notes what a node did. Returns the offence, which may have begun earlier, to add the message that shows it.
    pub fn note(
        &mut self,
        culprit: &str,
        time_ns: u64,
        kind: Kind,
        text: impl FnOnce() -> String,
    ) -> &mut Offence {
        self.note_quoting(culprit, time_ns, kind, || (text(), None))
    }

    /// The same, with what it wrote.
    pub fn note_quoting(
        &mut self,
        culprit: &str,
        time_ns: u64,
        kind: Kind,
        text: impl FnOnce() -> (String, Option<String>),
    ) -> &mut Offence {
        let is_alike = |offence: &&Offence| offence.culprit == culprit && offence.kind == kind;
        let last = self.0.iter().rposition(|offence| is_alike(&offence));
        let is_full = !kind.has_causes() || self.0.iter().filter(is_alike).count() >= MAX_CAUSES;
        let at = last.filter(|_| is_full).unwrap_or_else(|| {
            let (text, quote) = text();
            // Descriptions name what the node wrote, such as a destination.
            let (culprit, text) = (culprit.to_owned(), excerpt(&text, usize::MAX));
            let new = Offence { culprit, time_ns, kind, text, quote, message: None, count: 0 };
            let cause = new.cause();
            self.0.iter().position(|known| is_alike(&known) && known.cause() == cause).unwrap_or_else(|| {
                self.0.push(new);
                self.0.len() - 1
            })
        });
        self.0[at].count += 1;
        &mut self.0[at]
    }

    /// Whether a node is known to have done such a thing.
    pub fn have(&self, culprit: &str, kind: Kind) -> bool {
        self.0.iter().any(|offence| offence.culprit == culprit && offence.kind == kind)
    }

    pub fn into_all(self) -> Vec<Offence> {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_of_a_kind_is_kept_up_to_a_limit() {
        let mut offences = Offences::default();
        let letters = ('a'..='z').map(String::from);
        for text in ["no `value` in 1", "no `delete`", "no `value` in 22"]
            .map(String::from)
            .into_iter()
            .chain(letters)
        {
            offences.note("n1", 0, Kind::BadRequest, || text);
        }
        let counts: Vec<_> = offences.into_all().iter().map(|offence| offence.count).collect();
        assert_eq!(counts, [2, 1, 1, 1, 1, 1, 1, 21]);
    }

    #[test]
    fn the_first_of_a_kind_is_told_and_the_rest_is_counted() {
        let mut offences = Offences::default();
        for (culprit, time_ns, kind) in [
            ("n1", 5, Kind::TooLate),
            ("n2", 6, Kind::TooLate),
            ("n1", 7, Kind::TooEarly),
            ("n1", 8, Kind::TooLate),
        ] {
            offences.note(culprit, time_ns, kind, || format!("at {time_ns}"));
        }
        let all = offences.into_all();
        let told: Vec<_> =
            all.iter().map(|offence| (&*offence.culprit, &*offence.text, offence.count)).collect();
        assert_eq!(told, [("n1", "at 5", 2), ("n2", "at 6", 1), ("n1", "at 7", 1)]);
    }
}
