//! What a sweep has covered, in words: how often that happened which a plugin says must happen now and then, and what was suspicious
//! in runs that are valid.

use std::collections::BTreeMap;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Problem};
use glomers_report::findings;
use glomers_runtime::guest::Claim;
use glomers_simulator::inspection::assertions::{Assertions, Name};
use glomers_simulator::random::Seed;
use glomers_simulator::results::Results;

/// How many sorts of warnings are told.
const MAX_WARNINGS: usize = 5;

/// What was seen in how many runs.
#[derive(Default)]
pub struct Coverage {
    /// How many runs were added.
    pub runs: usize,
    /// In how many runs each assertion was seen to be so.
    seen: BTreeMap<Name, usize>,
    /// In how many runs there was each warning, and that of the lowest seed. That nothing was judged has many reasons, which are
    /// told apart.
    warnings: BTreeMap<(Problem, Option<String>), (usize, u64, String)>,
    /// Why a valid run proves little, if one does: that with the lowest seed.
    pub doubt: Option<(u64, String)>,
}

impl Coverage {
    /// Adds a run.
    pub fn add(&mut self, assertions: &Assertions) {
        self.runs += 1;
        for (name, first) in &assertions.known {
            let count = self.seen.entry(name.clone()).or_default();
            *count += usize::from(first.is_some());
        }
    }

    /// Adds a run in which nothing is wrong: what is suspicious in it.
    pub fn add_fine(&mut self, seed: Seed, results: &Results) {
        let refused = results.doubt.iter().flat_map(|_| &results.errors.findings);
        self.warn(seed, refused.chain(results.doubts()));
        let doubt = results.doubt.clone().map(|doubt| (seed.0, doubt));
        self.doubt = self.doubt.take().into_iter().chain(doubt).min();
    }

    /// Adds what is suspicious in a run.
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

    /// Of what the plugin asserts, what never happened first, then the rest, the rarest first; and after that the warnings.
    pub fn told(&self) -> String {
        self.lines().iter().map(|line| findings::line("  ", line)).collect()
    }

    /// The same, one entry for each assertion or warning.
    pub fn lines(&self) -> Vec<String> {
        let is_wanted = |claim: Claim, count: usize| match claim {
            Claim::Sometimes | Claim::Reachable => true,
            // That it holds is no news; that nothing has put it to the test is.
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
