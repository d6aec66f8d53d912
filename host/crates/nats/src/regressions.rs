//! Decides from the counters of all nodes whether an upgrade has stopped a type of request from working.
//!
//! A type **works** on a node if its last request before the first swap succeeded, or if one has succeeded
//! since. It has **regressed** if it then fails more often in a row than chance explains, and does not
//! succeed again within [`GRACE`]. The caller supplies the time, which stands still while the cluster is out
//! of reach.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::counters::Counters;
use super::lateness::Limit;
use super::outcomes::MIN_FAILURES;
use super::shares::{FAULT_CODES, LATE, MIN_SHARE, SIGNIFICANCE, chance};
use super::status::Report;

/// How long a type of request may take to work again. It allows for an election and a request timeout.
pub(super) const GRACE: Duration = Duration::from_secs(10);

/// The most that is tolerated of an error in a streak, even if the plugin usually gave it before the upgrade.
const MAX_USUAL_SHARE: f64 = 0.5;

/// The nodes measure their ages at slightly different times.
const SKEW_MS: u64 = 500;

/// The record of each type of request on each node, by their names.
pub(super) struct Regressions {
    records: BTreeMap<(String, String), Record>,
    /// The error codes that each node had sent to clients before the upgrade.
    earlier_codes: BTreeSet<(String, String)>,
}

#[derive(Default)]
struct Record {
    /// The counters before the first swap.
    baseline: Counters,
    /// The counters before the latest swap of any node.
    at_swap: Counters,
    now: Counters,
    works: bool,
    /// When a request is late, and the number of late ones at the last success or swap.
    limit: Option<Limit>,
    late_before: u64,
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
    pub fn new(reports: &[Report], late_after: Duration) -> Regressions {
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
            limit: now.baselines(began_ms_ago)[0].waits.limit(late_after),
            ..Record::default()
        };
        let codes = |it: &Report| {
            Vec::from_iter(it.errors.replies.keys().map(|code| (it.status.node.clone(), code.clone())))
        };
        Regressions {
            records: reports.iter().flat_map(counters).map(|(key, now)| (key, record(now))).collect(),
            earlier_codes: reports.iter().flat_map(codes).collect(),
        }
    }

    /// Makes every failure from now on count, even if its type was failing before.
    pub fn excuse_none(&mut self) {
        self.records.values_mut().for_each(|record| record.works = true);
    }

    /// The error that has only changed its node for this type, as "not the leader" does. That is so if at least
    /// as many nodes have stopped sending it as have begun to.
    pub fn moved_error(&self, name: &str) -> Option<u32> {
        let of_type = || self.records.iter().filter(|((_, other), _)| other == name);
        let failing = of_type().filter(|(_, it)| it.works && it.has_failed());
        let codes: Vec<_> = failing.clone().filter_map(|(_, it)| Some(it.now.last_error()?.code.0)).collect();
        let code = *codes
            .first()
            .filter(|code| !FAULT_CODES.contains(code) && codes.iter().all(|it| it == *code))?;
        let sent_it = |((node, _), Record { baseline, .. }): &(&(String, String), &Record)| {
            (baseline.ok == 0 || baseline.failed_in_a_row > 0)
                && self.earlier_codes.contains(&(node.clone(), code.to_string()))
        };
        let serving = || of_type().filter(|(_, it)| it.now.failed_in_a_row == 0 && it.now.ok > it.at_swap.ok);
        let recovered = of_type().filter(|it| it.1.now.failed_in_a_row == 0).filter(sent_it).count();
        // A node that has led for a while only returns to its earlier error.
        let begun = failing.filter(|it| it.1.broke_in_earlier_run || !sent_it(it)).count();
        (recovered >= begun && (recovered > 0 || serving().next().is_some())).then_some(code)
    }

    pub fn do_all_work(&self) -> bool {
        self.records.values().all(|record| record.works)
    }

    /// Disregards the failures so far, at a swap or after the cluster was out of reach.
    pub fn restart(&mut self) {
        for record in self.records.values_mut() {
            (record.at_swap, record.doubted_since) = (record.now.clone(), None);
            record.late_before = record.late();
        }
    }

    /// Takes a node's new counters. With `may_fail`, its failures have a cause that preceded the upgrade.
    pub fn update(&mut self, report: &Report, may_fail: bool, time: Duration, period: Period) {
        for (key, now) in counters(report) {
            self.records.entry(key).or_default().update(now, may_fail, time, period);
        }
    }

    /// Whether further requests may yet show a regression.
    pub fn is_undecided(&self, time: Duration) -> bool {
        self.records.values().any(|record| {
            // A client that waits for timeouts needs a second period to fail twice.
            let patience = if record.has_failed() { 2 * GRACE } else { GRACE };
            record.doubted_since.is_some_and(|since| time < since + patience)
        })
    }

    /// The node and a sentence for each type that has regressed.
    pub fn found(&self, time: Duration) -> impl Iterator<Item = (&String, String)> {
        let failing = self.describe("worked before the upgrade, and now only fail", move |name, record| {
            record.has_regressed(time) && self.moved_error(name).is_none()
        });
        let unanswered = self.records.iter().filter(move |(_, record)| record.is_unanswered(time));
        failing.chain(unanswered.map(|((node, name), Record { now, .. })| {
            let text = format!("requests of type {name:?} worked before the upgrade, and now get no reply");
            (
                node,
                format!(
                    "{text} ({} open). If they are meant to wait, pass --late-after with a longer time",
                    now.open
                ),
            )
        }))
    }

    /// The node and a sentence for each type that has kept failing since before the upgrade.
    pub fn unrecovered(&self) -> impl Iterator<Item = (&String, String)> {
        self.describe("keep failing", |_, record| {
            !record.works && record.has_failed() && record.now.failed_in_a_row >= MIN_FAILURES
        })
    }

    fn describe(
        &self,
        predicate: &'static str,
        is_chosen: impl Fn(&str, &Record) -> bool,
    ) -> impl Iterator<Item = (&String, String)> {
        self.records.iter().filter(move |((_, name), record)| is_chosen(name, record)).filter_map(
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
            self.late_before = self.late();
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

    fn late(&self) -> u64 {
        self.now.waits.tally(self.limit).count(LATE)
    }

    /// Whether a request is late, and none has ended for the whole grace period. One blocked client is too few
    /// for a test of shares.
    fn is_unanswered(&self, time: Duration) -> bool {
        let is_overdue = self.doubted_since.is_some_and(|since| time >= since + GRACE);
        is_overdue && !self.has_failed() && self.late() > self.late_before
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
