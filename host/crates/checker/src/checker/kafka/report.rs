//! Formats the Kafka checker's results, both in Maelstrom's format and as findings. This module does not affect the
//! verdict.

use serde::ser::{Serialize, SerializeMap, Serializer};

use super::super::verdict::{Finding, explained_by_fields};
use super::super::{Anomaly, Valid};
use super::logs::{Logs, listed};
use super::records::Records;
use super::{Errors, Lag, Options, Unseen};
use crate::checker::cycles::evidence::{Case, Evidence};
use crate::history::{History, Process, Value};

/// The result of checking a history of replicated logs.
#[derive(Clone, Debug)]
pub struct KafkaResult {
    /// Invalid if there is an error of a kind that is not allowed. Otherwise unknown if part of the history could not
    /// be checked.
    pub valid: Valid,
    /// The errors, grouped by kind and sorted by the kind's name.
    pub errors: Vec<Errors>,
    /// The acknowledged messages that no poll returned.
    pub unseen: Option<Unseen>,
    /// The poll with the greatest lag.
    pub worst_realtime_lag: Option<Lag>,
    /// The distinct errors of the operations with unknown outcomes.
    pub info_txn_causes: Vec<Value>,
    pub(super) options: Options,
    pub(super) violations: Vec<Finding>,
    pub(super) unjudged: Vec<Finding>,
}

/// The maximum number of findings for one kind of error.
const FINDINGS: usize = 8;

/// The maximum number of unseen messages shown for one key.
const UNSEEN_SHOWN: usize = 32;

impl KafkaResult {
    /// Fills in the violations, as findings that describe the errors.
    pub(super) fn explained(mut self, history: &History, records: &Records, logs: &Logs) -> KafkaResult {
        let bad = self.errors.iter().filter(|errors| errors.are_bad(&self.options));
        // List the first case of every kind before any second case, so that a kind with many cases does not hide the
        // other kinds.
        let ranked = bad.flat_map(|errors| errors.findings(history, records, logs).enumerate());
        let mut ranked: Vec<(usize, Finding)> = ranked.collect();
        ranked.sort_by_key(|(rank, finding)| (*rank > 0, finding.op_index.unwrap_or(usize::MAX)));
        let mut findings: Vec<Finding> = ranked.into_iter().map(|(_, finding)| finding).collect();
        findings.extend(self.unseen.iter().map(Unseen::finding));
        if let Some(first) = findings.first_mut() {
            first.details.extend(self.conflict_behind(first.kind));
        }
        self.violations = findings;
        self
    }

    /// Describes the offset conflict (two messages at one offset) that most likely caused the first case of `kind`.
    /// Prefers a conflict that involves the same message, and then one that involves the same key.
    ///
    /// Such a conflict also causes lost, skipped and reordered messages. A short output prints only the first finding,
    /// so that finding must mention the root cause.
    fn conflict_behind(&self, kind: Anomaly) -> Option<String> {
        fn case(evidence: &Evidence) -> Option<&Case> {
            if let Evidence::Case(case) = evidence { Some(case) } else { None }
        }
        let errors = |kind| self.errors.iter().find(|errors| errors.kind == kind);
        let conflicts = errors(Anomaly::InconsistentOffsets).filter(|conflicts| conflicts.kind != kind)?;
        let symptom = errors(kind).and_then(|errors| case(errors.shown().first()?));
        let [key, message] = ["key", "value"].map(|name| symptom.and_then(|symptom| symptom.value(name)));
        let closeness = |conflict: &Case| {
            let is_same_key = conflict.value("key") == key;
            let messages = conflict.value("values").and_then(Value::as_list).unwrap_or_default();
            (is_same_key && message.is_some_and(|message| messages.contains(message)), is_same_key)
        };
        let closest =
            conflicts.cases.iter().rev().filter_map(case).max_by_key(|conflict| closeness(conflict))?;
        let (has_message, _) = closeness(closest);
        Some(format!("{}{}", if has_message { "" } else { "in the same run, " }, closest.text))
    }

    /// The sorted names of the kinds of errors that were found.
    pub fn error_types(&self) -> Vec<&'static str> {
        self.names(|_| true)
    }

    /// The sorted names of the kinds of errors that were found and that make the history invalid.
    pub fn bad_error_types(&self) -> Vec<&'static str> {
        self.names(|errors| errors.are_bad(&self.options))
    }

    fn names(&self, keep: impl Fn(&Errors) -> bool) -> Vec<&'static str> {
        let kept = self.errors.iter().filter(|errors| keep(errors)).map(|errors| errors.kind);
        let kinds = kept.chain(self.unseen.iter().map(|_| Anomaly::Unseen));
        let mut names: Vec<&'static str> = kinds.map(Anomaly::name).collect();
        names.sort_unstable();
        names
    }
}

explained_by_fields!(KafkaResult: violations, unjudged);

impl Errors {
    fn findings(&self, history: &History, records: &Records, logs: &Logs) -> impl Iterator<Item = Finding> {
        let (kind, shown) = (self.kind, self.shown());
        let told = &shown[..shown.len().min(FINDINGS)];
        let more = self.count.saturating_sub(told.len());
        let more = (more > 0).then(|| Finding::overall(kind, format!("{kind}: {more} more")));
        let told = told.iter().enumerate().map(move |(place, evidence)| {
            let text = format!("{kind}: {}", evidence.sentence());
            let op = match evidence {
                Evidence::Case(case) => case.op,
                Evidence::CycleExists(existing) => existing.scc.first().copied(),
                Evidence::Cycle(_) | Evidence::CutShort(_) | Evidence::EmptyGraph => None,
            };
            let finding = match op.and_then(|index| history.ops().get(index)) {
                Some(op) => Finding::at(kind, op, text),
                None => Finding::overall(kind, text),
            };
            let parts = match evidence {
                Evidence::Case(case) if kind == Anomaly::InconsistentOffsets => {
                    logs.parts_of_conflict(records, case)
                }
                _ => None,
            };
            finding.involving(parts.unwrap_or_else(|| evidence.parts())).proved_by([
                kind.name(),
                "errs",
                &place.to_string(),
            ])
        });
        told.chain(more)
    }

    /// The cases that Jepsen would show. For skips, these are the longest skips.
    fn shown(&self) -> &[Evidence] {
        let (count, cases) = (self.cases.len(), &self.cases);
        match self.kind {
            Anomaly::IntPollSkip | Anomaly::IntSendSkip | Anomaly::PollSkip => {
                &cases[count.saturating_sub(8)..]
            }
            Anomaly::Duplicate | Anomaly::InconsistentOffsets => &cases[..count.min(32)],
            _ => &cases[..count.min(8)],
        }
    }
}

impl Unseen {
    fn finding(&self) -> Finding {
        let senders = self.senders.iter().map(|op| (*op, "sent"));
        Finding::overall(Anomaly::Unseen, self.sentence()).involving(senders).proved_by(["unseen"])
    }

    /// Describes the unseen messages in one sentence.
    pub fn sentence(&self) -> String {
        let keys = self
            .messages
            .iter()
            .map(|(key, messages)| format!("{} of key {key}", listed(messages), key = key.told()));
        let keys: Vec<String> = keys.take(FINDINGS).collect();
        let more = match self.messages.len() - keys.len() {
            0 => String::new(),
            more => format!("; and messages of {more} more keys"),
        };
        let what = match self.is_polled {
            true => "the last poll returned these messages, but no acknowledged send wrote them",
            false => "no successful poll returned these messages",
        };
        format!("unseen: {what}: {}{more}", keys.join("; "))
    }
}

/// Serializes in Maelstrom's format. Each kind of error appears under its name, as `{count, errs}`.
impl Serialize for KafkaResult {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("valid?", &self.valid)?;
        if !self.unjudged.is_empty() {
            let reasons: Vec<&str> = self.unjudged.iter().map(|finding| &*finding.text).collect();
            map.serialize_entry("error", &reasons)?;
        }
        map.serialize_entry("worst-realtime-lag", &LagResult(self.worst_realtime_lag.as_ref()))?;
        map.serialize_entry("bad-error-types", &self.bad_error_types())?;
        map.serialize_entry("error-types", &self.error_types())?;
        map.serialize_entry("info-txn-causes", &self.info_txn_causes)?;
        for errors in &self.errors {
            map.serialize_entry(errors.kind.name(), errors)?;
        }
        if let Some(unseen) = &self.unseen {
            map.serialize_entry("unseen", unseen)?;
        }
        map.end()
    }
}

impl Serialize for Errors {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(2))?;
        map.serialize_entry("count", &self.count)?;
        match self.cases[..] {
            [Evidence::EmptyGraph] => map.serialize_entry("errs", &true)?,
            _ => map.serialize_entry("errs", &self.shown())?,
        }
        map.end()
    }
}

impl Serialize for Unseen {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let counts = self.messages.iter().map(|(key, messages)| (name(key), messages.len()));
        let shown = |messages: &std::collections::BTreeSet<Value>| -> Vec<Value> {
            messages.iter().take(UNSEEN_SHOWN).cloned().collect()
        };
        let messages = self.messages.iter().map(|(key, messages)| (name(key), shown(messages)));
        let mut map = serializer.serialize_map(Some(3))?;
        map.serialize_entry("time", &self.time_ns)?;
        map.serialize_entry("unseen", &counts.collect::<std::collections::BTreeMap<_, _>>())?;
        map.serialize_entry("messages", &messages.collect::<std::collections::BTreeMap<_, _>>())?;
        map.end()
    }
}

/// Converts a key to a string, for use as a JSON object key.
fn name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// Serializes a lag, with its times in seconds.
struct LagResult<'a>(Option<&'a Lag>);

impl Serialize for LagResult<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let seconds = |ns: u64| ns as f64 / 1e9;
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("time", &seconds(self.0.map_or(0, |lag| lag.time_ns)))?;
        if let Some(Lag { process, key, .. }) = self.0 {
            let process: &Process = process;
            map.serialize_entry("process", process)?;
            map.serialize_entry("key", key)?;
        }
        map.serialize_entry("lag", &seconds(self.0.map_or(0, |lag| lag.lag_ns)))?;
        map.end()
    }
}
