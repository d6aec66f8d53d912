//! Offences: protocol violations by a node that do not end the run. At many of them, Maelstrom silently stops
//! reading the node's output (spec §3.4, §19). The simulator continues, and reports the node.

use glomers_checker::checker::Anomaly;
use glomers_protocol::{excerpt, without_numbers};

use super::journal::MessageId;

/// The maximum number of distinct causes reported per node and kind of offence. Further causes are counted
/// with the last one.
const MAX_CAUSES: usize = 8;

/// The text that explains Maelstrom's reaction to a fatal violation.
pub const MUTED: &str = "Maelstrom would stop reading this node's output";

/// A kind of protocol violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A line of the node's output is not a message.
    NotAMessage,
    /// A line has trailing text after its message. Maelstrom ignores that text.
    MoreThanAMessage,
    /// A line of the node's output is not UTF-8. Maelstrom replaces the invalid bytes.
    NotUtf8,
    /// A message's `src` does not exist.
    UnknownSource,
    /// A message's `src` names another existing participant. Maelstrom accepts it.
    FalseSource,
    /// A message's `dest` has never existed.
    UnknownDestination,
    /// A message to a node that has not been started yet.
    TooEarly,
    /// A message to a client that has timed out and closed.
    TooLate,
    /// A reply to a client that is still open, after the request timed out. Maelstrom silently discards it.
    Late,
    /// A message to an open client that matches none of its pending requests.
    AnswersNothing,
    /// A service request that is unintelligible, malformed or incomplete.
    BadRequest,
    /// A service request that needs a reply but has no `msg_id`.
    NamelessRequest,
    /// The node writes more output than the test can process.
    Flood,
    /// The node does not read its stdin.
    Deaf,
    /// The node did not become ready after a restart.
    NotRestarted,
    /// The node left every request unanswered until the end of the run.
    Mute,
}

impl Kind {
    /// The anomaly under which findings report this kind.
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

    /// Whether this kind makes a run invalid under `--strict`.
    pub fn is_invalid_if_strict(self) -> bool {
        self.is_fatal_under_maelstrom() || matches!(self, Kind::FalseSource | Kind::MoreThanAMessage)
    }

    /// Whether Maelstrom would read nothing further from the node.
    pub fn is_fatal_under_maelstrom(self) -> bool {
        self.always_mutes() || matches!(self, Kind::TooEarly | Kind::TooLate)
    }
}

/// A protocol violation that did not end the run, with a count of its occurrences.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offence {
    /// The name of the offending node.
    pub culprit: String,
    /// The time of the first occurrence, on the run's clock.
    pub time_ns: u64,
    /// The kind of violation.
    pub kind: Kind,
    /// A description of the first occurrence.
    pub text: String,
    /// The start of the offending output, from the first occurrence.
    pub quote: Option<String>,
    /// The first message that demonstrates the violation.
    pub message: Option<MessageId>,
    /// The number of occurrences.
    pub count: usize,
}

impl Offence {
    /// The key that distinguishes offences of one kind: the description without its numbers. It is `None` for
    /// kinds whose occurrences are all merged.
    pub(super) fn cause(&self) -> Option<String> {
        self.kind.has_causes().then(|| without_numbers(&self.text))
    }

    /// Attaches a message as evidence, unless the offence already has one.
    pub(super) fn attach_message(&mut self, message: MessageId) {
        self.message.get_or_insert(message);
    }
}

/// All offences of a run. Repeats by one node are merged and counted.
#[derive(Debug, Default)]
pub(super) struct Offences(Vec<Offence>);

impl Offences {
    /// Records an offence. Returns its new or existing entry, so that the caller can attach a message as
    /// evidence.
    pub fn note(
        &mut self,
        culprit: &str,
        time_ns: u64,
        kind: Kind,
        text: impl FnOnce() -> String,
    ) -> &mut Offence {
        self.note_quoting(culprit, time_ns, kind, || (text(), None))
    }

    /// Like [`Self::note`], but `text` also returns a quotation of the node's output.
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
            // Escape the description, because it contains node output such as a destination.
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

    /// Whether an offence of this kind has been recorded for the node.
    pub fn have(&self, culprit: &str, kind: Kind) -> bool {
        self.0.iter().any(|offence| offence.culprit == culprit && offence.kind == kind)
    }

    pub fn all(&self) -> &[Offence] {
        &self.0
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
    fn the_first_offence_of_a_kind_is_kept_and_repeats_are_counted() {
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
