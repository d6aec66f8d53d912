//! Tracks the outcomes of client requests by type, so that successful reads do not hide failing writes.
//!
//! An error counts against a type only if a request of the same shape has worked: one with the same fields,
//! and the same kind of value in each. That separates a broken plugin from a client that sends bad requests.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::time::Instant;

use glomers_protocol::{ErrorCode, json};

use super::outcomes::{ErrorReply, Failures};

/// Beyond this number, the least recently used type is forgotten.
const MAX_TYPES: usize = 256;

/// How many request shapes and error codes are remembered for each type.
const MAX_VARIANTS: usize = 32;

/// The longest part of a type's name that is kept.
const MAX_NAME_CHARS: usize = 128;

/// When this many requests are open, all are forgotten. This bounds memory, because some never get a reply.
const MAX_OPEN: usize = 1 << 14;

/// The errors that describe the data: a missing or existing key, a failed comparison and a conflict. The
/// request has worked.
const RESULT_CODES: [u32; 4] = [20, 21, 22, 30];

#[derive(Default)]
pub(super) struct RequestTypes {
    /// The types that have worked, by the JSON text of their names.
    types: BTreeMap<String, History>,
    /// The open requests that arrived after the last swap, by the hash of their client and `msg_id`.
    open: HashMap<u64, Request>,
}

#[derive(Default)]
struct Request {
    name: String,
    shape: u64,
}

#[derive(Default)]
struct History {
    used: Option<Instant>,
    /// The hashed shapes of the requests that have succeeded, most recent first.
    shapes: VecDeque<u64>,
    /// The errors with which the plugin has declined some requests while the type worked.
    usual_codes: VecDeque<ErrorCode>,
    failures: Option<Failures>,
    state: State,
}

/// Whether a request type has worked since the last swap.
#[derive(Default)]
enum State {
    #[default]
    Working,
    /// The type worked before the swap, and has neither succeeded nor failed since.
    Unproven,
    /// The type worked before the swap, and has only failed since, most recently with this error.
    Regressed(ErrorReply),
    /// The type was already failing before the swap.
    Broken,
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

fn remember<T: PartialEq>(recent: &mut VecDeque<T>, value: T) {
    recent.retain(|known| *known != value);
    recent.push_front(value);
    recent.truncate(MAX_VARIANTS);
}

impl RequestTypes {
    /// Records a request, if it has a `msg_id`.
    pub fn open(&mut self, client: &str, body: &str) {
        let (mut request, mut msg_id) = (Request::default(), None);
        let scanned = json::scan_object(body, |member| {
            let key = body[member.span.start..member.value.start].trim_end_matches(|it| it != '"');
            let value = &body[member.value];
            if member.key.is("msg_id") {
                msg_id = Some(value);
            } else if member.key.is("type") {
                request.name = value.chars().take(MAX_NAME_CHARS).collect();
            } else {
                let kind =
                    ["\"", "[", "{", "n", "tf"].map(|first| value.starts_with(|it| first.contains(it)));
                request.shape = request.shape.wrapping_add(hash((key, kind)));
            }
        });
        let (Ok(_), Some(msg_id)) = (scanned, msg_id) else { return };
        if self.open.len() == MAX_OPEN {
            self.open.clear();
        }
        self.open.insert(hash((client, msg_id)), request);
    }

    /// Records the outcome of a request; `error` is `None` for a success. Returns `false` if the request
    /// itself is the likely cause of a failure: other requests have worked, but none of this shape.
    pub fn close(
        &mut self,
        now: Instant,
        (client, msg_id): (&str, &str),
        error: Option<&ErrorReply>,
    ) -> bool {
        let Some(request) = self.open.remove(&hash((client, msg_id))) else { return true };
        let Some(error) = error.filter(|error| !RESULT_CODES.contains(&error.code.0)) else {
            self.record_success(now, request);
            return true;
        };
        let known = self.types.get_mut(&request.name).filter(|it| it.shapes.contains(&request.shape));
        let Some(history) = known else {
            return self.types.is_empty() || !matches!(error.code, ErrorCode::TIMEOUT | ErrorCode::CRASH);
        };
        history.record_error(now, error);
        true
    }

    fn record_success(&mut self, now: Instant, request: Request) {
        let history = self.types.entry(request.name).or_default();
        (history.used, history.failures, history.state) = (Some(now), None, State::Working);
        remember(&mut history.shapes, request.shape);
        if self.types.len() > MAX_TYPES
            && let Some((oldest, _)) = self.types.iter().min_by_key(|(_, history)| history.used)
        {
            self.types.remove(&oldest.clone());
        }
    }

    /// Marks each type that has worked so far as unproven. `is_outage` means that all requests keep failing.
    /// After a swap to the same version, a type that this version broke can be reported as a regression
    /// again.
    pub fn record_swap(&mut self, now: Instant, is_same_version: bool, is_outage: bool) {
        self.open.clear();
        for history in self.types.values_mut() {
            let is_failing = history.failures.take().is_some_and(|it| it.is_repeating(now)) || is_outage;
            history.state = match history.state {
                State::Regressed(_) if is_same_version => State::Unproven,
                State::Working | State::Unproven if !is_failing => State::Unproven,
                _ => State::Broken,
            };
        }
    }

    /// One sentence for each type that keeps failing.
    pub fn lasting_failures(&self, now: Instant) -> impl Iterator<Item = String> {
        self.types.iter().filter_map(move |(name, history)| {
            history.failures.as_ref()?.describe(now, format_args!("requests of type {name}"))
        })
    }

    /// One sentence for each type that worked before the last swap, and has only failed since.
    pub fn regressions(&self) -> Vec<String> {
        let describe = |(name, history): (&String, &History)| match &history.state {
            State::Regressed(error) => Some(format!(
                "requests of type {name} worked before the swap and have only failed since, most recently with {error}"
            )),
            _ => None,
        };
        self.types.iter().filter_map(describe).collect()
    }

    /// Whether an open request may yet show a regression.
    pub fn awaits_evidence(&self) -> bool {
        self.open.values().any(|Request { name, shape }| {
            self.types
                .get(name)
                .is_some_and(|it| matches!(it.state, State::Unproven) && it.shapes.contains(shape))
        })
    }
}

impl History {
    fn record_error(&mut self, now: Instant, error: &ErrorReply) {
        self.used = Some(now);
        let is_usual = self.usual_codes.contains(&error.code);
        if error.is_failure() {
            self.failures = Some(Failures::extend(self.failures.as_ref(), now, error.clone()));
        } else if !matches!(error.code, ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST) {
            self.failures = None;
        }
        match self.state {
            State::Working if !error.is_failure() => remember(&mut self.usual_codes, error.code),
            State::Unproven | State::Regressed(_) if !is_usual => {
                self.state = State::Regressed(error.clone())
            }
            _ => {}
        }
    }
}
