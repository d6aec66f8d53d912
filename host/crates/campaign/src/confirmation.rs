//! Offers a native run as a check on the simulator. A program's libraries may behave differently on
//! WebAssembly, and a failure that needs no fault is easy to repeat in real time.

use crate::Plan;
use crate::trial::Outcome;
use crate::trial::spec::TestSpec;
use crate::verdict::is_limitation;

/// The flags with which a native command ends, before its executable.
pub(crate) const NATIVE_FLAG: &str = "--run-here --bin";

/// The advice for a run that has failed, if the nodes are simulated programs and had no fault.
pub fn advice(Plan { spec, trial, .. }: &Plan, Outcome { run, results, .. }: &Outcome) -> Option<String> {
    let network_faults = [spec.loss, spec.duplicate, spec.slow_links, spec.one_way_cuts];
    let had_faults =
        !run.faults.is_empty() || network_faults.iter().any(|probability| probability.get() > 0.0);
    // A native run has no swarm configuration, and cannot check invariants.
    let needs_simulator = spec.swarm.is_some() || !run.breaches.is_empty();
    // The message of a limitation has the command already.
    if had_faults || needs_simulator || is_limitation(results) {
        return None;
    }
    Some(format!("confirm: this run had no faults. {}", trial.subject.native_advice()?))
}

/// Like [`advice`], with the checks that `spec` has added to the plan's.
pub fn advice_with(plan: &Plan, outcome: &Outcome, spec: &TestSpec) -> Option<String> {
    let mut added = TestSpec::default();
    added.protocol_violations =
        spec.protocol_violations.filter(|it| Some(*it) != plan.spec.protocol_violations);
    added.strict = spec.strict.filter(|it| Some(*it) != plan.spec.strict);
    let flags = format!("{added} {NATIVE_FLAG}");
    advice(plan, outcome).map(|text| text.replacen(NATIVE_FLAG, flags.trim_start(), 1))
}
