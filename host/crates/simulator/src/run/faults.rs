//! Applies the start and stop actions of faults, and records them in the history.

use glomers_checker::history::{Kind, Op, Process, Value};

use super::{Life, Loop};
use crate::disks::SimulatedDisk;
use crate::inspection::turns::Cause;
use crate::lifecycle::{self, Change};
use crate::nemesis::{FaultAction, SwapMode, SwapOrder};
use crate::network::{DropReason, Links};

impl Loop<'_> {
    /// Applies a nemesis action, and adds a history record before and after it.
    pub(super) fn act(&mut self, action: FaultAction) {
        let (f, intent, effect) = (action.f(), action.intent(), action.effect(self.nodes.names));
        self.incidents.faults.note(self.world.since_load_ns(), &action);
        self.record_fault(f, intent);
        let action = match action {
            FaultAction::End(fault) => fault.end().expect("it has lasted"),
            other => other,
        };
        // Faults of one kind can overlap. A node recovers only when none of the active ones targets it.
        let alike = self.incidents.faults.active_of_same_kind(&action);
        let mut hit: Vec<usize> = alike.iter().flat_map(|fault| fault.targets(self.nodes.len())).collect();
        hit.sort_unstable();
        let (network, everyone) = (&mut self.world.network, 0..self.nodes.len());
        let spared = everyone.clone().filter(|node| hit.binary_search(node).is_err());
        match action {
            FaultAction::StartPartition(..) | FaultAction::StopPartition => self.cut_links(&alike),
            FaultAction::KillServers(targets) => {
                self.nodes.cluster.on_broker(|broker| broker.kill_servers(&targets.nodes))
            }
            FaultAction::RestartServers => {
                self.nodes.cluster.on_broker(|broker| broker.restart_servers(&hit))
            }
            FaultAction::PauseServers(targets) => {
                self.nodes.cluster.on_broker(|broker| broker.pause_servers(&targets.nodes))
            }
            FaultAction::ResumeServers => self.nodes.cluster.on_broker(|broker| broker.resume_servers(&hit)),
            FaultAction::Kill(targets) => targets.nodes.iter().for_each(|&node| self.kill(node)),
            FaultAction::Wipe(targets) => targets.nodes.iter().for_each(|&node| {
                self.kill(node);
                self.on_disk(node, SimulatedDisk::wipe);
            }),
            FaultAction::Corrupt(targets, place) => targets.nodes.iter().for_each(|&node| {
                self.kill(node);
                self.corrupt_disk(node, place);
            }),
            FaultAction::StartSlowDisk(_) | FaultAction::StopSlowDisk => {
                spared.for_each(|node| self.nodes.all[node].has_slow_disk = false);
                hit.iter().for_each(|&node| self.nodes.all[node].has_slow_disk = true);
            }
            FaultAction::Restart => spared.for_each(|node| {
                if self.nodes.all[node].life == Life::Killed {
                    self.start_node(node);
                }
            }),
            FaultAction::Pause(targets) => targets.nodes.iter().for_each(|&node| self.pause(node)),
            FaultAction::Resume => spared.for_each(|node| self.resume(node)),
            FaultAction::StartLoss(_) | FaultAction::StopLoss => match alike.last() {
                Some(FaultAction::StartLoss(probability)) => network.start_loss(*probability),
                _ => network.stop_loss(),
            },
            FaultAction::StartDuplicate(_) | FaultAction::StopDuplicate => match alike.last() {
                Some(FaultAction::StartDuplicate(probability)) => network.start_duplication(*probability),
                _ => network.stop_duplication(),
            },
            FaultAction::StartSlow(_) | FaultAction::StopSlow => {
                network.stop_slow();
                network.start_slow(&hit);
            }
            FaultAction::StartSkew(_) | FaultAction::StopSkew => everyone.for_each(|node| {
                let skew = alike.iter().rev().find_map(|fault| fault.skew_of(node));
                self.nodes.cluster.skew(node, skew, self.world.now_ns);
            }),
            FaultAction::Swap(node) => self.swap(node, true),
            FaultAction::FinishSwap => everyone.for_each(|node| self.swap(node, false)),
            FaultAction::SwapBack(targets) => targets.nodes.iter().for_each(|&node| self.swap_back(node)),
            FaultAction::SwapTo(targets, order) => {
                targets.nodes.iter().for_each(|&node| self.swap_to(node, order.clone()))
            }
            FaultAction::Request(targets, body) => {
                targets.nodes.iter().for_each(|&node| self.request_outside_workload(node, &body))
            }
            FaultAction::KillProcess(targets) => targets.nodes.iter().for_each(|&node| {
                self.kill_process(node);
                self.collect_outputs(Cause::End);
            }),
            FaultAction::DamageFile(targets, damage) => targets.nodes.iter().for_each(|&node| {
                self.kill_process(node);
                self.damage_file(node, damage);
                self.collect_outputs(Cause::End);
            }),
            FaultAction::Reset(targets) => {
                targets.nodes.iter().for_each(|&node| self.reset_connections(node))
            }
            FaultAction::StopReset => {}
            FaultAction::GiveUp(..) | FaultAction::StopGiveUp => self.set_impatience(alike),
            FaultAction::FailServices(..) | FaultAction::HealServices => {
                self.world.outages.iter_mut().for_each(|outages| outages.update(&alike))
            }
            FaultAction::Restore(targets, backup) => {
                backup.ages_ms(&targets.nodes).for_each(|(node, age_ms)| {
                    self.kill(node);
                    self.restore_disk(node, age_ms);
                })
            }
            FaultAction::Operator(name, targets) => {
                targets.nodes.iter().for_each(|&node| self.announce_action(&name, node))
            }
            FaultAction::Upgrade(targets) => {
                targets.nodes.iter().for_each(|&node| self.change_version(node, true))
            }
            FaultAction::Rollback(targets) => {
                targets.nodes.iter().for_each(|&node| self.change_version(node, false))
            }
            FaultAction::End(_) => unreachable!("it is what it ends by now"),
        }
        self.update_connections();
        self.record_fault(f, effect);
    }

    pub(super) fn kill(&mut self, node: usize) {
        let has_power = self.nodes.all[node].life == Life::Killed && self.world.network.has_power(node);
        if self.nodes.all[node].is_alive() || has_power {
            self.end_incarnation(node, |this| {
                this.world.network.power_off(node);
                this.nodes.cluster.kill(node);
                this.crash_disk(node);
            });
        }
    }

    /// Kills a node's process while its operating system keeps running.
    pub(super) fn kill_process(&mut self, node: usize) {
        if self.nodes.all[node].is_alive() {
            self.end_incarnation(node, |this| {
                this.on_machines(|machines| machines.end_process(node))
                    .unwrap_or_else(|| this.nodes.cluster.kill(node));
                this.on_disk(node, SimulatedDisk::abandon_syncs);
            });
        }
    }

    fn end_incarnation(&mut self, node: usize, kill: impl FnOnce(&mut Self)) {
        self.sample_states();
        self.report_if_unready(node);
        self.world.network.take_down(node);
        let was_alive = self.nodes.all[node].is_alive();
        kill(self);
        self.nodes.all[node].declared_state = None;
        self.inspect_after_turn(node, Cause::End, self.world.journal.messages().end);
        if was_alive {
            let kill = Change::new(self.world.now_ns, node, lifecycle::Kind::Kill);
            self.incidents.lifecycle.push(Change { cause: Some(Cause::End), ..kill });
        }
        for message in self.nodes.all[node].held.drain(..) {
            self.world.lose(message, DropReason::Down);
        }
        self.nodes.all[node].enter(Life::Killed, self.world.now_ns);
    }

    /// Sets the cut links to the union of these partitions, and heals all other links.
    fn cut_links(&mut self, partitions: &[FaultAction]) {
        let mut cut: Option<Links> = None;
        for partition in partitions {
            let FaultAction::StartPartition(_, links) = partition else { continue };
            match &mut cut {
                Some(cut) => links.pairs().for_each(|(src, dest)| cut.insert(src, dest)),
                None => cut = Some(links.clone()),
            }
        }
        match (self.nodes.cluster.carrier(), cut) {
            (Some(broker), cut) => broker.cut(cut.as_ref()),
            (None, Some(cut)) => self.world.network.partition(cut),
            (None, None) => self.world.network.heal(),
        }
    }

    fn pause(&mut self, node: usize) {
        if self.nodes.all[node].is_up() {
            self.nodes.all[node].life = Life::Paused { is_swap_due: false };
            self.nodes.cluster.pause(node, true);
        }
    }

    fn resume(&mut self, node: usize) {
        let state = &mut self.nodes.all[node];
        let Life::Paused { is_swap_due } = state.life else { return };
        state.life = Life::Up;
        (state.turn_ns, state.resumed_ns) = (None, Some(self.world.now_ns));
        self.nodes.cluster.pause(node, false);
        if is_swap_due {
            self.swap(node, true);
        }
        self.request_ordered_swap(node);
        self.run_node(node);
    }

    /// Swaps a node's plugin. A paused node is swapped when it resumes. A node that is down has no state to
    /// transfer, so it is swapped once it has restarted and answered `init`.
    pub(super) fn swap(&mut self, node: usize, again: bool) {
        let state = &mut self.nodes.all[node];
        state.open_swap = Some(again);
        if let Life::Paused { is_swap_due } = &mut state.life {
            *is_swap_due = true;
        } else if state.is_up() && state.is_ready {
            self.turn(node, Cause::Swap, |cluster, world| cluster.swap(node, again, world.now_ns));
        }
    }

    /// Swaps a node back to its earlier plugin, unless the node is down, paused, not ready or already
    /// swapping.
    fn swap_back(&mut self, node: usize) {
        let state = &self.nodes.all[node];
        if state.life == Life::Up && state.is_ready && state.open_swap.is_none() {
            self.turn(node, Cause::Swap, |cluster, world| cluster.swap_back(node, world.now_ns));
        }
    }

    /// Like [`Self::swap`], to one of the run's builds. A crashed node restarts with that build on its disk.
    fn swap_to(&mut self, node: usize, order: SwapOrder) {
        if self.nodes.all[node].life != Life::Dead {
            self.nodes.all[node].swap_order = Some(order);
            return self.request_ordered_swap(node);
        }
        if order.mode == SwapMode::Check {
            return;
        }
        self.end_incarnation(node, |this| this.on_disk(node, SimulatedDisk::abandon_syncs));
        self.nodes.all[node].swap_order = None;
        self.nodes.cluster.order_swap(node, &order, self.world.now_ns);
        self.start_node(node);
    }

    /// Passes a pending `swap-to` to its node, if the node is running.
    pub(super) fn request_ordered_swap(&mut self, node: usize) {
        let state = &self.nodes.all[node];
        if let Some(order) = state.swap_order.clone().filter(|_| state.is_up() && state.is_ready) {
            self.turn(node, Cause::Swap, |cluster, world| cluster.order_swap(node, &order, world.now_ns));
        }
    }

    fn record_fault(&mut self, f: &'static str, value: Value) {
        self.operations.records.push(&Op {
            index: self.operations.records.len(),
            time_ns: self.world.since_load_ns(),
            kind: Kind::Info,
            process: Process::Nemesis,
            f: f.into(),
            value,
            error: None,
            exception: None,
            is_final: false,
            seek_to_beginning: false,
        });
    }
}
