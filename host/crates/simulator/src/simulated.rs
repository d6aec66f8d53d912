//! A cluster of in-process plugins in virtual time. Waiting takes no real time, and the seed determines the
//! whole run.

mod reset;
mod wall_clock;

use std::sync::Arc;
use std::time::Duration;

use glomers_programs::Time;
use glomers_protocol::{Envelope, quote};
use glomers_runtime::guest::{Assertion, Level, Limits, Origin, Plugin, Trap, TrapCause};
use glomers_runtime::node::disk::{Disk, DiskLimits};
use glomers_runtime::node::{
    CopyMethod, DroppedReply, Environment, Node, OPERATOR, Otherwise, SwapEvent, SwapOptions, Timeouts,
    check_swap_invariants, final_state_warnings, is_changed_by_inspection, isolate_inspection, new_node,
    replace_request, set_request_timeout, shell,
};
use glomers_runtime::sandbox::shortage::Watch;
use rand::Rng;
use smol_str::SmolStr;

use self::reset::Reset;
use self::wall_clock::WallClock;
use super::Test;
use super::cluster::{Cluster, Condition, Death, Delivery, Output, SwapIncident, Written};
use super::disks::SimulatedDisk;
use super::inspection::assertions::Said;
use super::lifecycle::short_name;
use super::log::{Line, Log};
use super::nemesis::{Skew, SwapMode, SwapOrder};
use super::programs::clock::Clock;
use super::random::{Seed, Stream};
use super::versions::{Builds, Versions};

/// The wall clock at the beginning of every run: 2000-01-01T00:00:00Z.
const EPOCH_NS: u64 = 946_684_800 * 1_000_000_000;

/// The limit on each node's log, in bytes of formatted text. Later lines are dropped.
const MAX_LOG: usize = 64 << 20;

/// A run ends when a degraded node, one that cannot roll back its swap, has crashed this many more times.
/// Each crash costs a replay, and the first has already decided the verdict.
const MAX_FURTHER_CRASHES: usize = 5;

/// A node's log, across all restarts.
#[derive(Default)]
struct NodeLog {
    lines: Vec<Line>,
    bytes: usize,
}

/// The [`Environment`] of a simulated node: its clocks, randomness, log and disk.
pub struct Simulated {
    now_ns: u64,
    skew: Option<(Skew, u64)>,
    /// The monotonic clock, once a skew has affected it.
    monotonic: Option<Clock>,
    /// The origin of the monotonic clock. It differs between nodes, because libraries use that clock as a
    /// seed.
    origin_ns: u64,
    /// The cluster's wall clock during this event, and whether the node has read it.
    wall_clock: WallClock,
    has_read_wall_clock: bool,
    random: Stream,
    log_level: Level,
    log: NodeLog,
    disk: SimulatedDisk,
    /// The assertion reports that the event loop has not taken yet.
    said: Vec<Said>,
    /// The bodies of `declare` messages that the run has not taken yet.
    declarations: Vec<String>,
    fakes: Arc<[String]>,
}

impl Environment for Simulated {
    fn now_ns(&mut self) -> u64 {
        let reading_ns = |clock: Clock| clock.read(self.now_ns).monotonic_ns - Time::UPTIME_NS;
        self.monotonic.map_or(self.now_ns, reading_ns) + self.origin_ns
    }

    fn wall_clock_ns(&mut self) -> u64 {
        self.has_read_wall_clock = true;
        let skewed_ns = match self.skew {
            Some((skew, since_ns)) => skew.reading_ns(EPOCH_NS + self.now_ns, EPOCH_NS + since_ns),
            None => EPOCH_NS + self.now_ns,
        };
        skewed_ns + self.wall_clock.lead_ns
    }

    fn random(&mut self) -> u64 {
        self.random.next_u64()
    }

    fn log(&mut self, node: &str, level: Level, origin: Origin, text: &str) {
        if level < self.log_level || self.log.bytes > MAX_LOG {
            return;
        }
        let time_ns = i64::try_from(self.now_ns).unwrap_or(i64::MAX);
        for text in text.lines() {
            let line = Line { time_ns, node: node.into(), level, origin, text: text.to_owned() };
            self.log.bytes += line.to_string().len() + 1;
            self.log.lines.push(line);
        }
    }

    fn disk(&mut self, _node: &str) -> Result<&mut dyn Disk, String> {
        self.disk.now_ns = self.now_ns;
        Ok(&mut self.disk)
    }

    fn assert(&mut self, _node: &str, assertion: &Assertion<'_>) {
        self.said.push(assertion.into());
    }

    fn is_outside_service(&mut self, name: &str) -> bool {
        self.fakes.iter().any(|fake| fake == name)
    }

    fn declare(&mut self, body: &str) {
        self.declarations.push(body.to_owned());
    }
}

/// The number of trailing log lines reported for a node that does not become ready.
const TAIL: usize = 32;

/// How the nodes of a cluster are set up.
#[derive(Clone, Debug)]
pub struct Setup {
    /// Bounds on each guest.
    pub limits: Limits,
    /// The timeouts of each node.
    pub timeouts: Timeouts,
    /// Settings for the plugin.
    pub settings: Vec<(String, String)>,
    /// Log lines below this level are not kept.
    pub log_level: Level,
    /// The capacity of each node's disk.
    pub disk: DiskLimits,
    /// The policy for a swap in which the state cannot be handed over.
    pub otherwise: Otherwise,
}

/// A [`Cluster`] whose nodes are in-process plugins.
pub struct SimulatedCluster<'p> {
    plugin: &'p Plugin,
    /// The plugin that a swap installs.
    successor: Option<&'p Plugin>,
    /// Per-node overrides of `plugin`, by node index. The list may be empty.
    initial: Vec<Option<&'p Plugin>>,
    /// The plugin that an upgrade installs.
    upgrade: Option<&'p Plugin>,
    builds: Builds,
    /// The hashes and names of the plugins other than `builds`.
    plugin_names: Vec<([u8; 32], &'p str)>,
    /// The names of the services that the last slots play.
    fakes: Arc<[String]>,
    setup: Setup,
    /// The wall clock that the nodes share.
    wall_clock: WallClock,
    isolates_inspection: bool,
    /// Whether a shell may swap its builds in, even without a `successor`.
    is_shell: bool,
    /// The incidents that the event loop has not taken yet, with their nodes.
    swap_incidents: Vec<(usize, SwapIncident)>,
    seed: Seed,
    nodes: Vec<Slot>,
    /// The nodes with pending output, in the order in which they produced it.
    busy: Vec<usize>,
}

#[derive(Default)]
struct Slot {
    node: Option<Node<Simulated>>,
    /// The number of starts so far. Each start gets its own random stream.
    starts: u64,
    skew: Option<(Skew, u64)>,
    monotonic: Option<Clock>,
    death: Option<Death>,
    log: NodeLog,
    /// The disk while the node is down. A running node's environment owns the disk.
    disk: SimulatedDisk,
    /// Whether the node has swapped to the successor, with which it then also restarts.
    runs_successor: bool,
    /// Whether the node's latest requested swap is back to the first plugin.
    is_returning: bool,
    /// Whether the node starts with the upgraded plugin.
    is_upgraded: bool,
    /// The number of the build that the node runs and restarts with, or 0 for its first plugin.
    build: usize,
    /// The hash of the plugin that the node runs, or ran last.
    running: [u8; 32],
    /// The hash of the plugin that the node was last asked to swap to.
    requested: [u8; 32],
    /// Whether the node has had a `swap-to`.
    uses_builds: bool,
    /// Set if the latest `swap-to` resets fields.
    reset: Option<Reset>,
    /// The outcome of a swap that has not been reported yet.
    swap: Option<Result<String, String>>,
    /// The running version's crash count at the time when the node last became degraded.
    crashes_at_degradation: usize,
}

impl Slot {
    /// Ends the run without a verdict if the host failed to allocate memory for this node, including for a
    /// swap.
    fn note_shortage(&mut self, shortage: Watch) {
        if let Some(reason) = shortage.refusal() {
            self.end_without_verdict(&reason);
        }
    }

    /// Ends the node for a reason that is not the plugin's fault.
    fn end_without_verdict(&mut self, reason: &str) {
        self.death = Some(Death {
            reason: format!("could not be run: {reason}"),
            details: Vec::new(),
            cause: Some(TrapCause::Unsupported),
        });
    }

    /// Takes back the log and the disk from a stopped node's environment, for its next start.
    fn keep(&mut self, world: &mut Simulated) {
        (self.log, self.disk) = (std::mem::take(&mut world.log), std::mem::take(&mut world.disk));
    }

    fn disk(&mut self) -> &mut SimulatedDisk {
        match &mut self.node {
            Some(running) => &mut running.environment().disk,
            None => &mut self.disk,
        }
    }
}

impl Simulated {
    /// Copies this node's view of the wall clock to the cluster's `shared` one, if the node has read it.
    fn update(&mut self, shared: &mut WallClock) {
        if std::mem::take(&mut self.has_read_wall_clock) {
            *shared = self.wall_clock;
        }
    }

    fn has_no_output(&self) -> bool {
        self.said.is_empty() && self.declarations.is_empty() && self.disk.asked.is_empty()
    }
}

impl<'p> SimulatedCluster<'p> {
    /// Creates a cluster of `count` nodes, without starting any.
    pub fn new(plugin: &'p Plugin, count: usize, setup: Setup, seed: Seed) -> Self {
        let slot = |_| Slot { disk: SimulatedDisk::new(setup.disk), ..Slot::default() };
        let nodes = (0..count).map(slot).collect();
        SimulatedCluster {
            plugin,
            successor: None,
            initial: Vec::new(),
            upgrade: None,
            builds: Builds::default(),
            plugin_names: Vec::new(),
            fakes: Arc::default(),
            setup,
            wall_clock: WallClock::default(),
            isolates_inspection: false,
            is_shell: false,
            swap_incidents: Vec::new(),
            seed,
            nodes,
            busy: Vec::new(),
        }
    }

    /// Prepares the nodes for the inspections of a test, and for the swaps of a shell.
    pub fn for_test(self, test: &Test) -> Self {
        let is_shell = test.variation.is_shell;
        let isolates_inspection = test.inspection.looks() || !test.liveness.invariants.is_empty() || is_shell;
        SimulatedCluster { isolates_inspection, is_shell, ..self }
    }

    /// Sets the plugin that a swap installs.
    pub fn with_successor(self, successor: Option<&'p Plugin>) -> Self {
        SimulatedCluster { successor, ..self }
    }

    /// Names the main plugin and its successor, for reports. Call it after
    /// [`SimulatedCluster::with_successor`].
    pub fn with_names(mut self, main: &'p str, successor: Option<&'p str>) -> Self {
        self.plugin_names.extend(self.successor.map(Plugin::version).zip(successor));
        self.plugin_names.push((self.plugin.version(), main));
        self
    }

    /// Sets the per-node initial plugins and the upgrade. `names` lists all nodes in index order.
    pub fn with_versions(mut self, versions: &'p Versions, names: &[String]) -> Self {
        let named = versions.initial.iter().map(|(_, version)| version).chain(&versions.upgrade);
        self.plugin_names.extend(named.map(|version| (version.plugin.version(), &*version.name)));
        let initial = names.iter().map(|name| versions.initial_of(name)).collect();
        SimulatedCluster {
            initial,
            builds: versions.builds.clone(),
            upgrade: versions.upgrade.as_ref().map(|version| &version.plugin),
            ..self
        }
    }

    /// Adds a slot for each service that a plugin plays. Call it after [`SimulatedCluster::with_versions`].
    pub fn with_fakes(mut self, names: &[String], plugins: &'p [Plugin]) -> Self {
        self.initial.extend(plugins.iter().map(Some));
        self.nodes.extend(
            plugins.iter().map(|_| Slot { disk: SimulatedDisk::new(self.setup.disk), ..Slot::default() }),
        );
        SimulatedCluster { fakes: names.into(), ..self }
    }

    /// The plugin that a node runs unless it has been swapped.
    fn first_plugin(&self, node: usize) -> &'p Plugin {
        let upgrade = self.upgrade.filter(|_| self.nodes[node].is_upgraded);
        upgrade.or(self.initial.get(node).copied().flatten()).unwrap_or(self.plugin)
    }

    fn name_of(&self, hash: [u8; 32]) -> Option<String> {
        let named = self.plugin_names.iter().find(|(other, _)| *other == hash);
        self.builds.name_of(hash).or_else(|| named.map(|(_, name)| short_name(name)))
    }

    /// Runs one event on a node, unless the node is down.
    fn event(
        &mut self,
        node: usize,
        now_ns: u64,
        event: impl FnOnce(&mut Node<Simulated>) -> Result<(), Trap>,
    ) {
        let slot = &mut self.nodes[node];
        let Some(running) = &mut slot.node else { return };
        running.environment().now_ns = now_ns;
        let is_starting = running.id().is_empty();
        running.environment().wall_clock = self.wall_clock.read_by(node, now_ns, is_starting);
        let shortage = Watch::start();
        if let Err(trap) = event(running) {
            slot.death = Some(death(trap));
        }
        let has_swaps = self.successor.is_some() || slot.uses_builds;
        let is_checked = has_swaps && slot.death.is_none();
        let violated = is_checked.then(|| check_swap_invariants(running)).and_then(Result::err);
        running.environment().update(&mut self.wall_clock);
        while let Some(event) = running.take_swap_event() {
            slot.running = running.running_version();
            slot.build = self.builds.number_of(slot.running).unwrap_or(0);
            let direction = if slot.is_returning { "on the way back to the first plugin, " } else { "" };
            match event {
                SwapEvent::Swapped { text, warning, .. } => {
                    (slot.runs_successor, slot.swap) =
                        (!slot.is_returning, Some(Ok(direction.to_owned() + &text)));
                    self.swap_incidents.extend(warning.map(|text| (node, SwapIncident::Forced(text))));
                    let reset = slot.reset.take().and_then(Reset::into_report);
                    self.swap_incidents.extend(reset.map(|text| (node, SwapIncident::Reset(text))));
                }
                SwapEvent::Refused(reason) => slot.swap = Some(Err(direction.to_owned() + &reason)),
                SwapEvent::RolledBack { trap, .. } => {
                    slot.runs_successor = slot.is_returning;
                    self.swap_incidents.push((node, SwapIncident::RolledBack(death(trap))));
                    self.busy.push(node);
                }
                SwapEvent::Degraded { trap, .. } => {
                    slot.crashes_at_degradation = running.crash_count();
                    self.swap_incidents.push((node, SwapIncident::Degraded(death(trap))));
                    self.busy.push(node);
                }
                SwapEvent::Checked { outcome: Err(reason), .. } => slot.swap = Some(Err(reason)),
                SwapEvent::Checked { .. } => {
                    self.swap_incidents.push((node, SwapIncident::PassedCheck));
                    self.busy.push(node);
                }
                _ => {}
            }
        }
        // After a `swap-to`, the run continues, because a corrected build may follow.
        let keeps_crashing = !slot.uses_builds
            && running.degradation().is_some()
            && running.crash_count() >= slot.crashes_at_degradation + MAX_FURTHER_CRASHES;
        let is_quiet = running.outbox().is_empty() && running.environment().has_no_output();
        if let Some(invariant) = violated {
            slot.end_without_verdict(&format!(
                "the host violated its invariant \"{invariant}\"; please report this bug with the run's schedule"
            ));
        }
        slot.note_shortage(shortage);
        if slot.death.is_some() || slot.swap.is_some() || !is_quiet {
            self.busy.push(node);
        }
        if keeps_crashing {
            self.report_crash(node, SwapIncident::KeepsCrashing);
        }
    }

    /// Reports the first crash of a node's running version, if it has crashed.
    fn report_crash(&mut self, node: usize, incident: fn(Death) -> SwapIncident) {
        if let Some(trap) = self.nodes[node].node.as_ref().and_then(Node::first_crash) {
            self.swap_incidents.push((node, incident(death(trap.clone()))));
            self.busy.push(node);
        }
    }
}

fn death(Trap { reason, frames, cause }: Trap) -> Death {
    Death { reason, details: frames.into_iter().map(|frame| format!("at {frame}")).collect(), cause }
}

impl Cluster for SimulatedCluster<'_> {
    fn start(&mut self, node: usize, now_ns: u64) {
        let first = self.first_plugin(node);
        let slot = &mut self.nodes[node];
        let environment = Simulated {
            now_ns,
            skew: slot.skew,
            monotonic: slot.monotonic,
            origin_ns: node as u64,
            wall_clock: self.wall_clock.read_by(node, now_ns, true),
            has_read_wall_clock: false,
            random: self.seed.stream(&format!("node/{node}"), slot.starts),
            log_level: self.setup.log_level,
            log: std::mem::take(&mut slot.log),
            disk: std::mem::take(&mut slot.disk),
            said: Vec::new(),
            declarations: Vec::new(),
            fakes: Arc::clone(&self.fakes),
        };
        let mut timeouts = self.setup.timeouts;
        if slot.starts > 0 {
            // After a restart the cluster is already up, so the node need not hold its outgoing messages
            // until it receives one, which could take long.
            timeouts.cluster_wait = Duration::ZERO;
        }
        slot.starts += 1;
        slot.death = None;
        let build = self.builds.get(slot.build);
        let plugin = build.as_ref().or(self.successor.filter(|_| slot.runs_successor)).unwrap_or(first);
        slot.running = plugin.version();
        let may_swap = self.successor.is_some() || self.is_shell;
        let needs_recording = may_swap || self.isolates_inspection && is_changed_by_inspection(plugin);
        let copy_method = if needs_recording { CopyMethod::Replay } else { CopyMethod::InProcess };
        let shortage = Watch::start();
        match new_node(
            plugin,
            environment,
            self.setup.limits,
            timeouts,
            self.setup.settings.clone(),
            copy_method,
        ) {
            Ok(mut running) => {
                running.environment().update(&mut self.wall_clock);
                if self.isolates_inspection {
                    isolate_inspection(&mut running);
                }
                slot.node = Some(running);
            }
            Err(trap) => {
                slot.death = Some(death(trap));
                slot.note_shortage(shortage);
                self.busy.push(node);
            }
        }
    }

    fn kill(&mut self, node: usize) {
        // A degraded node has reported its crash already.
        if self.nodes[node].node.as_ref().and_then(Node::degradation).is_none() {
            self.report_crash(node, SwapIncident::Stopped);
        }
        let slot = &mut self.nodes[node];
        if let Some(mut running) = slot.node.take() {
            slot.keep(running.environment());
        }
    }

    fn pause(&mut self, _node: usize, _paused: bool) {}

    fn skew(&mut self, node: usize, skew: Option<Skew>, now_ns: u64) {
        let slot = &mut self.nodes[node];
        if slot.skew.map(|(skew, _)| skew) == skew {
            return; // Keep the start time of the current drift.
        }
        slot.skew = skew.map(|skew| (skew, now_ns));
        slot.monotonic.get_or_insert(Clock::new(0)).set_skew(skew, now_ns);
        if let Some(running) = &mut slot.node {
            let environment = running.environment();
            (environment.skew, environment.monotonic) = (slot.skew, slot.monotonic);
        }
    }

    fn shorten_requests(&mut self, node: usize, timeout: Option<Duration>) {
        let usual = self.setup.timeouts.request_timeout;
        if let Some(running) = &mut self.nodes[node].node {
            set_request_timeout(running, timeout.map_or(usual, |timeout| timeout.min(usual)));
        }
    }

    fn swap(&mut self, node: usize, again: bool, now_ns: u64) {
        let (Some(successor), otherwise) = (self.successor, self.setup.otherwise) else { return };
        let was_returning = std::mem::take(&mut self.nodes[node].is_returning);
        if again || was_returning || !self.nodes[node].runs_successor {
            self.nodes[node].requested = successor.version();
            self.event(node, now_ns, |running| running.swap(now_ns, successor, otherwise));
        }
    }

    fn swap_back(&mut self, node: usize, now_ns: u64) {
        if self.nodes[node].runs_successor {
            self.nodes[node].is_returning = true;
            let first = self.first_plugin(node);
            self.nodes[node].requested = first.version();
            self.event(node, now_ns, |running| running.swap(now_ns, first, Otherwise::Refuse));
        }
    }

    fn swap_to(&mut self, node: usize, build: usize, is_forced: bool, now_ns: u64) {
        let mode = if is_forced { SwapMode::Force } else { SwapMode::Plain };
        self.order_swap(node, &SwapOrder { build, mode }, now_ns);
    }

    fn order_swap(&mut self, node: usize, SwapOrder { build, mode }: &SwapOrder, now_ns: u64) {
        let (Some(plugin), slot) = (self.builds.get(*build), &mut self.nodes[node]) else { return };
        (slot.uses_builds, slot.requested) = (true, plugin.version());
        if slot.node.is_none() {
            slot.build = *build;
        }
        slot.reset = if let SwapMode::Reset(fields) = mode { Some(Reset::new(fields)) } else { None };
        let (otherwise, editor) = (self.setup.otherwise, slot.reset.as_ref().map(Reset::editor));
        let is_forced = matches!(mode, SwapMode::Force | SwapMode::Reset(_));
        let options = SwapOptions::default().forced(is_forced).check(*mode == SwapMode::Check);
        self.event(node, now_ns, |running| {
            replace_request(running, now_ns, &plugin, (otherwise, options), editor)
        });
    }

    fn condition(&self, node: usize) -> Condition {
        let Slot { node: running, build, .. } = &self.nodes[node];
        Condition {
            version: self.builds.get(*build).as_ref().unwrap_or(self.first_plugin(node)).version(),
            is_degraded: running.as_ref().is_some_and(|running| running.degradation().is_some()),
            hindrance: running.as_ref().map(shell::hindrance).unwrap_or_default(),
        }
    }

    fn try_fresh(&mut self, node: usize, build: usize) -> Option<Result<Vec<String>, String>> {
        shell::try_fresh(self.nodes[node].node.as_mut()?, &self.builds.get(build)?)
    }

    fn open_handlers(&mut self, node: usize, now_ns: u64) -> Option<String> {
        let mut names = None;
        self.event(node, now_ns, |running| {
            names = shell::open_handlers(running)?;
            running.environment().has_read_wall_clock = false;
            Ok(())
        });
        names
    }

    fn log(&mut self, node: usize) -> &[Line] {
        let slot = &mut self.nodes[node];
        &slot.node.as_mut().map_or(&slot.log, |running| &running.environment().log).lines
    }

    fn deliver(&mut self, node: usize, now_ns: u64, message: Delivery<'_>) {
        let Delivery { src, dest, body, .. } = message;
        self.event(node, now_ns, |running| {
            let envelope = Envelope::new(src, dest, body)
                .map_err(|error| Trap::new(format!("malformed body: {error}")))?;
            running.receive(now_ns, &envelope)
        });
    }

    fn fire(&mut self, node: usize, now_ns: u64) {
        self.event(node, now_ns, |running| running.fire(now_ns));
    }

    fn next_alarm_ns(&mut self, node: usize) -> Option<u64> {
        self.nodes[node].node.as_mut()?.next_alarm_ns()
    }

    fn may_have_output(&self) -> bool {
        !self.busy.is_empty()
    }

    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>)) {
        for node in self.busy.drain(..) {
            let slot = &mut self.nodes[node];
            if let Some(running) = &mut slot.node {
                let src = SmolStr::new(running.id());
                for (dest, body) in running.outbox().messages() {
                    take(node, Output::Message { src: &src, dest, body });
                }
                running.outbox().clear();
                for body in std::mem::take(&mut running.environment().declarations) {
                    take(node, Output::Message { src: &src, dest: OPERATOR, body: &body });
                }
                for said in std::mem::take(&mut running.environment().said) {
                    take(node, Output::Assertion(said));
                }
                for call in std::mem::take(&mut running.environment().disk.asked) {
                    take(node, Output::Sync(call));
                }
            }
            if let Some(swap) = slot.swap.take() {
                take(node, Output::Swap(swap));
            }
            let Some(death) = slot.death.take() else { continue };
            if let Some(mut running) = slot.node.take() {
                running.log(Level::Error, &format!("the plugin died: {}", death.reason));
                slot.keep(running.environment());
            }
            take(node, Output::Death(death));
        }
    }

    fn take_swap_incidents(&mut self) -> Vec<(usize, SwapIncident)> {
        std::mem::take(&mut self.swap_incidents)
    }

    fn running_plugin(&self, node: usize) -> Option<String> {
        self.name_of(self.nodes[node].running)
    }

    fn requested_plugin(&self, node: usize) -> Option<String> {
        self.name_of(self.nodes[node].requested)
    }

    fn wait(&mut self, until_ns: u64) -> u64 {
        until_ns
    }

    fn synced(&mut self, node: usize, now_ns: u64, call: u64) {
        self.event(node, now_ns, |running| running.synced(now_ns, call));
    }

    fn start_timers(&mut self, node: usize, now_ns: u64) {
        self.event(node, now_ns, |running| {
            running.start_timers(now_ns);
            Ok(())
        });
    }

    fn choose_version(&mut self, node: usize, is_upgraded: bool) {
        (self.nodes[node].is_upgraded, self.nodes[node].runs_successor) = (is_upgraded, false);
    }

    fn disk(&mut self, node: usize) -> Option<&mut SimulatedDisk> {
        Some(self.nodes[node].disk())
    }

    fn inspect(&mut self, node: usize, now_ns: u64) -> Option<String> {
        let mut state = None;
        self.event(node, now_ns, |running| {
            state = running.inspect()?;
            // Inspection must not advance the clock of the other nodes.
            running.environment().has_read_wall_clock = false;
            Ok(())
        });
        state
    }

    fn state_warnings(&mut self, node: usize) -> Vec<String> {
        self.nodes[node].node.as_mut().map(final_state_warnings).unwrap_or_default()
    }

    fn dropped_reply(&mut self, node: usize) -> Option<DroppedReply> {
        self.nodes[node].node.as_mut()?.dropped_reply().cloned()
    }

    fn late_replies(&mut self, node: usize) -> u64 {
        self.nodes[node].node.as_mut().map_or(0, glomers_runtime::node::late_replies)
    }

    fn timed_out_calls(&mut self, node: usize) -> &[u64] {
        self.nodes[node].node.as_mut().map_or(&[], glomers_runtime::node::timed_out_calls)
    }

    fn written(&mut self, node: usize) -> Written {
        let lines = self.log(node);
        let last = &lines[lines.len().saturating_sub(TAIL)..];
        let tail = last.iter().map(|line| format!("log: {}", quote(&line.to_string()))).collect();
        Written { pipe: None, tail }
    }

    fn stop(&mut self) -> Vec<Log> {
        for node in 0..self.nodes.len() {
            self.kill(node);
        }
        self.nodes.iter_mut().map(|slot| Log::Lines(std::mem::take(&mut slot.log.lines))).collect()
    }
}
