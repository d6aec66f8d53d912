//! Records and checks the data that a kafka history omits: the offsets that a poll asked for, the messages of
//! a poll whose commit did not succeed, and the offsets that nodes list as committed.

use std::collections::{BTreeMap, BTreeSet};

use glomers_checker::checker::verdict::{Explain, Finding, seconds};
use glomers_checker::checker::{Anomaly, kafka};
use glomers_checker::history::{History, Kind, Op, Value};

use super::{Offsets, Polled, raise};

/// The anomalies that a poll's messages prove regardless of its client's other operations.
const CONTENT_ANOMALIES: [Anomaly; 6] = [
    Anomaly::G1a,
    Anomaly::UnwrittenRead,
    Anomaly::Duplicate,
    Anomaly::InconsistentOffsets,
    Anomaly::IntPollSkip,
    Anomaly::IntNonmonotonicPoll,
];

/// A part of a reply that is or may be wrong.
enum Suspect {
    /// The first message of a poll is not at the requested offset. The log may have a gap there.
    PollStart { key: String, requested: i64, first: i64 },
    /// No commit that may have taken effect had an offset this high.
    ListedOffset { key: String, offset: i64 },
}

#[derive(Default)]
pub(super) struct IgnoredReplies {
    /// The offsets of the acknowledged sends, by key.
    sent: BTreeMap<String, BTreeSet<i64>>,
    /// The highest offsets of the commits that have ended without a definite error.
    committed: Offsets,
    /// The suspicious replies of the operations in flight, each with its worker.
    open: Vec<(usize, Suspect)>,
    /// The suspicious replies of completed operations, each with the index of its completion.
    completed: Vec<(usize, Suspect)>,
    /// The messages of each poll whose commit did not succeed, by the index of its completion.
    discarded: BTreeMap<usize, Value>,
}

impl IgnoredReplies {
    pub fn note_send(&mut self, key: &str, offset: i64) {
        self.sent.entry(key.to_owned()).or_default().insert(offset);
    }

    pub fn note_poll(&mut self, worker: usize, key: &str, requested: i64, first: i64) {
        if first != requested {
            self.open.push((worker, Suspect::PollStart { key: key.to_owned(), requested, first }));
        }
    }

    /// Records the listed offsets that exceed every possible commit. `in_flight` holds the pending commits.
    pub fn note_listing(&mut self, worker: usize, listed: &Value, in_flight: &[&Offsets]) {
        for (key, offset) in listed.as_map().unwrap_or_default() {
            let (Some(key), Some(offset)) = (key.as_str(), offset.as_i64()) else { continue };
            let commits = in_flight.iter().copied().chain([&self.committed]);
            // Some nodes store the offset of the next message, as Kafka does.
            let limit =
                commits.filter_map(|offsets| offsets.get(key)).max().map_or(0, |it| it.saturating_add(1));
            if offset > limit {
                self.open.push((worker, Suspect::ListedOffset { key: key.to_owned(), offset }));
            }
        }
    }

    pub fn note_commit(&mut self, offsets: &Offsets) {
        raise(&mut self.committed, offsets);
    }

    /// Attaches a worker's suspicious replies to its completed operation. `uncommitted` is the result of a
    /// poll whose commit was not acknowledged.
    pub fn complete(&mut self, worker: usize, completion: &Op, uncommitted: Option<Polled>) {
        let own = self.open.extract_if(.., |(other, _)| *other == worker);
        self.completed.extend(own.map(|(_, suspect)| (completion.index, suspect)));
        let Some(Polled { messages, highest }) = uncommitted else { return };
        self.discarded.insert(completion.index, messages);
        if completion.kind == Kind::Info {
            self.note_commit(&highest);
        }
    }

    pub fn check(&self, history: &History) -> Option<Finding> {
        let wrong_reply = self.completed.iter().find_map(|(index, suspect)| {
            let (kind, text) = self.anomaly(suspect)?;
            let op = history.op(*index)?;
            let text = format!("at {}, {} {text}", seconds(op.time_ns), history.speaker(op.process));
            Some(Finding::at(kind, &op, text))
        });
        wrong_reply.or_else(|| self.check_discarded(history)).map(Finding::strictly)
    }

    fn anomaly(&self, suspect: &Suspect) -> Option<(Anomaly, String)> {
        let quoted = |key: &str| Value::from(key).told().to_string();
        match suspect {
            Suspect::PollStart { key, requested, first } => {
                let text = || {
                    format!(
                        "answered a poll of key {} from offset {requested} with offset {first} first",
                        quoted(key)
                    )
                };
                if first < requested {
                    return Some((Anomaly::NonmonotonicPoll, text()));
                }
                let skipped = self.sent.get(key)?.range(requested..first).next()?;
                Some((Anomaly::PollSkip, format!("{}, and skipped the message at offset {skipped}", text())))
            }
            Suspect::ListedOffset { key, offset } => {
                let text = format!(
                    "listed offset {offset} of key {} as committed, but no client had tried to commit it, or \
                     every attempt had failed",
                    quoted(key)
                );
                Some((Anomaly::ImpossibleCommit, text))
            }
        }
    }

    /// Checks the history again, as if the discarded polls had succeeded.
    fn check_discarded(&self, history: &History) -> Option<Finding> {
        self.discarded.first_key_value()?;
        let restored = |op: &Op| match self.discarded.get(&op.index) {
            Some(messages) => Op { kind: Kind::Ok, value: messages.clone(), ..op.clone() },
            None => op.clone(),
        };
        let history = history.derive(history.ops().iter().map(restored).collect()).ok()?;
        let result = kafka::check(&history, &kafka::Options::default());
        let mut finding = result.violations().iter().find(|it| CONTENT_ANOMALIES.contains(&it.kind))?.clone();
        finding.details.push("this includes polls whose `commit_offsets` did not succeed".to_owned());
        Some(Finding { evidence: None, ..finding })
    }
}
