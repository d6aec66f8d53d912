//! One run of the sweep: swaps in the bad build under load, restores the good one, and checks the replies, the effects and the state.

use glomers_runtime::node::SwapEvent;
use serde_json::Value;

use super::builds::Builds;
use super::points::{Outcome, is_idempotent};
use super::rig::{Id, Rig, ids};

#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    pub idiom: &'static str,
    pub point: &'static str,
    /// Whether the bad build sends a message that the good one would not, so that the good one cannot replay its events.
    pub diverges: bool,
    /// The number of handlers that are in flight together.
    pub concurrency: usize,
}

pub struct Report {
    pub outcome: Outcome,
    pub violations: Vec<String>,
    /// How many effects were repeated, including those that the idiom or the operator accepts.
    pub repetitions: usize,
    pub log: String,
}

impl Scenario {
    /// A node that runs the good build.
    pub fn start(self, builds: &Builds) -> Rig {
        let settings = [
            ("idiom", self.idiom),
            ("point", self.point),
            ("diverges", &self.diverges.to_string()),
            ("uses-handover", &builds.has_handover.to_string()),
        ];
        Rig::start(&builds.good, &settings)
    }

    pub fn run(self, builds: &Builds) -> Report {
        let rig = self.start(builds);
        let mut run =
            Run { scenario: self, rig, notes: Vec::new(), operations: Vec::new(), violations: Vec::new() };
        run.expect_service("before the swap");
        let outcome = match run.rig.swap(&builds.bad, false) {
            Ok(()) => run.crash_and_restore(builds),
            Err(_) => Outcome::Refused,
        };
        if outcome != Outcome::NeedsRestart {
            run.expect_service("with the good file restored");
        }
        // This outlasts every queue and timeout of the guests.
        run.rig.wait_ms(3000);
        run.check_replies();
        let repetitions = run.check_effects(outcome);
        run.check_state(outcome);
        Report { outcome, violations: run.violations, repetitions, log: run.rig.log() }
    }
}

struct Run {
    scenario: Scenario,
    rig: Rig,
    notes: Vec<Id>,
    operations: Vec<Id>,
    violations: Vec<String>,
}

impl Run {
    fn require(&mut self, holds: bool, violation: String) {
        self.violations.extend((!holds).then_some(violation));
    }

    /// Sends overlapping operations between two notes, and waits. Returns the operations.
    fn load(&mut self) -> Vec<Id> {
        let earlier = self.operations.len();
        self.notes.push(self.rig.request("c1", "note"));
        for _ in 0..self.scenario.concurrency {
            self.operations.push(self.rig.request("c1", "run"));
            self.rig.wait_ms(3);
        }
        self.notes.push(self.rig.request("c1", "note"));
        self.rig.wait_ms(1500);
        self.operations[earlier..].to_vec()
    }

    fn expect_service(&mut self, when: &str) {
        let heard = self.rig.messages_to_peers();
        for id in self.load() {
            self.require(self.rig.has_succeeded(id), format!("operation {id} did not succeed {when}"));
        }
        self.require(self.rig.messages_to_peers() > heard, format!("the node sent no heartbeat {when}"));
    }

    fn crash_and_restore(&mut self, builds: &Builds) -> Outcome {
        let interrupted = self.load();
        let heard = self.rig.messages_to_peers();
        let later = [self.load(), self.load()].concat();
        if self.scenario.idiom == "replicate" && !later.iter().any(|id| self.rig.has_succeeded(*id)) {
            self.require(self.rig.messages_to_peers() == heard, "a stuck leader sent heartbeats".to_owned());
        }
        let has_rolled_back =
            self.rig.swap_events().iter().any(|it| matches!(it, SwapEvent::RolledBack { .. }));
        self.require(
            has_rolled_back != self.rig.is_degraded(),
            "the node did not report its crash".to_owned(),
        );
        for id in later.into_iter().chain(self.notes.clone()).filter(|_| has_rolled_back) {
            self.require(self.rig.has_succeeded(id), format!("request {id} failed despite the rollback"));
        }
        let outcome = match self.rig.swap(&builds.good, false) {
            Ok(()) if !has_rolled_back => Outcome::NeedsFile,
            Ok(()) if interrupted.iter().all(|id| self.rig.has_succeeded(*id)) => Outcome::Unnoticed,
            Ok(()) => Outcome::FailsRequests,
            Err(_) if self.rig.swap(&builds.good, true).is_err() => Outcome::NeedsRestart,
            Err(reason) => {
                let is_justified = reason.contains("middle of an update") || !builds.has_handover;
                self.require(is_justified, "the refusal names no half update".to_owned());
                Outcome::NeedsForce
            }
        };
        let is_degraded = self.rig.is_degraded();
        self.require(is_degraded == (outcome == Outcome::NeedsRestart), format!("degraded: {is_degraded}"));
        let first = interrupted[0];
        self.require(self.rig.replies().contains_key(&first), format!("operation {first} got no reply"));
        outcome
    }

    /// Nothing in the rig fails, so any error but 13 would be invented. A request may expire while it waits for a crashed task's lock.
    fn check_replies(&mut self) {
        for (id, reply) in self.rig.replies() {
            if reply["type"] == "error" && !self.rig.has_crash_error(*id) {
                self.violations.push(format!("request {id} got {reply}"));
            }
        }
    }

    /// Returns the number of repetitions.
    fn check_effects(&mut self, outcome: Outcome) -> usize {
        let effects = self.rig.effects();
        let mut repetitions = 0;
        for id in self.operations.clone() {
            let count = effects.iter().filter(|effect| **effect == id).count();
            self.require(count > 0 || !self.rig.has_succeeded(id), format!("operation {id} had no effect"));
            repetitions += count.saturating_sub(1);
        }
        // The operator has accepted that the write whose reply crashed is still in the queue.
        let accepted = usize::from(outcome == Outcome::NeedsForce && self.scenario.idiom == "flush");
        let is_right = repetitions == accepted || is_idempotent(self.scenario.idiom);
        self.require(is_right, format!("{repetitions} effects were repeated"));
        repetitions
    }

    fn check_state(&mut self, outcome: Outcome) {
        let read = self.rig.request("c1", "read");
        // A swap that still waits may hold the request.
        self.rig.wait_ms(if outcome == Outcome::NeedsRestart { 4000 } else { 0 });
        // A Go loop that crashes after `time.Sleep` is due in every later event, so that node cannot show its state.
        if outcome == Outcome::NeedsRestart && self.rig.has_crash_error(read) {
            return;
        }
        let state = self.rig.replies().get(&read).map_or(Value::Null, |reply| reply["state"].clone());
        let [notes, done] = ["notes", "done"].map(|field| {
            let mut ids = ids(&state[field]);
            ids.sort_unstable();
            ids
        });
        let [noted, succeeded] = [&self.notes, &self.operations].map(|requests| {
            requests.iter().copied().filter(|id| self.rig.has_succeeded(*id)).collect::<Vec<_>>()
        });
        self.require(notes == noted, format!("the notes are {notes:?}, but {noted:?} succeeded"));
        // A handler whose request has failed can end only in the good build, after a replay.
        let is_right = match self.scenario.diverges {
            true => done == succeeded,
            false => {
                done.is_sorted_by(|one, next| one < next) && succeeded.iter().all(|id| done.contains(id))
            }
        };
        self.require(is_right, format!("{done:?} are done, but {succeeded:?} succeeded"));
        // In these outcomes, the node has refused the good file and named the half update.
        let is_whole = state["debited"] == state["credited"]
            || matches!(outcome, Outcome::NeedsForce | Outcome::NeedsRestart);
        self.require(is_whole, format!("half of a transfer is visible: {state}"));
    }
}
