//! Finds a call to a service that fails again and again, and quotes the service's error.

use std::collections::BTreeMap;

use glomers_checker::history::Value;
use glomers_protocol::{ErrorCode, excerpt, json};
use glomers_services as services;

use super::{Cause, CauseKind, Found, MAX_TYPE};
use crate::Run;
use crate::journal::calls::{self, Call};
use crate::journal::{Journal, MessageId};
use crate::outcome::Observations;
use crate::workload::told_error;

/// How many calls for one key must fail in a row, across all nodes, before contention is ruled out.
const MIN_FAILURES: usize = 20;

/// How many of the last messages are examined. A call that never succeeds still fails at the end.
const WINDOW: MessageId = 8192;

const FIELDS_OF_CAS: [&str; 7] =
    ["type", "msg_id", "in_reply_to", "key", "from", "to", "create_if_not_exists"];

/// The last request and error reply of a series of service calls that all failed.
pub(super) struct FailingCall {
    request: MessageId,
    reply: MessageId,
    code: ErrorCode,
    is_read: bool,
}

/// Describes the repeatedly failing call to `service` behind a message loop, if there is one.
pub(crate) fn of_loop(journal: &Journal, observed: &Observations, service: &str) -> Vec<String> {
    FailingCall::find(journal, observed, |call| call.dest == service)
        .map(|call| call.describe(journal).lines)
        .unwrap_or_default()
}

/// Reports a service call that keeps failing, unless a correct program might be polling with it.
pub(super) fn of_run(run: &Run) -> Option<Found> {
    let call =
        FailingCall::find(&run.journal, &run.observed, |_| true).filter(|call| !call.may_be_polling())?;
    Some(Found::of(call.describe(&run.journal), Vec::new()))
}

impl FailingCall {
    /// The call that failed most often among those that `counts` accepts. An update outranks the read that
    /// precedes it.
    pub fn find(
        journal: &Journal,
        observed: &Observations,
        counts: impl Fn(&Call<'_>) -> bool,
    ) -> Option<FailingCall> {
        let is_service = |name: &str| services::NAMES.contains(&name);
        if observed.failed_calls > 0 || !journal.names().iter().any(|name| is_service(name)) {
            return None;
        }
        let mut streaks = BTreeMap::new();
        for call in calls::since(journal, journal.messages().end.saturating_sub(WINDOW)) {
            let Some(reply) = call.reply.filter(|_| is_service(call.dest)) else { continue };
            let key = json::field(&journal.body(call.message), "key").map(str::to_owned);
            let (count, latest) = streaks.entry((call.dest, call.kind.clone(), key)).or_insert((0, None));
            match json::field(&journal.body(reply), "code").and_then(|code| code.parse().ok()).map(ErrorCode)
            {
                Some(code) if counts(&call) => {
                    *count += 1;
                    *latest = Some(FailingCall {
                        request: call.message,
                        reply,
                        code,
                        is_read: call.kind == "read",
                    });
                }
                Some(_) => {}
                None => (*count, *latest) = (0, None),
            }
        }
        let long = streaks
            .into_values()
            .filter_map(|(count, call)| Some((count, call.filter(|_| count >= MIN_FAILURES)?)));
        long.max_by_key(|(count, call)| (!call.is_read, *count)).map(|(_, call)| call)
    }

    /// Whether the failures may come from a correct program that polls for a missing key or a held lock.
    fn may_be_polling(&self) -> bool {
        self.is_read || self.code == ErrorCode::PRECONDITION_FAILED
    }

    pub fn describe(&self, journal: &Journal) -> Cause {
        let (request, (node, service)) = (journal.body(self.request), journal.ends(self.request));
        let kind = excerpt(&journal.kind(self.request), MAX_TYPE);
        let key = json::field(&request, "key").map(|key| format!(" for key {}", excerpt(key, MAX_TYPE)));
        let (key, error) = (key.unwrap_or_default(), error_in(journal, self.reply).unwrap_or_default());
        let text = format!("{service} keeps answering the `{kind}` of {node}{key} with {error}");
        let is_missing = self.code == ErrorCode::KEY_DOES_NOT_EXIST;
        Cause::new(if is_missing { CauseKind::MissingKey } else { CauseKind::FailingCall }, text)
            .with_evidence(self.advice(&request))
    }

    fn advice(&self, request: &str) -> Option<String> {
        Some(match self.code {
            ErrorCode::KEY_DOES_NOT_EXIST if self.is_read => {
                "a key does not exist until a node writes it".to_owned()
            }
            ErrorCode::KEY_DOES_NOT_EXIST => {
                let fields: serde_json::Map<_, _> = serde_json::from_str(request).ok()?;
                let unknown = fields.keys().find(|name| !FIELDS_OF_CAS.contains(&name.as_str()));
                let ignored =
                    unknown.map(|name| format!("; the service ignores `{}`", excerpt(name, MAX_TYPE)));
                format!(
                    "a `cas` creates a key only with `\"create_if_not_exists\": true`{}",
                    ignored.unwrap_or_default()
                )
            }
            ErrorCode::PRECONDITION_FAILED => {
                "a `cas` succeeds only if `from` is the key's current value".to_owned()
            }
            _ => return None,
        })
    }
}

/// The code and text of a reply, if it is an error.
pub(super) fn error_in(journal: &Journal, reply: MessageId) -> Option<String> {
    told_error(&Value::from_json(&journal.body(reply)).ok()?)
}
