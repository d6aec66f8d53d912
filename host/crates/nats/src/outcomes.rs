//! Decides from the outcomes of client requests and service calls whether a node keeps failing.

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, Instant};

use glomers_protocol::{ErrorCode, json};

/// Failure is lasting when this many requests in a row have failed, over at least [`MIN_SPAN`].
pub(super) const MIN_FAILURES: u64 = 3;

/// How long failures must continue to count as lasting. This is longer than an ordinary leader election.
const MIN_SPAN: Duration = Duration::from_secs(5);

/// A failure is reported for this long. Otherwise a node that a load balancer has removed would never
/// recover. It exceeds the time limit of a service call.
const REPORTED_FOR: Duration = Duration::from_secs(15);

/// A failure starts a new streak if the previous one is at least this old.
const MAX_GAP: Duration = Duration::from_secs(60);

/// The longest part of an error's text that is kept.
const MAX_TEXT_CHARS: usize = 400;

/// A category of requests whose failures are counted together. A full store fails only writes, so they are
/// separate from reads.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    Reads(&'static str),
    Writes(&'static str),
    Clients,
}

impl fmt::Display for Activity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Activity::Reads(service) => write!(f, "reads from {service}"),
            Activity::Writes(service) => write!(f, "writes to {service}"),
            Activity::Clients => write!(f, "client requests"),
        }
    }
}

/// The code and the text of an error reply.
#[derive(Clone)]
pub(super) struct ErrorReply {
    pub code: ErrorCode,
    pub text: String,
}

impl ErrorReply {
    /// Parses an error reply, and returns `None` for any other body. An error without a valid code counts as
    /// error 13.
    pub fn parse(body: &str) -> Option<ErrorReply> {
        json::field(body, "type").filter(|kind| *kind == r#""error""#)?;
        let code = json::field(body, "code").and_then(|code| code.parse().ok());
        let text = json::field(body, "text").and_then(|text| serde_json::from_str::<String>(text).ok());
        let text = text.unwrap_or_default().chars().take(MAX_TEXT_CHARS).collect();
        Some(ErrorReply { code: code.map_or(ErrorCode::CRASH, ErrorCode), text })
    }

    /// Whether the node could not do its work, as opposed to declining the request.
    pub fn is_failure(&self) -> bool {
        matches!(self.code, ErrorCode::TIMEOUT | ErrorCode::TEMPORARILY_UNAVAILABLE | ErrorCode::CRASH)
    }
}

impl fmt::Display for ErrorReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error {}: {}", self.code.0, self.text.replace(char::is_control, " "))
    }
}

/// A streak of failures without a success between them.
pub(super) struct Failures {
    first: Instant,
    last: Instant,
    count: u64,
    error: ErrorReply,
}

impl Failures {
    /// Adds a failure to the earlier ones, unless they are too old.
    pub fn extend(earlier: Option<&Failures>, now: Instant, error: ErrorReply) -> Failures {
        let earlier = earlier.filter(|earlier| now - earlier.last < MAX_GAP);
        let (first, count) = earlier.map_or((now, 1), |earlier| (earlier.first, earlier.count + 1));
        Failures { first, last: now, count, error }
    }

    /// Whether the streak has at least [`MIN_FAILURES`] failures, and the last one is recent.
    pub fn is_repeating(&self, now: Instant) -> bool {
        self.count >= MIN_FAILURES && now - self.last < REPORTED_FOR
    }

    /// Describes the streak if it is lasting. `requests` is the subject of the sentence.
    pub fn describe(&self, now: Instant, requests: impl fmt::Display) -> Option<String> {
        let (Failures { count, error, .. }, span) = (self, self.last - self.first);
        (self.is_repeating(now) && span >= MIN_SPAN)
            .then(|| format!("{requests} keep failing ({count} in {span:.0?}), most recently with {error}"))
    }
}

/// For each activity, the failures since its last success.
#[derive(Default)]
pub(super) struct Outcomes(BTreeMap<Activity, Failures>);

impl Outcomes {
    /// Records the outcome of a request. `error` is `None` for a success.
    pub fn record(&mut self, now: Instant, activity: Activity, error: Option<ErrorReply>) {
        let Some(error) = error else { return self.clear(activity) };
        match error.code {
            _ if error.is_failure() => {
                self.0.insert(activity, Failures::extend(self.0.get(&activity), now, error));
            }
            // These errors do not end a streak of failures: a broken node can still reject a bad request, and
            // a failed compare-and-set does not show that writes work.
            ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST => {}
            _ if matches!(activity, Activity::Writes(_)) => {}
            _ => self.clear(activity),
        }
    }

    pub fn clear(&mut self, activity: Activity) {
        self.0.remove(&activity);
    }

    /// One sentence for each activity that keeps failing.
    pub fn lasting_failures(&self, now: Instant) -> Vec<String> {
        self.0.iter().filter_map(|(activity, failures)| failures.describe(now, activity)).collect()
    }

    pub fn keeps_failing(&self, now: Instant, activity: Activity) -> bool {
        self.0.get(&activity).is_some_and(|failures| failures.describe(now, activity).is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records `errors` as (second, code) pairs, and returns whether a failure is reported at second `at`.
    fn is_failing(activity: Activity, errors: &[(u64, u32)], at: u64) -> bool {
        let (start, mut outcomes) = (Instant::now(), Outcomes::default());
        for (second, code) in errors {
            let error = ErrorReply::parse(&format!(r#"{{"type":"error","code":{code}}}"#));
            outcomes.record(start + Duration::from_secs(*second), activity, error);
        }
        !outcomes.lasting_failures(start + Duration::from_secs(at)).is_empty()
    }

    #[test]
    fn only_repeated_recent_and_lasting_failures_are_reported() {
        let is_failing = |errors, at| is_failing(Activity::Clients, errors, at);
        assert!(is_failing(&[(0, 0), (2, 11), (5, 13)], 19));
        assert!(is_failing(&[(0, 11), (30, 11), (60, 11)], 60));
        assert!(!is_failing(&[(0, 0), (2, 11), (5, 13)], 20), "idle again");
        assert!(!is_failing(&[(0, 11), (1, 11), (2, 11), (4, 11)], 9), "an election");
        assert!(!is_failing(&[(0, 11), (1, 11), (90, 11), (91, 11)], 91), "two elections");
        assert!(!is_failing(&[(0, 11), (9, 11)], 9));
        assert!(!is_failing(&[], 100));
    }

    #[test]
    fn an_ordinary_error_is_no_failure_and_ends_one_only_if_work_was_done() {
        for code in [10, 12, 14, 20, 21, 22, 30, 1000] {
            assert!(!is_failing(Activity::Clients, &[(0, code), (3, code), (6, code)], 6));
            let mixed = [(0, 11), (1, 11), (3, code), (6, 11)];
            assert_eq!(is_failing(Activity::Clients, &mixed, 6), code <= 12);
            assert!(is_failing(Activity::Writes("lin-kv"), &mixed, 6));
        }
    }
}
