//! Starts servers as an operator would: one after another if they join a cluster, and again if they exit
//! during startup.

use super::{Event, Life, Loop, NS_PER_MS, Phase};
use crate::cluster::Death;
use crate::inspection::turns::Cause;
use crate::machines::Startup;

const SECOND_NS: u64 = 1_000 * NS_PER_MS;

/// How long to wait for a node to serve before starting all remaining nodes. A first node that needs a quorum
/// never serves alone.
const TURN_NS: u64 = 60 * SECOND_NS;

/// A server counts as joined once it has run this long without any fault in the cluster.
const JOIN_NS: u64 = 5 * SECOND_NS;

/// The longest time after a process starts for which faults can excuse a failed join. Go's HTTP client
/// abandons a dial after 30 s.
const LONGEST_JOIN_NS: u64 = 35 * SECOND_NS;

/// The limit on consecutive restarts that no fault explains. The pause before each is half a second longer
/// than the last.
const MAX_RESTARTS: u64 = 10;

/// The startup policy and the restart counts of a run's servers.
pub(super) struct Supervisor {
    startup: Startup,
    /// For each node that has ever exited, its restarts since the last fault.
    restarts: Vec<Option<u64>>,
}

impl Supervisor {
    pub fn new(startup: Startup, nodes: usize) -> Supervisor {
        Supervisor { startup, restarts: vec![None; nodes] }
    }

    fn is_joiner(&self, node: usize) -> bool {
        self.startup == Startup::InTurn && node > 0
    }
}

impl Loop<'_> {
    /// Starts each node once the one before it serves, if the servers need that. Returns how many it has
    /// started.
    pub(super) fn start_in_turn(&mut self) -> usize {
        if self.supervisor.startup != Startup::InTurn {
            return 0;
        }
        for node in 0..self.nodes.len() {
            self.start_node(node);
            self.advance(self.world.now_ns + TURN_NS, |this| {
                this.nodes.all[node].is_ready || this.has_failed()
            });
            if !self.nodes.all[node].is_ready {
                return node + 1;
            }
            // Wait another second. The joining node's client may have been served by another node, and many
            // clusters admit one member at a time.
            if self.supervisor.is_joiner(node) {
                self.advance(self.world.now_ns + SECOND_NS, Self::has_failed);
            }
        }
        self.nodes.len()
    }

    /// Waits until all joining and restarted servers have stayed up long enough to count as members.
    pub(super) fn await_joins(&mut self) {
        let is_watched = |this: &Self, node: usize| {
            this.supervisor.restarts[node].is_some()
                || this.phase == Phase::Preparation && this.supervisor.is_joiner(node)
        };
        let is_joining = |this: &Self, node: usize| match this.nodes.all[node].life {
            Life::Up => this.is_joining(node),
            life => life != Life::Dead,
        };
        let is_over = |this: &Self| {
            this.has_failed()
                || !(0..this.nodes.len()).any(|node| is_watched(this, node) && is_joining(this, node))
        };
        // Advance one second at a time, because idle servers cause no events at which to check.
        for _ in 0..2 * TURN_NS / SECOND_NS {
            if is_over(self) {
                return;
            }
            if self.phase != Phase::Preparation {
                self.world.network.clear_permanent_faults();
                self.end_faults();
            }
            self.advance(self.world.now_ns + SECOND_NS, Self::has_failed);
        }
    }

    /// Schedules the restart of a server that gave up during startup. Any other exit is recorded as a crash.
    pub(super) fn restart_or_record_death(&mut self, node: usize, cause: Cause, mut death: Death) {
        if !self.may_restart(node) {
            return self.record_death(node, cause, death);
        }
        let (began_ns, is_ready) = (self.nodes.all[node].began_ns, self.nodes.all[node].is_ready);
        let is_disturbed = self.last_fault_ns().is_some_and(|fault_ns| fault_ns >= began_ns);
        let restarts = if is_disturbed { 0 } else { self.supervisor.restarts[node].unwrap_or(0) };
        if restarts == MAX_RESTARTS {
            self.nodes.all[node].is_ready &= self.phase != Phase::Preparation;
            death.reason = format!("after {MAX_RESTARTS} restarts, {}", death.reason);
            return self.record_death(node, cause, death);
        }
        self.supervisor.restarts[node] = Some(restarts + u64::from(!is_disturbed));
        if self.phase != Phase::Preparation {
            let name = &self.nodes.names[node];
            self.add_note(format!("{name} fails to rejoin, and will be restarted: {}", death.reason));
        }
        self.kill_process(node);
        self.nodes.all[node].is_ready = is_ready;
        // Servers that need each other would fail together again if their pauses were equal.
        let pause_ns = (restarts + 1) * SECOND_NS / 2 + node as u64 * 10 * NS_PER_MS;
        self.world.plan_after(pause_ns, Event::Restart { node, exited_ns: self.world.now_ns });
    }

    /// Restarts the server that exited at `exited_ns`, unless a fault has killed or restarted it since.
    pub(super) fn restart_server(&mut self, node: usize, exited_ns: u64) {
        let state = &mut self.nodes.all[node];
        if state.life != Life::Killed || state.began_ns != exited_ns {
            return;
        }
        // Preserve readiness, because the node's client program may not have answered `init` yet.
        let is_ready = state.is_ready;
        state.enter(Life::Up, self.world.now_ns);
        state.is_ready = is_ready;
        self.bring_up(node, true);
    }

    fn may_restart(&mut self, node: usize) -> bool {
        let state = &self.nodes.all[node];
        let is_starting = match self.phase {
            Phase::Preparation => self.supervisor.startup != Startup::Unsupervised,
            _ => {
                self.supervisor.is_joiner(node)
                    && state.began_ns >= self.world.load_began_ns
                    && self.is_joining(node)
            }
        };
        is_starting
            && state.damages == 0
            && self.on_machines(|machines| machines.has_given_up(node)) == Some(true)
    }

    /// Whether a node's process is so young that it may not have joined yet.
    fn is_joining(&self, node: usize) -> bool {
        let began_ns = self.nodes.all[node].began_ns;
        let undisturbed_ns = began_ns.max(self.last_fault_ns().unwrap_or(0));
        self.world.now_ns < (undisturbed_ns + JOIN_NS).min(began_ns + LONGEST_JOIN_NS)
    }

    /// The last time at which a fault was active, on the run's clock.
    fn last_fault_ns(&self) -> Option<u64> {
        let faults = &self.incidents.faults;
        if !faults.lasting().is_empty() {
            return Some(self.world.now_ns);
        }
        let last_ns = faults.all().iter().map(|fault| fault.until_ns.unwrap_or(fault.from_ns)).max()?;
        Some(self.world.load_began_ns + last_ns)
    }

    fn has_failed(&self) -> bool {
        self.is_ended()
            || self.is_start_over_budget()
            || self.incidents.aborted.is_some()
            || !self.incidents.crashes.is_empty()
    }
}
