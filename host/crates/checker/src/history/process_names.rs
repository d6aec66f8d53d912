//! Assigns numbers to processes that a file identifies by name, such as `client-2` or `:reader`. Checkers need numeric
//! process IDs. An assigned number must not collide with that of any other process, including processes that appear
//! later in the file.

use std::collections::{BTreeMap, HashMap};

use rustc_hash::FxHashSet;

use super::{Op, Process};

/// Provisional process numbers count down from this value, which is far above the numbers that files use.
const HIGHEST: u64 = i64::MAX as u64;

/// The process names seen so far, each with its provisional number.
#[derive(Default)]
pub(super) struct ProcessNames(HashMap<String, u64>);

impl ProcessNames {
    /// Returns a provisional number for the name, valid until [`ProcessNames::renumber`]. A numeric name such as `"3"`
    /// gets that number.
    pub fn number(&mut self, name: &str) -> u64 {
        let plain = name.parse::<u32>().ok().filter(|number| number.to_string() == name);
        plain.map(u64::from).or_else(|| self.0.get(name).copied()).unwrap_or_else(|| {
            let number = HIGHEST - self.0.len() as u64;
            self.0.insert(name.to_owned(), number);
            number
        })
    }

    /// Replaces the provisional numbers in `ops`. A name such as `client-2` gets the number at its end. If the name has
    /// no such number, or the number is taken, the name gets the lowest free number. Returns the names, keyed by their
    /// final numbers.
    pub fn renumber(self, ops: &mut [Op]) -> BTreeMap<u64, String> {
        if self.0.is_empty() {
            return BTreeMap::new();
        }
        let mut taken: FxHashSet<Process> = ops.iter().map(|op| op.process).collect();
        let mut names: Vec<(String, u64)> = self.0.into_iter().collect();
        names.sort_unstable_by_key(|(_, provisional)| HIGHEST - provisional);
        let mut take = |number: &u64| taken.insert(Process::Client(*number));
        let own: Vec<Option<u64>> = names.iter().map(|(name, _)| suffix(name).filter(&mut take)).collect();
        let mut free = (0..).filter(take);
        let numbers: Vec<u64> = own.into_iter().filter_map(|own| own.or_else(|| free.next())).collect();
        for op in ops {
            if let Process::Client(number) = &mut op.process
                && let Some(settled) =
                    usize::try_from(HIGHEST - *number).ok().and_then(|nth| numbers.get(nth))
            {
                *number = *settled;
            }
        }
        numbers.into_iter().zip(names).map(|(number, (name, _))| (number, name)).collect()
    }
}

fn suffix(name: &str) -> Option<u64> {
    name.rsplit(|letter: char| !letter.is_ascii_digit()).next()?.parse::<u32>().ok().map(u64::from)
}
