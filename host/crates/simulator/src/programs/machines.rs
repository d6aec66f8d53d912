//! Connects the network stacks and the client programs of a [`ProgramCluster`] to the event loop.

use glomers_programs::{Damage, Process, SharedStack};
use glomers_runtime::node::disk::Disk;
use glomers_traffic::segment::{Segment, client_of};

use super::{ProgramCluster, Slot};
use crate::cluster::Delivery;
use crate::machines::{Machines, Ports, Startup};
use crate::nemesis::FileDamage;

/// The advice for a server that dials a local port on which no node listens, perhaps because all have exited.
const LOCALHOST_ADVICE: &str = "Each node has a machine of its own, so a cluster that hard-codes localhost ports cannot be \
    simulated. If that port is a peer's, pass the peers' addresses in host.toml, as in {peers:{node}:7000}";

impl ProgramCluster<'_> {
    /// Delivers a TCP segment to a network stack. Returns false if the message is not a segment, or there is
    /// no stack.
    pub(super) fn receive_segment(&self, stack: Option<&SharedStack>, message: Delivery<'_>) -> bool {
        let receive = |stack: &SharedStack| {
            let (segment, sender) = (Segment::parse(message.body)?, self.hosts.address(message.src)?);
            stack.lock().receive(sender, segment);
            Some(())
        };
        stack.and_then(receive).is_some()
    }

    /// Marks a node for the next flush, because its network stacks or client program may have something to
    /// send.
    pub(super) fn touch(&mut self, node: usize) {
        if self.has_sockets && self.touched.last() != Some(&node) {
            self.touched.push(node);
        }
    }

    pub(super) fn run_client(&mut self, node: usize, now_ns: u64, event: impl FnOnce(&mut Process)) {
        if let Some(client) = &mut self.nodes[node].client {
            client.run(now_ns, event);
            self.busy.push(node);
        }
        self.touch(node);
    }
}

impl Machines for ProgramCluster<'_> {
    fn has_sockets(&self) -> bool {
        self.has_sockets
    }

    fn has_clients(&self) -> bool {
        self.server.is_some()
    }

    fn startup(&self) -> Startup {
        self.server.map_or(Startup::Unsupervised, |server| server.startup)
    }

    fn has_given_up(&self, node: usize) -> bool {
        self.nodes[node].has_given_up
    }

    fn flush(
        &mut self,
        now_ns: u64,
        send: &mut dyn FnMut(&str, &str, &str),
        plan: &mut dyn FnMut(usize, u64),
    ) {
        for node in self.touched.drain(..) {
            let Slot { name, stack, client, wake_ns, .. } = &mut self.nodes[node];
            let mut wanted_ns = client.as_ref().and_then(|client| client.next_alarm_ns());
            let stacks = stack.iter().map(|stack| (&**name, stack));
            for (name, stack) in stacks.chain(client.iter().map(|client| (&*client.name, &client.stack))) {
                let mut stack = stack.lock();
                for (receiver, segment) in stack.take_segments(now_ns) {
                    send(
                        name,
                        self.hosts.name(receiver).expect("a stack sends only to machines"),
                        &segment.to_body(),
                    );
                }
                wanted_ns = wanted_ns.into_iter().chain(stack.next_segment_ns()).min();
            }
            if let Some(at_ns) =
                wanted_ns.filter(|at_ns| wake_ns.is_none_or(|planned_ns| *at_ns < planned_ns))
            {
                *wake_ns = Some(at_ns);
                plan(node, at_ns);
            }
        }
    }

    fn wake(&mut self, node: usize, now_ns: u64) {
        let slot = &mut self.nodes[node];
        slot.wake_ns.take_if(|wake_ns| *wake_ns <= now_ns);
        match slot.client.as_ref().and_then(|client| client.next_alarm_ns()) {
            Some(alarm_ns) if alarm_ns <= now_ns => self.run_client(node, now_ns, |_| {}),
            _ => self.touch(node),
        }
    }

    fn deliver_to_client(&mut self, node: usize, now_ns: u64, message: Delivery<'_>) {
        let Delivery { id, src, dest, body } = message;
        match self.receive_segment(self.nodes[node].client.as_ref().map(|client| &client.stack), message) {
            true => self.run_client(node, now_ns, Process::wake_sockets),
            false => self.run_client(node, now_ns, |process| {
                process.write_input(&super::line_of(id, src, dest, body))
            }),
        }
    }

    fn note_loss(&mut self, node: usize, now_ns: u64, Delivery { src, dest, body, .. }: Delivery<'_>) {
        let Slot { name, stack, client, .. } = &self.nodes[node];
        let stack = if name == src { stack.as_ref() } else { client.as_ref().map(|client| &client.stack) };
        if let (Some(stack), Some(segment), Some(receiver)) =
            (stack, Segment::parse(body), self.hosts.address(dest))
        {
            stack.lock().note_loss(receiver, segment, now_ns);
        }
        self.touch(node);
    }

    fn end_process(&mut self, node: usize) {
        self.drop_process(node);
        self.nodes[node].stack.iter().for_each(|stack| stack.lock().close_all());
        self.touch(node);
    }

    fn reset_connections(&mut self, node: usize) {
        let Slot { stack, process, .. } = &mut self.nodes[node];
        stack.iter().for_each(|stack| stack.lock().reset_connections());
        process.iter_mut().for_each(Process::wake_sockets);
        self.touch(node);
    }

    fn damage_file(&mut self, node: usize, damage: FileDamage, seed: u64) -> Option<String> {
        let damage = match damage {
            FileDamage::BitFlip => Damage::BitFlip,
            FileDamage::Truncation => Damage::Truncation,
        };
        let is_provided = |path: &str| {
            self.server.is_some_and(|server| server.files_of(node).any(|(given, _)| given == path))
        };
        let disk = &mut self.nodes[node].disk;
        let (changes, text) = damage.apply(disk.contents(), is_provided, seed)?;
        changes.iter().for_each(|change| disk.contents().apply(change));
        disk.write_through(changes);
        Some(text)
    }

    fn ports(&self) -> Vec<Ports> {
        self.nodes.iter().map(Slot::ports).collect()
    }

    fn limitation(&mut self) -> Option<(usize, String)> {
        self.nodes.iter().enumerate().find_map(|(node, slot)| {
            let own = slot.limitation.clone().or_else(|| slot.process.as_ref()?.limitation());
            let clause = own.or_else(|| Some(slot.of_client(&slot.client.as_ref()?.limitation()?)))?;
            Some((
                node,
                format!("{clause}. The run then failed, which that may explain. {}", self.program.fallback),
            ))
        })
    }

    fn local_refusal(&self) -> Option<(usize, String, String)> {
        let missing = |stack: &SharedStack| {
            let port = stack.lock().missing_service()?;
            Some(format!(
                "tried to reach port {port} of its own machine, on which no simulated program listens"
            ))
        };
        self.nodes.iter().enumerate().find_map(|(node, slot)| {
            let own = slot.stack.as_ref().and_then(missing);
            let is_cluster = self.server.is_some() && self.nodes.len() > 1;
            let advice = if is_cluster && own.is_some() { LOCALHOST_ADVICE } else { &self.program.fallback };
            let clause = own.or_else(|| Some(slot.of_client(&missing(&slot.client.as_ref()?.stack)?)))?;
            Some((node, clause, advice.to_owned()))
        })
    }
}

impl Slot {
    /// Rewrites a phrase about the node's client program so that it can follow the node's name.
    fn of_client(&self, clause: &str) -> String {
        format!("has a client program, {}, that {clause}", client_of(&self.name))
    }
}
