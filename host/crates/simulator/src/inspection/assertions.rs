//! Collects the assertions that plugins report during a run, through `assert` in `wit/node.wit`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use glomers_protocol::interface::{Assertion, Claim};

use super::turns::Cause;

/// Identifies an assertion by its kind of claim and its name.
pub type Name = (Claim, String);

/// A node's report of one assertion.
#[derive(Clone, Debug)]
pub struct Said {
    /// The assertion's identity.
    pub name: Name,
    /// The reported result.
    pub outcome: Outcome,
}

/// The result of one report of an assertion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The assertion exists, but this report neither satisfies nor violates it.
    Declared,
    /// The assertion was reached, and its condition was true.
    Seen,
    /// The assertion was violated. The string has the plugin's details.
    Broken(String),
}

impl From<&Assertion<'_>> for Said {
    fn from(assertion: &Assertion<'_>) -> Said {
        let outcome = if assertion.is_broken() {
            Outcome::Broken(assertion.details.to_owned())
        } else if assertion.is_seen() {
            Outcome::Seen
        } else {
            Outcome::Declared
        };
        Said { name: (assertion.claim, assertion.name.to_owned()), outcome }
    }
}

/// A node's first violation of an assertion.
#[derive(Clone, Debug)]
pub struct Broken {
    /// The violated assertion.
    pub name: Name,
    /// The plugin's details as JSON, or an empty string.
    pub details: String,
    /// The name of the node that violated the assertion.
    pub node: String,
    /// The time of the violation, on the run's clock.
    pub time_ns: u64,
    /// The event that the node was handling.
    pub cause: Cause,
    /// The node's state at that time as JSON, if it exposes one.
    pub state: Option<String>,
    /// How many times this node violated the assertion.
    pub count: usize,
}

/// All assertions of a run.
#[derive(Clone, Debug, Default)]
pub struct Assertions {
    /// Every reported assertion, with the node and time at which it was first satisfied, if it ever was.
    pub known: BTreeMap<Name, Option<(String, u64)>>,
    /// The violations, in order of first occurrence.
    pub broken: Vec<Broken>,
}

impl Assertions {
    /// Records a node's report. `state` is called only on that node's first violation of the assertion.
    pub fn note(
        &mut self,
        said: Said,
        node: &str,
        time_ns: u64,
        cause: Cause,
        state: impl FnOnce() -> Option<String>,
    ) {
        let Said { name, outcome } = said;
        let known = self.known.entry(name.clone());
        match outcome {
            Outcome::Declared => drop(known.or_default()),
            Outcome::Seen => {
                known.or_default().get_or_insert_with(|| (node.to_owned(), time_ns));
            }
            Outcome::Broken(details) => {
                if let Entry::Vacant(unknown) = known {
                    unknown.insert(None);
                }
                match self.broken.iter_mut().find(|broken| broken.name == name && broken.node == node) {
                    Some(broken) => broken.count += 1,
                    None => self.broken.push(Broken {
                        name,
                        details,
                        node: node.to_owned(),
                        time_ns,
                        cause,
                        state: state(),
                        count: 1,
                    }),
                }
            }
        }
    }
}
