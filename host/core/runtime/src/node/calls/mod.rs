//! Outstanding calls and timers, and the conversion of a reply into the outcome of its call.

mod jobs;
mod links;
mod replies;

use std::collections::{BTreeSet, HashMap};

use glomers_protocol::{Body, ErrorCode, Names, json, quote, write_error_body};
use rustc_hash::FxBuildHasher;

pub(super) use self::jobs::{JobName, Jobs};
use self::links::Link;
pub(super) use self::replies::Replies;
use crate::guest::Failure;

/// The limit on outstanding calls, and separately on timers. It far exceeds what an algorithm needs, at
/// little memory.
const MAX_OUTSTANDING: usize = 1 << 20;

/// The limit on interned destination names. A timeout message does not name a destination beyond this limit.
const MAX_NAMES: usize = u16::MAX as usize;

/// The placeholder for the opening time of a withheld call. It is so far in the future that the call cannot
/// time out.
pub(super) const UNSENT_NS: u64 = u64::MAX / 2;

const NANOS_PER_MILLI: u64 = 1_000_000;

/// An event that is scheduled for a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Alarm {
    /// A call times out.
    Call(u64),
    /// A disk sync has completed.
    Sync(u64),
    /// A timer fires.
    Timer(u64),
}

/// A call, a sync or a timer for which the guest waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Wakeup {
    Call(u64),
    Timer(u64),
}

/// Identifies a call by its content: the index of its destination's name, and the hash of its arguments.
#[derive(Clone, Copy, Debug)]
pub(super) struct Identity {
    pub dest: u32,
    pub digest: u64,
}

/// An alarm that is due, with the data that the guest needs for it.
pub(super) enum Due {
    /// A call timed out. Holds the call's ID.
    TimedOut(u64, Identity),
    /// A disk sync has completed.
    Synced(u64),
    /// A timer fires.
    Timer(u64),
}

/// What kind of answer a call expects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallKind {
    /// Any reply. The guest gets its whole body.
    Message,
    /// A message to a service outside the cluster.
    Outside,
    /// A `read_ok` reply. The guest gets its `value` field.
    KvRead,
    /// A `write_ok` reply.
    KvWrite,
    /// A `cas_ok` reply.
    KvCas,
    /// A `ts_ok` reply. The guest gets its `ts` field.
    Timestamp,
    /// A disk sync, which the disk completes instead of a reply.
    Sync,
}

/// An outstanding call. There may be a million of these, so it is kept small.
#[derive(Clone, Debug)]
struct OpenCall {
    timeout_ms: u32,
    deadline_ns: u64,
    kind: CallKind,
    /// The index of the destination's interned name; see [`MAX_NAMES`].
    dest: u16,
    /// The hash of the call's arguments.
    digest: u64,
}

impl OpenCall {
    fn opened_ns(&self) -> u64 {
        self.deadline_ns.saturating_sub(deadline_ns(0, self.timeout_ms))
    }

    fn identity(&self) -> Identity {
        Identity { dest: self.dest.into(), digest: self.digest }
    }
}

/// All outstanding calls and timers. IDs are assigned in increasing order and never reused.
#[derive(Clone, Debug, Default)]
pub(super) struct Calls {
    calls: HashMap<u64, OpenCall, FxBuildHasher>,
    names: Names,
    /// The reachability of each destination, indexed like `names`.
    links: Vec<Link>,
    timers: HashMap<u64, u64, FxBuildHasher>,
    alarms: BTreeSet<(u64, Alarm)>,
    pub jobs: Jobs,
    /// The calls that timed out when the node last fired its alarms.
    pub timed_out: Vec<u64>,
    last_call_id: u64,
    last_timer_id: u64,
}

/// How many call IDs an incarnation of a node can use before they could collide with those of the next
/// incarnation.
const CALLS_PER_INCARNATION: u64 = 1 << 20;

impl Calls {
    /// Chooses the first call ID for a new incarnation of the node, that is, a start or restart. Replies to
    /// an earlier incarnation may still be in flight, so its IDs must not be reused. Each `init` comes from a
    /// new client (spec §3.3), so the client's number identifies the incarnation. For both c0 and c1, IDs
    /// start at 1: transcript tests use these two clients, and they never both initialise the same node.
    pub fn begin_incarnation(&mut self, client: &str) {
        let number = client.strip_prefix('c').and_then(|number| number.parse::<u32>().ok());
        self.last_call_id = u64::from(number.unwrap_or_default().saturating_sub(1)) * CALLS_PER_INCARNATION;
    }

    /// Opens a call; its number is the `msg_id` of the request.
    pub fn open(
        &mut self,
        dest: &str,
        now_ns: u64,
        timeout_ms: u32,
        kind: CallKind,
    ) -> wasmtime::Result<u64> {
        if self.calls.len() >= MAX_OUTSTANDING {
            wasmtime::bail!("the plugin reached the limit of {MAX_OUTSTANDING} calls in flight");
        }
        self.last_call_id += 1;
        let (call, deadline_ns) = (self.last_call_id, deadline_ns(now_ns, timeout_ms));
        let dest = match self.names.all().len() < MAX_NAMES {
            true => self.names.number(dest),
            false => self.names.known(dest).unwrap_or(u32::MAX),
        };
        self.links.resize_with(self.names.all().len(), Link::default);
        if let Some(link) = self.links.get_mut(dest as usize) {
            link.note_call(now_ns);
        }
        self.calls.insert(
            call,
            OpenCall { timeout_ms, deadline_ns, kind, dest: dest.try_into().unwrap_or(u16::MAX), digest: 0 },
        );
        self.alarms.insert((deadline_ns, Alarm::Call(call)));
        Ok(call)
    }

    pub fn set_digest(&mut self, call: u64, digest: u64) {
        self.calls.entry(call).and_modify(|open| open.digest = digest);
    }

    pub fn destination(&self, call: Identity) -> &str {
        self.names.all().get(call.dest as usize).map_or("its receiver", String::as_str)
    }

    /// The kind of an open call, and the hash of its arguments.
    pub fn get(&self, call: u64) -> Option<(CallKind, u64)> {
        self.calls.get(&call).map(|open| (open.kind, open.digest))
    }

    /// Sets a call's opening time and timeout, and moves its alarm. Returns false if the call is not open.
    pub fn reschedule(&mut self, call: u64, opened_ns: u64, timeout_ms: u32) -> bool {
        let Some(open) = self.calls.get_mut(&call) else { return false };
        self.alarms.remove(&(open.deadline_ns, Alarm::Call(call)));
        (open.timeout_ms, open.deadline_ns) = (timeout_ms, deadline_ns(opened_ns, timeout_ms));
        self.alarms.insert((open.deadline_ns, Alarm::Call(call)))
    }

    pub fn newest_call(&self) -> u64 {
        self.last_call_id
    }

    /// The ID of the newest timer or job.
    pub fn newest_timer(&self) -> u64 {
        self.last_timer_id
    }

    /// Opens a call for a disk sync. It has no timeout.
    pub fn open_sync(&mut self) -> wasmtime::Result<u64> {
        let call = self.open("", u64::MAX, 0, CallKind::Sync)?;
        self.alarms.remove(&(u64::MAX, Alarm::Call(call)));
        Ok(call)
    }

    /// Marks a disk sync as complete, which makes its alarm due.
    pub fn synced(&mut self, now_ns: u64, call: u64) {
        if let Some(OpenCall { deadline_ns, kind: CallKind::Sync, .. }) = self.calls.get_mut(&call) {
            *deadline_ns = now_ns;
            self.alarms.insert((now_ns, Alarm::Sync(call)));
        }
    }

    /// Closes a call whose reply has arrived. Returns `None` if the call is not open.
    pub fn close(&mut self, call: u64, now_ns: u64) -> Option<(CallKind, Identity)> {
        // A message cannot complete a disk sync, even if its `in_reply_to` matches the sync's ID.
        if self.calls.get(&call).is_none_or(|open| open.kind == CallKind::Sync) {
            return None;
        }
        let open = self.calls.remove(&call)?;
        self.alarms.remove(&(open.deadline_ns, Alarm::Call(call)));
        if let Some(link) = self.links.get_mut(open.dest as usize) {
            link.note_reply(open.opened_ns(), now_ns);
        }
        Some((open.kind, open.identity()))
    }

    /// Starts a timer. Zero counts as one millisecond, so that no chain of timers can stop time.
    pub fn set_timer(&mut self, now_ns: u64, after_ms: u32) -> wasmtime::Result<u64> {
        if self.timers.len() >= MAX_OUTSTANDING {
            wasmtime::bail!("the plugin reached the limit of {MAX_OUTSTANDING} pending timers");
        }
        self.last_timer_id += 1;
        let (timer, deadline) = (self.last_timer_id, deadline_ns(now_ns, after_ms.max(1)));
        self.put_timer(timer, deadline);
        Ok(timer)
    }

    /// Adds a timer under an ID that has already been assigned.
    pub fn put_timer(&mut self, timer: u64, deadline_ns: u64) {
        self.timers.insert(timer, deadline_ns);
        self.alarms.insert((deadline_ns, Alarm::Timer(timer)));
    }

    pub fn timer_deadline_ns(&self, timer: u64) -> Option<u64> {
        self.timers.get(&timer).copied()
    }

    /// Removes a call or a sync, so that no guest gets its outcome.
    pub fn withdraw(&mut self, call: u64) {
        if let Some(OpenCall { deadline_ns, .. }) = self.calls.remove(&call) {
            self.alarms.remove(&(deadline_ns, Alarm::Call(call)));
            self.alarms.remove(&(deadline_ns, Alarm::Sync(call)));
        }
    }

    pub fn cancel_timer(&mut self, timer: u64) {
        if let Some(deadline) = self.timers.remove(&timer) {
            self.alarms.remove(&(deadline, Alarm::Timer(timer)));
        }
    }

    /// Removes and returns all calls and timers. The ID counters are not reset.
    pub fn take(&mut self) -> Calls {
        let empty =
            Calls { last_call_id: self.last_call_id, last_timer_id: self.last_timer_id, ..Calls::default() };
        std::mem::replace(self, empty)
    }

    /// Restores earlier calls and timers. The ID counters keep their current values.
    pub fn restore(&mut self, earlier: Calls) {
        let (last_call_id, last_timer_id) = (self.last_call_id, self.last_timer_id);
        *self = Calls { last_call_id, last_timer_id, ..earlier };
    }

    /// Postpones every deadline.
    pub fn postpone(&mut self, by_ns: u64) {
        let later = |deadline_ns: u64| deadline_ns.saturating_add(by_ns);
        self.calls.values_mut().for_each(|call| call.deadline_ns = later(call.deadline_ns));
        self.links.fill_with(Link::default);
        self.timers.values_mut().for_each(|deadline_ns| *deadline_ns = later(*deadline_ns));
        let alarms = std::mem::take(&mut self.alarms);
        self.alarms = alarms.into_iter().map(|(deadline_ns, alarm)| (later(deadline_ns), alarm)).collect();
    }

    /// Postpones the deadlines of the calls and timers that are newer than those of `earlier`.
    pub fn postpone_since(&mut self, earlier: &Calls, by_ns: u64) {
        for call in earlier.last_call_id + 1..=self.last_call_id {
            if let Some(open) = self.calls.get(&call).filter(|open| open.kind != CallKind::Sync) {
                self.reschedule(call, open.opened_ns() + by_ns, open.timeout_ms);
            }
        }
        for timer in earlier.last_timer_id + 1..=self.last_timer_id {
            if let Some(deadline_ns) = self.timer_deadline_ns(timer) {
                self.cancel_timer(timer);
                self.put_timer(timer, deadline_ns + by_ns);
            }
        }
    }

    /// Whether a call or a sync is open.
    pub fn has_calls(&self) -> bool {
        !self.calls.is_empty()
    }

    pub fn has_timers(&self) -> bool {
        !self.timers.is_empty()
    }

    /// The open calls and syncs, oldest first.
    pub fn open_calls(&self) -> Vec<(u64, CallKind)> {
        let mut calls: Vec<_> = self.calls.iter().map(|(call, open)| (*call, open.kind)).collect();
        calls.sort_unstable_by_key(|(call, _)| *call);
        calls
    }

    /// Cancels the selected timers, and returns them with their deadlines.
    pub fn take_timers(&mut self, is_selected: impl Fn(u64) -> bool) -> Vec<(u64, u64)> {
        let selected = self.timer_ids().into_iter().filter(|timer| is_selected(*timer));
        let taken: Vec<_> = selected.filter_map(|it| Some((it, self.timer_deadline_ns(it)?))).collect();
        for (timer, _) in &taken {
            self.cancel_timer(*timer);
        }
        taken
    }

    /// The pending timers, in the order in which they fire.
    pub fn timer_ids(&self) -> Vec<u64> {
        let timer =
            |(_, alarm): &(u64, Alarm)| if let Alarm::Timer(timer) = alarm { Some(*timer) } else { None };
        self.alarms.iter().filter_map(timer).collect()
    }

    pub fn wakeups(&self) -> Vec<Wakeup> {
        let calls = self.calls.keys().copied().map(Wakeup::Call);
        calls.chain(self.timers.keys().copied().map(Wakeup::Timer)).collect()
    }

    pub fn first_timer_ns(&self) -> Option<u64> {
        self.alarms
            .iter()
            .find(|(_, alarm)| matches!(alarm, Alarm::Timer(_)))
            .map(|(deadline_ns, _)| *deadline_ns)
    }

    /// Describes the oldest selected call for the log, such as "a reply from n2". Returns `None` if no call
    /// is selected.
    pub fn describe(&self, is_selected: impl Fn(u64) -> bool) -> Option<String> {
        let (_, oldest) =
            self.calls.iter().filter(|(call, _)| is_selected(**call)).min_by_key(|(call, _)| **call)?;
        let first = match (oldest.kind, self.names.all().get(oldest.dest as usize)) {
            (CallKind::Sync, _) => "a disk sync".to_owned(),
            (_, Some(dest)) => format!("a reply from {}", quote(dest)),
            (_, None) => "the outcome of a call".to_owned(),
        };
        Some(match self.calls.len() {
            1 => first,
            count => format!("{first}, among {count} open calls"),
        })
    }

    #[inline]
    fn next_alarm(&self, with_timers: bool) -> Option<&(u64, Alarm)> {
        if with_timers {
            return self.alarms.first();
        }
        self.alarms.iter().find(|(_, alarm)| !matches!(alarm, Alarm::Timer(_)))
    }

    pub fn next_alarm_ns(&self, with_timers: bool) -> Option<u64> {
        self.next_alarm(with_timers).map(|(deadline, _)| *deadline)
    }

    /// Removes and returns the earliest alarm, if it is due.
    pub fn pop_due(&mut self, now_ns: u64, with_timers: bool) -> Option<Due> {
        let &(deadline, alarm) = self.next_alarm(with_timers)?;
        if deadline > now_ns {
            return None;
        }
        self.alarms.remove(&(deadline, alarm));
        Some(match alarm {
            Alarm::Call(call) => {
                let open = self.calls.remove(&call)?;
                if let Some(link) = self.links.get_mut(open.dest as usize) {
                    link.note_timeout(now_ns);
                }
                Due::TimedOut(call, open.identity())
            }
            Alarm::Sync(call) => {
                self.calls.remove(&call);
                Due::Synced(call)
            }
            Alarm::Timer(timer) => {
                self.timers.remove(&timer);
                Due::Timer(timer)
            }
        })
    }
}

pub(super) fn is_service(name: &str) -> bool {
    matches!(name, "lin-kv" | "seq-kv" | "lww-kv" | "lin-tso")
}

fn deadline_ns(now_ns: u64, after_ms: u32) -> u64 {
    now_ns.saturating_add(u64::from(after_ms) * NANOS_PER_MILLI)
}

impl CallKind {
    /// Converts a reply into the outcome that the guest receives.
    pub fn outcome<'a>(self, body: &'a str, fields: &Body<'_>) -> Result<&'a str, Failure> {
        if fields.is("error") {
            return Err(failure_of(body));
        }
        match self {
            CallKind::Message | CallKind::Outside => Ok(body),
            CallKind::KvRead => field_of(body, fields, "read_ok", "value"),
            CallKind::KvWrite => expect_kind(body, fields, "write_ok").map(|()| "null"),
            CallKind::KvCas => expect_kind(body, fields, "cas_ok").map(|()| "null"),
            CallKind::Timestamp => field_of(body, fields, "ts_ok", "ts"),
            // `Calls::close` never matches a reply to a sync, so this arm is only for completeness.
            CallKind::Sync => Ok("null"),
        }
    }
}

pub(super) fn failure(code: ErrorCode, text: &str) -> Failure {
    Failure { code: code.0, text: text.to_owned() }
}

pub(super) fn error_body(code: u32, text: &str) -> String {
    let mut body = Vec::new();
    write_error_body(&mut body, code, text);
    String::from_utf8(body).expect("written from strings")
}

/// Parses an error body. A missing or invalid code becomes 13, which means that the outcome is unknown.
fn failure_of(body: &str) -> Failure {
    let text = json::field(body, "text").and_then(|text| serde_json::from_str::<String>(text).ok());
    let code = json::field(body, "code").and_then(|code| code.parse().ok());
    Failure { code: code.unwrap_or(ErrorCode::CRASH.0), text: text.unwrap_or_default() }
}

fn expect_kind(body: &str, fields: &Body<'_>, kind: &str) -> Result<(), Failure> {
    if fields.is(kind) {
        return Ok(());
    }
    Err(failure(ErrorCode::CRASH, &format!("expected {kind} from the service, got {}", quote(body))))
}

fn field_of<'a>(body: &'a str, fields: &Body<'_>, kind: &str, field: &str) -> Result<&'a str, Failure> {
    expect_kind(body, fields, kind)?;
    json::field(body, field).ok_or_else(|| {
        failure(ErrorCode::CRASH, &format!("expected `{field}` from the service, got {}", quote(body)))
    })
}
