//! Owns a node's guest, and makes other instances from it. It knows nothing of swaps, and cannot end the node.
//! An ordinary event needs only this file: the node delivers it to [`Runner::guest`].
//!
//! - The **recording** has the guest's events, and the **tape** has the results of its imports.
//! - A **replica** is an instance that has replayed them. The **standby** is a replica that is kept nearly up
//!   to date.
//! - A **copy** is a temporary instance without effects.

pub(super) mod background;
mod background_start;
pub(super) mod copies;
mod disk_format;
pub(super) mod observer;
pub(super) mod old_timers;
pub(super) mod recorded_outcomes;
pub(super) mod recording;
pub(super) mod standby;
pub(super) mod startup;
pub(super) mod subprocess;

use std::sync::Arc;

use self::observer::Observer;
use self::old_timers::OldTimers;
use self::recording::Recording;
use self::standby::Standby;
use self::startup::{InitCalls, Step};
use self::subprocess::Subprocess;
use super::{Core, Environment, Recorder};
use crate::guest::{Guest, Level, Limits, Origin, Plugin, Trap};
use crate::sandbox::shortage::Watch;

/// How a node copies its guest, for example to survive a trap in `save`.
#[derive(Clone, Copy, Debug)]
pub enum CopyMethod {
    /// The node has no copy, so a trap in `save` ends it. This spares a node that is never swapped the
    /// cost of a recording.
    InProcess,
    /// The node records all events of a plugin that can save, and replays them in another instance.
    Replay,
    /// The node forks its process.
    Subprocess(Subprocess),
}

/// The running instance, with everything that is needed to copy it, rebuild it or start another one.
pub(super) struct Runner<E: Environment> {
    pub guest: Guest<Recorder<E>>,
    /// The version of which the guest is an instance.
    pub plugin: Plugin,
    pub settings: Vec<(String, String)>,
    /// The `node_ids` of the `init` message, as JSON.
    pub node_ids: Arc<str>,
    pub init_calls: InitCalls,
    pub copy_method: CopyMethod,
    /// The guest's events, while a replay may need them. Between events, it is set if and only if the guest
    /// has a tape.
    pub recording: Option<Box<Recording>>,
    pub standby: Standby<E>,
    pub old_timers: OldTimers,
    observer: Option<Box<Observer<E>>>,
    /// See [`Environment::contains_crashes`].
    pub contains_crashes: bool,
    /// How many crashes have failed only their requests.
    pub undone_crashes: u64,
    /// Whether the node has received `init`.
    pub has_started: bool,
    /// When the node last stopped serving for a swap or a crash, on the environment's clock.
    pub paused_ns: u64,
    /// Whether this is a forked copy that runs beside its node.
    is_in_background: bool,
    /// The failures of the system since [`Runner::forget_failures`]: of a copy, and of an allocation.
    failed_copy: Option<String>,
    shortage: Watch,
}

impl<E: Environment> Runner<E> {
    pub fn new(
        plugin: &Plugin,
        mut core: Core<E>,
        limits: Limits,
        settings: Vec<(String, String)>,
        copy_method: CopyMethod,
    ) -> Result<Runner<E>, Trap> {
        core.memory_limit = limits.memory_bytes;
        let contains_crashes = core.environment.contains_crashes();
        let is_recorded =
            contains_crashes || matches!(copy_method, CopyMethod::Replay) && plugin.can_migrate();
        let guest = Guest::new(plugin, Recorder { core, tape: is_recorded.then(Box::default) }, limits)?;
        Ok(Runner {
            guest,
            plugin: plugin.clone(),
            settings,
            node_ids: "[]".into(),
            init_calls: InitCalls::default(),
            copy_method,
            recording: is_recorded.then(|| Box::new(Recording::new(None, vec![Step::Init]))),
            standby: Standby::default(),
            old_timers: OldTimers::default(),
            observer: None,
            contains_crashes,
            undone_crashes: 0,
            has_started: false,
            paused_ns: u64::MAX,
            is_in_background: false,
            failed_copy: None,
            shortage: Watch::start(),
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
    pub fn call_staged<T>(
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

    pub fn runs(&self, plugin: &Plugin) -> bool {
        self.plugin.digest == plugin.digest
    }

    /// Whether a check can run in a forked copy beside the node.
    pub fn can_fork(&self) -> bool {
        matches!(self.copy_method, CopyMethod::Subprocess(_)) && !self.is_in_background
    }

    pub fn forget_failures(&mut self) {
        (self.failed_copy, self.shortage) = (None, Watch::start());
    }

    /// Why the system has failed a copy or an instance since [`Runner::forget_failures`], if it has. A check
    /// that has used either is worthless then, whatever its result.
    pub fn failure(&self) -> Option<String> {
        self.failed_copy.clone().or_else(|| self.shortage.refusal())
    }

    pub fn begin_pause(&mut self) {
        self.paused_ns = self.core().environment.now_ns();
    }

    /// The time since [`Runner::begin_pause`]. It is zero in a simulation.
    pub fn pause_ns(&mut self) -> u64 {
        self.core().environment.now_ns().saturating_sub(self.paused_ns)
    }

    /// The node's position in `node_ids`.
    pub fn node_index(&mut self) -> u64 {
        let names: Vec<String> = serde_json::from_str(&self.node_ids).unwrap_or_default();
        names.iter().position(|name| *name == self.core().id).unwrap_or(0) as u64
    }

    /// Logs that the node has not served since `since_ns` on the environment's clock, and why.
    pub fn log_pause(&mut self, since_ns: u64, purpose: &str) {
        if let Some(pause) = describe_pause(self.core().environment.now_ns().saturating_sub(since_ns)) {
            self.log(Level::Info, &format!("{pause} {purpose}"));
        }
    }

    pub fn log(&mut self, level: Level, text: &str) {
        self.core().log_line(level, Origin::Host, text);
    }
}

/// Describes for how long the node did not serve, unless that is less than a millisecond.
pub(super) fn describe_pause(pause_ns: u64) -> Option<String> {
    let pause_ms = pause_ns / 1_000_000;
    (pause_ms > 0).then(|| format!("the node paused for {pause_ms} ms"))
}
