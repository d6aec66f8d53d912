//! Fault injection for a test cluster.

use std::time::Duration;

use super::disk::Disk;
use super::{Cluster, run_plugin};
use crate::error::{Error, ErrorCode, Result};
use crate::executor::lock;
use crate::handler::Handler;
use crate::instance::Instance;
use crate::migrate::Migrate;

impl<S: Handler> Cluster<S> {
    /// Sets the latency of later messages between nodes, and to services.
    pub fn set_latency(&mut self, latency: Duration) {
        self.network.latency = latency;
    }

    /// Adds a random time below `jitter` to every latency, so that messages overtake each other.
    pub fn set_jitter(&mut self, jitter: Duration) {
        self.network.jitter = jitter;
    }

    /// Simulates a busy machine: a node handles each peer message and each timer after a random delay of up
    /// to `most`.
    pub fn set_scheduling_delay(&mut self, most: Duration) {
        self.network.scheduling_delay = most;
    }

    /// Loses messages between nodes with this probability.
    pub fn set_loss(&mut self, probability: f64) {
        self.network.loss = probability;
    }

    /// Delivers messages between nodes twice with this probability.
    pub fn set_duplication(&mut self, probability: f64) {
        self.network.duplication = probability;
    }

    /// Cuts all links between nodes of different groups, both ways. Nodes in no group keep their links.
    pub fn partition(&mut self, groups: &[&[&str]]) {
        for (index, group) in groups.iter().enumerate() {
            for other in groups.iter().skip(index + 1) {
                for (a, b) in group.iter().flat_map(|a| other.iter().map(move |b| (a, b))) {
                    self.cut(a, b);
                    self.cut(b, a);
                }
            }
        }
    }

    /// Cuts the link from one node to another, or to a service such as `lin-kv`, one way.
    pub fn cut(&mut self, from: &str, to: &str) {
        self.network.cut.insert((from.to_owned(), to.to_owned()));
    }

    /// Restores all links.
    pub fn heal(&mut self) {
        self.network.cut.clear();
    }

    /// Sets the duration of later disk syncs.
    pub fn set_sync_latency(&mut self, latency: Duration) {
        self.sync_latency = latency;
    }

    /// Kills a node. It loses its memory, timers and open calls, and a random part of its unsynced writes.
    /// Messages that it has already sent still arrive.
    pub fn kill(&mut self, name: &str) {
        let member = self.members.get_mut(name).unwrap_or_else(|| panic!("there is no node {name}"));
        member.check_state();
        if member.instance.take().is_some() {
            lock(&self.disks[name]).crash(&mut self.crashes);
        }
    }

    /// Replaces a node's plugin with a new instance that takes over its state. Error 11 if the node is dead,
    /// or if a handler or a task that a handler has spawned is unfinished.
    ///
    /// This only saves and loads. The host also repeats `init`, verifies the state, and ends tasks that the
    /// start hook restarts. To test that, use `host::Simulation` or `host test --nemesis swap=PLUGIN`.
    pub fn swap(&mut self, name: &str) -> Result<()>
    where
        S: Migrate,
    {
        let unavailable = |reason| Error::new(ErrorCode::TemporarilyUnavailable, format!("{name} {reason}"));
        let member = self.members.get_mut(name).ok_or_else(|| unavailable("does not exist"))?;
        let instance = member.instance.as_mut().ok_or_else(|| unavailable("is dead"))?;
        let saved = run_plugin(name, || instance.save())?.ok_or_else(|| {
            unavailable(
                "is not at rest: a handler or its task is unfinished. The host may still swap it; test that with \
                 `host::Simulation` or `host test --nemesis swap=PLUGIN`",
            )
        })?;
        let context = instance.node().runtime().context.clone();
        *instance = run_plugin(name, || Instance::load(member.host.clone(), context, &saved))?;
        self.apply_effects(name);
        Ok(())
    }

    /// Kills a node, and erases its disk.
    pub fn wipe(&mut self, name: &str) {
        self.kill(name);
        *lock(&self.disks[name]) = Disk::default();
    }

    /// Restarts a node with its disk, but without its memory. A running node is killed first.
    ///
    /// # Panics
    /// If it does not start.
    pub fn restart(&mut self, name: &str) {
        let incarnation = self.member(name).incarnation + 1;
        self.kill(name);
        self.boot(name, incarnation).expect("the node starts again");
    }
}
