//! Says why a replay can differ from the run that its schedule recorded. A schedule always runs under this
//! release's rules, so a difference need not come from the user's code.

use std::fmt;

use super::scenario::Scenario;
use super::spec::stored;
use crate::subject::Subject;

/// This release, as the schedules that it writes name it.
pub(super) const RELEASE: &str = bundled_plugins::LONG_VERSION;

/// What is known to have changed since a schedule was recorded. Its text has no final period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// This release recorded the schedule, with another `code`: a plugin or a program.
    Code {
        /// The word for the code under test.
        code: &'static str,
    },
    /// Another release recorded the schedule, with the same code.
    Rules {
        /// That release, such as `host 0.1.3 (e0fd5571)`.
        release: String,
        /// Whether the flags name further plugins, whose hashes a schedule lacks.
        has_other_versions: bool,
    },
    /// Another release recorded the schedule, and the code is not known to be the same.
    CodeOrRules {
        /// That release, such as `host 0.1.3 (e0fd5571)`.
        release: String,
        /// What is known about the code, as a clause.
        change: &'static str,
    },
}

impl Cause {
    /// Compares the release and the code that `scenario` names with this release and `subject`.
    pub fn of(scenario: &Scenario, subject: &dyn Subject) -> Option<Cause> {
        let is_program = !scenario.header.program.is_empty();
        let has_same_code = scenario.has_code_of(subject);
        let Some(release) = scenario.other_release.clone() else {
            let code = if is_program { "program" } else { "plugin" };
            return (has_same_code == Some(false)).then_some(Cause::Code { code });
        };
        let change = match has_same_code {
            Some(true) => {
                let has_other_versions = stored::spec_of(&scenario.header.test)
                    .is_ok_and(|(spec, _)| spec.successor().is_some() || spec.mixes_versions());
                return Some(Cause::Rules { release, has_other_versions });
            }
            // The hash of a program covers the shims and patches with which the host builds it.
            Some(false) if is_program => {
                "Either the program has changed, or this release builds it differently"
            }
            Some(false) => "The plugin has changed",
            None => "The code under test may have changed",
        };
        Some(Cause::CodeOrRules { release, change })
    }

    /// Like [`Cause::of`], but only if another release recorded the schedule.
    pub fn of_other_release(scenario: &Scenario, subject: &dyn Subject) -> Option<Cause> {
        Cause::of(scenario, subject).filter(|cause| !matches!(cause, Cause::Code { .. }))
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Code { code } => write!(f, "The {code} has changed since the run was recorded"),
            Cause::Rules { release, has_other_versions } => write!(
                f,
                "The run was recorded by {release} with the same code, so the likely cause is a change of \
                 the simulator's rules{}. For an exact replay, use that release",
                if *has_other_versions {
                    ", unless you have replaced a file that its flags name"
                } else {
                    ""
                }
            ),
            Cause::CodeOrRules { release, change } => write!(
                f,
                "{change}. The run was recorded by {release}, so the simulator's rules may have changed too"
            ),
        }
    }
}
