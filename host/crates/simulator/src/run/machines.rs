//! The part of the event loop that serves [`Machines`]: segments, client programs, and the faults of both.

use glomers_traffic::segment::{is_probe, node_of_client};
use rand::Rng;

use super::{Event, Life, Loop, World};
use crate::cluster::Delivery;
use crate::inspection::turns::Cause;
use crate::journal::{MessageId, Note};
use crate::machines::Machines;
use crate::nemesis::FileDamage;
use crate::network::{DropReason, Receiver};

/// A keepalive probe. It is not a message of the run, because idle connections would fill the journal with
/// them.
#[derive(Debug)]
pub(super) struct Probe {
    src: String,
    dest: String,
    body: String,
}

impl Loop<'_> {
    pub(super) fn on_machines<T>(&mut self, act: impl FnOnce(&mut dyn Machines) -> T) -> Option<T> {
        self.nodes.cluster.machines().map(act)
    }

    /// Reports lost segments to their senders, and sends new ones. This repeats, because sending can drop a
    /// segment immediately.
    pub(super) fn exchange_segments(&mut self) {
        let (world, Some(machines)) = (&mut self.world, self.nodes.cluster.machines()) else { return };
        let mut alarms = Vec::new();
        loop {
            for id in std::mem::take(&mut world.lost_segments) {
                let ((src, dest), body) = (world.journal.ends(id), world.journal.body(id));
                if let Some(node) = world.machine_of(src) {
                    machines.note_loss(node, world.now_ns, Delivery { id, src, dest, body: &body });
                }
            }
            let (now_ns, plan) = (world.now_ns, &mut |node, at_ns| alarms.push((node, at_ns)));
            machines.flush(now_ns, &mut |src, dest, body| world.send_segment(src, dest, body), plan);
            if world.lost_segments.is_empty() {
                break;
            }
        }
        alarms
            .into_iter()
            .for_each(|(node, at_ns)| world.plan(at_ns.max(world.now_ns), Event::Machine { node }));
    }

    /// Delivers a keepalive probe immediately. The receiver resets a connection that it does not know. If no
    /// reply could arrive, the sender is notified of a loss instead.
    pub(super) fn answer_probe(&mut self, Probe { src, dest, body }: &Probe) {
        let machines = self.world.machine_of(src).zip(self.world.machine_of(dest));
        let (sender, node) = machines.expect("a stack sends only to machines");
        let (network, now_ns) = (&self.world.network, self.world.now_ns);
        let is_for_client = self.world.receiver(dest, body) == Receiver::Client;
        let is_running = network.has_power(node) && !matches!(self.nodes.all[node].life, Life::Paused { .. });
        let probe = Delivery { id: 0, src, dest, body };
        if !((is_for_client || is_running) && network.may_pass(src, dest) && network.may_pass(dest, src)) {
            self.on_machines(|machines| machines.note_loss(sender, now_ns, probe));
            return self.exchange_segments();
        }
        self.turn(node, Cause::Timer, |cluster, _| match cluster.machines() {
            Some(machines) if is_for_client => machines.deliver_to_client(node, now_ns, probe),
            _ => cluster.deliver(node, now_ns, probe),
        });
    }

    pub(super) fn wake_machine(&mut self, node: usize) {
        self.turn(node, Cause::Timer, |cluster, world| {
            cluster.machines().into_iter().for_each(|machines| machines.wake(node, world.now_ns));
        });
    }

    /// Delivers a message that is for a node's machine or client program, and so does not depend on the
    /// node's process.
    pub(super) fn arrive_at_machine(&mut self, id: MessageId, receiver: Receiver) {
        let (src, dest) = self.world.journal.ends(id);
        let node = self.world.machine_of(dest).expect("the receiver is a machine");
        if let Err(reason) = self.world.network.arrive_at(src, dest, receiver) {
            return self.world.lose(id, reason);
        }
        match (receiver, self.nodes.all[node].life) {
            (_, Life::Absent) => self.world.lose(id, DropReason::Down),
            (Receiver::Machine, Life::Up | Life::Paused { .. }) => self.hand_to_node(node, id),
            _ => {
                self.world.journal.recv(self.world.now_ns, id);
                self.turn(node, Cause::Message(id), |cluster, World { now_ns, journal, .. }| {
                    let ((src, dest), body) = (journal.ends(id), journal.body(id));
                    let message = Delivery { id, src, dest, body: &body };
                    match cluster.machines() {
                        Some(machines) if receiver == Receiver::Client => {
                            machines.deliver_to_client(node, *now_ns, message)
                        }
                        _ => cluster.deliver(node, *now_ns, message),
                    }
                });
            }
        }
    }

    pub(super) fn reset_connections(&mut self, node: usize) {
        self.on_machines(|machines| machines.reset_connections(node));
        if self.nodes.all[node].is_up() {
            self.world.plan_after(0, Event::Alarm { node });
        }
        self.collect_outputs(Cause::End);
    }

    /// Damages a file on a node's disk. No system can survive the loss of most of its copies, so only a
    /// minority of the nodes is ever damaged.
    pub(super) fn damage_file(&mut self, node: usize, damage: FileDamage) {
        let others =
            self.nodes.all.iter().enumerate().filter(|(other, state)| *other != node && state.damages > 0);
        if others.count() >= ((self.nodes.len() - 1) / 2).max(1) {
            return;
        }
        let seed = self.test.seed.stream(&format!("damage/{node}"), self.nodes.all[node].damages).next_u64();
        if let Some(text) = self.on_machines(|machines| machines.damage_file(node, damage, seed)).flatten() {
            self.nodes.all[node].damages += 1;
            self.add_note(format!("on the disk of {}, {text}", self.nodes.names[node]));
        }
    }

    /// Adds a line to the run's timeline, even if the run does not follow a schedule.
    pub(super) fn add_note(&mut self, text: String) {
        self.world.journal.notes.push(Note::new(self.world.since_load_ns(), text));
    }
}

impl World {
    fn send_segment(&mut self, src: &str, dest: &str, body: &str) {
        if is_probe(body) {
            let probe = Probe { src: src.to_owned(), dest: dest.to_owned(), body: body.to_owned() };
            return self.plan_after(0, Event::Probe(Box::new(probe)));
        }
        self.post(src, dest, body);
    }

    /// The node whose machine, or whose client program's machine, has this name.
    pub(super) fn machine_of(&self, name: &str) -> Option<usize> {
        self.network.node(name).or_else(|| self.network.node(node_of_client(name)?))
    }
}
