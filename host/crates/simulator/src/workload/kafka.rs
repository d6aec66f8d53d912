//! The `kafka` workload: one append-only log with offsets for each key (spec §9.8). A client tracks the next
//! offset to poll in each assigned key, and loses these offsets when it crashes.

mod commits;
mod ignored;

use std::borrow::Cow;
use std::collections::BTreeMap;

use commits::Commits;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::checker::{Anomaly, kafka};
use glomers_checker::history::{History, Kind, Op, Value};
use ignored::IgnoredReplies;
use rand::{Rng, RngExt};

use super::awkward::{Layout, Slot, Visitor, entries, items};
use super::probes::Probes;
use super::reply::Type;
use super::txn::{Generator, MicroOp};
use super::{
    Checked, Clients, Descriptor, Draws, Final, Invocation, KafkaStart, Malformed, OperationKind, Options,
    RPC_TIMEOUT_MS, Schema, Step, Workload,
};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    flags: &["kafka-start", "key-count", "max-writes-per-key"],
    is_served_by_every_node: true,
    awkward_values: Some(Layout { depth: 4, visit_field }),
    ..Descriptor::new("kafka", &LogProbes, |options| Ok(Box::new(Kafka::new(options))))
};

/// The probability, as a ratio, that an operation is an `assign`. [`CATCH_UP`] is the probability that an
/// `assign` also includes every key with unpolled messages.
const ASSIGN: (u32, u32) = (1, 64);
const CATCH_UP: (u32, u32) = (1, 3);

/// Each client crashes about this often.
const CRASH_INTERVAL_MS: u64 = 30_000;

/// The interval between a worker's final polls, which stop after [`FINAL_PHASE_MS`].
const FINAL_POLL_INTERVAL_MS: u64 = 200;
const FINAL_PHASE_MS: u64 = 10_000;

static OPERATIONS: [OperationKind; 6] = [
    OperationKind::reading("assign", Type::List(&Type::Any)),
    OperationKind {
        name: Cow::Borrowed("crash"),
        argument: Some(Type::Null),
        is_read: false,
        may_always_fail: true,
    },
    OperationKind::writing("poll", Type::Any),
    OperationKind::writing("send", Type::Tuple(&[Type::Tuple(&[Type::Word("send"), Type::Any, Type::Any])])),
    OperationKind::foreign("subscribe"),
    OperationKind::foreign("txn"),
];

static SEND_OK: Schema = Schema::with("send_ok", "offset", Type::Int64);
static POLL_OK: Schema =
    Schema::with("poll_ok", "msgs", Type::Map(&Type::List(&Type::Tuple(&[Type::Int64, Type::Any]))));
static COMMIT_OK: Schema = Schema::acknowledgement("commit_offsets_ok");
static LIST_OK: Schema = Schema::with("list_committed_offsets_ok", "offsets", Type::Map(&Type::Int64));

fn visit_field(name: &str, field: &mut Value, visit: &mut Visitor<'_>) {
    match name {
        "msg" => visit(Slot::Value, field),
        "key" => visit(Slot::TextKey, field),
        "keys" => items(field).iter_mut().for_each(|key| visit(Slot::TextKey, key)),
        "offsets" | "msgs" => {
            for (key, log) in entries(field) {
                visit(Slot::TextKey, key);
                let messages = items(log).iter_mut().filter_map(|record| items(record).get_mut(1));
                messages.for_each(|message| visit(Slot::Value, message));
            }
        }
        _ => {}
    }
}

struct LogProbes;

impl Probes for LogProbes {
    fn is_write(&self, f: &str, _: &Value) -> bool {
        f == "send"
    }

    fn can_complete(&self, invocation: &Invocation) -> bool {
        invocation.f != "crash"
    }

    /// Polls and commits depend on the offsets of their client.
    fn as_request(&self, invocation: &Invocation, body: &str) -> Option<Invocation> {
        let body = Value::from_json(body).ok().filter(|_| invocation.f != "send")?;
        let kind = body.get("type")?.as_str()?.to_owned();
        let Value::Map(fields) = body else { return None };
        let fields = fields.into_iter().filter(|(name, _)| name.as_str() != Some("msg_id"));
        Some(Invocation::new(kind, Value::Map(fields.collect())))
    }

    fn is_request(&self, invocation: &Invocation) -> bool {
        invocation.value.get("type").is_some()
    }

    fn resumes_final_phase(&self) -> bool {
        true
    }

    fn changed_keys<'v>(&self, invocation: &'v Invocation) -> Vec<&'v Value> {
        let steps = invocation.value.as_list().filter(|_| invocation.f == "send").unwrap_or_default();
        steps.iter().filter_map(|step| step.as_list()?.get(1)).collect()
    }

    /// A new client polls from the beginning, as in the final phase. Any other `assign` waits for the node.
    fn immediate_read(&self, keys: &[Value]) -> Vec<Invocation> {
        if keys.is_empty() {
            return Vec::new();
        }
        let seek = Invocation { seek_to_beginning: true, ..Invocation::new("assign", keys.to_vec()) };
        vec![Invocation::new("crash", Value::Null), seek, poll()]
    }

    /// The result of a poll depends on the client's offsets, so no read is comparable between nodes.
    fn reads(&self, _: &[Value]) -> Vec<Invocation> {
        Vec::new()
    }
}

/// An offset for each key, sorted by key so that requests are deterministic.
type Offsets = BTreeMap<String, i64>;

pub(super) struct Kafka {
    generator: Generator,
    start: KafkaStart,
    clients: Vec<Client>,
    /// The time of the next client crash. The first is at the start of the load (spec §19.10).
    next_crash_ms: u64,
    /// For each key, the highest offset of an acknowledged send.
    sent: Offsets,
    /// For each key, the highest offset that a successful poll returned.
    polled: Offsets,
    /// Tracks committed offsets, to check the nodes' replies to `list_committed_offsets`.
    commits: Commits,
    ignored: IgnoredReplies,
    /// For each worker, whether its client has had the deliberate crash that begins the final phase.
    is_renewed: Vec<bool>,
    /// The first poll that returned messages but whose commit did not succeed, and the number of such polls.
    uncommitted: Option<(Op, usize)>,
}

/// The consumer state of one client.
#[derive(Default)]
struct Client {
    /// The next offset to poll in each assigned key.
    next_offsets: Offsets,
    /// The result of the current poll, while its commit is in flight.
    polled: Option<Polled>,
}

/// The result of a poll.
struct Polled {
    messages: Value,
    highest: Offsets,
}

impl Kafka {
    pub fn new(options: &Options) -> Kafka {
        Kafka {
            generator: Generator::new(&options.flags.txn, 1),
            start: options.flags.kafka_start,
            clients: (0..options.concurrency).map(|_| Client::default()).collect(),
            next_crash_ms: 0,
            sent: Offsets::new(),
            polled: Offsets::new(),
            commits: Commits::new(options.concurrency, options.nodes.len()),
            ignored: IgnoredReplies::default(),
            is_renewed: vec![false; options.concurrency],
            uncommitted: None,
        }
    }

    /// Whether a client has to crash now; if so, the next time is drawn.
    fn is_time_to_crash(&mut self, elapsed_ms: u64, rng: &mut dyn Rng) -> bool {
        let is_time = self.next_crash_ms <= elapsed_ms;
        if is_time {
            let mean_ms = CRASH_INTERVAL_MS / self.clients.len() as u64;
            self.next_crash_ms = elapsed_ms + rng.random_range(0..(2 * mean_ms).max(1));
        }
        is_time
    }

    fn next_assign(&self, rng: &mut dyn Rng) -> Invocation {
        let key = self.generator.key(rng).to_string();
        if !rng.random_ratio(CATCH_UP.0, CATCH_UP.1) {
            return assign(&[key]);
        }
        let is_seen = |key, offset| self.polled.get(key).is_some_and(|polled| polled >= offset);
        let unseen = self.sent.iter().filter(|(other, offset)| **other != key && !is_seen(*other, *offset));
        let mut keys = vec![key.clone()];
        keys.extend(unseen.map(|(key, _)| key.clone()));
        assign(&keys)
    }

    /// The highest offset of each key that any send or poll has returned.
    fn highest(&self) -> Offsets {
        let mut highest = self.sent.clone();
        raise(&mut highest, &self.polled);
        highest
    }

    fn begin_assign(&mut self, worker: usize, invocation: &Invocation) -> Step {
        if !invocation.seek_to_beginning {
            self.commits.ask(worker, keys_of(&invocation.value));
            return Step::Request(format!(
                r#"{{"type":"list_committed_offsets","keys":{}}}"#,
                invocation.value
            ));
        }
        let keys = keys_of(&invocation.value);
        self.clients[worker].next_offsets = keys.map(|key| (key.to_owned(), 0)).collect();
        Step::Ok(invocation.value.clone())
    }

    fn send_replied(&mut self, invocation: &Invocation, body: Value) -> Result<Step, Malformed> {
        let offset = SEND_OK.accept(body)?;
        let (key, message) = sending(invocation);
        if let (Value::Str(key), Value::Int(offset)) = (&key, &offset) {
            raise(&mut self.sent, &Offsets::from([(key.to_string(), *offset)]));
            self.ignored.note_send(key, *offset);
        }
        let placed = Value::List(vec![offset, message]);
        Ok(Step::Ok(Value::List(vec![Value::List(vec!["send".into(), key, placed])])))
    }

    /// Advances the client's offsets past the polled messages, and commits them if there were any.
    fn poll_replied(&mut self, worker: usize, body: Value) -> Result<Step, Malformed> {
        let Value::Map(mut logs) = POLL_OK.accept(body)? else {
            unreachable!("the schema says it is an object")
        };
        let client = &mut self.clients[worker];
        let mut highest = Offsets::new();
        for (key, log) in &mut logs {
            if log.is_null() {
                *log = Value::List(Vec::new());
            }
            let key = key.as_str().unwrap_or_default();
            let next = client.next_offsets.entry(key.to_owned()).or_insert(0);
            let offsets = || log.elements().into_iter().flatten().filter_map(offset_of);
            if let (Some(first), Some(last), Some(max)) =
                (offsets().next(), offsets().last(), offsets().max())
            {
                self.ignored.note_poll(worker, key, *next, first);
                *next = last.saturating_add(1).max(*next);
                highest.insert(key.to_owned(), max);
            }
        }
        let messages = Value::List(vec![Value::List(vec!["poll".into(), Value::Map(logs)])]);
        if highest.is_empty() {
            return Ok(Step::Ok(messages));
        }
        let commit = format!(r#"{{"type":"commit_offsets","offsets":{}}}"#, written(&highest));
        self.commits.begin(worker, &highest);
        client.polled = Some(Polled { messages, highest });
        Ok(Step::Request(commit))
    }

    fn commit_replied(&mut self, worker: usize, polled: Polled, body: Value) -> Result<Step, Malformed> {
        self.ignored.note_commit(&polled.highest);
        COMMIT_OK.accept(body)?;
        self.commits.acknowledge(worker);
        raise(&mut self.polled, &polled.highest);
        Ok(Step::Ok(polled.messages))
    }

    /// Completes an `assign`. The client keeps its offsets in keys that it already had, and `--kafka-start`
    /// sets them for new keys.
    fn assign_replied(
        &mut self,
        worker: usize,
        invocation: &Invocation,
        body: Value,
    ) -> Result<Step, Malformed> {
        let committed = LIST_OK.accept(body)?;
        self.commits.answer(worker, &committed);
        let in_flight: Vec<_> =
            self.clients.iter().filter_map(|client| Some(&client.polled.as_ref()?.highest)).collect();
        self.ignored.note_listing(worker, &committed, &in_flight);
        let client = &mut self.clients[worker];
        let next_offset = |key: &str| {
            let local = client.next_offsets.get(key).copied();
            let listed = committed.get(key).filter(|_| self.start == KafkaStart::Committed);
            local.or_else(|| listed?.as_i64()).unwrap_or(0)
        };
        client.next_offsets =
            keys_of(&invocation.value).map(|key| (key.to_owned(), next_offset(key))).collect();
        Ok(Step::Ok(invocation.value.clone()))
    }
}

impl Workload for Kafka {
    fn operations(&self) -> &[OperationKind] {
        &OPERATIONS
    }

    fn clients(&self) -> Clients {
        Clients { reusable: false, timeout_ms: RPC_TIMEOUT_MS, maps_errors: true }
    }

    fn next(&mut self, _worker: usize, elapsed_ms: u64, rng: &mut Draws) -> Option<Invocation> {
        if self.is_time_to_crash(elapsed_ms, rng) {
            return Some(Invocation::new("crash", Value::Null));
        }
        if rng.random_ratio(ASSIGN.0, ASSIGN.1) {
            return Some(self.next_assign(rng));
        }
        Some(match self.generator.micro_op(rng) {
            MicroOp::Read { .. } => poll(),
            MicroOp::Write { key, value } => {
                let send = vec!["send".into(), key.to_string().as_str().into(), value.into()];
                Invocation::new("send", vec![Value::List(send)])
            }
        })
    }

    fn has_final_phase(&self) -> bool {
        true
    }

    /// Crashes the worker's client, then polls every known key from the start until the worker has caught up
    /// or time runs out. If the client is replaced meanwhile, polling starts over.
    fn next_final(&mut self, worker: usize, elapsed_ms: u64) -> Final {
        let highest = self.highest();
        let next_offsets = &self.clients[worker].next_offsets;
        let has_seen =
            |(key, offset): (&String, &i64)| next_offsets.get(key).is_some_and(|next| next > offset);
        if !highest.is_empty() && !std::mem::replace(&mut self.is_renewed[worker], true) {
            return Final::Invoke(Invocation::new("crash", Value::Null), 0);
        }
        if elapsed_ms + FINAL_POLL_INTERVAL_MS >= FINAL_PHASE_MS || highest.iter().all(has_seen) {
            return Final::Done;
        }
        if next_offsets.is_empty() {
            let keys: Vec<String> = highest.into_keys().collect();
            return Final::Invoke(Invocation { seek_to_beginning: true, ..assign(&keys) }, 0);
        }
        Final::Invoke(poll(), FINAL_POLL_INTERVAL_MS)
    }

    fn reconnect(&mut self, worker: usize) {
        self.clients[worker] = Client::default();
    }

    fn begin(&mut self, worker: usize, invocation: &Invocation) -> Step {
        let client = &mut self.clients[worker];
        client.polled = None;
        match &*invocation.f {
            "crash" => Step::Crash,
            "assign" => self.begin_assign(worker, invocation),
            "send" => {
                self.generator.note(invocation);
                let (key, message) = sending(invocation);
                Step::Request(format!(r#"{{"type":"send","key":{key},"msg":{message}}}"#))
            }
            _ => Step::Request(format!(r#"{{"type":"poll","offsets":{}}}"#, written(&client.next_offsets))),
        }
    }

    fn reply(&mut self, worker: usize, invocation: &Invocation, body: Value) -> Result<Step, Malformed> {
        match (&*invocation.f, self.clients[worker].polled.take()) {
            ("assign", _) => self.assign_replied(worker, invocation, body),
            ("send", _) => self.send_replied(invocation, body),
            (_, Some(polled)) => self.commit_replied(worker, polled, body),
            (_, None) => self.poll_replied(worker, body),
        }
    }

    fn observe(&mut self, worker: usize, completion: &Op) {
        if completion.f == "poll" && completion.kind != Kind::Ok && self.clients[worker].polled.is_some() {
            self.uncommitted.get_or_insert((completion.clone(), 0)).1 += 1;
        }
        self.commits.place(worker, completion);
        self.ignored.complete(worker, completion, self.clients[worker].polled.take());
    }

    fn check(&self, history: &History) -> Checked {
        let result = kafka::check(history, &kafka::Options::default());
        let mut checked = Checked::new(result.valid, &result);
        checked.warnings.extend(self.commits.warnings());
        checked.warnings.extend(self.uncommitted.as_ref().map(|(first, count)| uncommitted(first, *count)));
        checked
    }

    fn check_ignored_replies(&self, history: &History) -> Vec<Finding> {
        Vec::from_iter(self.ignored.check(history))
    }
}

fn uncommitted(first: &Op, count: usize) -> Finding {
    let polls =
        if count == 1 { "1 poll was ignored".to_owned() } else { format!("{count} polls were ignored") };
    let reason = first.error.as_deref().map(|error| error.told().to_string()).unwrap_or_default();
    let text = format!(
        "{polls} despite returning messages, because the following `commit_offsets` did not succeed \
         ({reason}); the first was by process {} at {}",
        first.process,
        seconds(first.time_ns)
    );
    Finding::at(Anomaly::ErrorReply, first, text)
}

fn poll() -> Invocation {
    Invocation::new("poll", vec![Value::List(vec!["poll".into()])])
}

fn assign(keys: &[String]) -> Invocation {
    Invocation::new("assign", keys.iter().map(|key| Value::from(key.as_str())).collect::<Value>())
}

fn keys_of(assigned: &Value) -> impl Iterator<Item = &str> {
    assigned.as_list().unwrap_or_default().iter().filter_map(Value::as_str)
}

/// Extracts the key and the message from the invocation of a `send`.
fn sending(invocation: &Invocation) -> (Value, Value) {
    let micro_op = invocation.value.as_list().and_then(|micro_ops| micro_ops.first()?.as_list());
    match micro_op {
        Some([_, key, message]) => (key.clone(), message.clone()),
        _ => unreachable!("kafka made the invocation {invocation:?}"),
    }
}

/// The offset of a message that was polled.
fn offset_of(placed: &Value) -> Option<i64> {
    placed.as_list()?.first()?.as_i64()
}

/// Merges `others` into `offsets`, keeping the higher offset of each key.
fn raise(offsets: &mut Offsets, others: &Offsets) {
    for (key, other) in others {
        let offset = offsets.entry(key.clone()).or_insert(*other);
        *offset = (*offset).max(*other);
    }
}

/// Offsets as a JSON object.
fn written(offsets: &Offsets) -> Value {
    Value::Map(offsets.iter().map(|(key, offset)| (key.as_str().into(), Value::Int(*offset))).collect())
}

#[cfg(test)]
mod tests;
