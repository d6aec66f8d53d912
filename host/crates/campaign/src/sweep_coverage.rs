//! Summarizes the runs of a sweep: how often each `sometimes` or `reachable` assertion was satisfied, and
//! which warnings the valid runs had.

use std::collections::BTreeMap;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Problem};
use glomers_report::findings;
use glomers_runtime::guest::Claim;
use glomers_simulator::inspection::assertions::{Assertions, Name};
use glomers_simulator::random::Seed;
use glomers_simulator::results::Results;

/// The maximum number of kinds of warnings to list.
const MAX_WARNINGS: usize = 5;

/// Counts the runs in which each assertion was satisfied and each warning occurred.
#[derive(Default)]
pub struct Coverage {
    /// How many runs were added.
    pub runs: usize,
    /// The number of runs in which each assertion was satisfied.
    seen: BTreeMap<Name, usize>,
    /// For each kind of warning: the number of runs that had it, the lowest of their seeds, and that seed's
    /// warning text. A "nothing was checked" warning can have many causes, so its map key also includes the
    /// text.
    warnings: BTreeMap<(Problem, Option<String>), (usize, u64, String)>,
    /// The lowest seed whose run was valid but is weak evidence of correctness, and the reason.
    pub doubt: Option<(u64, String)>,
}

impl Coverage {
    /// Counts a run and the assertions that it satisfied.
    pub fn add(&mut self, assertions: &Assertions) {
        self.runs += 1;
        for (name, first) in &assertions.known {
            let count = self.seen.entry(name.clone()).or_default();
            *count += usize::from(first.is_some());
        }
    }

    /// Records the warnings of a run that has no violation, and any reason to doubt its verdict.
    pub fn add_fine(&mut self, seed: Seed, results: &Results) {
        let refused = results.doubt.iter().flat_map(|_| &results.errors.findings);
        let is_other = |warning: &&Finding| Some(&warning.text) != results.doubt.as_ref();
        self.warn(seed, refused.chain(results.doubts().filter(is_other)));
        let doubt = results.doubt.clone().map(|doubt| (seed.0, doubt));
        self.doubt = self.doubt.take().into_iter().chain(doubt).min();
    }

    /// Records the warnings of one run. Each kind of warning counts once per run.
    pub fn warn<'f>(&mut self, seed: Seed, warnings: impl IntoIterator<Item = &'f Finding>) {
        let sort = |warning: &Finding| {
            let is_vague = warning.kind == Anomaly::NothingJudged;
            (warning.problem(), is_vague.then(|| warning.text.clone()))
        };
        let mut alike: BTreeMap<_, &Finding> = BTreeMap::new();
        warnings.into_iter().for_each(|warning| _ = alike.entry(sort(warning)).or_insert(warning));
        for (problem, warning) in alike {
            let (count, first, text) = self.warnings.entry(problem).or_insert((0, u64::MAX, String::new()));
            *count += 1;
            if seed.0 < *first {
                (*first, *text) = (seed.0, warning.text.clone());
            }
        }
    }

    /// Formats the summary as indented text. The assertions come first, starting with those satisfied in the
    /// fewest runs, and the warnings follow.
    pub fn told(&self) -> String {
        self.lines().iter().map(|line| findings::line("  ", line)).collect()
    }

    /// Returns the contents of [`Coverage::told`] as one unindented line for each assertion or warning.
    pub fn lines(&self) -> Vec<String> {
        let is_wanted = |claim: Claim, count: usize| match claim {
            Claim::Sometimes | Claim::Reachable => true,
            // An `always` assertion is expected to hold, so list it only if no run evaluated it.
            Claim::Always => count == 0,
            Claim::Unreachable => false,
        };
        let wanted = self.seen.iter().filter(|((claim, _), count)| is_wanted(*claim, **count));
        let mut rarest_first: Vec<_> = wanted.map(|((claim, name), count)| (*count, *claim, name)).collect();
        rarest_first.sort();
        let mut lines = Vec::new();
        for (count, claim, name) in rarest_first {
            let what = match (count, claim) {
                (0, Claim::Always) => "never evaluated".to_owned(),
                (0, _) => "never happened".to_owned(),
                _ => format!("in {count} of {} runs", self.runs),
            };
            lines.push(format!("{what}: {}", glomers_protocol::excerpt(name, usize::MAX)));
        }
        let mut warnings: Vec<_> = self.warnings.values().collect();
        warnings.sort_by_key(|(count, ..)| std::cmp::Reverse(*count));
        for (count, seed, text) in warnings.iter().take(MAX_WARNINGS) {
            let runs = self.runs;
            lines.push(format!("warning in {count} of {runs} runs, such as --seed {seed}: {text}"));
        }
        if warnings.len() > MAX_WARNINGS {
            let others = warnings.len() - MAX_WARNINGS;
            lines.push(format!("… and {others} other warnings"));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_never_happened_comes_first() {
        let known = |seen: &[(Claim, &str, bool)]| {
            let first = |is_seen: bool| is_seen.then(|| ("n1".to_owned(), 5));
            let known =
                seen.iter().map(|(claim, name, is_seen)| ((*claim, (*name).to_owned()), first(*is_seen)));
            Assertions { known: known.collect(), ..Assertions::default() }
        };
        let mut coverage = Coverage::default();
        for steps_down in [true, false, true] {
            coverage.add(&known(&[
                (Claim::Always, "logs match", true),
                (Claim::Always, "offsets have no gap", false),
                (Claim::Sometimes, "a leader steps down", steps_down),
                (Claim::Reachable, "a snapshot is installed", false),
                (Claim::Unreachable, "a vote is taken back", false),
            ]));
        }
        assert_eq!(
            coverage.told(),
            "  never evaluated: offsets have no gap\n  never happened: a snapshot is installed\n  in 2 of \
             3 runs: a leader steps down\n"
        );
    }
}
