//! Runs a transcript test, called a conversation, against one node in virtual time.
//!
//! The transcript lists the messages that the node receives and the messages that it must send. It serves as
//! both an example and a test, for a plugin in any language.
//!
//! The first character of a line gives its type: `>` sends a message to the node, `<` expects a message from
//! the node, `+` advances time, `=` checks the node's state, and `!` expects an assertion. Empty lines and
//! lines that start with `#` are ignored.
//!
//! The transcript must list every message that the node sends, in order, and every assertion that fails. In
//! an expected message or state, `"*"` matches any value.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::time::Duration;

use glomers_checker::history::Value;
use glomers_protocol::{Envelope, printable};
use glomers_runtime::guest::{Assertion, Level, Limits, Origin, Plugin, Trap};
use glomers_runtime::node::disk::{Disk, Memory};
use glomers_runtime::node::{Environment, Node, Timeouts, log_prefix};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The wall clock when a conversation begins: 2000-01-01T00:00:00Z.
const EPOCH_NS: u64 = 946_684_800 * 1_000_000_000;

/// The node's environment in a conversation. Time advances only on `+` lines, and random numbers come from a
/// fixed seed.
pub struct Scripted {
    now_ns: u64,
    rng: ChaCha8Rng,
    disk: Memory,
    /// The descriptions of failed assertions that no `!` line has matched yet.
    broken: VecDeque<String>,
    /// The assertions that the node has satisfied at least once, each as `kind: name`.
    seen: BTreeSet<String>,
}

impl Environment for Scripted {
    fn now_ns(&mut self) -> u64 {
        self.now_ns
    }

    fn wall_clock_ns(&mut self) -> u64 {
        EPOCH_NS + self.now_ns
    }

    fn random(&mut self) -> u64 {
        self.rng.next_u64()
    }

    fn log(&mut self, node: &str, level: Level, origin: Origin, text: &str) {
        eprintln!("{}{}", log_prefix(node, level, origin), printable(text));
    }

    fn disk(&mut self, _node: &str) -> Result<&mut dyn Disk, String> {
        Ok(&mut self.disk)
    }

    fn assert(&mut self, _node: &str, assertion: &Assertion<'_>) {
        if assertion.is_broken() {
            self.broken.push_back(assertion.to_string());
        } else if assertion.is_seen() {
            self.seen.insert(format!("{}: {}", assertion.claim.name(), assertion.name));
        }
    }
}

/// The error of a conversation: the node did not behave as the transcript expects, or a line is malformed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Departure {
    /// The line number in the transcript, starting at 1. It is 0 if the node failed to start.
    pub line: usize,
    /// A description of the error.
    pub reason: String,
}

impl fmt::Display for Departure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.reason)
    }
}

impl std::error::Error for Departure {}

/// Runs the transcript in `text` against a new node of `plugin`. Returns the number of messages that the node
/// sent.
pub fn hold(
    plugin: &Plugin,
    limits: Limits,
    timeouts: Timeouts,
    settings: Vec<(String, String)>,
    text: &str,
) -> Result<usize, Departure> {
    let rng = ChaCha8Rng::seed_from_u64(0);
    let environment =
        Scripted { now_ns: 0, rng, disk: Memory::default(), broken: VecDeque::new(), seen: BTreeSet::new() };
    let at = |line, reason| Departure { line, reason };
    let node = Node::new(plugin, environment, limits, timeouts, settings);
    let node = node.map_err(|trap| at(0, format!("the node failed to start: {}", trap.reason)))?;
    let mut talk = Talk { node, unheard: VecDeque::new(), heard: 0 };
    let mut last = 0;
    for (line, text) in (1..).zip(text.lines()) {
        talk.step(text.trim()).map_err(|reason| at(line, reason))?;
        last = line;
    }
    talk.expect_silence().map_err(|reason| at(last, reason))?;
    Ok(talk.heard)
}

struct Talk {
    node: Node<Scripted>,
    /// The messages that the node has sent and that no `<` line has matched yet.
    unheard: VecDeque<Value>,
    heard: usize,
}

impl Talk {
    fn step(&mut self, line: &str) -> Result<(), String> {
        let rest = line.get(1..).unwrap_or_default().trim();
        match line.chars().next() {
            None | Some('#') => Ok(()),
            Some('>') => self.say(rest),
            Some('<') => self.hear(rest),
            Some('+') => self.wait(rest),
            Some('=') => self.look(rest),
            Some('!') => self.assert(rest),
            Some(_) => {
                let marks = "> (input), < (expected output), + (advance time), = (expected state), ! (assertion) \
                     or # (comment)";
                Err(format!("a line must start with {marks}"))
            }
        }
    }

    fn say(&mut self, message: &str) -> Result<(), String> {
        self.expect_silence()?;
        let envelope =
            Envelope::parse(message.as_bytes()).map_err(|error| format!("not a message: {error}"))?;
        let now_ns = self.node.environment().now_ns;
        let handled = self.node.receive(now_ns, &envelope);
        self.listen();
        handled.map_err(|trap| death(&trap))
    }

    /// Advances virtual time by `time`, and fires each timer that becomes due on the way.
    fn wait(&mut self, time: &str) -> Result<(), String> {
        self.expect_silence()?;
        let time: Duration = humantime::parse_duration(time).map_err(|error| error.to_string())?;
        let end_ns = self.node.environment().now_ns.saturating_add(time.as_nanos() as u64);
        loop {
            let due_ns = self.node.next_alarm_ns().filter(|&due_ns| due_ns <= end_ns);
            let now_ns = due_ns.unwrap_or(end_ns);
            self.node.environment().now_ns = now_ns;
            if due_ns.is_none() {
                return Ok(());
            }
            let fired = self.node.fire(now_ns);
            self.listen();
            fired.map_err(|trap| death(&trap))?;
        }
    }

    fn hear(&mut self, expected: &str) -> Result<(), String> {
        let expected = Value::from_json(expected).map_err(|error| format!("not JSON: {error}"))?;
        let Some(said) = self.unheard.pop_front() else {
            return Err(format!("the node sent nothing; expected {expected}"));
        };
        self.heard += 1;
        if matches(&expected, &said) {
            Ok(())
        } else {
            Err(format!("the node sent {said}; expected {expected}"))
        }
    }

    /// Checks the node's state against `expected`. Fields that `expected` omits are ignored.
    fn look(&mut self, expected: &str) -> Result<(), String> {
        let expected = Value::from_json(expected).map_err(|error| format!("not JSON: {error}"))?;
        let shown = self.node.inspect().map_err(|trap| death(&trap))?;
        let shown = shown.ok_or("cannot check the node's state: the plugin does not export `inspect`")?;
        let state = Value::from_json(&shown).map_err(|error| format!("not JSON: {error}"))?;
        if includes(&expected, &state) {
            Ok(())
        } else {
            Err(format!("the node's state is {state}; expected {expected}"))
        }
    }

    /// Checks that the node has just failed the `expected` assertion, or has satisfied it at some earlier
    /// point.
    fn assert(&mut self, expected: &str) -> Result<(), String> {
        let Scripted { broken, seen, .. } = self.node.environment();
        match broken.front() {
            Some(told) if told.starts_with(expected) => drop(broken.pop_front()),
            _ if seen.contains(expected) => {}
            Some(told) => return Err(format!("the node failed the assertion {told}; expected {expected}")),
            None => return Err(format!("the node neither failed nor satisfied the assertion {expected}")),
        }
        Ok(())
    }

    fn expect_silence(&mut self) -> Result<(), String> {
        if let Some(told) = self.node.environment().broken.front() {
            return Err(format!("before this line, the node failed the assertion {told}"));
        }
        match self.unheard.front() {
            None => Ok(()),
            Some(said) => Err(format!("before this line, the node sent an unexpected message: {said}")),
        }
    }

    fn listen(&mut self) {
        let bytes = self.node.outbox().bytes().to_vec();
        self.node.outbox().clear();
        let text = String::from_utf8_lossy(&bytes);
        // Keep a message as a plain string if it is nested too deeply to parse.
        let read = |line| Value::from_json(line).unwrap_or_else(|_| Value::from(line));
        self.unheard.extend(text.lines().filter(|line| !line.is_empty()).map(read));
    }
}

fn death(trap: &Trap) -> String {
    let frames = trap.frames.iter().map(|frame| format!("\n    at {frame}"));
    format!("the node crashed: {}{}", trap.reason, frames.collect::<String>())
}

/// Whether `state` matches `expected`. Maps in `state` may have additional keys.
fn includes(expected: &Value, state: &Value) -> bool {
    match (expected, state) {
        (Value::Map(expected), Value::Map(_)) => {
            expected.iter().all(|(key, value)| field(state, key).is_some_and(|state| includes(value, state)))
        }
        _ => matches(expected, state),
    }
}

/// Whether `said` equals `expected`. The order of keys is ignored, and an expected `"*"` matches any value.
fn matches(expected: &Value, said: &Value) -> bool {
    match (expected, said) {
        (Value::Str(any), _) if **any == *"*" => true,
        (Value::Map(expected), Value::Map(entries)) => {
            expected.len() == entries.len()
                && expected
                    .iter()
                    .all(|(key, value)| field(said, key).is_some_and(|said| matches(value, said)))
        }
        (Value::List(expected), Value::List(said)) => {
            expected.len() == said.len()
                && expected.iter().zip(said).all(|(value, said)| matches(value, said))
        }
        // Some languages have only floating-point numbers, so an integer matches an equal float. Floats
        // represent integers exactly up to 2^53.
        (Value::Int(whole), Value::Float(number)) | (Value::Float(number), Value::Int(whole)) => {
            whole.unsigned_abs() <= 1 << f64::MANTISSA_DIGITS && *whole as f64 == *number
        }
        _ => expected == said,
    }
}

fn field<'v>(value: &'v Value, key: &Value) -> Option<&'v Value> {
    value.get(key.as_str()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_match_whatever_the_order_of_their_keys() {
        let matches =
            |expected, said| matches(&Value::from_json(expected).unwrap(), &Value::from_json(said).unwrap());
        assert!(matches(r#"{"a": 1, "b": [2, 3]}"#, r#"{"b": [2, 3], "a": 1.0}"#));
        assert!(matches(r#"{"id": "*"}"#, r#"{"id": {"any": "thing"}}"#));
        assert!(!matches(r#"{"a": 1}"#, r#"{"a": 1, "b": 2}"#));
        assert!(!matches("[1, 2]", "[2, 1]"));
        assert!(!matches(r#"{"a": "x"}"#, r#"{"a": "*"}"#));
        // 2^53 + 1 is the smallest positive integer that an `f64` cannot represent.
        assert!(!matches("9007199254740993", "9007199254740992"));
        assert!(!matches("9007199254740993", "9007199254740992.0"));
        assert!(!matches(
            "340282366920938463463374607431768211455",
            "340282366920938463463374607431768211456"
        ));
    }
}
