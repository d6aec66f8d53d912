//! The `g-set` workload: a grow-only set (spec §9.4).

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, set_full};
use glomers_checker::history::{History, Value};
use rand::RngExt;

use super::awkward::{Layout, Slot, items};
use super::final_reads::FinalReads;
use super::probes::{Probes, join_as_set};
use super::reply::Type;
use super::strict::with_definite_failures;
use super::{
    Checked, Clients, Descriptor, Draws, Final, Invocation, Malformed, OperationKind, Options,
    RPC_TIMEOUT_MS, Schema, Step, Workload,
};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    spread_request: Some("add"),
    awkward_values: Some(Layout {
        depth: 2,
        visit_field: |name, field, visit| match name {
            "element" => visit(Slot::Value, field),
            "value" => items(field).iter_mut().for_each(|item| visit(Slot::Value, item)),
            _ => {}
        },
    }),
    ..Descriptor::new("g-set", &SetProbes, |options| Ok(Box::new(GSet::new(options))))
};

/// The offset of the elements that liveness probes add. It is above any element of the load.
const FRESH_ELEMENTS: i64 = 1_000_000_000;

/// The distance between the elements of a probe's attempts. It keeps them within 32 bits.
const RETRY_STEP: i64 = 100_003;

static OPERATIONS: [OperationKind; 2] =
    [OperationKind::writing("add", Type::Any), OperationKind::writing("read", Type::Null)];

static ADD_OK: Schema = Schema::acknowledgement("add_ok");
static READ_OK: Schema = Schema::with("read_ok", "value", Type::List(&Type::Any));

/// The liveness probes for an eventually consistent set.
pub(super) struct SetProbes;

impl Probes for SetProbes {
    fn may_repeat(&self, _: &Invocation) -> bool {
        true
    }

    fn normalize(&self, result: &Value) -> String {
        let Some(elements) = result.elements() else { return result.to_string() };
        format!("[{}]", join_as_set(elements.map(Value::to_string)))
    }

    fn freshen(&self, write: &mut Invocation) {
        if let Some(element) = write.value.as_i64() {
            let step = if element < FRESH_ELEMENTS { FRESH_ELEMENTS } else { RETRY_STEP };
            write.value = Value::Int(element.wrapping_add(step));
        }
    }
}

pub(super) struct GSet {
    next_element: i64,
    final_reads: FinalReads,
}

impl GSet {
    pub fn new(options: &Options) -> GSet {
        GSet { next_element: 0, final_reads: FinalReads::new(options.concurrency) }
    }
}

impl Workload for GSet {
    fn operations(&self) -> &[OperationKind] {
        &OPERATIONS
    }

    fn clients(&self) -> Clients {
        Clients { reusable: false, timeout_ms: RPC_TIMEOUT_MS, maps_errors: false }
    }

    fn next(&mut self, _worker: usize, _elapsed_ms: u64, rng: &mut Draws) -> Option<Invocation> {
        if rng.random() {
            return Some(Invocation::new("read", Value::Null));
        }
        let element = self.next_element;
        self.next_element += 1;
        Some(Invocation::new("add", element))
    }

    fn has_final_phase(&self) -> bool {
        true
    }

    fn next_final(&mut self, worker: usize, _elapsed_ms: u64) -> Final {
        self.final_reads.next(worker)
    }

    fn begin(&mut self, _worker: usize, invocation: &Invocation) -> Step {
        // Skip past the elements of a replayed schedule, so that operations generated later do not reuse
        // them.
        self.next_element = invocation.value.as_i64().map_or(0, |element| element + 1).max(self.next_element);
        Step::Request(match &*invocation.f {
            "add" => format!(r#"{{"type":"add","element":{}}}"#, invocation.value),
            _ => r#"{"type":"read"}"#.to_owned(),
        })
    }

    fn reply(&mut self, _worker: usize, invocation: &Invocation, body: Value) -> Result<Step, Malformed> {
        match &*invocation.f {
            "add" => ADD_OK.accept(body).map(|_| Step::Ok(invocation.value.clone())),
            _ => READ_OK.accept(body).map(Step::Ok),
        }
    }

    fn check(&self, history: &History) -> Checked {
        let result = set_full::check(history, "add");
        Checked::new(result.valid, &result)
    }

    fn check_ignored_replies(&self, history: &History) -> Vec<Finding> {
        let warnings =
            with_definite_failures(history).into_iter().flat_map(|history| self.check(&history).warnings);
        warnings.filter(|warning| warning.kind == Anomaly::G1a).collect()
    }
}

#[cfg(test)]
mod tests {
    use glomers_checker::checker::Valid;

    use super::super::simulation::{Answer, Simulation};
    use super::*;

    /// Simulates a set that acknowledges every element, but stores only those that `keeps` accepts.
    fn run(ops: usize, keeps: impl Fn(i64) -> bool) -> Simulation {
        let mut set: Vec<i64> = Vec::new();
        Simulation::of("g-set").run(ops, |_, request| {
            if let Some(element) = request.get("element") {
                set.extend(element.as_i64().filter(|element| keeps(*element)));
                return Answer::Reply(r#"{"type":"add_ok"}"#.to_owned());
            }
            Answer::Reply(format!(r#"{{"type":"read_ok","value":{set:?}}}"#))
        })
    }

    #[test]
    fn half_the_operations_add_consecutive_elements() {
        let simulation = run(1_000, |_| true);
        let adds = simulation.history().invocations().filter(|op| op.f == "add");
        let elements: Vec<i64> = adds.filter_map(|op| op.value.as_i64()).collect();
        assert!((430..570).contains(&elements.len()), "{}", elements.len());
        assert!(elements.iter().copied().eq(0..elements.len() as i64));
        assert!(simulation.requests.contains(&r#"{"type":"add","element":4}"#.to_owned()));
    }

    #[test]
    fn a_set_that_keeps_its_elements_is_valid() {
        assert_eq!(run(200, |_| true).check().valid, Valid::True);
    }

    #[test]
    fn a_lost_element_is_invalid_and_reported() {
        let checked = run(200, |element| element != 4).check();
        assert_eq!(checked.valid, Valid::False);
        assert!(checked.violations[0].text.contains("element 4"), "{}", checked.violations[0].text);
    }

    #[test]
    fn a_null_set_is_an_empty_one() {
        let simulation = Simulation::of("g-set").run(20, |_, request| {
            let is_read = request.get("element").is_none();
            let body = if is_read { r#"{"type":"read_ok","value":null}"# } else { r#"{"type":"add_ok"}"# };
            Answer::Reply(body.to_owned())
        });
        let mut reads = simulation.history().completions().filter(|op| op.f == "read");
        assert!(reads.all(|op| op.value == Value::List(Vec::new())));
    }

    #[test]
    fn an_error_leaves_the_outcome_open_however_definite_it_is() {
        let simulation = Simulation::of("g-set").run(20, |_, _| Answer::Error);
        assert!(simulation.history().completions().all(|op| op.kind.as_str() == "info"));
    }
}
