//! Counts of outcomes, and the test that tells a rise in the share of an error from chance.
//!
//! It is an exact binomial test. Its null hypothesis is a *tolerated share*, which lies above the share
//! before the upgrade, because that is only an estimate and because a cluster's load varies.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::lateness::Waits;

/// The errors that describe the data: a missing or existing key, a failed comparison and a conflict.
pub(super) const DATA_CODES: [u32; 4] = [20, 21, 22, 30];

/// Stands for all other errors together, because a rise can be spread over several codes.
pub(super) const ANY_FAILURE: u32 = u32::MAX;

/// Stands for a request that got its reply late, or has none yet.
pub(super) const LATE: u32 = u32::MAX - 1;

/// The errors that a working plugin does not give: a timeout, an unknown type and a crash.
pub(super) const FAULT_CODES: [u32; 4] = [0, 10, 13, LATE];

/// The most that is tolerated of such an error if it is new, however few requests preceded the upgrade.
const MAX_NEW_FAULT_SHARE: f64 = 0.05;

/// The same for any other new failure, after at least this many requests.
const MAX_NEW_SHARE: f64 = 0.08;
const MIN_REQUESTS: u64 = 15;

/// The least that is tolerated of any error.
pub(super) const MIN_SHARE: f64 = 0.009;

/// A result that is less likely than this is not chance.
pub(super) const SIGNIFICANCE: f64 = 0.01;

/// The factors by which the odds of an error may grow. Conflicts vary most, because they depend on timing.
const ODDS_FACTOR: f64 = 1.5;
const DATA_ODDS_FACTOR: f64 = 4.0;

/// The outcomes of some requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Tally {
    pub requests: u64,
    /// The number of errors by code.
    pub errors: BTreeMap<u32, u64>,
    #[serde(default, skip_serializing_if = "Waits::is_empty")]
    pub waits: Waits,
}

impl Tally {
    pub fn count(&self, code: u32) -> u64 {
        let matches = |other: &u32| *other == code || code == ANY_FAILURE && !DATA_CODES.contains(other);
        self.errors.iter().filter(|(other, _)| matches(other)).map(|(_, count)| count).sum()
    }

    pub fn share(&self, code: u32) -> f64 {
        self.count(code) as f64 / self.requests.max(1) as f64
    }

    /// The share of the errors that are at least as bad as this one.
    pub fn share_as_bad_as(&self, code: u32) -> f64 {
        let of_data = DATA_CODES.iter().filter(|_| DATA_CODES.contains(&code));
        of_data.chain([&ANY_FAILURE]).map(|code| self.share(*code)).sum()
    }

    /// The outcomes that have been added to `earlier`.
    pub fn since(&self, earlier: &Tally) -> Tally {
        let errors =
            self.errors.iter().map(|(code, count)| (*code, count.saturating_sub(earlier.count(*code))));
        let requests = self.requests.saturating_sub(earlier.requests);
        let waits = self.waits.combined(&earlier.waits, u64::saturating_sub);
        Tally { requests, errors: errors.filter(|(_, count)| *count > 0).collect(), waits }
    }

    pub fn add(&mut self, other: &Tally) {
        self.requests += other.requests;
        self.waits = self.waits.combined(&other.waits, u64::saturating_add);
        other.errors.iter().for_each(|(code, count)| *self.errors.entry(*code).or_default() += count);
    }

    /// The highest share of this error that is no regression, if these outcomes preceded the upgrade.
    pub fn tolerated_share(&self, code: u32) -> f64 {
        let count = self.count(code) as f64;
        // Two standard deviations, and the rule of three for an error that has not occurred.
        let highest = ((count + 2.0 * count.sqrt() + 3.0) / (self.requests as f64 + 3.0)).min(1.0);
        let factor = if count > 0.0 && DATA_CODES.contains(&code) { DATA_ODDS_FACTOR } else { ODDS_FACTOR };
        let limit = match self.count(code) {
            0 if FAULT_CODES.contains(&code) => MAX_NEW_FAULT_SHARE,
            0 if self.requests >= MIN_REQUESTS && !DATA_CODES.contains(&code) => MAX_NEW_SHARE,
            _ => 1.0,
        };
        (factor * highest / (1.0 + (factor - 1.0) * highest)).clamp(MIN_SHARE, limit)
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.requests == 0 {
            return write!(f, "none");
        }
        write!(f, "{} ok", self.requests.saturating_sub(self.errors.values().sum()))?;
        self.errors.iter().try_for_each(|(code, count)| write!(f, ", {count} with error {code}"))
    }
}

/// The probability that at least `count` of `requests` have an outcome whose true share is `share`.
pub(super) fn chance(count: u64, requests: u64, share: f64) -> f64 {
    if share >= 1.0 {
        return 1.0;
    }
    // The terms are logarithms, because the first ones underflow in a large sample.
    let (mut term, odds, mut fewer) = (requests as f64 * (-share).ln_1p(), share / (1.0 - share), 0.0);
    for seen in 0..count.min(requests) {
        fewer += term.exp();
        term += ((requests - seen) as f64 / (seen + 1) as f64 * odds).ln();
    }
    (1.0 - fewer).max(0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chance_equals_that_of_all_sequences_with_enough_errors() {
        for share in [0.009, 0.2, 0.5, 0.97_f64] {
            for count in 0..=10 {
                let errors = (0..1_u32 << 10).map(|bits| bits.count_ones() as i32).filter(|it| *it >= count);
                let expected: f64 = errors.map(|it| share.powi(it) * (1.0 - share).powi(10 - it)).sum();
                assert!((chance(count as u64, 10, share) - expected).abs() < 1e-12, "{count}, {share}");
            }
        }
        // Two standard deviations of a normal distribution.
        assert!((chance(501_000, 1_000_000, 0.5) - 0.0228).abs() < 1e-3);
    }
}
