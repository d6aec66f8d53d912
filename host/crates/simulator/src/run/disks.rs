//! Simulates the nodes' disks: sync latency, and the data that survives a crash.

use super::{Event, Life, Loop, NS_PER_MS, Sync};
use crate::decisions::planner::Observation;
use crate::disks::{Kept, SimulatedDisk};
use crate::inspection::coverage::shape_of;
use crate::inspection::turns::Cause;
use crate::nemesis::Fault;
use crate::strategies::Delay;
use crate::{DiskCrash, schedule};

/// The factor by which a slow disk multiplies the sync latency.
const SLOWNESS: u64 = 50;

impl Loop<'_> {
    /// Schedules the completion of a sync that `node` requested while handling `cause`.
    pub(super) fn plan_sync(&mut self, node: usize, call: u64, cause: Cause) {
        let state = &self.nodes.all[node];
        let (incarnation_ns, slowness) = (state.began_ns, if state.has_slow_disk { SLOWNESS } else { 1 });
        let latency = if self.has_ended(Delay::SyncLatency) || self.are_machines_calm() {
            self.test.sync_latency.calmed()
        } else {
            self.test.sync_latency
        };
        let after_ms = self.world.decisions.sync_after_ms(node, latency, slowness);
        self.world.measured.syncs.extend(self.test.script.is_some().then_some((node, self.world.now_ns)));
        let usual_ms = latency.mean_ms * slowness;
        if after_ms != usual_ms {
            self.note(node, |name| {
                format!("a disk sync of {name} takes {after_ms} ms instead of {usual_ms} ms")
            });
        }
        let after_ns = after_ms.saturating_mul(NS_PER_MS);
        let message = match cause {
            Cause::Message(message) => Some(message),
            Cause::Sync(message) => message,
            _ => None,
        };
        let sync = Sync { call, message };
        self.world.notice(Observation::Sync { node });
        if let Some(visits) = &mut self.inside.visits {
            let writes = self.nodes.cluster.disk(node).map_or(0, |disk| disk.unsynced());
            visits.add_sync(node, shape_of(cause, &self.world.shapes), writes, self.world.moment());
        }
        self.world.plan_after(after_ns, Event::Synced { node, incarnation_ns, sync });
    }

    /// Completes a sync, unless the node has died since it asked. The node is notified as soon as it runs.
    pub(super) fn sync(&mut self, node: usize, incarnation_ns: u64, sync: Sync) {
        let state = &mut self.nodes.all[node];
        if state.began_ns != incarnation_ns || matches!(state.life, Life::Absent | Life::Killed | Life::Dead)
        {
            return;
        }
        self.on_disk(node, |disk| disk.finish(sync.call));
        if self.nodes.all[node].is_up() && !self.has_turns() {
            return self.notify_synced(node, sync);
        }
        self.nodes.all[node].synced.push(sync);
        if self.nodes.all[node].is_up() {
            self.plan_turn(node);
        }
    }

    pub(super) fn notify_synced(&mut self, node: usize, Sync { call, message }: Sync) {
        if self.nodes.all[node].is_up() {
            self.turn(node, Cause::Sync(message), |cluster, world| cluster.synced(node, world.now_ns, call));
        }
    }

    /// Crashes the disk of a killed node. Synced writes survive, and some unsynced ones may too.
    pub(super) fn crash_disk(&mut self, node: usize) {
        let Some(disk) = self.nodes.cluster.disk(node) else { return };
        disk.now_ns = self.world.now_ns;
        let kept = match disk.unsynced() {
            0 => Kept::default(),
            unsynced => self.world.decisions.kept(node, unsynced),
        };
        let unsynced_ns = disk.unsynced_ns();
        // Crash the disk even if no write can be lost, to cancel pending syncs: the next incarnation numbers
        // its own from 1 again.
        let loss = disk.crash(&kept);
        if kept != Kept::default() {
            self.note(node, |name| super::notes::kept_writes(name, &kept, unsynced_ns.len()));
        }
        let crash = DiskCrash { unsynced_ns, loss };
        self.incidents.disks.insert((self.world.since_load_ns(), node), crash);
    }

    /// Makes one value on a killed node's disk unreadable. `place` selects its key.
    pub(super) fn corrupt_disk(&mut self, node: usize, place: u64) {
        let mut spoilt = None;
        self.on_disk(node, |disk| spoilt = disk.spoil(place));
        let crash = self.incidents.disks.entry((self.world.since_load_ns(), node)).or_default();
        crash.loss.unreadable = spoilt;
    }

    /// Makes the disks keep their earlier states from now on, if the run may restore one.
    pub(super) fn record_disks(&mut self) {
        let scripted = schedule::faults(self.test.script.iter().flat_map(|script| &script.schedule.entries));
        if self.test.all_faults().and(&scripted).has(Fault::Restore) {
            (0..self.nodes.len()).for_each(|node| self.on_disk(node, SimulatedDisk::start_archive));
        }
    }

    /// Replaces the disk of a node that is down with a copy of this age.
    pub(super) fn restore_disk(&mut self, node: usize, age_ms: u64) {
        let copied_ns = self.world.now_ns.saturating_sub(age_ms.saturating_mul(NS_PER_MS));
        self.on_disk(node, |disk| disk.restore(copied_ns));
    }

    /// Calls `act` on a node's disk at the current time, if that disk is simulated.
    pub(super) fn on_disk(&mut self, node: usize, act: impl FnOnce(&mut SimulatedDisk)) {
        if let Some(disk) = self.nodes.cluster.disk(node) {
            disk.now_ns = self.world.now_ns;
            act(disk);
        }
    }
}
