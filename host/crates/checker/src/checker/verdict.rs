//! The three-valued verdict of a checker, the rule for combining verdicts, and the findings that explain a verdict.

use std::borrow::Cow;
use std::fmt;

use serde::{Serialize, Serializer};

use super::anomaly::Anomaly;
use crate::history::value::shortened;
use crate::history::{History, Op};

/// Whether a history is valid (spec
/// 12.6). The variants are ordered from best to worst, so the combined verdict of several checks is their `max`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Valid {
    /// Nothing wrong was found.
    #[default]
    True,
    /// The checker could not decide, or could not run.
    Unknown,
    /// The history violates a guarantee of the system.
    False,
}

impl Valid {
    /// Derives a verdict from findings: `False` if `violations` is not empty, `Unknown` if only `unjudged` has entries,
    /// and `True` if both are empty.
    pub fn of(violations: &[Finding], unjudged: &[Finding]) -> Valid {
        match (violations, unjudged) {
            ([], []) => Valid::True,
            ([], _) => Valid::Unknown,
            _ => Valid::False,
        }
    }

    /// The worst verdict of all parts; `True` when there are none.
    pub fn worst(parts: impl IntoIterator<Item = Valid>) -> Valid {
        parts.into_iter().max().unwrap_or_default()
    }
}

impl From<bool> for Valid {
    fn from(valid: bool) -> Valid {
        if valid { Valid::True } else { Valid::False }
    }
}

/// Serializes like Maelstrom's `valid?` field: `true`, `false` or `"unknown"`.
impl Serialize for Valid {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Valid::True => serializer.serialize_bool(true),
            Valid::False => serializer.serialize_bool(false),
            Valid::Unknown => serializer.serialize_str("unknown"),
        }
    }
}

/// One observation by a checker: a violation, a warning, or a part of the history that could not be checked. Its kind
/// and location are structured data. Its text is one sentence for people, without a full stop, and programs must not
/// depend on the wording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Finding {
    /// The kind of problem. Findings about the same problem have the same kind, even if their texts differ.
    pub kind: Anomaly,
    /// A label that distinguishes problems of the same kind, such as the name of a failed assertion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub which: Option<String>,
    /// A description for people, such as
    /// `element 17 (acknowledged by n3 at 1.204 s) appears in no read since it was added`.
    pub text: String,
    /// The index of the operation in which the problem was observed, if there is a single such operation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub op_index: Option<usize>,
    /// The time at which the problem was observed, in nanoseconds since the load began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_ns: Option<u64>,
    /// The operations that are needed to understand the finding, in reading order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub involved: Vec<Involved>,
    /// The nodes that caused the problem or were affected by it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<InvolvedNode>,
    /// Messages that demonstrate the problem, identified by their numbers in the run's message journal. The requests
    /// and replies of the involved operations are not listed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<u32>,
    /// The location of the evidence in the checker's detailed result, as a JSON pointer (RFC 6901) such as
    /// `/anomalies/G1c/0`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub evidence: Option<String>,
    /// Further lines to show below the text, such as a backtrace.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub details: Vec<String>,
    /// The number of similar findings that were omitted. It is nonzero only in the last finding of a truncated list.
    #[serde(skip_serializing_if = "is_zero")]
    pub others: usize,
    /// Whether this warning keeps a history from passing, although the original checker accepts it.
    #[serde(rename = "strict", skip_serializing_if = "std::ops::Not::not")]
    pub is_strict: bool,
}

/// Whether a count is zero. Used with `skip_serializing_if` to omit zero counts.
pub fn is_zero(count: &usize) -> bool {
    *count == 0
}

/// Truncates `findings` to at most `most` entries, and adds the number of dropped findings to the last entry's
/// `others`.
pub fn keep_first(findings: &mut Vec<Finding>, most: usize) {
    let cut = findings.split_off(findings.len().min(most));
    note_others(findings, cut.iter().map(|finding| 1 + finding.others).sum());
}

/// Adds a number of omitted findings to the `others` count of the last finding.
pub fn note_others(findings: &mut [Finding], others: usize) {
    if let Some(last) = findings.last_mut() {
        last.others += others;
    }
}

/// The identity of a problem, for deciding whether two findings report the same one. It displays as `kind` or
/// `kind: which`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Problem {
    /// The kind of problem.
    pub kind: Anomaly,
    /// A label that distinguishes problems of the same kind, such as the name of a failed assertion.
    pub which: Option<String>,
}

impl Problem {
    /// Whether `text` names this problem, either as `kind` or as `kind: which`.
    pub fn is(&self, text: &str) -> bool {
        text == self.kind.name() || text == self.to_string()
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let which = self.which.as_ref().map(|which| format!(": {which}"));
        write!(f, "{}{}", self.kind, which.unwrap_or_default())
    }
}

/// The message for a history without client operations.
pub const NO_CLIENTS: &str = "no client ran an operation, so nothing was checked";

/// The message for a history whose reads have no results.
pub const NO_RESULTS: &str = "no successful read has a `value` field; put each read's result there";

/// The maximum length of a finding's text, in bytes. Each quoted value is already truncated, so this limit matters only
/// for findings that quote many values.
const MAX_TEXT_BYTES: usize = 8_000;

/// An operation that is involved in a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Involved {
    /// The index of the operation's invocation or completion.
    pub op_index: usize,
    /// The operation's role in the finding, in a few words, such as `acknowledged`.
    pub role: Cow<'static, str>,
}

/// A node that is involved in a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct InvolvedNode {
    /// The node's name.
    pub node: String,
    /// The time of the node's first involvement, in nanoseconds since the load began. Negative if it was before the
    /// load.
    pub time_ns: i64,
}

impl Finding {
    /// The identity of the problem that this finding reports.
    pub fn problem(&self) -> Problem {
        Problem { kind: self.kind, which: self.which.clone() }
    }

    /// The text without its leading `kind: ` prefix, if it has one. Use this where the kind is already displayed.
    pub fn rest(&self) -> &str {
        let rest = self.text.strip_prefix(self.kind.name()).and_then(|rest| rest.strip_prefix(": "));
        rest.unwrap_or(&self.text)
    }

    /// The anomaly's title, followed by the text: `Lost element: element 17 …`. If the text starts with the anomaly's
    /// formal name, that name follows the title in parentheses: `Write skew (G2-item): …`.
    pub fn headline(&self) -> String {
        match self.rest() {
            rest if rest.len() < self.text.len() => format!("{} ({}): {rest}", self.kind.title(), self.kind),
            text => format!("{}: {text}", self.kind.title()),
        }
    }

    /// Creates a finding about a problem that was observed in `op`.
    pub fn at(kind: Anomaly, op: &Op, text: String) -> Finding {
        Finding { op_index: Some(op.index), time_ns: Some(op.time_ns), ..Finding::overall(kind, text) }
    }

    /// A finding about the history as a whole.
    pub fn overall(kind: Anomaly, text: String) -> Finding {
        let text = match text.len() <= MAX_TEXT_BYTES {
            true => text,
            false => shortened(&text, MAX_TEXT_BYTES).into_owned(),
        };
        Finding {
            kind,
            which: None,
            text,
            op_index: None,
            time_ns: None,
            involved: Vec::new(),
            nodes: Vec::new(),
            messages: Vec::new(),
            evidence: None,
            details: Vec::new(),
            others: 0,
            is_strict: false,
        }
    }

    /// Creates a warning that the history proves nothing, with `text` as the reason. The warning has
    /// [`Finding::is_strict`] set, because such a history does not pass.
    pub fn nothing_judged(text: &str) -> Finding {
        Finding::overall(Anomaly::NothingJudged, text.to_owned()).strictly()
    }

    /// Whether this is a strict warning that the history proves nothing, as created by [`Finding::nothing_judged`].
    pub fn says_that_nothing_was_judged(&self) -> bool {
        self.kind == Anomaly::NothingJudged && self.is_strict
    }

    /// Creates a finding about nodes. `nodes` must be sorted by time, earliest first. The finding's time is that of the
    /// first entry.
    pub fn of_nodes(kind: Anomaly, nodes: Vec<InvolvedNode>, text: String) -> Finding {
        let time_ns = nodes.first().map(|first| u64::try_from(first.time_ns).unwrap_or_default());
        Finding { time_ns, nodes, ..Finding::overall(kind, text) }
    }

    /// The record at which the finding first becomes observable: the latest completion among its operations. `None` if
    /// the finding involves no operation.
    pub fn shown_by<'h>(&self, history: &'h History) -> Option<&'h Op> {
        let ops = self.op_index.into_iter().chain(self.involved.iter().map(|involved| involved.op_index));
        let ends = ops.filter_map(|op| history.completion_of(op).or_else(|| history.ops().get(op)));
        ends.max_by_key(|end| end.index)
    }

    /// Marks this finding as a wrong result that the original checker accepts.
    pub fn strictly(self) -> Finding {
        Finding { is_strict: true, ..self }
    }

    /// Sets the operations that are involved in this finding, as pairs of index and role.
    pub fn involving<R: Into<Cow<'static, str>>>(
        mut self,
        ops: impl IntoIterator<Item = (usize, R)>,
    ) -> Finding {
        let involved = ops.into_iter().map(|(op_index, role)| Involved { op_index, role: role.into() });
        self.involved = involved.collect();
        self
    }

    /// Sets the evidence pointer from the path of keys that leads to the evidence in the checker's result.
    pub fn proved_by<'k>(self, path: impl IntoIterator<Item = &'k str>) -> Finding {
        let escaped = |key: &str| key.replace('~', "~0").replace('/', "~1");
        let pointer = path.into_iter().fold(String::new(), |pointer, key| pointer + "/" + &escaped(key));
        Finding { evidence: Some(pointer), ..self }
    }
}

/// An operation that prevents part of a history from being checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unjudgeable {
    /// The kind of problem with the operation.
    pub kind: Anomaly,
    /// The index of the operation.
    pub op: usize,
    /// A description of the problem.
    pub reason: String,
}

impl Unjudgeable {
    /// Reports an operation that is malformed or does not belong to this workload.
    pub fn malformed(op: &Op, reason: String) -> Unjudgeable {
        Unjudgeable { kind: Anomaly::MalformedOperation, op: op.index, reason }
    }

    /// Converts this error to a finding. `history` must be the history that contains the operation.
    pub fn finding(&self, history: &History) -> Finding {
        Finding::at(self.kind, &history.ops()[self.op], self.to_string())
    }
}

impl fmt::Display for Unjudgeable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "operation {}: {}", self.op, self.reason)
    }
}

impl std::error::Error for Unjudgeable {}

/// The human-readable findings of a checker's result. The result's serialized fields follow Maelstrom's format, and are
/// meant for programs.
pub trait Explain {
    /// The violations, earliest first. If there are many, only some are returned. Empty unless the history is invalid.
    fn violations(&self) -> &[Finding];

    /// A one-line summary of the violations, if they are of many kinds.
    fn summary(&self) -> Option<String> {
        None
    }

    /// The parts of the history that could not be checked, with the reasons. Never empty if the verdict is unknown. If
    /// the verdict is invalid, these parts may hide further violations.
    fn unjudged(&self) -> &[Finding] {
        &[]
    }

    /// Suspicious behaviour that Maelstrom's checker accepts. Warnings affect the verdict only under `--strict`.
    fn warnings(&self) -> &[Finding] {
        &[]
    }
}

/// Implements [`Explain`] for a result type. Each listed method returns the field with the same name.
macro_rules! explained_by_fields {
    ($result:ty: $($field:ident),+) => {
        impl $crate::checker::verdict::Explain for $result {
            $(fn $field(&self) -> &[$crate::checker::verdict::Finding] {
                &self.$field
            })+
        }
    };
}
pub(crate) use explained_by_fields;

/// Formats nanoseconds as seconds, truncated to three decimals: `1.204 s`. All messages use this format for times.
pub fn seconds(time_ns: u64) -> String {
    format!("{} s", plain_seconds(i64::try_from(time_ns).unwrap_or(i64::MAX)))
}

/// The phrase ` at 1.204 s`, or an empty string if the history has no timestamps.
pub(crate) fn at_time(history: &History, time_ns: u64) -> String {
    if history.has_timestamps() { format!(" at {}", seconds(time_ns)) } else { String::new() }
}

/// Formats the label that findings use for an operation: `operation 7 (process 2, 1.204 s)`.
pub(crate) fn operation_label(op: &Op, has_timestamp: bool) -> String {
    let time = if has_timestamp { format!(", {}", seconds(op.time_ns)) } else { String::new() };
    format!("operation {} (process {}{time})", op.index, op.process)
}

/// Like [`seconds`], but without the unit, and also for negative times. `-0.001` is the last millisecond before the
/// load began.
pub fn plain_seconds(time_ns: i64) -> String {
    let time_ms = time_ns.div_euclid(1_000_000);
    let (sign, length_ms) = (if time_ms < 0 { "-" } else { "" }, time_ms.unsigned_abs());
    format!("{sign}{}.{:03}", length_ms / 1_000, length_ms % 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn false_beats_unknown_beats_true() {
        assert_eq!(Valid::worst([Valid::True, Valid::Unknown]), Valid::Unknown);
        assert_eq!(Valid::worst([Valid::False, Valid::Unknown, Valid::True]), Valid::False);
        assert_eq!(Valid::worst([]), Valid::True);
    }

    #[test]
    fn verdicts_are_written_as_maelstrom_writes_them() {
        let text = serde_json::to_string(&[Valid::True, Valid::False, Valid::Unknown]).unwrap();
        assert_eq!(text, r#"[true,false,"unknown"]"#);
    }

    #[test]
    fn evidence_is_found_by_a_pointer_whatever_the_keys_are() {
        let finding = Finding::overall(Anomaly::G1c, String::new()).proved_by(["results", "a/b~c", "0"]);
        let result = serde_json::json!({"results": {"a/b~c": [7]}});
        assert_eq!(result.pointer(&finding.evidence.unwrap()), Some(&serde_json::json!(7)));
    }

    #[test]
    fn findings_that_are_cut_are_still_counted() {
        let mut findings: Vec<_> =
            (0..9).map(|number| Finding::overall(Anomaly::G0, number.to_string())).collect();
        keep_first(&mut findings, 5);
        keep_first(&mut findings, 3);
        assert_eq!((findings.len(), findings[2].others), (3, 6));
    }

    #[test]
    fn times_are_told_in_seconds() {
        assert_eq!(seconds(1_204_999_999), "1.204 s");
        assert_eq!(seconds(0), "0.000 s");
        assert_eq!(plain_seconds(286_999_999), "0.286");
        assert_eq!(plain_seconds(-1), "-0.001");
    }
}
