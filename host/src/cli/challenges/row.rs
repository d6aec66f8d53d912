//! What came of a challenge: its verdict over all seeds, the worst figures, and what there is to say of it.

use comfy_table::{Attribute, Cell, CellAlignment, Color, Table, presets};
use serde::Serialize;

use super::list::{Challenge, Target};
use crate::bench::random::Seed;
use crate::bench::results::Results;
use crate::checker::verdict::Finding;
use crate::checker::{Anomaly, Valid};
use crate::cli::host_test;
use crate::cli::host_test::coverage::Coverage;
use crate::cli::junit::{self, Case};
use crate::protocol::HOST;
use crate::report::findings;

/// The verdict on a challenge, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Verdict {
    Pass,
    /// Valid, but a figure is not below its target.
    Missed,
    /// Valid, but only because nothing was judged, or most operations were refused.
    Unproven,
    Unknown,
    Invalid,
}

/// What came out of one challenge.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Row {
    challenge: &'static str,
    title: &'static str,
    /// The plugin with its settings.
    plugin: String,
    /// The worst over all seeds.
    verdict: Verdict,
    /// The worst over all seeds.
    figures: Vec<Reached>,
    /// Why it does not pass, and with which seed.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// What is suspicious, although it passes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    /// The command that shows it.
    replay: String,
    pub wall_seconds: f64,
}

/// A figure with its target.
#[derive(Serialize)]
struct Reached {
    name: String,
    /// None if it was not measured.
    value: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    below: Option<f64>,
    #[serde(skip)]
    told: String,
}

impl Reached {
    fn of(target: &Target, results: &[Results]) -> Reached {
        let worst = results.iter().map(|results| target.figure.of(results)).fold(0.0, f64::max);
        let limit = target.below.map(|below| format!(" (< {below})")).unwrap_or_default();
        Reached {
            name: target.figure.name(),
            value: Some(worst).filter(|worst| worst.is_finite()),
            below: target.below,
            told: target.figure.tell(worst) + &limit,
        }
    }

    fn is_missed(&self) -> bool {
        self.below.is_some_and(|below| self.value.is_none_or(|value| value >= below))
    }
}

impl Verdict {
    fn of(results: &Results) -> Verdict {
        match (results.valid, &results.doubt) {
            (Valid::True, None) => Verdict::Pass,
            (Valid::True, Some(_)) => Verdict::Unproven,
            (Valid::Unknown, _) => Verdict::Unknown,
            (Valid::False, _) => Verdict::Invalid,
        }
    }

    fn word(self) -> (&'static str, Color) {
        match self {
            Verdict::Pass => ("pass", Color::Green),
            Verdict::Missed => ("missed", Color::Red),
            Verdict::Unproven => ("unproven", Color::Yellow),
            Verdict::Unknown => ("unknown", Color::Yellow),
            Verdict::Invalid => ("INVALID", Color::Red),
        }
    }
}

impl Row {
    /// Judges the runs of a challenge; `test` is the test that they ran.
    pub fn of(
        challenge: &'static Challenge,
        plugin: String,
        runs: &[Results],
        test: &host_test::Arguments,
    ) -> Row {
        let figures: Vec<_> = challenge.targets.iter().map(|target| Reached::of(target, runs)).collect();
        // Of equals the first, which has the lowest seed.
        let offender = runs.iter().rev().max_by_key(|results| Verdict::of(results)).expect("there is a seed");
        let missed = challenge.targets.iter().zip(&figures).find(|(_, reached)| reached.is_missed());
        let (verdict, shown, reason) = match (Verdict::of(offender), missed) {
            (Verdict::Pass, None) => (Verdict::Pass, offender, None),
            (Verdict::Pass, Some((Target { figure, .. }, _))) => {
                let furthest = runs.iter().max_by(|a, b| figure.of(a).total_cmp(&figure.of(b)));
                (Verdict::Missed, furthest.unwrap_or(offender), Some("a target was missed".to_owned()))
            }
            (verdict, _) => (verdict, offender, Some(reason(offender))),
        };
        Row {
            challenge: challenge.id,
            title: challenge.title,
            plugin,
            verdict,
            figures,
            reason,
            warnings: warnings(runs),
            replay: format!(
                "{HOST} test {} --seed {}{}",
                test.replay_flags(),
                shown.seed,
                test.replay_arguments()
            ),
            wall_seconds: 0.0,
        }
    }

    pub fn has_passed(&self) -> bool {
        self.verdict == Verdict::Pass
    }

    /// The same with what became of it on a busy machine: the verdict counts there too, the figures are told.
    pub fn and_when_busy(mut self, busy: Row) -> Row {
        match busy.verdict {
            Verdict::Pass => self,
            Verdict::Missed => {
                let missed = busy.figures.iter().filter(|figure| figure.is_missed());
                let missed: Vec<_> = missed.map(|figure| figure.told.as_str()).collect();
                self.warnings.push(format!(
                    "on a busy machine it may miss a target: {}; replay: {}",
                    missed.join(", "),
                    busy.replay
                ));
                self
            }
            _ => Row { figures: self.figures, ..busy },
        }
    }

    /// Adds a warning about `failed`, the same challenge with latency.
    pub fn despite_slow_polls(mut self, failed: &Row) -> Row {
        self.warnings.push(format!(
            "with 1 ms of latency, polls time out and messages are never read; replay: {}",
            failed.replay
        ));
        self
    }

    /// The row as a JUnit test case.
    pub fn case(&self) -> Case {
        let figures: Vec<_> = self.figures.iter().map(|figure| format!("{}\n", figure.told)).collect();
        let problem = self.reason.as_ref().map(|reason| junit::Problem {
            is_failure: matches!(self.verdict, Verdict::Invalid | Verdict::Missed),
            kind: self.verdict.word().0.to_lowercase(),
            message: reason.clone(),
            details: format!("{}replay: {}", figures.concat(), self.replay),
        });
        Case { name: format!("{} {}", self.challenge, self.title), seconds: self.wall_seconds, problem }
    }

    /// What there is to say below the table.
    pub fn remarks(&self) -> Option<String> {
        let Row { challenge, reason, warnings, replay, .. } = self;
        match reason {
            Some(reason) => {
                let lines = format!("challenge {challenge} failed: {reason}");
                let lines: String = lines.lines().map(|line| findings::line("", line)).collect();
                Some(format!("{lines}  replay: {replay}"))
            }
            None if warnings.is_empty() => None,
            None => Some(format!("challenge {challenge} passes, but:\n  {}", warnings.join("\n  "))),
        }
    }
}

/// Why a run does not pass.
fn reason(results: &Results) -> String {
    let details = results.aborted.iter().flat_map(|aborted| &aborted.details);
    let details: String = details.map(|line| format!("\n      {line}")).collect();
    format!("{} (--seed {}){details}", results.reason(), results.seed)
}

/// What nodes of valid runs did that no correct one does, or what a client did not understand. `host test` tells more.
fn warnings(runs: &[Results]) -> Vec<String> {
    let mut coverage = Coverage::default();
    for results in runs.iter().filter(|results| results.valid == Valid::True) {
        coverage.runs += 1;
        let is_grave = |warning: &&Finding| warning.is_strict || warning.kind == Anomaly::UnhandledException;
        let warnings = results.warnings.iter().filter(is_grave);
        coverage.warn(Seed(results.seed), results.errors.findings.iter().chain(warnings));
    }
    coverage.lines()
}

pub(super) fn table(rows: &[Row]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header(["", "challenge", "plugin", "verdict", "metrics (targets)", "wall"]);
    for row in rows {
        let (verdict, color) = row.verdict.word();
        let figures: Vec<_> = row.figures.iter().map(|figure| figure.told.as_str()).collect();
        table.add_row([
            Cell::new(row.challenge),
            Cell::new(row.title),
            Cell::new(&row.plugin),
            Cell::new(verdict).fg(color).add_attribute(Attribute::Bold),
            Cell::new(figures.join(", ")),
            Cell::new(format!("{:.2} s", row.wall_seconds)).set_alignment(CellAlignment::Right),
        ]);
    }
    table
}
