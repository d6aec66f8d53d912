//! The invariants of the swap's state between two events. In this crate's tests, a node checks them after
//! each input that it survives.

use super::super::core::Gate;
use super::super::environment::Environment;
use super::super::recorder::Recorder;
use super::super::{Node, Phase};
use super::model::Procedure;
use super::runner::Runner;
use super::state::{Contact, Health, MAX_FALLBACKS, Probation, RequestState, Swapper};

pub(in crate::node) fn check<E: Environment>(node: &mut Node<E>) {
    check_wait(&node.swapper);
    check_health(node);
    check_gate(&node.swapper, &node.runner.core().gate);
    check_runner(&mut node.runner);
    if node.runner.rules.procedure == Procedure::Current && node.swapper.has_wait() {
        check_deadline(&node.swapper);
    }
}

fn check_wait(swapper: &Swapper) {
    assert_eq!(swapper.has_wait(), swapper.goal().is_some(), "a wait lasts as long as it has a goal");
    if swapper.has_wait() {
        assert!(swapper.is_holding() || swapper.wait().held.is_empty(), "only a hold delays requests");
        assert!(swapper.wait().inherited.is_empty(), "a new version gets the crashed tasks at once");
    }
}

fn check_deadline(swapper: &Swapper) {
    let has_deadline = swapper.wait().drain.has_deadline();
    if let Health::RollingBack(_) = swapper.health() {
        assert!(has_deadline, "a node rolls back or is degraded by the deadline");
    }
    match swapper.request_state() {
        RequestState::None => {}
        RequestState::Waiting(_) => assert!(has_deadline, "a request gets an outcome by the deadline"),
        RequestState::Blocked(request) => {
            assert!(!has_deadline, "a request is blocked only after the deadline");
            assert!(!request.options.is_single_attempt, "a single attempt ends with its refusal");
        }
    }
}

fn check_health<E: Environment>(Node { swapper, runner, phase, .. }: &Node<E>) {
    assert_ne!(swapper.rejected(), Some(runner.plugin.digest), "a rejected version does not run");
    if let Some(Probation { fallbacks, .. }) = swapper.probation() {
        assert!(runner.is_recording(), "a rollback needs the recording");
        assert!(!matches!(phase, Phase::Waiting(_)), "a probation begins after `init`");
        assert!((1..=MAX_FALLBACKS).contains(&fallbacks.len()));
        for fallback in fallbacks {
            assert!(!runner.runs(fallback), "a version is not its own fallback");
            assert_ne!(swapper.rejected(), Some(fallback.digest), "a rejected version is not a fallback");
        }
    }
    if let Some(recovery) = swapper.recovery() {
        assert!(recovery.crashes >= recovery.background_crashes.max(1));
        assert!(recovery.crashes >= recovery.tasks.len() + recovery.deferred.len());
    }
    if let Health::Degraded(recovery, degradation) = swapper.health() {
        assert!(recovery.deferred.is_empty(), "a degraded node fails a request that crashes at once");
        assert!(degradation.tasks_at_reload <= recovery.tasks.len());
    }
}

fn check_gate(swapper: &Swapper, gate: &Gate) {
    assert!(swapper.is_holding() || gate.withheld.is_none(), "only a hold withholds calls");
    assert!(gate.withheld.is_some() || gate.clock.is_none(), "the clock stops only to defer timers");
    let is_silent = swapper.degradation().is_some_and(|it| it.contact == Contact::Silent);
    assert_eq!(is_silent, !gate.silenced.is_empty(), "a node ignores its peers exactly if it is silent");
    if swapper.crashed_tasks().is_empty() {
        assert!(gate.crashed_calls.is_empty(), "only a crashed task suppresses calls");
        assert!(!gate.drops_writes, "only a crashed task suppresses writes");
    }
}

fn check_runner<E: Environment>(runner: &mut Runner<E>) {
    let Recorder { core, tape } = runner.guest.host();
    assert!(core.world.is_none(), "the guest has the real clocks");
    assert!(core.scratch_disk.is_none(), "the guest has the real disk");
    assert_eq!(runner.recording.is_some(), tape.is_some(), "events are recorded with their imports");
    let replayed = runner.standby.replica.as_ref().map(|replica| replica.events);
    assert!(replayed <= runner.recording.as_ref().map(|it| it.events.len()), "the standby is not ahead");
    if let Some(recording) = &runner.recording {
        assert_eq!(recording.events.len(), recording.imports.len());
    }
}
