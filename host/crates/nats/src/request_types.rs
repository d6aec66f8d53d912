//! Counts the outcomes of client requests by type, so that successful reads do not hide failing writes.
//!
//! An error counts against a type only if a request of the same shape has worked: one with the same fields,
//! and the same kind of value in each. That separates a broken plugin from a client that sends bad requests.
//! A node also counts its calls to other nodes in this way, but without that exception.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::time::Instant;

use glomers_protocol::{Body, ErrorCode, json};

use super::counters::Counters;
use super::outcomes::{ErrorReply, Failures};
use super::shares::DATA_CODES;
use super::timeline::Timeline;

/// Beyond this number, the least recently used type is forgotten.
const MAX_TYPES: usize = 256;

/// How many request shapes are remembered for each type.
const MAX_VARIANTS: usize = 32;

/// The longest part of a type's name that is kept.
const MAX_NAME_CHARS: usize = 128;

/// When this many requests are open, all are forgotten. This bounds memory, because some never get a reply.
const MAX_OPEN: usize = 1 << 14;

#[derive(Default)]
pub(super) struct RequestTypes {
    /// The types that have worked, by name.
    types: BTreeMap<String, History>,
    /// The open requests that arrived after the last swap, by the hash of their client and `msg_id`.
    open: HashMap<u64, Request>,
    /// Those that arrived before it. Only the metrics count them.
    earlier: HashMap<u64, Request>,
}

struct Request {
    name: String,
    shape: u64,
    began: Instant,
    /// How many marks of its waiting time are counted, or `None` if its shape had not worked when it began.
    counted: Option<usize>,
}

#[derive(Default)]
struct History {
    used: Option<Instant>,
    /// The hashed shapes of the requests that have succeeded, most recent first.
    shapes: VecDeque<u64>,
    counters: Counters,
    timeline: Timeline,
    failing_since: Option<Instant>,
    failures: Option<Failures>,
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

impl RequestTypes {
    /// Records a request, if it has a `msg_id`. Returns a hash of its type and its shape.
    pub fn open(&mut self, now: Instant, client: &str, body: &str) -> u64 {
        let (mut request, mut msg_id) =
            (Request { name: String::new(), shape: 0, began: now, counted: None }, None);
        let scanned = json::scan_object(body, |member| {
            let key = body[member.span.start..member.value.start].trim_end_matches(|it| it != '"');
            let value = &body[member.value];
            if member.key.is("msg_id") {
                msg_id = Some(value);
            } else if member.key.is("type") {
                request.name = value.trim_matches('"').chars().take(MAX_NAME_CHARS).collect();
            } else {
                let kind =
                    ["\"", "[", "{", "n", "tf"].map(|first| value.starts_with(|it| first.contains(it)));
                request.shape = request.shape.wrapping_add(hash((key, kind)));
            }
        });
        let shape = hash((&request.name, request.shape));
        if let (Ok(_), Some(msg_id)) = (scanned, msg_id) {
            self.begin((client, msg_id), request);
        }
        shape
    }

    /// The type of an open request, and the time of its arrival.
    pub fn find(&self, request: (&str, &str)) -> Option<(&str, Instant)> {
        let id = hash(request);
        self.open.get(&id).or_else(|| self.earlier.get(&id)).map(|request| (&*request.name, request.began))
    }

    /// Records a message to another node, if it is a call. Its outcome counts even if its type has never worked.
    pub fn open_call(&mut self, now: Instant, node: &str, body: &str) {
        let Ok(Body { msg_id: Some(_), in_reply_to: None, .. }) = Body::scan(body) else { return };
        let [name, msg_id] = ["type", "msg_id"].map(|key| json::field(body, key).unwrap_or_default());
        let name: String = name.trim_matches('"').chars().take(MAX_NAME_CHARS).collect();
        if !self.types.contains_key(&name) {
            self.types
                .insert(name.clone(), History { used: Some(now), shapes: [0].into(), ..History::default() });
            self.forget_oldest();
        }
        self.begin((node, msg_id), Request { name, shape: 0, began: now, counted: None });
    }

    fn begin(&mut self, id: (&str, &str), mut request: Request) {
        if self.open.len() == MAX_OPEN {
            self.age_open(request.began);
            self.open.clear();
        }
        if let Some(history) =
            self.types.get_mut(&request.name).filter(|it| it.shapes.contains(&request.shape))
        {
            history.timeline.extend(request.began, || history.counters.tally());
            (history.counters.waits.begun, request.counted) = (history.counters.waits.begun + 1, Some(0));
        }
        self.open.insert(hash(id), request);
    }

    /// Counts the waiting time of the open requests so far.
    pub fn age_open(&mut self, now: Instant) {
        self.open.values_mut().for_each(|request| request.age(now, &mut self.types));
    }

    /// Records the outcome of a request; `error` is `None` for a success. Returns `false` if the request
    /// itself is the likely cause of a failure: other requests have worked, but none of this shape.
    pub fn close(
        &mut self,
        now: Instant,
        (client, msg_id): (&str, &str),
        error: Option<&ErrorReply>,
    ) -> bool {
        let Some(mut request) = self.open.remove(&hash((client, msg_id))) else { return true };
        request.age(now, &mut self.types);
        let Some(error) = error.filter(|error| !DATA_CODES.contains(&error.code.0)) else {
            self.record_success(now, request, error);
            return true;
        };
        let known = self.types.get_mut(&request.name).filter(|it| it.shapes.contains(&request.shape));
        let Some(history) = known else {
            return self.types.is_empty() || !matches!(error.code, ErrorCode::TIMEOUT | ErrorCode::CRASH);
        };
        history.record_error(now, error);
        true
    }

    fn record_success(&mut self, now: Instant, request: Request, data_error: Option<&ErrorReply>) {
        let history = self.types.entry(request.name).or_default();
        (history.used, history.failures, history.failing_since) = (Some(now), None, None);
        history.timeline.extend(now, || history.counters.tally());
        history.counters.add_success();
        if let Some(error) = data_error {
            *history.counters.data_errors.entry(error.code.0).or_default() += 1;
        }
        history.shapes.retain(|known| *known != request.shape);
        history.shapes.push_front(request.shape);
        history.shapes.truncate(MAX_VARIANTS);
        if request.counted.is_none() {
            history.counters.waits.begun += 1;
            history.counters.waits.age(&mut 0, now - request.began);
        }
        self.forget_oldest();
    }

    fn forget_oldest(&mut self) {
        if self.types.len() > MAX_TYPES
            && let Some((oldest, _)) = self.types.iter().min_by_key(|(_, history)| history.used)
        {
            self.types.remove(&oldest.clone());
        }
    }

    /// Forgets the open requests and the failures, which are those of the previous instance.
    pub fn record_swap(&mut self) {
        self.earlier = std::mem::take(&mut self.open);
        self.types.values_mut().for_each(|history| history.failures = None);
    }

    /// The counters of each type that has worked.
    pub fn counters(&self, now: Instant, with_history: bool) -> BTreeMap<String, Counters> {
        let current = |history: &History| {
            let mut counters = history.counters.clone();
            counters.failing_for_ms = history.failing_since.map(|since| (now - since).as_millis() as u64);
            if with_history {
                counters.history = history.timeline.aged(now);
            }
            counters
        };
        let mut all: BTreeMap<_, _> =
            self.types.iter().map(|(name, it)| (name.clone(), current(it))).collect();
        for Request { name, shape, .. } in self.open.values() {
            if self.types.get(name).is_some_and(|history| history.shapes.contains(shape)) {
                all.get_mut(name).expect("the type is known").open += 1;
            }
        }
        all
    }

    /// One sentence for each type that keeps failing.
    pub fn lasting_failures(&self, now: Instant) -> impl Iterator<Item = String> {
        self.types.iter().filter_map(move |(name, history)| {
            history.failures.as_ref()?.describe(now, format_args!("requests of type {name:?}"))
        })
    }
}

impl Request {
    fn age(&mut self, now: Instant, types: &mut BTreeMap<String, History>) {
        if let Some((counted, history)) = self.counted.as_mut().zip(types.get_mut(&self.name)) {
            history.counters.waits.age(counted, now - self.began);
        }
    }
}

impl History {
    fn record_error(&mut self, now: Instant, error: &ErrorReply) {
        self.used = Some(now);
        self.timeline.extend(now, || self.counters.tally());
        self.counters.add_failure(error);
        self.failing_since.get_or_insert(now);
        if error.is_failure() {
            self.failures = Some(Failures::extend(self.failures.as_ref(), now, error.clone()));
        } else if !matches!(error.code, ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST) {
            self.failures = None;
        }
    }
}
