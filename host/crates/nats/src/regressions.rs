//! Decides from the counters of all nodes whether an upgrade has stopped a type of request from working.
//!
//! A type **works** on a node if its last request before the first swap succeeded, or if one has succeeded
//! since. It has **regressed** if it then fails more often in a row than chance explains, and does not
//! succeed again within [`GRACE`]. The caller supplies the time, which stands still while the cluster is out
//! of reach.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use super::counters::Counters;
use super::outcomes::MIN_FAILURES;
use super::shares::{MIN_SHARE, SIGNIFICANCE, chance};
use super::status::Report;

/// How long a type of request may take to work again. It allows for an election and a request timeout.
pub(super) const GRACE: Duration = Duration::from_secs(10);

/// The most that is tolerated of an error in a streak, even if the plugin usually gave it before the upgrade.
const MAX_USUAL_SHARE: f64 = 0.5;

/// The nodes measure their ages at slightly different times.
const SKEW_MS: u64 = 500;

/// The record of each type of request on each node, by their names.
pub(super) struct Regressions(BTreeMap<(String, String), Record>);

#[derive(Default)]
struct Record {
    /// The counters before the first swap.
    baseline: Counters,
    /// The counters before the latest swap of any node.
    at_swap: Counters,
    now: Counters,
    works: bool,
    /// Whether it began to fail during an earlier run of this upgrade, which must not excuse it now.
    broke_in_earlier_run: bool,
    /// Since when a failed or open request has been waiting for a success of its type.
    doubted_since: Option<Duration>,
}

/// Whether the time for which the operator wants to watch the cluster has passed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Period {
    Running,
    /// Only earlier doubts are pursued, because a busy cluster always has an open request.
    Over,
}

fn counters(report: &Report) -> impl Iterator<Item = ((String, String), &Counters)> {
    let types = report.requests.iter().flatten();
    types.map(|(name, counters)| ((report.status.node.clone(), name.clone()), counters))
}

/// The time since the first swap of this upgrade, if an earlier run of the command has made it. That is so if
/// the cluster's latest changes of version were all to the version in the files.
pub(super) fn age_of_upgrade_ms(reports: &[Report]) -> Option<u64> {
    let runs_file =
        |it: &Report| it.file.as_ref().is_some_and(|file| file.version.as_ref() == Some(&it.status.version));
    let mut changes: Vec<_> =
        reports.iter().filter_map(|it| Some((it.version_age_ms?, runs_file(it)))).collect();
    changes.sort_unstable();
    changes.into_iter().take_while(|(_, runs_file)| *runs_file).last().map(|(age_ms, _)| age_ms)
}

impl Regressions {
    /// Takes the baseline. In a cluster that is failing, an old success does not show that a type still
    /// works.
    pub fn new(reports: &[Report]) -> Regressions {
        let is_healthy = reports.iter().all(|report| report.failures.is_empty());
        let began_ms_ago = age_of_upgrade_ms(reports);
        let record = |now: &Counters| Record {
            baseline: now.clone(),
            at_swap: now.clone(),
            now: now.clone(),
            works: is_healthy && now.failed_in_a_row == 0,
            broke_in_earlier_run: now
                .failing_for_ms
                .zip(began_ms_ago)
                .is_some_and(|(failing, began)| failing <= began + SKEW_MS),
            doubted_since: None,
        };
        Regressions(reports.iter().flat_map(counters).map(|(key, now)| (key, record(now))).collect())
    }

    pub fn do_all_work(&self) -> bool {
        self.0.values().all(|record| record.works)
    }

    /// Disregards the failures so far, at a swap or after the cluster was out of reach.
    pub fn restart(&mut self) {
        for record in self.0.values_mut() {
            (record.at_swap, record.doubted_since) = (record.now.clone(), None);
        }
    }

    /// Takes a node's new counters. With `may_fail`, its failures have a cause that preceded the upgrade.
    pub fn update(&mut self, report: &Report, may_fail: bool, time: Duration, period: Period) {
        for (key, now) in counters(report) {
            self.0.entry(key).or_default().update(now, may_fail, time, period);
        }
    }

    /// Whether further requests may yet show a regression.
    pub fn is_undecided(&self, time: Duration) -> bool {
        self.0.values().any(|record| {
            // A client that waits for timeouts needs a second period to fail twice.
            let patience = if record.has_failed() { 2 * GRACE } else { GRACE };
            record.doubted_since.is_some_and(|since| time < since + patience)
        })
    }

    /// The node and a sentence for each type that has regressed.
    pub fn found(&self, time: Duration) -> impl Iterator<Item = (&String, String)> {
        self.describe("worked before the upgrade, and now only fail", move |record| {
            record.has_regressed(time)
        })
    }

    /// The node and a sentence for each type that has kept failing since before the upgrade.
    pub fn unrecovered(&self) -> impl Iterator<Item = (&String, String)> {
        self.describe("keep failing", |record| {
            !record.works && record.has_failed() && record.now.failed_in_a_row >= MIN_FAILURES
        })
    }

    fn describe(
        &self,
        predicate: &'static str,
        is_chosen: impl Fn(&Record) -> bool,
    ) -> impl Iterator<Item = (&String, String)> {
        self.0.iter().filter(move |(_, record)| is_chosen(record)).filter_map(
            move |((node, name), record)| {
                let (count, error) = (record.now.failed_in_a_row, record.now.last_error()?);
                Some((
                    node,
                    format!(
                        "requests of type {name:?} {predicate} ({count} in a row), most recently with {error}"
                    ),
                ))
            },
        )
    }
}

impl Record {
    fn update(&mut self, now: &Counters, may_fail: bool, time: Duration, period: Period) {
        let had_failed = self.has_failed();
        if std::mem::replace(&mut self.now, now.clone()).ok != now.ok {
            (self.works, self.broke_in_earlier_run, self.doubted_since) = (true, false, None);
        }
        self.works = self.broke_in_earlier_run || self.works && !(may_fail && now.failed_in_a_row > 0);
        self.doubted_since = match self.doubted_since {
            _ if !self.works || !self.has_failed() && now.open == 0 => None,
            None => (period == Period::Running).then_some(time),
            // The grace period counts from the first failure.
            Some(_) if self.has_failed() && !had_failed => Some(time),
            earlier => earlier,
        };
    }

    /// Whether the last request ended after the latest swap, and failed.
    fn has_failed(&self) -> bool {
        self.now.failed_in_a_row > 0 && self.now.failed > self.at_swap.failed
    }

    fn has_regressed(&self, time: Duration) -> bool {
        let Some(error) = self.now.last_error().filter(|_| self.has_failed()) else { return false };
        let usual =
            self.baseline.is_usual(&error).then(|| self.baseline.tally().tolerated_share(error.code.0));
        let (streak, share) = (self.now.failed_in_a_row, usual.unwrap_or(MIN_SHARE).min(MAX_USUAL_SHARE));
        // The sample includes the success before the streak, unless the swap has introduced the error.
        let requests = streak + u64::from(usual.is_some() || self.now.ok > self.at_swap.ok);
        chance(streak, requests, share) < SIGNIFICANCE
            && self.doubted_since.is_some_and(|since| time >= since + GRACE)
    }
}
