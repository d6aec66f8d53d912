//! The options that a hunt enables unless they are set: strict checks, liveness, swarm testing, search strategies, the usual faults,
//! and the operator actions, settings, faults and invariants that the nodes declare.

use std::time::Duration;

use anyhow::Result;

use crate::bench::nemesis::Fault;
use crate::bench::network::LinkMode;
use crate::bench::operator::Declaration;
use crate::bench::random::Seed;
use crate::bench::strategies::Strategies;
use crate::bench::{Strict, Test};
use crate::trial::Trial;
use crate::trial::declared::{DECLARED, declared_settings};
use crate::trial::spec::{LivenessMode, TestSpec};
use crate::trial::swarm::Parts;

/// How long nodes are watched to learn whether they use their disk, in virtual time.
const GLANCE: Duration = Duration::from_secs(5);

/// Faults that every plugin is expected to survive, unless --nemesis says otherwise.
const USUAL: [Fault; 6] =
    [Fault::Partition, Fault::OneWay, Fault::Pause, Fault::Loss, Fault::Duplicate, Fault::Slow];

/// What those have to survive besides that write to their disk.
const USUAL_WITH_DISK: [Fault; 2] = [Fault::Kill, Fault::SlowDisk];

/// Adds the defaults of a hunt to `spec` and returns its trial, which `build` creates.
pub(crate) fn apply(spec: &mut TestSpec, build: impl FnOnce(&TestSpec) -> Result<Trial>) -> Result<Trial> {
    spec.strict.get_or_insert(Strict::Answers);
    spec.liveness.get_or_insert(LivenessMode::All);
    if spec.swarm.is_none() {
        spec.swarm = Some(Parts::ALL);
        spec.strategies.get_or_insert_with(Strategies::all);
    }
    let mut trial = build(spec)?;
    if trial.subject.capabilities().node_state {
        (spec.start_timers, trial.test.variation.starts_timers) = (true, true);
    }
    let declaration = trial.declaration().unwrap_or_default();
    if !declaration.invariants.is_empty() && spec.invariant.is_empty() && spec.invariants.is_none() {
        spec.invariant.push(DECLARED.to_owned());
    }
    let is_varied = spec.swarm != Some(Parts::NONE) || spec.strategies.is_some();
    if is_varied && !spec.free_settings(&declaration).is_empty() && !spec.vary.contains(&declared_settings())
    {
        spec.vary.push(declared_settings());
    }
    let mut trial = spec.trial_with_declaration(trial.test, trial.subject, Some(declaration.clone()))?;
    if !is_varied {
        return Ok(trial);
    }
    let Declaration { actions, faults, .. } = declaration;
    if spec.actions.is_empty() {
        (spec.actions, trial.test.variation.actions) = (actions.clone(), actions);
    }
    if spec.nemesis.is_none() {
        let with_disk = remembers(&trial).then_some(USUAL_WITH_DISK).into_iter().flatten();
        let is_possible = |fault: Fault| fault != Fault::Duplicate || spec.links == LinkMode::Unordered;
        trial.test.faults = faults.and(&USUAL.into_iter().chain(with_disk).collect()).only(is_possible);
        spec.nemesis = Some(trial.test.faults.clone());
    }
    Ok(trial)
}

/// Whether nodes write to their disk, as a short run without faults shows.
fn remembers(trial: &Trial) -> bool {
    let time_limit_ns = trial.test.time_limit_ns.min(GLANCE.as_nanos() as u64);
    let test = Test { time_limit_ns, seed: Seed(1), liveness: Default::default(), ..trial.test.clone() };
    trial.subject.uses_disk(&test)
}
