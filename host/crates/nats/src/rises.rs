//! Finds a lasting rise in the share of an error, for a type of request that still works in part.
//!
//! It compares each node with its baseline, and the whole cluster too, which has more requests. A swap can
//! cause an election, so a rise counts only if it continues after [`GRACE`], or until the clients stop.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use super::regressions::{GRACE, Period, age_of_upgrade_ms};
use super::shares::{ANY_FAILURE, DATA_CODES, SIGNIFICANCE, Tally, chance};
use super::status::Report;

/// The command waits for further requests while a result is less likely than this, for at most this time.
const DOUBTFUL: f64 = 0.25;
const PATIENCE: Duration = Duration::from_secs(40);

/// The load had changed just before the upgrade if its last errors are less likely than this.
const CHANGED: f64 = 0.05;

/// An error has stopped if it has not occurred for this time, and that is not chance.
const QUIET: Duration = Duration::from_secs(5);

/// A type of request, and its node. `None` stands for the whole cluster.
type Key = (String, Option<String>);

pub(super) struct Rises {
    series: BTreeMap<Key, Series>,
    /// Whether the operator has accepted a rise in the errors that describe the data.
    pub accepts_data_errors: bool,
}

/// The tallies count from the start of the node, except for the baselines.
#[derive(Default)]
struct Series {
    /// The outcomes of a longer and of a shorter time before the upgrade.
    baselines: [Tally; 2],
    first: Tally,
    at_swap: Tally,
    now: Tally,
    /// When the last request ended.
    active: Duration,
    errors: BTreeMap<u32, Trend>,
}

/// The course of one error since the latest swap, or since it last stopped.
#[derive(Default)]
struct Trend {
    tolerated_share: f64,
    start: Tally,
    /// When the error last occurred, and the tally then.
    last: (Duration, Tally),
    /// An error that returns after it has stopped may come in bursts, so it cannot stop again.
    has_stopped: bool,
    doubted_since: Option<Duration>,
    /// The tally at the end of that doubt's grace period.
    after_grace: Option<Tally>,
}

/// A rise on a node, or in the whole cluster.
pub(super) struct Rise<'a> {
    pub node: Option<&'a String>,
    pub text: String,
}

fn keys(name: &str, report: &Report) -> [Key; 2] {
    [Some(report.status.node.clone()), None].map(|node| (name.to_owned(), node))
}

impl Rises {
    pub fn new(reports: &[Report]) -> Rises {
        let (mut all, age_ms) = (BTreeMap::<Key, Series>::new(), age_of_upgrade_ms(reports));
        for report in reports {
            for (name, counters) in report.requests.iter().flatten() {
                for key in keys(name, report) {
                    let series = all.entry(key).or_default();
                    series
                        .baselines
                        .iter_mut()
                        .zip(counters.baselines(age_ms))
                        .for_each(|(sum, it)| sum.add(&it));
                    series.now.add(&counters.tally());
                    series.first = series.now.clone();
                }
            }
        }
        Rises { series: all, accepts_data_errors: false }
    }

    /// Disregards the errors so far.
    pub fn restart(&mut self) {
        for series in self.series.values_mut() {
            (series.at_swap, series.active) = (series.now.clone(), Duration::ZERO);
            series.errors.clear();
        }
    }

    /// Takes the new counters of all nodes.
    pub fn update(&mut self, reports: &[Report], time: Duration, period: Period) {
        let mut tallies = BTreeMap::<Key, Tally>::new();
        for report in reports {
            for (name, counters) in report.requests.iter().flatten() {
                keys(name, report)
                    .into_iter()
                    .for_each(|it| tallies.entry(it).or_default().add(&counters.tally()));
            }
        }
        for (key, now) in tallies {
            let added = now.since(&self.series.entry(key.clone()).or_default().now);
            let codes =
                added.errors.keys().filter(|it| !(self.accepts_data_errors && DATA_CODES.contains(it)));
            let codes = codes.chain((added.count(ANY_FAILURE) > 0).then_some(&ANY_FAILURE));
            let occurred = codes.map(|code| (*code, self.tolerated_share(&key, *code))).collect();
            self.series.entry(key).or_default().update(now, occurred, time, period);
        }
    }

    /// A node may have the share that any node had, because roles such as that of a leader move in an
    /// upgrade.
    fn tolerated_share(&self, key: &Key, code: u32) -> f64 {
        let alike =
            self.series.iter().filter(|(other, _)| *other == key || other.0 == key.0 && key.1.is_some());
        // The uncertainty of the short baseline would hide a rise, so it counts only if the load has changed.
        let with_error = alike.flat_map(|(_, Series { baselines: [long, short], .. })| {
            let has_changed = chance(short.count(code), short.requests, long.share(code)) < CHANGED;
            [Some(long), has_changed.then_some(short)].into_iter().flatten().filter(|it| it.count(code) > 0)
        });
        let longest = &self.series[&(key.0.clone(), None)].baselines[0];
        with_error.chain([longest]).map(|it| it.tolerated_share(code)).fold(0.0, f64::max)
    }

    /// Whether further requests may yet show a rise.
    pub fn is_undecided(&self, time: Duration) -> bool {
        let active = self.series.values().filter(|series| time < series.active + GRACE);
        active.flat_map(|series| series.errors.values()).any(|trend| trend.doubted_since.is_some())
    }

    /// The rises on single nodes, or else those of the cluster.
    pub fn found(&self, time: Duration) -> Vec<Rise<'_>> {
        let found = self.series.iter().filter_map(|((name, node), series)| {
            let (code, trend) = series.errors.iter().find(|(code, it)| series.has_risen(**code, it, time))?;
            let [before, after] = [&series.baselines[0], &series.now.since(&trend.start)]
                .map(|it| format!("{} of {}", it.count(*code), it.requests));
            let advice = if DATA_CODES.contains(code) { ". If the clients cause that, pass --force" } else { "" };
            let outcome = if *code == ANY_FAILURE { "fail".to_owned() } else { format!("get error {code}") };
            let text = format!(
                "requests of type {name:?} {outcome} more often: {before} before the upgrade, and now {after}{advice}"
            );
            Some(Rise { node: node.as_ref(), text })
        });
        let (of_nodes, of_cluster): (Vec<_>, _) = found.partition(|rise| rise.node.is_some());
        if of_nodes.is_empty() { of_cluster } else { of_nodes }
    }

    /// The outcomes of each type in the whole cluster, and a remark if there were no requests.
    pub fn summary(&self) -> Vec<String> {
        let of_cluster = || self.series.iter().filter(|((_, node), _)| node.is_none());
        let lines = of_cluster().map(|((name, _), it)| {
            format!("{name:?} before: {}; since: {}", it.baselines[0], it.now.since(&it.first))
        });
        let remark = "no requests were seen that show whether the new version works; keep clients running";
        lines.chain(of_cluster().all(|(_, it)| it.now == it.first).then(|| remark.to_owned())).collect()
    }
}

impl Series {
    /// `occurred` has the errors since the last update, with their tolerated shares.
    fn update(&mut self, now: Tally, occurred: Vec<(u32, f64)>, time: Duration, period: Period) {
        if now != self.now {
            (self.now, self.active) = (now, time);
        }
        for (code, tolerated_share) in occurred {
            let new = Trend { tolerated_share, start: self.at_swap.clone(), ..Trend::default() };
            self.errors.entry(code).or_insert(new).last = (time, self.now.clone());
        }
        self.errors.iter_mut().for_each(|(code, trend)| trend.update(*code, &self.now, time, period));
    }

    fn has_risen(&self, code: u32, trend: &Trend, time: Duration) -> bool {
        let Some(after_grace) = &trend.after_grace else { return false };
        let (before, after) = (&self.baselines[0], self.now.since(&trend.start));
        // An error that replaces another one, as a refusal may replace a timeout, is no harm.
        let is_added = after.share_as_bad_as(code) - before.share_as_bad_as(code)
            > (after.share(code) - before.share(code)) / 2.0;
        let lasts =
            time >= self.active + GRACE || trend.chance(code, &self.now.since(after_grace)) < SIGNIFICANCE;
        is_added && lasts && trend.chance(code, &after) < SIGNIFICANCE
    }
}

impl Trend {
    fn chance(&self, code: u32, sample: &Tally) -> f64 {
        chance(sample.count(code), sample.requests, self.tolerated_share)
    }

    fn update(&mut self, code: u32, now: &Tally, time: Duration, period: Period) {
        let (spared, share) = (now.since(&self.last.1).requests, self.last.1.since(&self.start).share(code));
        let has_stopped = time >= self.last.0 + QUIET && (1.0 - share).powf(spared as f64) < SIGNIFICANCE;
        if has_stopped && !self.has_stopped
            || self.doubted_since.is_some_and(|since| time >= since + PATIENCE)
        {
            (self.start, self.has_stopped) = (now.clone(), true);
        }
        let since = self.doubted_since.or((period == Period::Running).then_some(time));
        self.doubted_since = since.filter(|_| self.chance(code, &now.since(&self.start)) < DOUBTFUL);
        let is_overdue = self.doubted_since.is_some_and(|since| time >= since + GRACE);
        self.after_grace = is_overdue.then(|| self.after_grace.take().unwrap_or_else(|| now.clone()));
    }
}
