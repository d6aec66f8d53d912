//! Finds options that have no effect on a test, so that commands can warn about them.

use std::fmt;

use glomers_simulator::network::LinkMode;
use glomers_simulator::workload::{Descriptor, Flags, RegisterLevel};

use super::{LivenessMode, OptionSet, Options, TestSpec};

/// An option with a non-default value that has no effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ignored {
    /// The flag name, without dashes.
    pub option: String,
    /// The circumstance in which the option is ignored, such as "in real time".
    pub context: String,
}

impl fmt::Display for Ignored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "--{} is ignored {}", self.option, self.context)
    }
}

impl<T: Options> OptionSet<T> {
    /// Returns the options that `reset` [changes](Self::changed_by), each marked as ignored in `context`.
    pub fn ignoring(&self, context: &str, reset: impl FnOnce(&mut T, T)) -> Vec<Ignored> {
        self.changed_by(reset)
            .into_iter()
            .map(|option| Ignored { option, context: context.to_owned() })
            .collect()
    }
}

impl TestSpec {
    /// The options that have no effect given the rest of the spec.
    pub fn ignored(&self) -> Vec<Ignored> {
        let mut ignored = self.ignored_by_workload();
        if self.nemesis.is_none() && self.actions.is_empty() {
            ignored.extend(self.ignoring("without --nemesis", |spec, default| {
                spec.nemesis_interval = default.nemesis_interval
            }));
        }
        if self.strategies.is_none() {
            ignored.extend(self.ignoring("without --strategies", |spec, _| spec.branch.clear()));
        }
        if self.successor().is_none() {
            ignored.extend(self.ignoring("without --nemesis swap=FILE", |spec, _| spec.swap_fresh = false));
        }
        if self.liveness.is_none_or(|mode| mode == LivenessMode::Off) && !self.waits_without_liveness() {
            ignored.extend(self.ignoring("without --liveness or --final-invariant", |spec, default| {
                spec.recovery_time = default.recovery_time
            }));
        }
        if self.links != LinkMode::Unordered {
            ignored.extend(self.ignoring("with ordered --links", |spec, default| {
                (spec.duplicate, spec.keep_in_flight) = (default.duplicate, false)
            }));
        }
        if self.node_count.is_some() {
            ignored.extend(self.ignoring("with --node-count", |spec, _| spec.clear_node_names()));
        }
        ignored
    }

    /// Whether --recovery-time applies even without --liveness.
    pub(super) fn waits_without_liveness(&self) -> bool {
        !self.final_invariant.is_empty() || self.register_level() == Some(RegisterLevel::DurableWrites)
    }

    fn register_level(&self) -> Option<RegisterLevel> {
        RegisterLevel::named(&self.workload_flags.txn.consistency_models)
    }

    fn ignored_by_workload(&self) -> Vec<Ignored> {
        // Report nothing for a workload component, because it can read any of the workload options.
        let Some(Descriptor { name, flags, .. }) = Descriptor::named(&self.workload) else {
            return Vec::new();
        };
        let mut ignored = self.ignoring(&format!("by the {name} workload"), |spec, default| {
            // Do not report `awkward_values` and `options` as ignored, because a workload that cannot use
            // them fails with an error instead.
            let Flags { awkward_values, options, .. } = spec.workload_flags.clone();
            spec.workload_flags = Flags { awkward_values, options, ..default.workload_flags };
        });
        ignored.retain(|ignored| !flags.contains(&&*ignored.option));
        if *name == "lin-kv" && self.register_level().is_none() {
            let context = format!("by the {name} workload, unless it is {}", RegisterLevel::DURABLE_WRITES);
            ignored.push(Ignored { option: "consistency-models".to_owned(), context });
        }
        ignored
    }
}
