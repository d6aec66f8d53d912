//! Plans a run in which nodes crash twice in a row. The first crash hits several unsynced writes. A recovery
//! that leaves the remains of those on the disk seems to work, until the node has written again and must
//! recover a second time.

use rand::RngExt;

use super::{Arrangement, Rounds, one_of};
use crate::decisions::planner::{Observation, Step};

/// The next thing that the planner waits for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Awaited {
    /// The timer that starts a pair of crashes.
    Beginning,
    /// A sync at any node.
    Sync,
    /// The sync that covers the writes which this node got during its previous one.
    NextSync(usize),
    /// The timer of the second crash, which hits this node or all nodes.
    SecondCrash { node: usize, hits_all: bool },
}

impl Rounds {
    pub(super) fn observe_in_crashes(&mut self, now_ns: u64, observation: Observation) {
        let Arrangement::Crashes(awaited) = self.arrangement else { return };
        self.cursor_ns = self.cursor_ns.max(now_ns);
        let scale_ns = self.style.scale_ns;
        match (observation, awaited) {
            (Observation::Start, _) => {
                self.wake_nodes();
                self.scatter(self.nodes as u32, 0, scale_ns / 2, true);
                self.wait(Awaited::Beginning, scale_ns * 3 / 4);
            }
            (Observation::Timer(number), _) if number != self.round.number => {}
            (Observation::Timer(_), Awaited::SecondCrash { node, hits_all }) => {
                self.crash(node, hits_all);
                let pace_ns = self.pace_ns();
                self.read_everywhere(pace_ns, pace_ns);
                self.wait(Awaited::Beginning, 3 * pace_ns);
            }
            (Observation::Timer(_), _) => {
                let (node, count) = (self.rng.random_range(0..self.nodes), one_of(&[1, 1, 3], &mut self.rng));
                self.write_at_once(node, count);
                self.wait(Awaited::Sync, scale_ns / 2);
            }
            // Let some syncs pass, so that a replica's sync gets its turn too.
            (Observation::Sync { node }, Awaited::Sync) if self.rng.random_ratio(2, 3) => {
                let count = one_of(&[0, 2, 2, 3, 4], &mut self.rng);
                self.write_at_once(node, count);
                if count > 0 && self.percent(50) {
                    self.wait(Awaited::NextSync(node), scale_ns / 2);
                } else {
                    self.plan_crashes(node);
                }
            }
            (Observation::Sync { node }, Awaited::NextSync(writer)) if node == writer => {
                self.plan_crashes(node)
            }
            _ => {}
        }
    }

    /// Plans the first crash, a few writes and a read, and the timer of the second crash.
    fn plan_crashes(&mut self, node: usize) {
        let (hits_all, pace_ns) = (self.percent(25), self.pace_ns());
        self.crash(node, hits_all);
        let writes = one_of(&[1, 1, 2, 3], &mut self.rng);
        for nth in 1..=writes + 1 {
            // The crash has left many clients of the node waiting for their timeouts.
            let node = if self.percent(70) { node } else { self.rng.random_range(0..self.nodes) };
            self.after(nth * pace_ns, Step::TimedOperation { node, is_write: nth <= writes });
        }
        self.wait(Awaited::SecondCrash { node, hits_all }, (writes + 2) * pace_ns);
    }

    fn crash(&mut self, node: usize, hits_all: bool) {
        self.restart((0..self.nodes).filter(|other| hits_all || *other == node).collect());
    }

    fn write_at_once(&mut self, node: usize, count: u32) {
        (0..count).for_each(|_| self.at_once(Step::TimedOperation { node, is_write: true }));
    }

    /// Draws the pause between two requests. The longer one gives a cluster the time for an election.
    fn pace_ns(&mut self) -> u64 {
        let short_ns = 6 * self.style.hop_ns;
        one_of(&[short_ns, short_ns, short_ns.max(self.style.scale_ns / 3)], &mut self.rng)
    }

    /// Waits for an event, or for `timeout_ns`. Earlier timers no longer count.
    fn wait(&mut self, awaited: Awaited, timeout_ns: u64) {
        self.arrangement = Arrangement::Crashes(awaited);
        self.round.number += 1;
        self.after(timeout_ns, Step::Timer(self.round.number));
    }
}
