//! Chooses the simulated operator's next step: an action that the plugin handles, an upgrade or a rollback.

use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::{FaultAction, Faults, Targets};
use crate::operator::{ADD_NODE, REMOVE_NODE};
use crate::random::Stream;

/// The simulated operator of one run. It gets no feedback, so it assumes that each of its actions took
/// effect.
#[derive(Debug)]
pub(crate) struct Operator {
    tasks: Vec<Task>,
    is_removed: Vec<bool>,
    is_upgraded: Vec<bool>,
}

#[derive(Clone, Debug)]
enum Task {
    Action(String),
    Upgrade,
    Rollback,
}

impl Operator {
    /// The operator of a cluster of `nodes` nodes, if it has anything to do.
    pub fn new(actions: &[String], faults: &Faults, nodes: usize) -> Option<Operator> {
        let mut tasks: Vec<Task> = actions.iter().cloned().map(Task::Action).collect();
        tasks.extend(faults.upgrade().map(|_| Task::Upgrade));
        tasks.extend(faults.has_rollback().then_some(Task::Rollback));
        let (is_removed, is_upgraded) = (vec![false; nodes], vec![false; nodes]);
        (!tasks.is_empty()).then_some(Operator { tasks, is_removed, is_upgraded })
    }

    /// Chooses the next action. Half of the time it targets the node `busiest`, if that node is eligible.
    pub fn next(&mut self, busiest: Option<usize>, rng: &mut Stream) -> FaultAction {
        let useful: Vec<&Task> = self.tasks.iter().filter(|task| self.is_useful(task)).collect();
        let task = (*useful.choose(rng).unwrap_or(&&self.tasks[0])).clone();
        let eligible: Vec<usize> = self.eligible(&task).collect();
        let node = busiest
            .filter(|node| eligible.contains(node) && rng.random())
            .or_else(|| eligible.into_iter().choose(rng))
            .unwrap_or_else(|| rng.random_range(0..self.is_removed.len()));
        let targets = Targets { share: None, nodes: vec![node] };
        match task {
            Task::Action(name) => {
                if name == ADD_NODE || name == REMOVE_NODE {
                    self.is_removed[node] = name == REMOVE_NODE;
                }
                FaultAction::Operator(name, targets)
            }
            Task::Upgrade => {
                self.is_upgraded[node] = true;
                FaultAction::Upgrade(targets)
            }
            Task::Rollback => {
                self.is_upgraded[node] = false;
                FaultAction::Rollback(targets)
            }
        }
    }

    fn is_useful(&self, task: &Task) -> bool {
        match task {
            // Never remove the last member.
            Task::Action(name) if name == REMOVE_NODE => self.eligible(task).count() > 1,
            // `add-node` is useful without a removed node, because a plugin may start with spare nodes.
            Task::Action(_) => true,
            Task::Upgrade | Task::Rollback => self.eligible(task).next().is_some(),
        }
    }

    fn eligible(&self, task: &Task) -> impl Iterator<Item = usize> {
        (0..self.is_removed.len()).filter(move |&node| match task {
            Task::Action(name) => self.is_removed[node] == (name == ADD_NODE),
            Task::Upgrade => !self.is_upgraded[node],
            Task::Rollback => self.is_upgraded[node],
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::random::Seed;

    #[test]
    fn the_last_member_is_never_removed() {
        let actions = [REMOVE_NODE, ADD_NODE].map(str::to_owned);
        let mut operator = Operator::new(&actions, &Faults::default(), 3).unwrap();
        let (rng, mut members, mut sizes) =
            (&mut Seed(1).stream("test", 0), BTreeSet::from([0, 1, 2]), BTreeSet::new());
        for _ in 0..500 {
            let FaultAction::Operator(name, targets) = operator.next(Some(0), rng) else {
                panic!("an upgrade")
            };
            match name == ADD_NODE {
                true => members.insert(targets.nodes[0]),
                false => members.remove(&targets.nodes[0]),
            };
            sizes.insert(members.len());
        }
        assert_eq!(sizes, BTreeSet::from([1, 2, 3]));
    }
}
