//! Finds a lasting rise in the share of an error, for a type of request that still works in part.
//!
//! It compares each node with its baseline, and the whole cluster too, which has more requests. A swap can
//! cause an election, so a rise counts only if it continues after [`GRACE`], or until the clients stop.
//! Late replies are tested like an error, and the calls between nodes like requests.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use super::counters::Counters;
use super::lateness::Limit;
use super::regressions::{GRACE, Period, age_of_upgrade_ms};
use super::shares::{ANY_FAILURE, DATA_CODES, LATE, SIGNIFICANCE, Tally, chance};
use super::status::Report;

/// The command waits for further requests while a result is less likely than this, for at most this time.
const DOUBTFUL: f64 = 0.25;
const PATIENCE: Duration = Duration::from_secs(40);

/// The load had changed just before the upgrade if its last errors are less likely than this.
const CHANGED: f64 = 0.05;

/// An error has stopped if it has not occurred for this time, and that is not chance.
const QUIET: Duration = Duration::from_secs(5);

/// What a series counts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Subject {
    /// Whether nodes send this type to each other.
    pub is_call: bool,
    /// Whether the series counts late replies instead of errors.
    is_time: bool,
    pub name: String,
}

/// A subject and its node. `None` stands for the whole cluster.
type Key = (Subject, Option<String>);

pub(super) struct Rises {
    series: BTreeMap<Key, Series>,
    limits: BTreeMap<Subject, Option<Limit>>,
    /// Whether the nodes run several versions, which may reject each other's calls.
    is_mixed: bool,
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
    pub subject: &'a Subject,
    pub node: Option<&'a String>,
    pub code: u32,
    pub text: String,
}

/// Each series to which these reports contribute, with its counters. Calls count only for the whole cluster.
fn sources(reports: &[Report]) -> Vec<(Key, &Counters)> {
    let mut all = Vec::new();
    for report in reports {
        let requests = report.requests.iter().flatten().map(|it| (false, it));
        for (is_call, (name, counters)) in requests.chain(report.calls.iter().map(|it| (true, it))) {
            for is_time in [false, true] {
                let subject = Subject { is_call, is_time, name: name.clone() };
                all.extend(
                    (!is_call).then(|| ((subject.clone(), Some(report.status.node.clone())), counters)),
                );
                all.push(((subject, None), counters));
            }
        }
    }
    all
}

impl Rises {
    /// Takes the baselines. A request is never late before `late_after`.
    pub fn new(reports: &[Report], late_after: Duration) -> Rises {
        let (mut all, age_ms) = (BTreeMap::<Key, Series>::new(), age_of_upgrade_ms(reports));
        for (key, counters) in sources(reports) {
            let series = all.entry(key).or_default();
            series.baselines.iter_mut().zip(counters.baselines(age_ms)).for_each(|(sum, it)| sum.add(&it));
            series.now.add(&counters.tally());
        }
        let of_cluster = all.iter().filter(|((_, node), _)| node.is_none());
        let limits =
            of_cluster.map(|((it, _), series)| (it.clone(), series.baselines[0].waits.limit(late_after)));
        let mut rises = Rises {
            series: BTreeMap::new(),
            limits: limits.collect(),
            is_mixed: false,
            accepts_data_errors: false,
        };
        for (key, Series { baselines, now, .. }) in all {
            let (baselines, now) = (baselines.map(|it| rises.view(&key.0, it)), rises.view(&key.0, now));
            rises.series.insert(key, Series { baselines, first: now.clone(), now, ..Series::default() });
        }
        rises
    }

    /// The part of a tally that the series of this subject count.
    fn view(&self, subject: &Subject, tally: Tally) -> Tally {
        match subject.is_time {
            true => tally.waits.tally(self.limits.get(subject).copied().flatten()),
            false => Tally { waits: Default::default(), ..tally },
        }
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
        sources(reports).into_iter().for_each(|(key, it)| tallies.entry(key).or_default().add(&it.tally()));
        self.is_mixed = reports.windows(2).any(|pair| pair[0].status.version != pair[1].status.version);
        for (key, now) in tallies {
            let now = self.view(&key.0, now);
            let added = now.since(&self.series.entry(key.clone()).or_default().now);
            // Which conflicts cross the network depends on the clients, whose own replies show them all.
            let accepts_data_errors = self.accepts_data_errors || key.0.is_call;
            let codes = added.errors.keys().filter(|it| !(accepts_data_errors && DATA_CODES.contains(it)));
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

    /// Each error's trend in the series that count now.
    fn trends(&self) -> impl Iterator<Item = (&Key, &Series, u32, &Trend)> {
        let judged = self.series.iter().filter(|((subject, _), _)| !(subject.is_call && self.is_mixed));
        judged.flat_map(|(key, series)| series.errors.iter().map(move |(code, it)| (key, series, *code, it)))
    }

    /// Whether the other nodes have lost most of the errors that this node has gained.
    fn has_moved(&self, (subject, node): &Key, series: &Series, code: u32) -> bool {
        let excess = |series: &Series| {
            let after = series.now.since(&series.at_swap);
            (after.share(code) - series.baselines[0].share(code)) * after.requests as f64
        };
        // A node that begins to win most conflicts makes all the others lose, so their rises do not offset its
        // fall. The series of the whole cluster still limits the total.
        let of_nodes = self.series.iter().filter(|((it, of), _)| it == subject && of.is_some());
        let fall: f64 = of_nodes.map(|(_, it)| -excess(it).min(0.0)).sum();
        let has_winner = DATA_CODES.contains(&code) && fall > excess(series) / 2.0;
        node.is_some()
            && (has_winner || excess(&self.series[&(subject.clone(), None)]) < excess(series) / 2.0)
    }

    /// Whether further requests may yet show a rise.
    pub fn is_undecided(&self, time: Duration) -> bool {
        self.trends().any(|(key, series, code, trend)| {
            let is_excused = trend.after_grace.is_some() && self.has_moved(key, series, code);
            time < series.active + GRACE && trend.doubted_since.is_some() && !is_excused
        })
    }

    /// The first rise of each series, either among the errors that have only moved or among the others.
    fn rises(&self, time: Duration, have_moved: bool) -> Vec<Rise<'_>> {
        let risen = self.trends().filter(|(key, series, code, trend)| {
            series.has_risen(&key.0, *code, trend, time) && self.has_moved(key, series, *code) == have_moved
        });
        let describe = |((subject, _), series, code, trend): (&Key, &Series, u32, &Trend)| {
            let [before, after] = [&series.baselines[0], &series.now.since(&trend.start)]
                .map(|it| format!("{} of {}", it.count(code), it.requests));
            let (outcome, advice) = match (code, self.limits.get(subject)) {
                (LATE, Some(Some(limit))) => (
                    format!("have no reply after {:.1?}", limit.duration()),
                    ". If the new version is meant to be slower, pass --late-after with a longer time",
                ),
                (ANY_FAILURE, _) => ("fail".to_owned(), ""),
                _ if DATA_CODES.contains(&code) => {
                    (format!("get error {code}"), ". If the clients cause that, pass --force")
                }
                _ => (format!("get error {code}"), ""),
            };
            let advice = if have_moved { ", while the other nodes have fewer" } else { advice };
            let (what, name) =
                (if subject.is_call { "calls between nodes" } else { "requests" }, &subject.name);
            format!(
                "{what} of type {name:?} {outcome} more often: {before} before the upgrade, and now {after}{advice}"
            )
        };
        let mut rises: Vec<_> = risen
            .map(|it @ ((subject, node), _, code, _)| Rise {
                subject,
                node: node.as_ref(),
                code,
                text: describe(it),
            })
            .collect();
        rises.dedup_by_key(|rise| (rise.subject, rise.node));
        rises
    }

    /// The rises on single nodes, or else those of the cluster.
    pub fn found(&self, time: Duration) -> Vec<Rise<'_>> {
        let (of_nodes, of_cluster): (Vec<_>, _) =
            self.rises(time, false).into_iter().partition(|rise| rise.node.is_some());
        if of_nodes.is_empty() { of_cluster } else { of_nodes }
    }

    /// The rises on single nodes that the other nodes make up for.
    pub fn moved(&self, time: Duration) -> Vec<Rise<'_>> {
        self.rises(time, true)
    }

    fn of_clients(&self) -> impl Iterator<Item = (&String, &Series)> {
        let all = self.series.iter().filter(|((it, node), _)| node.is_none() && !it.is_call && !it.is_time);
        all.map(|((subject, _), series)| (&subject.name, series))
    }

    pub fn has_seen_requests(&self) -> bool {
        self.of_clients().any(|(_, it)| it.now != it.first)
    }

    /// The outcomes of each type in the whole cluster, and a remark if there were no requests.
    pub fn summary(&self) -> Vec<String> {
        let lines = self.of_clients().map(|(name, it)| {
            format!("{name:?} before: {}; since: {}", it.baselines[0], it.now.since(&it.first))
        });
        let remark = "no requests were seen that show whether the new version works; keep clients running";
        lines.chain((!self.has_seen_requests()).then(|| remark.to_owned())).collect()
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

    fn has_risen(&self, subject: &Subject, code: u32, trend: &Trend, time: Duration) -> bool {
        let Some(after_grace) = &trend.after_grace else { return false };
        let (before, after) = (&self.baselines[0], self.now.since(&trend.start));
        // An error that replaces another one, as a refusal may replace a timeout, is no harm.
        let is_added = after.share_as_bad_as(code) - before.share_as_bad_as(code)
            > (after.share(code) - before.share(code)) / 2.0;
        // A type of call ends if the new version has renamed it, so its last failures prove nothing.
        let has_ended = time >= self.active + GRACE && !subject.is_call;
        let lasts = has_ended || trend.chance(code, &self.now.since(after_grace)) < SIGNIFICANCE;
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
