//! Takes the running guest's state, and chooses the one that its successor loads.

use std::sync::Arc;

use super::plan::{Baseline, Plan, Source};
use crate::guest::{Plugin, Saved};
use crate::node::Environment;
use crate::node::runner::Runner;
use crate::node::runner::copies::snapshot;
use crate::node::runner::startup::Step;
use crate::node::swap::obstacle::Obstacle;
use crate::node::swap::refusal::{Refusal, Stop};
use crate::node::swap::saving;

#[derive(Default)]
pub(super) struct States {
    /// What the running guest has saved.
    pub saved: Option<Arc<Saved>>,
    /// What the successor loads.
    pub loaded: Option<Arc<Saved>>,
    /// Whether the successor's version has saved `loaded` itself, and nothing has changed since.
    pub is_resuming: bool,
}

pub(super) fn states<E: Environment>(runner: &mut Runner<E>, plan: &Plan) -> Result<States, Stop> {
    let original = runner.recording.as_ref().and_then(|recording| recording.start.clone());
    let saved = match plan.source {
        Source::Fresh | Source::Nothing => return Ok(States::default()),
        Source::Original => return Ok(States { saved: None, loaded: original, is_resuming: true }),
        Source::State | Source::Replay => save(runner, plan)?,
    };
    let saved = match (saved, plan.source) {
        (Some(saved), _) => Arc::new(saved),
        // A guest without `handover` does not save while a task waits. A replay needs only its first state.
        (None, Source::Replay) => return Ok(States { loaded: original, ..States::default() }),
        (None, _) => {
            let core = runner.core();
            core.calls.expire_lost(core.now_ns);
            return Err(Refusal::Busy(Obstacle::Busy).into());
        }
    };
    let is_resuming =
        plan.baseline.is_some_and(|it| is_untouched(runner) || is_unchanged(runner, it, &saved));
    let loaded = match &plan.editor {
        Some(edit) => {
            let edited = edit(Saved::clone(&saved), &mut |state| reload(runner, &plan.plugin, state));
            Some(Arc::new(edited.map_err(Refusal::CannotStart)?))
        }
        None if is_resuming => original,
        None => Some(Arc::clone(&saved)),
    };
    Ok(States { saved: Some(saved), loaded, is_resuming })
}

fn save<E: Environment>(runner: &mut Runner<E>, plan: &Plan) -> Result<Option<Saved>, Stop> {
    for (which, plugin) in [("running", &runner.plugin), ("new", &plan.plugin)] {
        if !plugin.can_migrate() {
            return Err(Refusal::CannotSave(format!("the {which} plugin does not export `migrate`")).into());
        }
    }
    saving::snapshot(runner)
}

fn is_untouched<E: Environment>(runner: &Runner<E>) -> bool {
    runner.recording.as_ref().is_some_and(|recording| recording.inputs == 0)
}

/// Whether the running guest still has the state with which it started.
fn is_unchanged<E: Environment>(runner: &mut Runner<E>, baseline: Baseline, saved: &Saved) -> bool {
    let (now, plugin, world) = (Baseline::of(saved), runner.plugin.clone(), runner.core().present());
    let original = runner.recording.as_ref().and_then(|recording| recording.start.clone());
    // A guest's first state may repeat the types that it has loaded, although its start hook has changed them.
    let second_state = |instance: &mut _| snapshot(instance).and_then(|_| snapshot(instance));
    let mut types_at_start = || {
        let second = runner.with_reloaded(&plugin, original.as_ref()?, world, second_state)??;
        Some(Baseline::of(&second).types)
    };
    now.data == baseline.data && (now.types == baseline.types || types_at_start() == Some(now.types))
}

fn reload<E: Environment>(runner: &mut Runner<E>, plugin: &Plugin, saved: Option<&Saved>) -> Option<Saved> {
    let world = runner.core().present();
    let Some(saved) = saved else {
        return runner.with_instance(plugin, world, |runner, instance| {
            runner.run_step(instance, &Step::Init, None).ok().and_then(|()| snapshot(instance))
        });
    };
    runner.with_reloaded(plugin, saved, world, |_| ())?;
    [true, false].into_iter().find_map(|with_init| runner.restored_state(plugin, saved, with_init, world))
}
