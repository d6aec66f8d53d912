//! The services that a plugin plays (`--service`). In the cluster, these *fakes* follow the nodes. No fault stops
//! them, but calls to them fail as those to any service do.

use glomers_protocol::{Body, json};
use rustc_hash::{FxHashMap, FxHashSet};

use super::services::{FailingCall, error_reply};
use super::world::World;
use super::{Event, Loop};
use crate::cluster::{Cluster, Delivery};
use crate::inspection::turns::Cause;
use crate::journal::MessageId;
use crate::nemesis::CallFailure;
use crate::network::DropReason;

#[derive(Default)]
pub(super) struct Fakes {
    /// The requests that have arrived. A real service gets each at most once, so their duplicates are dropped.
    received: FxHashSet<MessageId>,
    /// The calls that must not get the fake's reply, by their caller and `msg_id`.
    failing: FxHashMap<(String, String), FailingCall>,
    /// The alarms that are planned, with their fakes.
    alarms: FxHashSet<(usize, u64)>,
}

impl Fakes {
    /// Sends a fake's message, if it is a reply to a node. A real service could send nothing else.
    pub fn post(&mut self, world: &mut World, (src, dest): (&str, &str), body: &str) {
        let Some(call) = json::field(body, "in_reply_to").filter(|_| world.network.node(dest).is_some())
        else {
            return;
        };
        let failing = self.failing.remove(&(dest.to_owned(), call.to_owned())).map(|mut call| {
            call.failure = CallFailure::LostReply;
            call
        });
        world.send_reply(src, dest, body, failing);
    }
}

impl Loop<'_> {
    /// The index in the cluster of the fake with this name.
    pub(super) fn fake(&self, name: &str) -> Option<usize> {
        Some(self.nodes.len() + self.test.options.fakes.iter().position(|fake| fake == name)?)
    }

    pub(super) fn start_fakes(&mut self) {
        for (name, fake) in self.test.options.fakes.iter().zip(self.nodes.len()..) {
            let body = &serde_json::json!({"type": "init", "node_id": name, "node_ids": [name]}).to_string();
            self.run_fake(fake, Cause::Timer, |cluster, now_ns| {
                cluster.start(fake, now_ns);
                cluster.deliver(fake, now_ns, Delivery { id: 0, src: "c0", dest: name, body });
            });
        }
    }

    pub(super) fn hand_to_fake(&mut self, fake: usize, message: MessageId) {
        let world = &mut self.world;
        let failing = world.take_failure(message);
        if !self.fakes.received.insert(message)
            || failing.is_some_and(|it| it.failure == CallFailure::LostRequest)
        {
            return world.lose(message, DropReason::Loss);
        }
        world.journal.recv(world.now_ns, message);
        let (src, dest) = (&world.journal.src(message).to_owned(), &world.journal.dest(message).to_owned());
        let body = &world.journal.body(message).to_string();
        world.on_throttle(|throttle| throttle.follow(Some(message)));
        if let Some(call) = failing.filter(|_| Body::scan(body).is_ok_and(|it| it.msg_id.is_some())) {
            error_reply(call.failure, body).inspect(|error| world.send_reply(dest, src, error, failing));
            self.fakes
                .failing
                .insert((src.clone(), json::field(body, "msg_id").unwrap_or_default().to_owned()), call);
        }
        if failing.is_none_or(|call| call.failure.takes_effect()) {
            self.run_fake(fake, Cause::Message(message), |cluster, now_ns| {
                cluster.deliver(fake, now_ns, Delivery { id: message, src, dest, body });
            });
        }
        self.world.on_throttle(|throttle| throttle.follow(None));
    }

    pub(super) fn wake_fake(&mut self, fake: usize) {
        self.fakes.alarms.remove(&(fake, self.world.now_ns));
        self.run_fake(fake, Cause::Timer, |cluster, now_ns| cluster.fire(fake, now_ns));
    }

    pub(super) fn run_fake(&mut self, fake: usize, cause: Cause, act: impl FnOnce(&mut dyn Cluster, u64)) {
        act(self.nodes.cluster, self.world.now_ns);
        let at_ns = self.nodes.cluster.next_alarm_ns(fake).map(|at_ns| at_ns.max(self.world.now_ns));
        if let Some(at_ns) = at_ns.filter(|at_ns| self.fakes.alarms.insert((fake, *at_ns))) {
            self.world.plan(at_ns, Event::Fake { fake });
        }
        self.collect_outputs(cause);
    }
}
