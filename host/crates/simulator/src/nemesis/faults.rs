//! A set of faults, as `--nemesis` takes it.

use std::fmt;
use std::str::FromStr;

use super::Fault;

/// A set of faults, with the plugins for swaps and upgrades. Its text form is a comma-separated list, such as
/// `partition,kill,swap=FILE`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    faults: Vec<Fault>,
    successor: Option<String>,
    upgrade: Option<String>,
    has_rollback: bool,
    /// Whether the user has asked for no faults, which overrides the faults of another test.
    is_cleared: bool,
}

/// The prefix of the plugin that nodes swap to, in a list of faults.
const SWAP: &str = "swap=";

/// The prefix of the plugin that nodes restart with.
const UPGRADE: &str = "upgrade=";

/// Allows nodes to return to their first plugin after an upgrade.
const ROLLBACK: &str = "rollback";

/// The name of the empty set.
const NONE: &str = "none";

impl Faults {
    /// The kinds of fault in the set.
    pub fn kinds(&self) -> &[Fault] {
        &self.faults
    }

    /// Returns the subset that `is_chosen` accepts. Swap and upgrade settings are kept.
    pub fn only(&self, mut is_chosen: impl FnMut(Fault) -> bool) -> Faults {
        let chosen = self.faults.iter().copied().filter(|fault| is_chosen(*fault));
        self.with(chosen.collect())
    }

    /// Returns the union of both sets, with the swap and upgrade settings of `self`.
    pub fn and(&self, others: &Faults) -> Faults {
        self.with(self.faults.iter().chain(&others.faults).copied().collect())
    }

    /// The meaning of two `--nemesis` flags: the union of both sets, unless the later one is `none`.
    pub fn followed_by(&self, later: &Faults) -> Faults {
        if later.is_cleared {
            return later.clone();
        }
        Faults {
            successor: later.successor.clone().or_else(|| self.successor.clone()),
            upgrade: later.upgrade.clone().or_else(|| self.upgrade.clone()),
            has_rollback: self.has_rollback || later.has_rollback,
            ..self.and(later)
        }
    }

    /// Returns the faults of `others`, with the swap and upgrade settings of `self`.
    fn with(&self, others: Faults) -> Faults {
        Faults { faults: others.faults, is_cleared: false, ..self.clone() }
    }

    /// Whether the set contains `fault`.
    pub fn has(&self, fault: Fault) -> bool {
        self.faults.contains(&fault)
    }

    /// The plugin that nodes swap to, one node at a time.
    pub fn successor(&self) -> Option<&str> {
        self.successor.as_deref()
    }

    /// The plugin that nodes restart with, one node at a time.
    pub fn upgrade(&self) -> Option<&str> {
        self.upgrade.as_deref()
    }

    /// Whether upgraded nodes may restart with their first plugin.
    pub fn has_rollback(&self) -> bool {
        self.has_rollback
    }

    /// Whether the set has no faults, swap or upgrade. That includes the set `none`, which does not equal the default.
    pub fn is_empty(&self) -> bool {
        self.faults.is_empty() && self.successor.is_none() && self.upgrade.is_none()
    }

    /// The names of the plugins that nodes swap or upgrade to.
    pub fn plugins_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.successor.iter_mut().chain(&mut self.upgrade)
    }
}

impl FromIterator<Fault> for Faults {
    fn from_iter<T: IntoIterator<Item = Fault>>(named: T) -> Faults {
        let named: Vec<Fault> = named.into_iter().collect();
        let faults: Vec<Fault> = Fault::all().filter(|fault| named.contains(fault)).collect();
        Faults { faults, ..Faults::default() }
    }
}

impl FromStr for Faults {
    type Err = String;

    fn from_str(text: &str) -> Result<Faults, String> {
        if text == NONE {
            return Ok(Faults { is_cleared: true, ..Faults::default() });
        }
        let (mut named, mut versions) = (Vec::new(), Faults::default());
        for name in text.split(',').map(str::trim) {
            if name == SWAP || name == UPGRADE {
                return Err(format!("`{name}` needs a plugin: {name}FILE"));
            } else if let Some(file) = name.strip_prefix(SWAP) {
                versions.successor = Some(file.to_owned());
            } else if let Some(file) = name.strip_prefix(UPGRADE) {
                versions.upgrade = Some(file.to_owned());
            } else if name == ROLLBACK {
                versions.has_rollback = true;
            } else {
                named.push(name.parse::<Fault>()?);
            }
        }
        Ok(versions.and(&named.into_iter().collect()))
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_cleared {
            return f.write_str(NONE);
        }
        let names = self.faults.iter().map(|fault| fault.as_str().to_owned());
        let swap = self.successor.iter().map(|file| format!("{SWAP}{file}"));
        let upgrade = self.upgrade.iter().map(|file| format!("{UPGRADE}{file}"));
        let rollback = self.has_rollback.then(|| ROLLBACK.to_owned());
        f.write_str(&names.chain(swap).chain(upgrade).chain(rollback).collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comma_list_is_a_set_of_faults() {
        let faults: Faults = "kill, partition,kill".parse().unwrap();
        assert_eq!(faults.to_string(), "partition,kill");
        assert!(faults.has(Fault::Kill) && !faults.has(Fault::Pause));
        let all = Fault::names().join(",") + ",swap=plugins/next.wasm,upgrade=v2,rollback";
        assert_eq!(all.parse::<Faults>().unwrap().to_string(), all);
    }

    #[test]
    fn a_swap_names_its_plugin() {
        let faults: Faults = "swap=raft2,pause".parse().unwrap();
        assert_eq!((faults.successor(), faults.has(Fault::Pause)), (Some("raft2"), true));
        assert_eq!("swap=".parse::<Faults>().unwrap_err(), "`swap=` needs a plugin: swap=FILE");
    }

    #[test]
    fn the_error_for_an_unknown_fault_lists_the_known_ones() {
        for (text, unknown) in [("partition,crash", "crash"), ("", ""), ("kill,", "")] {
            assert_eq!(
                text.parse::<Faults>().unwrap_err(),
                format!(
                    "unknown fault `{unknown}`; expected one of: partition, one-way, kill, pause, loss, \
                     duplicate, slow, skew, wipe, corrupt, slow-disk, kill-server, pause-server, \
                     kill-process, reset, bit-flip, truncate, service, restore, give-up, \
                     swap=FILE, upgrade=FILE, rollback"
                )
            );
        }
    }
}
