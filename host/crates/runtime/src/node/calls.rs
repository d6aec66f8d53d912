//! Outstanding calls and timers, and what an answer means to the call it answers.

use std::collections::{BTreeSet, HashMap};

use rustc_hash::FxBuildHasher;

use crate::guest::Failure;
use crate::protocol::{Body, ErrorCode, Names, json, quote, write_error_body};

/// Calls and timers a guest may have outstanding, each: far more than an algorithm needs, and little memory.
const MAX_OUTSTANDING: usize = 1 << 20;

/// Receivers of calls that are remembered by name; further ones are not told apart.
const MAX_NAMES: usize = u16::MAX as usize;

const NANOS_PER_MILLI: u64 = 1_000_000;

/// Something that falls due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Alarm {
    /// A call has waited long enough.
    Call(u64),
    /// What was written lasts.
    Sync(u64),
    /// A timer fires.
    Timer(u64),
}

/// What the guest is to be told of something that fell due.
pub(super) enum Due {
    /// Nobody has answered a call: its number, and who was asked.
    Unanswered(u64, String),
    /// What was written lasts.
    Synced(u64),
    /// A timer fires.
    Timer(u64),
}

/// What kind of answer a call expects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallKind {
    /// Any body.
    Message,
    /// `read_ok`, of which the guest gets `value`.
    KvRead,
    /// `write_ok`.
    KvWrite,
    /// `cas_ok`.
    KvCas,
    /// `ts_ok`, of which the guest gets `ts`.
    Timestamp,
    /// No answer from anybody: the disk is done.
    Sync,
}

/// A call that waits. There may be a million.
#[derive(Clone, Debug)]
struct Open {
    deadline_ns: u64,
    kind: CallKind,
    /// The number of whoever was asked; see [`MAX_NAMES`].
    dest: u32,
}

/// The table of all that is outstanding. Numbers are given out once, in the order asked.
#[derive(Clone, Debug, Default)]
pub(super) struct Calls {
    calls: HashMap<u64, Open, FxBuildHasher>,
    names: Names,
    timers: HashMap<u64, u64, FxBuildHasher>,
    alarms: BTreeSet<(u64, Alarm)>,
    calls_given: u64,
    timers_given: u64,
}

/// How many numbers a life of a node has for its calls before they could meet those of its next life.
const CALLS_OF_A_LIFE: u64 = 1 << 20;

impl Calls {
    /// Begins a life of the node. Answers to a former one may still be on their way, so its numbers must not come again.
    /// Whoever sends `init` is a client that was never there before (spec §3.3), and so its number tells lives apart.
    /// c0 and c1 never both begin one of the same node, and are who speaks in conversations: there calls count from 1.
    pub fn begin_life(&mut self, client: &str) {
        let number = client.strip_prefix('c').and_then(|number| number.parse::<u32>().ok());
        self.calls_given = u64::from(number.unwrap_or_default().saturating_sub(1)) * CALLS_OF_A_LIFE;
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
        self.calls_given += 1;
        let (call, deadline_ns) = (self.calls_given, deadline_ns(now_ns, timeout_ms));
        let dest = match self.names.all().len() < MAX_NAMES {
            true => self.names.number(dest),
            false => self.names.known(dest).unwrap_or(u32::MAX),
        };
        self.calls.insert(call, Open { deadline_ns, kind, dest });
        self.alarms.insert((deadline_ns, Alarm::Call(call)));
        Ok(call)
    }

    /// Opens a call that waits for the disk, for as long as it takes.
    pub fn open_sync(&mut self) -> wasmtime::Result<u64> {
        let call = self.open("", u64::MAX, 0, CallKind::Sync)?;
        self.alarms.remove(&(u64::MAX, Alarm::Call(call)));
        Ok(call)
    }

    /// What a call waited for lasts: it falls due.
    pub fn synced(&mut self, now_ns: u64, call: u64) {
        if let Some(Open { deadline_ns, kind: CallKind::Sync, .. }) = self.calls.get_mut(&call) {
            *deadline_ns = now_ns;
            self.alarms.insert((now_ns, Alarm::Sync(call)));
        }
    }

    /// Closes a call because its answer is here; `None` if there is no such call (any more).
    pub fn close(&mut self, call: u64) -> Option<CallKind> {
        // What waits for the disk waits for no message, whatever number one names.
        if self.calls.get(&call).is_none_or(|open| open.kind == CallKind::Sync) {
            return None;
        }
        let Open { deadline_ns, kind, .. } = self.calls.remove(&call)?;
        self.alarms.remove(&(deadline_ns, Alarm::Call(call)));
        Some(kind)
    }

    /// Starts a timer. Zero counts as one millisecond, so that no chain of timers can stop time.
    pub fn set_timer(&mut self, now_ns: u64, after_ms: u32) -> wasmtime::Result<u64> {
        if self.timers.len() >= MAX_OUTSTANDING {
            wasmtime::bail!("the plugin reached the limit of {MAX_OUTSTANDING} pending timers");
        }
        self.timers_given += 1;
        let (timer, deadline) = (self.timers_given, deadline_ns(now_ns, after_ms.max(1)));
        self.put_timer(timer, deadline);
        Ok(timer)
    }

    /// Adds a timer whose number has been given out.
    pub fn put_timer(&mut self, timer: u64, deadline_ns: u64) {
        self.timers.insert(timer, deadline_ns);
        self.alarms.insert((deadline_ns, Alarm::Timer(timer)));
    }

    pub fn timer_deadline_ns(&self, timer: u64) -> Option<u64> {
        self.timers.get(&timer).copied()
    }

    /// Removes a call or a sync, so that no guest gets its outcome.
    pub fn withdraw(&mut self, call: u64) {
        if let Some(Open { deadline_ns, .. }) = self.calls.remove(&call) {
            self.alarms.remove(&(deadline_ns, Alarm::Call(call)));
            self.alarms.remove(&(deadline_ns, Alarm::Sync(call)));
        }
    }

    pub fn cancel_timer(&mut self, timer: u64) {
        if let Some(deadline) = self.timers.remove(&timer) {
            self.alarms.remove(&(deadline, Alarm::Timer(timer)));
        }
    }

    /// Takes out all calls and timers. The numbers go on.
    pub fn take(&mut self) -> Calls {
        let empty =
            Calls { calls_given: self.calls_given, timers_given: self.timers_given, ..Calls::default() };
        std::mem::replace(self, empty)
    }

    /// Goes back to these calls and timers. The numbers go on.
    pub fn restore(&mut self, earlier: Calls) {
        let (calls_given, timers_given) = (self.calls_given, self.timers_given);
        *self = Calls { calls_given, timers_given, ..earlier };
    }

    /// Puts off all that falls due.
    pub fn postpone(&mut self, by_ns: u64) {
        let later = |deadline_ns: u64| deadline_ns.saturating_add(by_ns);
        self.calls.values_mut().for_each(|call| call.deadline_ns = later(call.deadline_ns));
        self.timers.values_mut().for_each(|deadline_ns| *deadline_ns = later(*deadline_ns));
        let alarms = std::mem::take(&mut self.alarms);
        self.alarms = alarms.into_iter().map(|(deadline_ns, alarm)| (later(deadline_ns), alarm)).collect();
    }

    pub fn next_alarm_ns(&self) -> Option<u64> {
        self.alarms.first().map(|(deadline, _)| *deadline)
    }

    /// Takes out what was due first, if anything is due.
    pub fn pop_due(&mut self, now_ns: u64) -> Option<Due> {
        let &(deadline, alarm) = self.alarms.first()?;
        if deadline > now_ns {
            return None;
        }
        self.alarms.pop_first();
        Some(match alarm {
            Alarm::Call(call) => {
                let dest = self.names.all().get(self.calls.remove(&call)?.dest as usize);
                Due::Unanswered(call, dest.map_or("its receiver", String::as_str).to_owned())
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

fn deadline_ns(now_ns: u64, after_ms: u32) -> u64 {
    now_ns.saturating_add(u64::from(after_ms) * NANOS_PER_MILLI)
}

impl CallKind {
    /// What the guest is told when this answer arrives.
    pub fn outcome<'a>(self, body: &'a str, fields: &Body<'_>) -> Result<&'a str, Failure> {
        if fields.is("error") {
            return Err(failure_of(body));
        }
        match self {
            CallKind::Message => Ok(body),
            CallKind::KvRead => field_of(body, fields, "read_ok", "value"),
            CallKind::KvWrite => expect_kind(body, fields, "write_ok").map(|()| "null"),
            CallKind::KvCas => expect_kind(body, fields, "cas_ok").map(|()| "null"),
            CallKind::Timestamp => field_of(body, fields, "ts_ok", "ts"),
            // Whoever answers it has made the number up.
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

/// Reads an error body. One without a usable code leaves the outcome open, as code 13 does.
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
