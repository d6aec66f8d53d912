//! What plugins say of their assertions in a run: `assert` in `wit/node.wit`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use glomers_protocol::interface::{Assertion, Claim};

use super::turns::Cause;

/// Which assertion it is.
pub type Name = (Claim, String);

/// What a node said of an assertion.
#[derive(Clone, Debug)]
pub struct Said {
    /// Which one.
    pub name: Name,
    /// What came of it.
    pub outcome: Outcome,
}

/// What came of an assertion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It is there.
    Declared,
    /// What it claims has been seen to be so.
    Seen,
    /// It is wrong, with the details that the plugin adds.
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

/// An assertion that a node broke, the first time that this node did.
#[derive(Clone, Debug)]
pub struct Broken {
    /// Which one.
    pub name: Name,
    /// What the plugin adds, as JSON; empty if nothing.
    pub details: String,
    /// Which node.
    pub node: String,
    /// When, on the run's clock.
    pub time_ns: u64,
    /// What it was doing.
    pub cause: Cause,
    /// What it held then, as JSON, if it shows anything.
    pub state: Option<String>,
    /// How often it broke it.
    pub count: usize,
}

/// All assertions of a run.
#[derive(Clone, Debug, Default)]
pub struct Assertions {
    /// Those that there are, and when and by whom each was first seen to be so.
    pub known: BTreeMap<Name, Option<(String, u64)>>,
    /// Those that were broken, in the order in which that began.
    pub broken: Vec<Broken>,
}

impl Assertions {
    /// Takes what a node said. `state` is asked for when a node breaks an assertion for the first time.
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
