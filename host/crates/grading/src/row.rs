//! The result of one solution on one challenge: its verdict over all runs, its worst metrics, and the reason
//! for a failure.

use std::sync::Arc;

use glomers_campaign::project_file;
use glomers_campaign::sweep_coverage::Coverage;
use glomers_campaign::targets::Figure;
use glomers_campaign::verdict::{Verdict, is_limitation};
use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::Finding;
use glomers_protocol::HOST;
use glomers_report::{diagnosis, findings};
use glomers_simulator::random::Seed;
use glomers_simulator::results::Results;
use serde::{Deserialize, Serialize};

use super::assignment::Obstacle;
use super::list::Challenge;
use super::run::{Miss, Run};
use super::solution::Solution;
use crate::{Frontend, Invocation};

/// A metric below this multiple of its target may meet the target in another run.
const NEAR_MISS: f64 = 1.05;

/// The grade of a solution on a challenge. From `Pass` on, the variants are ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Grade {
    /// No solution is assigned to the challenge.
    NotStarted,
    /// The solution failed an earlier part, and is not explicitly assigned to this one.
    Skipped,
    /// Valid, and below every target.
    Pass,
    /// Valid, but a metric is not below its target.
    Missed,
    /// Valid, but only because nothing was checked, or most operations were refused.
    Unproven,
    /// A run could not be checked, or could not start.
    Unknown,
    /// A run shows an anomaly.
    Invalid,
    /// The solution could not be built or started.
    NotRun,
}

/// One row of the results table: a solution's result on one challenge.
#[derive(Clone, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Row {
    #[serde(skip)]
    pub(crate) of: &'static Challenge,
    /// The graded solution, or `None` if the challenge is not started.
    #[serde(skip)]
    pub solution: Option<Solution>,
    /// The run that the reason and the replay command are about.
    #[serde(skip)]
    pub(crate) shown: Option<Arc<Run>>,
    /// The test of `shown`, if the row comes from the cache and so has no run.
    #[serde(skip)]
    cached_test: Option<Invocation>,
    /// The challenge's ID.
    pub challenge: &'static str,
    /// The challenge's title.
    pub title: &'static str,
    /// The solution's name, whatever its kind.
    pub plugin: String,
    /// The worst grade among the row's runs.
    pub verdict: Grade,
    /// The worst value of each metric over the runs with the challenge's own flags.
    pub figures: Vec<Metric>,
    /// Why the solution does not pass.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Indented lines that support the reason.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<String>,
    /// The line with a remedy. It is empty if none is known.
    #[serde(skip)]
    pub help: String,
    /// Suspicious behaviour that does not fail the challenge.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    /// The command that reproduces the verdict. Empty if nothing ran.
    pub replay: String,
    /// The total wall-clock time of the row's runs.
    pub wall_seconds: f64,
    /// Whether the row is a cached pass, for which nothing was run this time.
    pub cached: bool,
}

/// The cached form of a passing row.
#[derive(Serialize, Deserialize)]
pub(crate) struct Pass {
    /// The flags and the seed of the run that the row shows.
    test: (String, u64),
    /// Each metric with its text.
    figures: Vec<(Metric, String)>,
    warnings: Vec<String>,
    replay: String,
}

/// A metric with its target.
#[derive(Clone, Serialize, Deserialize)]
pub struct Metric {
    name: String,
    /// The measured value, or `None` if the metric could not be measured.
    pub value: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    below: Option<f64>,
    /// The metric's name, value and target, formatted for display.
    #[serde(skip)]
    pub text: String,
}

impl Metric {
    fn of(figure: Figure, below: Option<f64>, runs: &[Arc<Run>]) -> Metric {
        let worst = runs.iter().map(|run| run.figure(figure)).fold(0.0, f64::max);
        let limit = below.map(|below| format!(" (< {below})")).unwrap_or_default();
        Metric {
            name: figure.name(),
            value: Some(worst).filter(|worst| worst.is_finite()),
            below,
            text: figure.tell(worst) + &limit,
        }
    }
}

impl Grade {
    pub(crate) fn of(results: &Results) -> Grade {
        match Verdict::of(results) {
            Verdict::Expected | Verdict::Valid => Grade::Pass,
            Verdict::Unproven => Grade::Unproven,
            // `Grade::NotRun` is reserved for solutions that cannot be built or started at all.
            Verdict::Unknown | Verdict::NotRun => Grade::Unknown,
            Verdict::Missed => Grade::Missed,
            Verdict::Unexpected | Verdict::Invalid => Grade::Invalid,
        }
    }

    /// Whether the challenge was attempted, which excludes `NotStarted` and `Skipped`.
    pub fn is_graded(self) -> bool {
        self >= Grade::Pass
    }
}

impl Row {
    pub(crate) fn without_run(
        challenge: &'static Challenge,
        solution: Option<&Solution>,
        verdict: Grade,
    ) -> Row {
        Row {
            of: challenge,
            solution: solution.cloned(),
            shown: None,
            cached_test: None,
            challenge: challenge.id,
            title: challenge.title,
            plugin: solution.map(Solution::to_string).unwrap_or_default(),
            verdict,
            figures: Vec::new(),
            reason: None,
            evidence: Vec::new(),
            help: String::new(),
            warnings: Vec::new(),
            replay: String::new(),
            wall_seconds: 0.0,
            cached: false,
        }
    }

    /// Rebuilds a row from a cached pass. `test` can be any test of the solution, because the cached flags
    /// and seed replace its own.
    pub(crate) fn of_pass(
        challenge: &'static Challenge,
        solution: &Solution,
        test: &Invocation,
        pass: Pass,
    ) -> Option<Row> {
        let Pass { test: (flags, seed), figures, warnings, replay } = pass;
        Some(Row {
            cached_test: Some(Invocation {
                spec: flags.parse().ok()?,
                seed: Some(Seed(seed)),
                ..test.clone()
            }),
            figures: figures.into_iter().map(|(metric, text)| Metric { text, ..metric }).collect(),
            warnings,
            replay,
            cached: true,
            ..Row::without_run(challenge, Some(solution), Grade::Pass)
        })
    }

    /// Converts the row to its cached form. Returns `None` unless it passes.
    pub(crate) fn to_pass(&self) -> Option<Pass> {
        let test = self.shown_test().filter(|_| self.verdict == Grade::Pass)?;
        Some(Pass {
            test: (test.spec.to_string(), test.seed?.0),
            figures: self.figures.iter().map(|metric| (metric.clone(), metric.text.clone())).collect(),
            warnings: self.warnings.clone(),
            replay: self.replay.clone(),
        })
    }

    /// The row of a solution that cannot run.
    pub(crate) fn blocked(challenge: &'static Challenge, solution: &Solution, obstacle: &Obstacle) -> Row {
        let text = match obstacle {
            Obstacle::Build(error) => error.text.clone(),
            Obstacle::Foreign(language) => format!(
                "the simulator cannot run {language}. `{HOST} challenges --save` writes these commands to {}, and from then on \
                 they run in real time, without a sandbox",
                project_file::NAME
            ),
        };
        let mut lines = text.lines();
        let (reason, evidence) = (lines.next().map(str::to_owned), indented(lines));
        Row { reason, evidence, ..Row::without_run(challenge, Some(solution), Grade::NotRun) }
    }

    /// Builds a row from the main runs, with their worst verdict and their worst metrics.
    pub(crate) fn of(
        challenge: &'static Challenge,
        solution: &Solution,
        runs: &[Arc<Run>],
        frontend: &dyn Frontend,
    ) -> Row {
        let targets =
            challenge.targets.iter().map(|target| Metric::of(target.figure, Some(target.below), runs));
        let figures =
            targets.chain(challenge.metrics.iter().map(|figure| Metric::of(*figure, None, runs))).collect();
        let verdict_of = |run: &&Arc<Run>| match run.misses.contains_key(challenge.id) {
            true => run.verdict.max(Grade::Missed),
            false => run.verdict,
        };
        // Reverse the runs so that a tie goes to the first, which has the lowest seed.
        let worst = runs.iter().rev().max_by_key(verdict_of).expect("there is a seed");
        let row = Row {
            figures,
            warnings: warnings(runs),
            wall_seconds: wall_seconds(runs),
            ..Row::without_run(challenge, Some(solution), verdict_of(&worst))
        };
        row.showing(worst, frontend)
    }

    /// Adds the failures and warnings of the further runs to the row. Their metrics are not reported.
    pub(crate) fn with_further(mut self, runs: &[Arc<Run>], frontend: &dyn Frontend) -> Row {
        self.wall_seconds += wall_seconds(runs);
        if let Some(failed) = runs.iter().find(|run| run.verdict > Grade::Missed) {
            return Row { verdict: failed.verdict, ..self }.showing(failed, frontend).with_known_start();
        }
        // Most warnings of further runs are omitted, because short and dense runs provoke errors and late
        // replies. A transaction that contradicts itself is always worth reporting.
        let contradiction = |run: &Run| {
            let mut warnings = run.results.warnings.iter();
            warnings
                .find(|warning| matches!(warning.kind, Anomaly::Internal | Anomaly::FutureRead))
                .map(|warning| warning.text.clone())
        };
        for warning in [contradiction, Run::clock_ids, Run::scattered_values, Run::fatal_output] {
            let is_new = self.shown.as_ref().is_none_or(|run| warning(run).is_none());
            if let Some((text, run)) =
                runs.iter().find_map(|run| Some((warning(run)?, run))).filter(|_| is_new)
            {
                self.warnings
                    .push(format!("{text}; replay: {}", frontend.replay_command(&self.test_of(run))));
            }
        }
        if let Some(run) = runs.iter().find(|run| run.misses.contains_key(self.challenge)) {
            let missed = self.of.targets.iter().filter(|target| run.figure(target.figure) >= target.below);
            let missed = missed
                .map(|target| Metric::of(target.figure, Some(target.below), std::slice::from_ref(run)).text);
            let (missed, replay) =
                (missed.collect::<Vec<_>>().join(", "), frontend.replay_command(&self.test_of(run)));
            self.warnings.push(format!("on a busy machine it may miss a target: {missed}; replay: {replay}"));
        }
        self
    }

    /// Makes a failed start invalid, for a solution that has started in another run.
    pub(crate) fn with_known_start(self) -> Row {
        let failed = self.shown.as_ref().filter(|run| run.has_failed_start);
        match failed.and_then(|run| run.results.aborted.as_ref()) {
            Some(aborted) => Row { verdict: Grade::Invalid, reason: Some(aborted.reason()), ..self },
            None => self,
        }
    }

    /// Takes the reason and the replay command from a run that has this row's verdict.
    fn showing(mut self, run: &Arc<Run>, frontend: &dyn Frontend) -> Row {
        let failure = |reason| (Some(reason), run.evidence.clone(), diagnosis::help(&run.results));
        (self.reason, self.evidence, self.help) = match (self.verdict, run.misses.get(self.challenge)) {
            (Grade::Pass, _) => Default::default(),
            (Grade::Missed, Some(Miss { lines, help })) => {
                (lines.first().cloned(), indented(lines.iter().skip(1).map(String::as_str)), help.clone())
            }
            (Grade::Invalid, _) if let Some(aborted) = &run.results.aborted => failure(aborted.reason()),
            _ => failure(run.results.reason()),
        };
        Row { replay: frontend.replay_command(&self.test_of(run)), shown: Some(run.clone()), ..self }
    }

    /// The test arguments of a run, with the challenge's targets if the run's series measures them.
    pub(crate) fn test_of(&self, run: &Run) -> Invocation {
        let mut test = run.test.clone();
        if run.series.has_targets {
            test.targets = self.of.targets.to_vec();
        }
        test
    }

    /// Whether the row misses its targets by no more than the usual variation between runs.
    pub(crate) fn is_near_miss(&self) -> bool {
        let is_near = |metric: &Metric| {
            metric.below.is_none_or(|below| metric.value.is_some_and(|value| value < below * NEAR_MISS))
        };
        self.verdict == Grade::Missed && self.figures.iter().all(is_near)
    }

    /// Adds a warning about `failed`, an earlier attempt at the same challenge.
    pub(crate) fn despite(mut self, warning: &str, failed: &Row) -> Row {
        self.wall_seconds += failed.wall_seconds;
        self.warnings.push(format!("{warning}, so it can fail under Maelstrom; replay: {}", failed.replay));
        self
    }

    /// The test that the replay command runs.
    pub(crate) fn shown_test(&self) -> Option<&Invocation> {
        self.shown.as_ref().map(|run| &run.test).or(self.cached_test.as_ref())
    }

    /// Whether the row comes from a run, fresh or cached. Only then does it have a replay command.
    pub fn has_run(&self) -> bool {
        self.shown_test().is_some()
    }

    /// Why the solution does not pass, with the evidence and the replay command.
    pub fn cause(&self) -> Option<String> {
        self.reason.as_ref().and_then(|_| self.remarks(true, &[]))
    }

    /// The row's explanation, printed below the table. A cause that an `earlier` row shares is not repeated.
    /// `has_rivals` says whether the challenge has other solutions.
    fn remarks(&self, has_rivals: bool, earlier: &[Row]) -> Option<String> {
        let subject = if has_rivals {
            format!("challenge {} ({})", self.challenge, self.plugin)
        } else {
            format!("challenge {}", self.challenge)
        };
        let Some(reason) = &self.reason else {
            return (!self.warnings.is_empty())
                .then(|| format!("{subject} passes, but:\n  {}", self.warnings.join("\n  ")));
        };
        let what = match &self.shown {
            Some(run) if is_limitation(&run.results) => "has no verdict".to_owned(),
            Some(run) => format!("failed{}", run.series.circumstances),
            None => "was not run".to_owned(),
        };
        let twin = earlier.iter().find(|other| self.has_cause_of(other));
        let mut text = match twin {
            // Challenges that share a run have different targets, so the reason is still printed.
            Some(other) if self.verdict == Grade::Missed => findings::line(
                "",
                &format!("{subject} {what}: {reason}; the run is that of {}", other.challenge),
            ),
            Some(other) => format!("{subject} {what} in the same way as {}\n", other.challenge),
            None => {
                let evidence = self.evidence.iter().map(|line| format!("{line}\n"));
                findings::line("", &format!("{subject} {what}: {reason}")) + &evidence.collect::<String>()
            }
        };
        if self.verdict == Grade::Missed {
            text.extend(self.warnings.iter().map(|warning| findings::line("  ", warning)));
        }
        if twin.is_none_or(|other| other.help != self.help) {
            text += &self.help;
        }
        text.extend(self.shown.as_ref().map(|_| format!("  replay: {}", self.replay)));
        let is_offered = |other: &Row| other.solution == self.solution && other.confirmation().is_some();
        let confirmation = self.confirmation().filter(|_| !earlier.iter().any(is_offered));
        text.extend(confirmation.map(|advice| format!("\n  {advice}")));
        Some(text.trim_end().to_owned())
    }

    /// The explanations to print below a table of these rows, each with its row.
    pub fn remarks_of(rows: &[Row]) -> Vec<(&Row, String)> {
        remarks(rows, None)
    }

    fn confirmation(&self) -> Option<&str> {
        self.shown.as_ref()?.confirmation.as_deref()
    }

    /// The text that introduces a shrunk run: the circumstances of the failure and the run's other findings,
    /// without the violation itself.
    fn introduction(&self) -> Option<String> {
        let run = self.shown.as_ref()?;
        let (challenge, circumstances, leads) =
            (self.challenge, run.series.circumstances, findings::leads(&run.results));
        Some(format!(
            "challenge {challenge} failed{circumstances}:\n{leads}  replay in full: {}",
            self.replay
        ))
    }

    /// Whether this row and `other` have the same solution, and failed in the same run or were aborted for
    /// the same reason.
    fn has_cause_of(&self, other: &Row) -> bool {
        let (Some(run), Some(other_run)) = (&self.shown, &other.shown) else { return false };
        let failure = |run: &Run| {
            run.results.aborted.as_ref().map(|aborted| glomers_protocol::without_numbers(&aborted.reason()))
        };
        let has_same_start = self.of.number() == other.of.number()
            && failure(run).is_some()
            && failure(run) == failure(other_run);
        let has_same_run = Arc::ptr_eq(run, other_run) && self.evidence == other.evidence;
        self.solution == other.solution && self.verdict == other.verdict && (has_same_run || has_same_start)
    }

    /// Whether another row has the same challenge.
    pub fn has_rivals(&self, rows: &[Row]) -> bool {
        rows.iter().filter(|row| row.challenge == self.challenge).count() > 1
    }
}

fn wall_seconds(runs: &[Arc<Run>]) -> f64 {
    runs.iter().map(|run| run.wall_seconds).sum()
}

fn indented<'t>(lines: impl Iterator<Item = &'t str>) -> Vec<String> {
    lines.map(|line| findings::line("      ", line).trim_end().to_owned()).collect()
}

/// The warnings of valid runs, except those that are about the run instead of the solution.
fn warnings(runs: &[Arc<Run>]) -> Vec<String> {
    let mut coverage = Coverage::default();
    for results in runs.iter().filter(|run| run.verdict == Grade::Pass).map(|run| &run.results) {
        coverage.runs += 1;
        // Hide the warnings that further series resolve: they test for duplicate IDs, and inject the faults
        // that one run lacks.
        let is_shown = |warning: &&Finding| {
            warning.is_strict || !matches!(warning.kind, Anomaly::NothingJudged | Anomaly::DuplicateId)
        };
        coverage.warn(
            Seed(results.seed),
            results.errors.findings.iter().chain(results.warnings.iter().filter(is_shown)),
        );
    }
    let of_runs = [Run::stall, Run::clock_ids, |run: &Run| run.polling.clone()]
        .map(|warning| runs.iter().find_map(|run| warning(run)));
    coverage.lines().into_iter().chain(of_runs.into_iter().flatten()).collect()
}

/// The explanations to print below the table. A build error that several rows share is printed once. The row
/// at `shrunk` comes last, and only introduces its shrunk run.
pub(super) fn remarks(rows: &[Row], shrunk: Option<usize>) -> Vec<(&Row, String)> {
    let is_repeated = |at: usize| {
        let is_same =
            |other: &Row| (&other.reason, &other.evidence) == (&rows[at].reason, &rows[at].evidence);
        rows[at].verdict == Grade::NotRun && rows[..at].iter().any(is_same)
    };
    (0..rows.len())
        .filter(|at| !is_repeated(*at) && Some(*at) != shrunk)
        .filter_map(|at| Some((&rows[at], rows[at].remarks(rows[at].has_rivals(rows), &rows[..at])?)))
        .chain(shrunk.and_then(|at| Some((&rows[at], rows[at].introduction()?))))
        .collect()
}
