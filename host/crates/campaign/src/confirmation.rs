//! Suggests a native run with which the user can confirm a failure that the simulator found.
//!
//! A program's libraries may behave differently on WebAssembly, and a failure that needs no fault is easy to
//! reproduce in real time.

use crate::Plan;
use crate::trial::Outcome;
use crate::trial::spec::TestSpec;
use crate::verdict::is_limitation;

/// The flags at the end of a suggested command for a native run, just before the path of the executable.
pub(crate) const NATIVE_FLAG: &str = "--run-here --bin";

/// Suggests a command that repeats a failed run on native processes. Returns `None` unless the nodes were
/// simulated programs and the run had no faults.
pub fn advice(Plan { spec, trial, .. }: &Plan, Outcome { run, results, .. }: &Outcome) -> Option<String> {
    let network_faults = [spec.loss, spec.duplicate, spec.slow_links, spec.one_way_cuts];
    let had_faults =
        !run.faults.is_empty() || network_faults.iter().any(|probability| probability.get() > 0.0);
    // Suggest no native run if the test used swarm options or violated an invariant, because native runs
    // support neither.
    let needs_simulator = spec.swarm.is_some() || !run.breaches.is_empty();
    // If the run hit a limitation of the simulator, its error message already includes the native command.
    if had_faults || needs_simulator || is_limitation(results) {
        return None;
    }
    Some(format!("confirm: this run had no faults. {}", trial.subject.native_advice()?))
}

/// Like [`advice`], but adds the `--protocol-violations` flag of `spec` to the command if it differs
/// from the plan's.
pub fn advice_with(plan: &Plan, outcome: &Outcome, spec: &TestSpec) -> Option<String> {
    let mut added = TestSpec::default();
    added.protocol_violations =
        spec.protocol_violations.filter(|it| Some(*it) != plan.spec.protocol_violations);
    let flags = format!("{added} {NATIVE_FLAG}");
    advice(plan, outcome).map(|text| text.replacen(NATIVE_FLAG, flags.trim_start(), 1))
}
