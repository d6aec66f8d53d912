//! The assertions that a node declares and checks.

use std::fmt;

#[cfg(feature = "wasm")]
use wasmtime::component::{ComponentType, Lift};

/// The kind of an assertion (`assert.kind` in the WIT interface).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "wasm", derive(ComponentType, Lift), component(enum))]
#[repr(u8)]
pub enum Claim {
    /// The condition holds whenever the assertion is reached.
    #[cfg_attr(feature = "wasm", component(name = "always"))]
    Always,
    /// The condition holds at least once in a set of runs.
    #[cfg_attr(feature = "wasm", component(name = "sometimes"))]
    Sometimes,
    /// The assertion is reached at least once in a set of runs.
    #[cfg_attr(feature = "wasm", component(name = "reachable"))]
    Reachable,
    /// The assertion is never reached.
    #[cfg_attr(feature = "wasm", component(name = "unreachable"))]
    Unreachable,
}

impl Claim {
    /// The name of this kind in the WIT interface.
    pub fn name(self) -> &'static str {
        match self {
            Claim::Always => "always",
            Claim::Sometimes => "sometimes",
            Claim::Reachable => "reachable",
            Claim::Unreachable => "unreachable",
        }
    }
}

/// An assertion, as a guest reports it through `assert.declare` or `assert.check`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Assertion<'a> {
    /// The kind of assertion.
    pub claim: Claim,
    /// The name that identifies the assertion.
    pub name: &'a str,
    /// `true` if the guest evaluated the assertion, and `false` if it only declared it.
    pub is_reached: bool,
    /// Whether its condition was met.
    pub holds: bool,
    /// Context from the guest as JSON, or an empty string.
    pub details: &'a str,
}

impl Assertion<'_> {
    /// Whether this report violates an `always` or `unreachable` assertion.
    pub fn is_broken(&self) -> bool {
        match self.claim {
            Claim::Always => self.is_reached && !self.holds,
            Claim::Unreachable => self.is_reached,
            Claim::Sometimes | Claim::Reachable => false,
        }
    }

    /// Whether the assertion was reached with a true condition. A `reachable` assertion needs no condition.
    pub fn is_seen(&self) -> bool {
        self.is_reached && (self.holds || self.claim == Claim::Reachable)
    }
}

/// Formats the assertion as `kind: name (details)`.
impl fmt::Display for Assertion<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.claim.name(), self.name)?;
        if self.details.is_empty() { Ok(()) } else { write!(f, " ({})", self.details) }
    }
}
