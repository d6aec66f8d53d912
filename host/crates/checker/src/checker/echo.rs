//! Checks that every echo reply contains the request's payload (spec 9.1). Like Maelstrom, this checker accepts
//! requests with an unknown outcome, such as timeouts. Each such request produces a warning. The host counts the
//! warning as a violation, unless a fault or the end of the history may explain the missing reply.

use std::collections::BTreeSet;

use serde::{Serialize, Serializer};

use super::verdict::{Finding, at_time, explained_by_fields, note_others};
use super::{Anomaly, Valid};
use crate::history::{History, Kind, Op, Outline, Process, Value};

/// The verdict on an echo history.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct EchoResult {
    /// True if `errors` is empty.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// Every invocation that got a wrong payload or a definite error, in order.
    pub errors: Vec<EchoError>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    warnings: Vec<Finding>,
}

/// A request that was not echoed correctly. It serializes as a four-element list, as in Maelstrom.
#[derive(Clone, Debug, PartialEq)]
pub struct EchoError {
    /// The payload of the request.
    pub sent: Value,
    /// The completion's value: the reply body for `ok`, or the request's payload for `fail`.
    pub received: Value,
}

impl Serialize for EchoError {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        ("Expected a message with :echo", &self.sent, "But received", &self.received).serialize(serializer)
    }
}

/// The maximum number of findings of each kind.
const EXPLAINED: usize = 1000;

/// How long a client waits for a reply.
const TIMEOUT_NS: u64 = 5_000_000_000;

/// A fault may explain a missing reply for this long after the fault ends, because connections take time to recover.
const RECOVERY_NS: u64 = 5_000_000_000;

/// Compares each invocation's value with the `echo` field of the reply body, which is the value of an `ok` completion.
/// A mismatch or a definite error is a violation. A request with an unknown outcome is a warning.
pub fn check(history: &History) -> EchoResult {
    let faults = fault_periods(history);
    let end_ns = history.outlines().map(|op| op.time_ns).max().unwrap_or_default();
    let mut errors = Vec::new();
    let [mut violations, mut unanswered, mut excused] = [(); 3].map(|()| Findings::default());
    for request in history.requests() {
        let Some(invocation) = history.op(request.index) else { continue };
        let completion = history.partner(request.index).and_then(|index| history.op(index));
        let completion = completion.as_deref();
        let finding = |remark: &str| finding(history, &invocation, completion, remark);
        match completion {
            Some(Op { kind: Kind::Ok | Kind::Fail, value, .. }) => {
                if value.get("echo").unwrap_or(&Value::Null) != &invocation.value {
                    errors.push(EchoError { sent: invocation.value.clone(), received: value.clone() });
                    violations.add(|| finding(""));
                }
            }
            // No fault can explain a malformed reply, so this warning always becomes a violation.
            Some(Op { exception: Some(_), .. }) => unanswered.add(|| finding("").strictly()),
            None if end_ns.saturating_sub(request.time_ns) < TIMEOUT_NS => {
                excused.add(|| finding(" before the history ended"));
            }
            _ if faults.iter().any(|fault| fault.overlaps(request, completion)) => {
                excused.add(|| finding(", which a fault may explain"));
            }
            _ => unanswered.add(|| finding("").strictly()),
        }
    }
    let warnings = [unanswered.finish(), excused.finish()].concat();
    EchoResult { valid: Valid::from(errors.is_empty()), errors, violations: violations.finish(), warnings }
}

/// Keeps the first `EXPLAINED` findings of one kind, and counts the rest.
#[derive(Default)]
struct Findings {
    first: Vec<Finding>,
    others: usize,
}

impl Findings {
    fn add(&mut self, finding: impl FnOnce() -> Finding) {
        match self.first.len() < EXPLAINED {
            true => self.first.push(finding()),
            false => self.others += 1,
        }
    }

    fn finish(mut self) -> Vec<Finding> {
        note_others(&mut self.first, self.others);
        self.first
    }
}

/// A period in which a fault was in effect.
struct FaultPeriod {
    /// The index of the record that started the fault.
    start: usize,
    /// The time at which the fault's effects ended, including the recovery time.
    until_ns: u64,
}

impl FaultPeriod {
    fn overlaps(&self, request: Outline<'_>, completion: Option<&Op>) -> bool {
        completion.is_none_or(|end| self.start < end.index) && request.time_ns <= self.until_ns
    }
}

/// Finds the periods in which faults were active. A nemesis operation `stop-x` ends the fault `start-x`. Any other
/// nemesis operation, such as `kill`, may affect the rest of the history.
fn fault_periods(history: &History) -> Vec<FaultPeriod> {
    let (mut periods, mut active) = (Vec::<FaultPeriod>::new(), BTreeSet::new());
    for op in history.outlines().filter(|op| op.process == Process::Nemesis) {
        let Some(name) = op.f.strip_prefix("stop-") else {
            periods.extend(active.is_empty().then_some(FaultPeriod { start: op.index, until_ns: u64::MAX }));
            active.insert(op.f.strip_prefix("start-").unwrap_or(op.f));
            continue;
        };
        if active.remove(name)
            && active.is_empty()
            && let Some(period) = periods.last_mut()
        {
            period.until_ns = op.time_ns.saturating_add(RECOVERY_NS);
        }
    }
    periods
}

fn finding(history: &History, invocation: &Op, completion: Option<&Op>, remark: &str) -> Finding {
    let (kind, mut outcome) = outcome(completion);
    if completion.is_some_and(|end| end.kind == Kind::Ok && end.value == invocation.value) {
        outcome += "; the value of a completion must be the whole reply body, with the payload under `echo`";
    }
    let (process, time) = (invocation.process, at_time(history, invocation.time_ns));
    let sent = invocation.value.told();
    Finding::at(kind, invocation, format!("the echo of {sent} by process {process}{time} {outcome}{remark}"))
}

/// Classifies and describes the outcome of a request that was not echoed.
fn outcome(completion: Option<&Op>) -> (Anomaly, String) {
    match completion {
        None => (Anomaly::UnansweredEcho, "got no reply".to_owned()),
        Some(Op { kind: Kind::Ok, value, .. }) => (Anomaly::WrongEcho, format!("returned {}", value.told())),
        Some(Op { error: Some(error), .. }) if error.as_str() == Some("net-timeout") => {
            (Anomaly::UnansweredEcho, "timed out".to_owned())
        }
        // Show only the error's name. The error's text appears in the report on all failed operations.
        Some(Op { error: Some(error), exception, .. }) => {
            let name = error.as_list().and_then(<[_]>::first).unwrap_or(error);
            let kind = if exception.is_some() { Anomaly::WrongEcho } else { Anomaly::RefusedEcho };
            (kind, format!("got the error {}", name.told()))
        }
        Some(completion) => (Anomaly::UnansweredEcho, format!("ended as `{}`", completion.kind.as_str())),
    }
}

explained_by_fields!(EchoResult: violations, warnings);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::verdict::Explain;
    use crate::history::written;

    #[test]
    fn echoed_requests_are_valid() {
        let history = written(&[
            r#"0 invoke echo "Please echo 35""#,
            r#"0 ok echo {"type":"echo_ok","echo":"Please echo 35","in_reply_to":1}"#,
        ]);
        assert_eq!(serde_json::to_string(&check(&history)).unwrap(), r#"{"valid?":true,"errors":[]}"#);
    }

    #[test]
    fn another_text_is_an_error_told_in_maelstroms_words() {
        let history = written(&[r#"0 invoke echo "a""#, r#"0 ok echo {"echo":"b"}"#]);
        let result = check(&history);
        let expected = r#"{"valid?":false,"errors":[["Expected a message with :echo","a","But received",{"echo":"b"}]]}"#;
        assert_eq!(serde_json::to_string(&result).unwrap(), expected);
        assert_eq!(result.violations()[0].kind, Anomaly::WrongEcho);
        assert_eq!(
            result.violations()[0].text,
            r#"the echo of "a" by process 0 at 0.000 s returned {"echo":"b"}"#
        );
    }

    const TIMEOUT: [&str; 2] = [r#"0 invoke echo "a""#, r#"0 info echo "a""#];

    /// Checks a valid history whose records are 4 s apart, and returns each warning's `is_strict` flag.
    fn strictness(lines: &[&str]) -> Vec<bool> {
        let result = check(&written(lines).with_times(|op| op.time_ns * 4_000));
        assert_eq!((result.valid, result.errors.len()), (Valid::True, 0));
        result.warnings().iter().map(|warning| warning.is_strict).collect()
    }

    #[test]
    fn a_definite_error_is_a_violation_and_a_timeout_is_a_strict_warning() {
        assert_eq!(strictness(&TIMEOUT), [true]);
        let result = check(&written(&[TIMEOUT[0], TIMEOUT[1], r#"1 invoke echo "b""#, r#"1 fail echo "b""#]));
        assert_eq!((result.valid, result.errors.len(), result.warnings.len()), (Valid::False, 1, 1));
    }

    #[test]
    fn a_request_without_a_completion_counts_once_the_history_outlasts_its_timeout() {
        let answered = [r#"1 invoke echo "b""#, r#"1 ok echo {"echo":"b"}"#];
        assert_eq!(strictness(&[answered[0], TIMEOUT[0], answered[1]]), [false]);
        assert_eq!(strictness(&[TIMEOUT[0], answered[0], answered[1]]), [true]);
    }

    #[test]
    fn a_fault_excuses_only_the_timeouts_that_it_can_have_caused() {
        let [begin, end] = TIMEOUT;
        let (kill, start) = ("nemesis info kill null", "nemesis info start-partition null");
        let stop = "nemesis info stop-partition null";
        assert_eq!(strictness(&[begin, kill, end]), [false]);
        assert_eq!(strictness(&[begin, end, kill]), [true]);
        assert_eq!(strictness(&[start, stop, begin, end, begin, end]), [true, false]);
        assert_eq!(strictness(&[start, kill, stop, begin, end, begin, end]), [false, false]);
        assert_eq!(strictness(&[stop, begin, end]), [true]);
    }
}
