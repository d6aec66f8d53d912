//! Reads and writes schedule entries as JSON objects, in the format of `host/docs/schedule.md`. Times are in
//! seconds since the load began, and durations are in milliseconds.

mod faults;

use std::collections::BTreeMap;
use std::io;

use glomers_checker::history::Value;
use glomers_protocol::json::{self, RawStr};

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use smallvec::SmallVec;

use super::{Entry, Fate, Flaw, Message, MessageName, Operation};
use crate::disks::Kept;
use crate::workload::{Invocation, Options, Workload};

/// The separator between the sender and the receiver of a message or a link.
const ARROW: &str = " -> ";

/// Converts between schedule entries, which use indices, and their JSON form, which uses names.
#[derive(Clone, Copy)]
pub struct Names<'a> {
    options: &'a Options,
    workload: &'a dyn Workload,
}

/// The key that identifies each kind of entry, with the other keys that this kind allows.
const KINDS: [(&str, &str); 9] = [
    ("f", "at worker node value seek-to-beginning"),
    (
        "fault",
        "at until kind nodes isolated cut probability clocks key failure age-ms stagger-ms timeout-ms build force check reset body",
    ),
    ("action", "at node"),
    ("message", "nth lost latency-ms again-ms versions-back replicas failure"),
    ("start", "after-ms"),
    ("turn", "nth after-ms"),
    ("sync", "nth latency-ms"),
    ("crash", "nth kept torn"),
    ("link", "always"),
];

/// Rejects keys that belong to another kind of entry, and would otherwise be silently ignored.
fn check_parts(text: &str) -> Result<(), String> {
    let mut parts: SmallVec<[RawStr<'_>; 8]> = SmallVec::new();
    json::scan_object(text, |member| parts.push(member.key)).map_err(|error| error.to_string())?;
    let Some((kind, others)) = KINDS.iter().find(|(kind, _)| parts.iter().any(|part| part.is(kind))) else {
        return Err(
            "unknown kind of entry: an operation has `f`, a fault has `fault`, and other entries have \
             `action`, `message`, `link`, `start`, `turn`, `sync` or `crash`"
                .to_owned(),
        );
    };
    let belongs = |part: &RawStr<'_>| part.is(kind) || others.split(' ').any(|other| part.is(other));
    match parts.into_iter().find(|part| !belongs(part)).and_then(RawStr::decode) {
        Some(unexpected) => {
            let others = others.replace(' ', ", ");
            Err(format!(
                "unexpected key `{unexpected}` in an entry with `{kind}`; the allowed keys are {others}"
            ))
        }
        None => Ok(()),
    }
}

/// The JSON form of an entry, with the keys of every kind.
#[derive(Default, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
struct Written {
    #[serde(skip_serializing_if = "Option::is_none")]
    at: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    until: Option<f64>,

    #[serde(skip_serializing_if = "Option::is_none")]
    action: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    worker: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    f: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "value")]
    value: Option<Value>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    seek_to_beginning: bool,

    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    nodes: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    isolated: Option<Vec<String>>,
    /// For each receiver, the senders whose messages are dropped.
    #[serde(skip_serializing_if = "Option::is_none")]
    cut: Option<BTreeMap<String, Vec<String>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    probability: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    clocks: Option<BTreeMap<String, Clock>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    age_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stagger_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    timeout_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    build: Option<usize>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    force: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    check: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    reset: Option<Vec<String>>,
    /// The body of a `request`. It is a string, so that its spelling survives.
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<String>,

    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    nth: Option<u32>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    lost: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    latency_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    again_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    versions_back: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    replicas: Vec<usize>,
    /// How a call to a service fails.
    #[serde(skip_serializing_if = "Option::is_none")]
    failure: Option<String>,

    #[serde(skip_serializing_if = "Option::is_none")]
    start: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    turn: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    after_ms: Option<f64>,

    #[serde(skip_serializing_if = "Option::is_none")]
    sync: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    crash: Option<String>,
    /// The unsynced writes that survive a crash, numbered from 0 since the last sync.
    #[serde(skip_serializing_if = "Option::is_none")]
    kept: Option<Vec<u32>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    torn: Option<Torn>,
    /// The index of the key that a `corrupt` fault makes unreadable.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<u64>,

    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    always: Option<String>,
}

/// Where the last write that survives a crash is truncated.
#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(untagged)]
enum Torn {
    /// `true` truncates the value in the middle, and `false` keeps all of it.
    Is(bool),
    /// This fraction of the value survives.
    After(f64),
}

/// A clock's skew: its offset and its drift.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct Clock {
    #[serde(default)]
    offset_ms: i64,
    #[serde(default)]
    gain_ppm: i64,
}

/// Deserializes a value from its raw JSON text, so that large integers keep all their digits.
fn value<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    let text = Box::<RawValue>::deserialize(deserializer)?;
    Value::from_json(text.get()).map(Some).map_err(serde::de::Error::custom)
}

/// The message of a JSON error without its position, because the caller reports the line of the file.
pub fn complaint(error: &serde_json::Error) -> String {
    error.to_string().split(" at line ").next().unwrap_or_default().to_owned()
}

/// Reading and writing of schedule entries.
impl<'a> Names<'a> {
    /// Creates a converter for the nodes and workers of `options`, and the operations of `workload`.
    pub fn new(options: &'a Options, workload: &'a dyn Workload) -> Names<'a> {
        Names { options, workload }
    }

    /// Parses and validates one JSON entry. The error is a message for the user.
    pub fn read(self, text: &str) -> Result<Entry, String> {
        let written: Written = serde_json::from_str(text).map_err(|error| complaint(&error))?;
        check_parts(text)?;
        if written.f.is_some() {
            return self.operation(written);
        }
        if written.fault.is_some() {
            return self.fault(written);
        }
        if written.action.is_some() {
            return self.operator_action(written);
        }
        if let Some(ends) = &written.message {
            return self.message(ends, &written);
        }
        if let Some(node) = &written.start {
            return Ok(Entry::Start { node: self.node(node)?, after_ns: after_ns(&written)? });
        }
        if let Some(node) = &written.turn {
            let nth = written.nth.unwrap_or(1);
            return Ok(Entry::Turn { node: self.node(node)?, nth, after_ns: after_ns(&written)? });
        }
        if let Some(node) = &written.sync {
            let after_ms = written.latency_ms.ok_or("`latency-ms` is missing")?;
            return Ok(Entry::Sync { node: self.node(node)?, nth: written.nth.unwrap_or(1), after_ms });
        }
        if let Some(node) = &written.crash {
            let writes =
                written.kept.ok_or("`kept` is missing; it lists the writes that survive, numbered from 0")?;
            if !writes.is_sorted_by(|one, next| one < next) {
                return Err("`kept` must name each write once, in ascending order".to_owned());
            }
            let torn_after = match written.torn {
                None | Some(Torn::Is(false)) => None,
                Some(Torn::Is(true)) => Some(0.5),
                Some(Torn::After(share)) if (0.0..1.0).contains(&share) => Some(share),
                Some(Torn::After(_)) => {
                    return Err(
                        "`torn` is the fraction of the value that remains, and must be at least 0 and less than 1".to_owned()
                    );
                }
            };
            let kept = Kept { writes, torn_after };
            return Ok(Entry::Crash { node: self.node(node)?, nth: written.nth.unwrap_or(1), kept });
        }
        let (src, dest) = self.servers(written.link.as_deref().unwrap_or_default())?;
        let flaw = match written.always.as_deref() {
            Some("cut") => Flaw::Cut,
            Some("slow") => Flaw::Slow,
            _ => return Err("`always` must be \"cut\" or \"slow\"".to_owned()),
        };
        let count = self.options.nodes.len();
        if src.max(dest) >= count {
            return Err("only links between nodes can be cut or slow".to_owned());
        }
        Ok(Entry::Link { src, dest, flaw })
    }

    fn message(self, ends: &str, written: &Written) -> Result<Entry, String> {
        let ((src, dest), nth) = (self.servers(ends)?, written.nth.unwrap_or(1));
        let name = MessageName { src: src as u32, dest: dest as u32, nth };
        let mut fate = Fate {
            is_lost: written.lost,
            latency_ms: written.latency_ms,
            again_ms: written.again_ms,
            versions_back: written.versions_back.unwrap_or_default(),
            replicas: written.replicas.clone(),
            failure: None,
        };
        if let Some(failure) = &written.failure {
            let nodes = self.options.nodes.len();
            if src >= nodes || dest < nodes {
                return Err("`failure` needs a request to a service, such as \"n1 -> lin-kv\"".to_owned());
            }
            if !fate.replicas.is_empty() {
                return Err("`replicas` belongs to a reply, and `failure` to a request".to_owned());
            }
            fate.failure = Some(failure.parse()?);
        }
        if fate.is_lost && (fate.latency_ms.is_some() || fate.again_ms.is_some()) {
            return Err(
                "a `lost` message never arrives, so it cannot have `latency-ms` or `again-ms`".to_owned()
            );
        }
        if fate == Fate::default() {
            let keys = "`lost`, `latency-ms`, `again-ms`, `versions-back`, `replicas` or `failure`";
            return Err(format!("a message entry needs {keys}"));
        }
        Ok(Entry::Message(Message { name, fate }))
    }

    fn operation(self, written: Written) -> Result<Entry, String> {
        let worker = match (written.worker, &written.node) {
            (Some(worker), node) if worker < self.options.concurrency => {
                let its = self.name(worker % self.options.nodes.len());
                if let Some(node) = node.as_ref().filter(|node| *node != its) {
                    return Err(format!(
                        "worker {worker} is connected to {its}, not to {node}; give only one of \
                         `worker` and `node`"
                    ));
                }
                worker
            }
            (Some(worker), _) => {
                let last = self.options.concurrency - 1;
                return Err(format!(
                    "there is no worker {worker}; the last one is {last} (see --concurrency)"
                ));
            }
            (None, Some(node)) => self.node(node)?,
            (None, None) => return Err("an operation needs `node` or `worker`".to_owned()),
        };
        let (f, value) = (written.f.unwrap_or_default(), written.value.unwrap_or_default());
        let invocation = self.workload.invocation(&f, value, written.seek_to_beginning)?;
        let (at_ns, is_for_any) = (moment_ns("at", written.at)?, written.worker.is_none());
        Ok(Entry::Operation(Operation { at_ns, worker, is_for_any, invocation }))
    }

    fn node(self, name: &str) -> Result<usize, String> {
        let nodes = &self.options.nodes;
        let place = nodes.iter().position(|node| node == name);
        place.ok_or_else(|| format!("unknown node {name}; the nodes are {}", nodes.join(", ")))
    }

    /// Parses `n1 -> n2` into the indices of the sender and the receiver.
    fn servers(self, ends: &str) -> Result<(usize, usize), String> {
        let (src, dest) =
            ends.split_once(ARROW).ok_or_else(|| format!("`{ends}` must have the form \"n1 -> n2\""))?;
        let place = |name: &str| {
            self.options.servers().position(|server| server == name).map_or_else(|| self.node(name), Ok)
        };
        Ok((place(src)?, place(dest)?))
    }

    fn name(self, place: usize) -> &'a str {
        self.options.server(place)
    }

    /// Writes an entry in JSON.
    pub fn write(self, entry: &Entry, out: &mut impl io::Write) -> io::Result<()> {
        match entry {
            Entry::Operation(operation) => self.write_operation(operation, out),
            entry => Ok(serde_json::to_writer(out, &self.written(entry))?),
        }
    }

    /// Writes an operation in the format of [`Written`] without building one, because a schedule may have a
    /// million operations.
    fn write_operation(self, operation: &Operation, out: &mut impl io::Write) -> io::Result<()> {
        let Operation { at_ns, worker, is_for_any, invocation } = operation;
        let Invocation { f, value, seek_to_beginning } = invocation;
        let mut text = br#"{"at":"#.to_vec();
        serde_json::to_writer(&mut text, &(*at_ns as f64 / 1e9))?;
        if *is_for_any {
            text.extend_from_slice(br#","node":"#);
            serde_json::to_writer(&mut text, self.name(worker % self.options.nodes.len()))?;
        } else {
            text.extend_from_slice(br#","worker":"#);
            serde_json::to_writer(&mut text, worker)?;
        }
        text.extend_from_slice(br#","f":"#);
        serde_json::to_writer(&mut text, f)?;
        if !value.is_null() {
            text.extend_from_slice(br#","value":"#);
            value.write(&mut text);
        }
        text.extend_from_slice(if *seek_to_beginning { br#","seek-to-beginning":true}"# } else { b"}" });
        out.write_all(&text)
    }

    fn written(self, entry: &Entry) -> Written {
        let name = |place: usize| self.name(place).to_owned();
        let ends = |src, dest| Some(format!("{}{ARROW}{}", self.name(src), self.name(dest)));
        match entry {
            Entry::Start { node, after_ns } => Written {
                start: Some(name(*node)),
                after_ms: Some(*after_ns as f64 / 1e6),
                ..Written::default()
            },
            Entry::Turn { node, nth, after_ns } => Written {
                turn: Some(name(*node)),
                nth: Some(*nth),
                after_ms: Some(*after_ns as f64 / 1e6),
                ..Written::default()
            },
            Entry::Sync { node, nth, after_ms } => Written {
                sync: Some(name(*node)),
                nth: Some(*nth),
                latency_ms: Some(*after_ms),
                ..Written::default()
            },
            Entry::Crash { node, nth, kept } => Written {
                crash: Some(name(*node)),
                nth: Some(*nth),
                kept: Some(kept.writes.clone()),
                // A write that is torn in the middle is stored as `true`, the form that older schedules use.
                torn: kept
                    .torn_after
                    .map(|share| if share == 0.5 { Torn::Is(true) } else { Torn::After(share) }),
                ..Written::default()
            },
            Entry::Link { src, dest, flaw } => {
                let always = if *flaw == Flaw::Cut { "cut" } else { "slow" };
                Written { link: ends(*src, *dest), always: Some(always.to_owned()), ..Written::default() }
            }
            Entry::Operation(_) => unreachable!("`write` has a form of its own for it"),
            Entry::Message(Message { name: MessageName { src, dest, nth }, fate }) => Written {
                message: ends(*src as usize, *dest as usize),
                nth: Some(*nth),
                lost: fate.is_lost,
                latency_ms: fate.latency_ms,
                again_ms: fate.again_ms,
                versions_back: Some(fate.versions_back).filter(|back| *back > 0),
                replicas: fate.replicas.clone(),
                failure: fate.failure.map(|failure| failure.as_str().to_owned()),
                ..Written::default()
            },
            Entry::Fault(fault) => self.written_fault(fault),
        }
    }
}

/// Validates the time in the key `name`, and converts it from seconds to nanoseconds.
fn moment_ns(name: &str, seconds: Option<f64>) -> Result<u64, String> {
    let seconds = seconds
        .ok_or_else(|| format!("`{name}` is missing; it is a time in seconds since the load began"))?;
    match (0.0..=1e9).contains(&seconds) {
        true => Ok((seconds * 1e9).round() as u64),
        false => Err(format!("`{name}` must be from 0 to 10^9 seconds")),
    }
}

fn after_ns(written: &Written) -> Result<u64, String> {
    let after_ms = written.after_ms.ok_or("`after-ms` is missing")?;
    match (0.0..=1e12).contains(&after_ms) {
        true => Ok((after_ms * 1e6).round() as u64),
        false => Err("`after-ms` must not be negative".to_owned()),
    }
}
