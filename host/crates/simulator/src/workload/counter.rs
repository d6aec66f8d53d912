//! The `g-counter` and `pn-counter` workloads: one shared counter to which all nodes add (spec §9.5, §9.6).
//! Only `pn-counter` has negative deltas.

use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::checker::{Anomaly, counter};
use glomers_checker::history::{History, Kind, Value};
use num_bigint::BigInt;
use rand::RngExt;

use super::final_reads::FinalReads;
use super::probes::Probes;
use super::reply::Type;
use super::strict::with_definite_failures;
use super::{
    Checked, Clients, Descriptor, Draws, Final, Invocation, Malformed, OperationKind, Options,
    RPC_TIMEOUT_MS, Schema, Step, Workload,
};

pub(super) const GROW_ONLY: Descriptor = Descriptor {
    is_served_by_every_node: true,
    ..Descriptor::new("g-counter", &CounterProbes, |options| Ok(Box::new(Counter::grow_only(options))))
};

pub(super) const POSITIVE_NEGATIVE: Descriptor = Descriptor::new("pn-counter", &CounterProbes, |options| {
    Ok(Box::new(Counter::positive_negative(options)))
});

static OPERATIONS: [OperationKind; 2] =
    [OperationKind::writing("add", Type::Integer), OperationKind::writing("read", Type::Null)];

static ADD_OK: Schema = Schema::acknowledgement("add_ok");
static READ_OK: Schema = Schema::with("read_ok", "value", Type::Integer);

struct CounterProbes;

impl Probes for CounterProbes {
    /// The checker counts a repeated `add` as another addition.
    fn may_repeat(&self, _: &Invocation) -> bool {
        true
    }

    fn is_void(&self, write: &Invocation) -> bool {
        write.value.as_i64() == Some(0)
    }

    fn freshen(&self, write: &mut Invocation) {
        if self.is_void(write) {
            write.value = Value::Int(1);
        }
    }
}

pub(super) struct Counter {
    /// The smallest delta to generate. If a smaller one is drawn, the whole operation is redrawn.
    least_delta: i64,
    final_reads: FinalReads,
}

impl Counter {
    /// Creates the `g-counter` workload, whose deltas are never negative.
    pub fn grow_only(options: &Options) -> Counter {
        Counter { least_delta: 0, final_reads: FinalReads::new(options.concurrency) }
    }

    /// Creates the `pn-counter` workload, whose deltas may be negative.
    pub fn positive_negative(options: &Options) -> Counter {
        Counter { least_delta: i64::MIN, ..Counter::grow_only(options) }
    }
}

impl Workload for Counter {
    fn operations(&self) -> &[OperationKind] {
        &OPERATIONS
    }

    fn clients(&self) -> Clients {
        Clients { reusable: false, timeout_ms: RPC_TIMEOUT_MS, maps_errors: false }
    }

    fn next(&mut self, _worker: usize, _elapsed_ms: u64, rng: &mut Draws) -> Option<Invocation> {
        loop {
            if rng.random() {
                return Some(Invocation::new("read", Value::Null));
            }
            let delta = rng.random_range(-5..5);
            if delta >= self.least_delta {
                return Some(Invocation::new("add", delta));
            }
        }
    }

    fn has_final_phase(&self) -> bool {
        true
    }

    fn next_final(&mut self, worker: usize, _elapsed_ms: u64) -> Final {
        self.final_reads.next(worker)
    }

    fn begin(&mut self, _worker: usize, invocation: &Invocation) -> Step {
        Step::Request(match &*invocation.f {
            "add" => format!(r#"{{"type":"add","delta":{}}}"#, invocation.value),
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
        let result = counter::check(history);
        Checked::new(result.valid, &result)
    }

    fn check_ignored_replies(&self, history: &History) -> Vec<Finding> {
        let with_effect_of_failed_add = || {
            let history = with_definite_failures(history)?;
            let mut finding =
                self.check(&history).violations.into_iter().next().or_else(|| read_out_of_range(&history))?;
            let rule = "an `add` that got a definite error, such as 11, must have no effect";
            finding.details.push(rule.to_owned());
            Some(finding.strictly())
        };
        Vec::from_iter(read_out_of_range(history).or_else(with_effect_of_failed_add))
    }
}

/// Finds the first read outside the range of sums that the additions invoked so far allow. A stale read is
/// within that range.
fn read_out_of_range(history: &History) -> Option<Finding> {
    let (mut lowest, mut highest) = (BigInt::ZERO, BigInt::ZERO);
    for op in history.client_ops() {
        match (&*op.f, op.kind) {
            ("add", Kind::Invoke)
                if history.completion_of(op.index).is_none_or(|end| end.kind != Kind::Fail) =>
            {
                let delta = op.value.to_big()?;
                let bound = if delta < BigInt::ZERO { &mut lowest } else { &mut highest };
                *bound += delta;
            }
            ("read", Kind::Ok) if op.value.to_big().is_some_and(|sum| sum < lowest || sum > highest) => {
                let text = format!(
                    "the read by process {} at {} returned {}; the additions until then allow only {lowest} to \
                     {highest}",
                    op.process,
                    seconds(op.time_ns),
                    op.value
                );
                return Some(Finding::at(Anomaly::ImpossibleSum, op, text).strictly());
            }
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use glomers_checker::checker::Valid;
    use glomers_checker::history::read_histories;

    use super::super::simulation::{Answer, Simulation};

    /// Simulates a counter that applies `counted(delta)` for each `add`.
    fn run(name: &str, ops: usize, counted: impl Fn(i64) -> i64) -> Simulation {
        let mut sum = 0;
        Simulation::of(name).run(ops, |_, request| {
            if let Some(delta) = request.get("delta") {
                sum += counted(delta.as_i64().unwrap());
                return Answer::Reply(r#"{"type":"add_ok"}"#.to_owned());
            }
            Answer::Reply(format!(r#"{{"type":"read_ok","value":{sum}}}"#))
        })
    }

    fn deltas(simulation: &Simulation) -> Vec<i64> {
        let adds = simulation.history().invocations().filter(|op| op.f == "add");
        adds.filter_map(|op| op.value.as_i64()).collect()
    }

    #[test]
    fn half_of_pn_counter_s_operations_add_minus_five_to_four() {
        let simulation = run("pn-counter", 1_000, |delta| delta);
        let deltas = deltas(&simulation);
        assert!((430..570).contains(&deltas.len()), "{}", deltas.len());
        assert!(BTreeSet::from_iter(deltas).into_iter().eq(-5..5));
        assert!(simulation.requests.contains(&r#"{"type":"add","delta":-3}"#.to_owned()));
    }

    #[test]
    fn a_third_of_g_counter_s_operations_add_zero_to_four() {
        let deltas = deltas(&run("g-counter", 1_000, |delta| delta));
        assert!((270..400).contains(&deltas.len()), "{}", deltas.len());
        assert!(BTreeSet::from_iter(deltas).into_iter().eq(0..5));
    }

    #[test]
    fn a_counter_that_adds_up_is_valid() {
        for name in ["g-counter", "pn-counter"] {
            assert_eq!(run(name, 200, |delta| delta).check().valid, Valid::True);
        }
    }

    #[test]
    fn a_wrong_sum_is_invalid_and_reported() {
        let simulation = run("g-counter", 200, |delta| delta - i64::from(delta == 4));
        let sums: i64 = deltas(&simulation).iter().sum();
        let checked = simulation.check();
        assert_eq!(checked.valid, Valid::False);
        assert!(checked.violations[0].text.ends_with(&format!("allow only {sums}")));
    }

    #[test]
    fn the_range_of_a_read_may_exceed_64_bits() {
        let call = |f: &str, value: i128| {
            ["invoke", "ok"]
                .map(|kind| format!("{{:process 0 :type :{kind} :f :{f} :value {value}}}\n"))
                .concat()
        };
        for delta in [i64::MAX, i64::MIN].map(i128::from) {
            for (read, is_wrong) in [(2 * delta, false), (2 * delta + delta.signum(), true)] {
                let text = call("add", delta).repeat(2) + &call("read", read);
                let history = read_histories(text.as_bytes()).next().unwrap().unwrap().history;
                assert_eq!(super::read_out_of_range(&history).is_some(), is_wrong, "{text}");
            }
        }
    }

    #[test]
    fn a_sum_that_is_no_integer_is_malformed() {
        let simulation = Simulation::of("pn-counter")
            .run(20, |_, _| Answer::Reply(r#"{"type":"read_ok","value":3.0}"#.to_owned()));
        let read = simulation.history().completions().find(|op| op.f == "read").unwrap();
        assert_eq!(read.exception.as_deref(), Some("`value` must be an integer, got 3.0"));
    }
}
