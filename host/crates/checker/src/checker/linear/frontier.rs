//! A bounded set of search configurations. A configuration is removed if another one *dominates* it, that is, allows
//! every continuation that it allows.

use std::collections::BTreeMap;

use super::calls::{CallId, ValueId};
use super::set::SlotSet;

/// One possible state of the search: the register's value, and the pending calls that are not linearized yet.
#[derive(Clone, Debug)]
pub(super) struct Config {
    /// The register's value.
    pub state: ValueId,
    /// The *open* calls: pending writes, appends and compare-and-sets that are still available to be linearized.
    pub open: SlotSet,
    /// The *owed* calls: pending calls that still have to be linearized before they return.
    pub owed: SlotSet,
    /// The most recently linearized call. It is used only in reports, and is ignored when configurations are compared.
    pub last: Option<CallId>,
}

impl Config {
    /// Whether this configuration dominates `other`: every continuation that is valid after `other` is also valid after
    /// this configuration.
    fn is_as_good_as(&self, other: &Config) -> bool {
        self.state == other.state && other.open.is_subset(&self.open) && self.owed.is_subset(&other.owed)
    }

    /// A heuristic score: the number of calls that may still be linearized, minus the number that must be.
    fn freedom(&self) -> i64 {
        self.open.len() as i64 - self.owed.len() as i64
    }
}

/// A set of configurations in which none dominates another. It holds at most `width` configurations per register value.
pub(super) struct Frontier {
    pub by_state: BTreeMap<ValueId, Vec<Config>>,
    pub size: usize,
    width: usize,
    /// Whether a configuration was discarded because its register value already had `width` configurations.
    pub is_truncated: bool,
}

impl Frontier {
    pub fn new(width: usize) -> Frontier {
        Frontier { by_state: BTreeMap::new(), size: 0, width, is_truncated: false }
    }

    /// Adds a configuration, unless an existing configuration dominates it. If a register value would have more than
    /// `width` configurations, those with the highest `freedom` are kept. Returns whether the configuration was added,
    /// and the number of comparisons made.
    pub fn insert(&mut self, config: Config) -> (bool, usize) {
        let rivals = self.by_state.entry(config.state).or_default();
        let compared = rivals.len();
        if rivals.iter().any(|rival| rival.is_as_good_as(&config)) {
            return (false, compared);
        }
        rivals.retain(|rival| !config.is_as_good_as(rival));
        self.size = self.size + rivals.len() - compared;
        if rivals.len() == self.width {
            self.is_truncated = true;
            let Some(least) = rivals.iter_mut().min_by_key(|rival| rival.freedom()) else {
                return (false, compared);
            };
            if config.freedom() <= least.freedom() {
                return (false, compared);
            }
            *least = config;
        } else {
            self.size += 1;
            rivals.push(config);
        }
        (true, compared)
    }

    pub fn into_configs(self) -> Vec<Config> {
        self.by_state.into_values().flatten().collect()
    }
}
