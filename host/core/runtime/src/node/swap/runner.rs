//! The running instance, with everything that is needed to copy it, rebuild it or start its successor.

use std::sync::Arc;

use super::handover::Baseline;
use super::handover::restart::Trials;
use super::handover::startup::{InitCalls, Step};
use super::instances::observer::Observer;
use super::instances::recording::Recording;
use super::instances::saving::Protection;
use super::instances::standby::Standby;
use super::model::{Rules, SwapModel};
use crate::guest::{Guest, Level, Limits, Origin, Plugin, Trap};
use crate::node::calls::Replies;
use crate::node::{Core, Environment, Recorder};

/// Owns a node's instances. It knows nothing of the swap's state, and cannot end the node.
pub(in crate::node) struct Runner<E: Environment> {
    pub guest: Guest<Recorder<E>>,
    pub settings: Vec<(String, String)>,
    /// The `node_ids` of the `init` message, as JSON.
    pub node_ids: Arc<str>,
    /// The version of which the guest is an instance.
    pub(super) plugin: Plugin,
    pub(super) rules: Rules,
    pub(super) protection: Protection,
    /// The guest's events, while a replay may need them. Between events, it is set if and only if the guest
    /// has a tape.
    pub(super) recording: Option<Box<Recording>>,
    pub(super) standby: Standby<E>,
    pub(super) observer: Option<Box<Observer<E>>>,
    pub(super) baseline: Option<Baseline>,
    pub(super) init_calls: InitCalls,
    /// The recent replies, which are kept only for a plugin with protected jobs.
    pub(super) replies: Option<Box<Replies>>,
    pub(super) trials: Trials,
    /// When the node last stopped serving for an attempt or a crash, on the environment's clock.
    paused_ns: Option<u64>,
}

impl<E: Environment> Runner<E> {
    pub fn new(
        plugin: &Plugin,
        mut core: Core<E>,
        limits: Limits,
        settings: Vec<(String, String)>,
        model: SwapModel,
        protection: Protection,
    ) -> Result<Runner<E>, Trap> {
        core.hashes_service = model.rules().distinguishes_services;
        core.stages_writes = model.rules().stages_writes;
        core.limits_copies = model.rules().bounds_waiting;
        core.memory_limit = limits.memory_bytes;
        let is_recorded = matches!(protection, Protection::Replay) && plugin.can_migrate();
        let mut guest = Guest::new(plugin, Recorder { core, tape: is_recorded.then(Box::default) }, limits)?;
        guest.exempts_saves = model.rules().exempts_saves;
        Ok(Runner {
            guest,
            settings,
            node_ids: "[]".into(),
            plugin: plugin.clone(),
            rules: model.rules(),
            protection,
            recording: is_recorded.then(|| Box::new(Recording::new(None, vec![Step::Init]))),
            standby: Standby::default(),
            observer: None,
            baseline: None,
            replies: None,
            init_calls: InitCalls::default(),
            trials: Trials::default(),
            paused_ns: None,
        })
    }

    #[inline]
    pub fn core(&mut self) -> &mut Core<E> {
        &mut self.guest.host().core
    }

    #[inline]
    pub fn is_recording(&self) -> bool {
        self.recording.is_some()
    }

    /// Calls the guest so that a trap leaves the disk as it was.
    pub(super) fn call_staged<T>(
        &mut self,
        call: impl FnOnce(&mut Guest<Recorder<E>>) -> Result<T, Trap>,
    ) -> Result<T, Trap> {
        self.core().stage_writes();
        let result = call(&mut self.guest);
        match result {
            Ok(_) => self.guest.host().commit_writes(),
            Err(_) => self.core().staged = None,
        }
        result
    }

    pub(super) fn begin_pause(&mut self) {
        self.trials.refused_rollback = None;
        self.paused_ns = Some(self.core().environment.now_ns());
    }

    /// The time that the current attempt has taken. It is zero in a simulation.
    pub(super) fn pause_ns(&mut self) -> u64 {
        self.paused_ns.map_or(0, |since_ns| self.core().environment.now_ns().saturating_sub(since_ns))
    }

    /// Logs a pause that is not a part of a swap or a rollback.
    pub(super) fn log_pause(&mut self, purpose: &str) {
        if let Some(pause) = super::reports::describe_pause(self.pause_ns()) {
            self.log(Level::Info, &format!("{pause} {purpose}"));
        }
    }

    pub(super) fn runs(&self, plugin: &Plugin) -> bool {
        self.plugin.digest == plugin.digest
    }

    /// The node's position in `node_ids`.
    pub(super) fn node_index(&mut self) -> u64 {
        let names: Vec<String> = serde_json::from_str(&self.node_ids).unwrap_or_default();
        names.iter().position(|name| *name == self.core().id).unwrap_or(0) as u64
    }

    pub(super) fn log(&mut self, level: Level, text: &str) {
        self.core().log_line(level, Origin::Host, text);
    }
}
