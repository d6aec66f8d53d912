//! `--awkward-values`: wraps a built-in workload, and replaces its keys and values in requests with ones that
//! serialization code often gets wrong. Replies are translated back, so histories and schedules keep their
//! small, readable numbers. A reply with a key or value that no request contained is a violation.

mod values;

use std::collections::HashMap;
use std::mem;

use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::checker::{Anomaly, Checked, Valid};
use glomers_checker::history::{History, Op, Value};

use super::{Clients, Draws, Final, Invocation, Malformed, OperationKind, Step, Workload};

pub use self::values::ValueKind;

/// The deepest message that serde_json parses by default. A node that wraps such a message in a record cannot
/// read it back.
const MESSAGE_DEPTH: usize = 127;

/// Whether a position in a message holds a key or a value.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Slot {
    Key,
    /// A key that must remain a string.
    TextKey,
    Value,
}

/// Receives each key and value of a message.
pub(super) type Visitor<'v> = dyn FnMut(Slot, &mut Value) + 'v;

/// Where a workload's messages have keys and values.
#[derive(Clone, Copy)]
pub(super) struct Layout {
    /// The number of JSON nesting levels around a value in the workload's deepest reply.
    pub depth: usize,
    /// Visits the keys and values in one field of a request or a reply, given the field's name.
    pub visit_field: fn(&str, &mut Value, &mut Visitor<'_>),
}

impl Layout {
    fn visit(self, body: &mut Value, visit: &mut Visitor<'_>) {
        for (name, field) in entries(body) {
            (self.visit_field)(name.as_str().unwrap_or_default(), field, visit);
        }
    }
}

/// The entries of an object. Empty for any other value.
pub(super) fn entries(value: &mut Value) -> &mut [(Value, Value)] {
    if let Value::Map(entries) = value { entries } else { &mut [] }
}

/// The items of a list. Empty for any other value.
pub(super) fn items(value: &mut Value) -> &mut [Value] {
    if let Value::Long(_) = value {
        *value = value.elements().into_iter().flatten().cloned().collect();
    }
    if let Value::List(items) = value { items } else { &mut [] }
}

/// The number of a generated key or value: an integer, or the last word of a string.
fn number_of(plain: &Value) -> Option<u32> {
    match plain {
        Value::Int(number) => u32::try_from(*number).ok(),
        Value::Str(text) => text.rsplit(' ').next()?.parse().ok(),
        _ => None,
    }
}

/// A workload whose requests carry awkward keys and values.
pub(super) struct AwkwardWorkload {
    inner: Box<dyn Workload>,
    layout: Layout,
    kinds: Vec<ValueKind>,
    /// Maps each key and value that was sent back to the workload's original.
    originals: HashMap<(Slot, Value), Value>,
    /// For each worker, a key or value that no client sent but that its current operation received.
    unknown: HashMap<usize, (Slot, Value)>,
    violation: Option<Finding>,
}

impl AwkwardWorkload {
    /// Wraps `inner`. If `kinds` is empty, keys and values become scattered integers.
    pub fn new(inner: Box<dyn Workload>, layout: Layout, kinds: &[ValueKind]) -> AwkwardWorkload {
        let (originals, unknown) = Default::default();
        AwkwardWorkload { inner, layout, kinds: kinds.to_vec(), originals, unknown, violation: None }
    }

    fn awkward(&self, slot: Slot, number: u32) -> Value {
        let kind = self.kinds.get(number as usize % self.kinds.len().max(1));
        // A node may refuse an extreme value. Few values and no keys are extreme, so most operations still
        // succeed.
        let is_extreme = slot == Slot::Value && (1..=self.kinds.len()).contains(&(number as usize));
        let max_depth = is_extreme.then(|| MESSAGE_DEPTH - self.layout.depth);
        let value = kind.map_or_else(|| values::scattered(number), |kind| kind.value(number, max_depth));
        if slot == Slot::TextKey && value.as_str().is_none() {
            value.to_string().as_str().into()
        } else {
            value
        }
    }

    fn encode(&mut self, step: Step) -> Step {
        let Step::Request(text) = &step else { return step };
        let Ok(mut body) = Value::from_json(text) else { return step };
        self.layout.visit(&mut body, &mut |slot, place| {
            let plain = mem::take(place);
            // A scenario may contain any value. One that maps to no unique number is sent unchanged.
            let awkward = number_of(&plain).map(|number| (slot, self.awkward(slot, number)));
            let awkward = awkward.filter(|sent| self.originals.get(sent).is_none_or(|other| *other == plain));
            *place = awkward.map_or_else(|| plain.clone(), |(_, value)| value);
            self.originals.insert((slot, place.clone()), plain);
        });
        Step::Request(body.to_string())
    }

    fn decode(&mut self, worker: usize, body: &mut Value) {
        self.layout.visit(body, &mut |slot, place| {
            let received = (slot, mem::take(place));
            let original = self.originals.get(&received);
            *place = original.unwrap_or(&received.1).clone();
            if original.is_none() && !place.is_null() {
                self.unknown.entry(worker).or_insert(received);
            }
        });
    }

    fn describe(&self, completion: &Op, slot: Slot, received: &Value) -> Finding {
        let received_text = received.to_string();
        let similarity = |sent: &&Value| {
            let text = sent.to_string();
            let [one, other] = [&text, &received_text].map(|text| text.bytes().filter(|byte| *byte != b'.'));
            (one.zip(other).take_while(|(one, other)| one == other).count(), text)
        };
        let sent = self.originals.keys().filter(|(other, _)| *other == slot).map(|(_, sent)| sent);
        // A scattered integer has no spelling that a node could have changed slightly.
        let sent = sent.filter(|sent| !self.kinds.is_empty() && !sent.is_null());
        let closest =
            sent.max_by_key(similarity).map(|sent| format!("; the closest one sent is {}", sent.told()));
        let text = format!(
            "the {} by process {} at {} returned the {} {}, which no client sent{}",
            completion.f,
            completion.process,
            seconds(completion.time_ns),
            if slot == Slot::Value { "value" } else { "key" },
            received.told(),
            closest.unwrap_or_default()
        );
        Finding::at(Anomaly::UnwrittenRead, completion, text)
    }
}

impl Workload for AwkwardWorkload {
    fn operations(&self) -> &[OperationKind] {
        self.inner.operations()
    }

    fn clients(&self) -> Clients {
        self.inner.clients()
    }

    fn accept(&self, invocation: &Invocation) -> Result<(), String> {
        self.inner.accept(invocation)
    }

    fn setup(&self, node: &str) -> Option<String> {
        self.inner.setup(node)
    }

    fn set_up(&self, node: &str, reply: &Value) -> Result<(), Malformed> {
        self.inner.set_up(node, reply)
    }

    fn next(&mut self, worker: usize, elapsed_ms: u64, draws: &mut Draws) -> Option<Invocation> {
        self.inner.next(worker, elapsed_ms, draws)
    }

    fn has_final_phase(&self) -> bool {
        self.inner.has_final_phase()
    }

    fn next_final(&mut self, worker: usize, elapsed_ms: u64) -> Final {
        self.inner.next_final(worker, elapsed_ms)
    }

    fn begin(&mut self, worker: usize, invocation: &Invocation) -> Step {
        let step = self.inner.begin(worker, invocation);
        self.encode(step)
    }

    fn reply(&mut self, worker: usize, invocation: &Invocation, mut body: Value) -> Result<Step, Malformed> {
        self.decode(worker, &mut body);
        self.inner.reply(worker, invocation, body).map(|step| self.encode(step))
    }

    fn refuse(&mut self, worker: usize, invocation: &Invocation, code: i64, text: &str) -> Option<Step> {
        self.inner.refuse(worker, invocation, code, text).map(|step| self.encode(step))
    }

    fn observe(&mut self, worker: usize, completion: &Op) {
        if let Some((slot, received)) = self.unknown.remove(&worker).filter(|_| self.violation.is_none()) {
            self.violation = Some(self.describe(completion, slot, &received));
        }
        self.inner.observe(worker, completion);
    }

    fn reconnect(&mut self, worker: usize) {
        self.inner.reconnect(worker);
    }

    fn check(&self, history: &History) -> Checked {
        let mut checked = self.inner.check(history);
        let findings = checked.violations.iter_mut().chain(&mut checked.warnings);
        for finding in findings.filter(|finding| finding.kind == Anomaly::LostElement) {
            let add = finding.involved.first().and_then(|part| history.op(part.op_index));
            if let Some(number) = add.and_then(|add| number_of(&add.value)) {
                let sent = self.awkward(Slot::Value, number);
                finding.text += &format!(" (the nodes received element {number} as {})", sent.told());
            }
        }
        if let Some(violation) = &self.violation {
            checked.valid = Valid::False;
            checked.violations.insert(0, violation.clone());
        }
        checked
    }

    fn check_ignored_replies(&self, history: &History) -> Vec<Finding> {
        self.inner.check_ignored_replies(history)
    }
}

#[cfg(test)]
mod tests {
    use super::super::simulation::{Answer, Simulation, options};
    use super::*;

    fn check_echo(kind: ValueKind, change: fn(String) -> String) -> Checked {
        let mut options = options();
        options.flags.awkward_values = vec![kind];
        let echo = |request: &Value| {
            format!(r#"{{"type":"echo_ok","echo":{}}}"#, change(request.get("echo").unwrap().to_string()))
        };
        Simulation::with("echo", options, 1).run(300, |_, request| Answer::Reply(echo(request))).check()
    }

    #[test]
    fn each_kind_catches_its_bug_and_passes_a_correct_node() {
        let check = |kind, bug| {
            assert_eq!(check_echo(kind, |text| text).valid, Valid::True, "{kind:?}");
            assert_eq!(check_echo(kind, bug).violations[0].kind, Anomaly::UnwrittenRead, "{kind:?}");
        };
        check(ValueKind::Floats, |text| format!("{:.14e}", text.parse::<f64>().unwrap()));
        check(ValueKind::BigIntegers, |text| text.parse::<f64>().unwrap().to_string());
        check(ValueKind::Unicode, |text| text.replace(r"\u0000", ""));
        check(ValueKind::Large, |text| text.replace(&"x".repeat(1 << 16), ""));
        check(ValueKind::Nested, |text| text.replace(r#","":null"#, ""));
    }
}
