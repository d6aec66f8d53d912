//! `host test --seeds N`: prints each kind of failure of a sweep as it occurs, and then a summary.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use anyhow::Result;
use glomers_campaign::counterexample::why_large;
use glomers_campaign::sweep_coverage::Coverage;
use glomers_campaign::targets::{self, Target};
use glomers_campaign::verdict::{RunResult, Verdict};
use glomers_campaign::{Campaign, Event, FIRST_SEED, FailedSeed, Plan, SweepOptions};
use glomers_checker::checker::Valid;
use glomers_report::verdict::last_words;
use glomers_report::{abort, diagnosis, findings};
use glomers_simulator::Test;
use glomers_toolchains::from_here;

use super::{Arguments, output, shrinking};
use crate::cli::code_coverage::CodeCoverage;
use crate::cli::junit::{self, Case, Report};
use crate::cli::limit::Limit;
use crate::cli::status::{self, INTERRUPTED};
use crate::cli::terminal::{Progress, mark_answer, note, print_line};

/// The maximum number of failing seeds to list. The rest are only counted.
const MAX_LISTED_SEEDS: usize = 10;

/// The data collected from all runs for the final summary.
#[derive(Default)]
struct Collected {
    coverage: Coverage,
    /// The JUnit test case of each failing seed.
    cases: BTreeMap<u64, Case>,
    /// The worst verdict of the failures that have been printed.
    worst: Option<Verdict>,
}

/// Runs `seeds` consecutive seeds. Prints each kind of failure when it first occurs, and then a summary.
pub(super) fn run(
    arguments: &Arguments,
    plan: &Plan,
    seeds: u64,
    code: Option<&CodeCoverage>,
    report: Report,
) -> Result<ExitCode> {
    let (trial, first) = (&plan.trial, arguments.seed.map_or(FIRST_SEED, |seed| seed.0));
    let began = Instant::now();
    let progress = Progress::new(arguments.quiet, "running the seeds");
    let collected = Mutex::new(Collected::default());
    let collect = || collected.lock().unwrap_or_else(PoisonError::into_inner);
    let listener = |event: Event<'_>| {
        match event {
            Event::RunFinished(test, outcome) => {
                code.iter().for_each(|code| code.measure(test, outcome));
                let coverage = &mut collect().coverage;
                coverage.add(&outcome.run.assertions);
                let done = coverage.runs as u64;
                let left = began.elapsed().as_secs_f64() * seeds.saturating_sub(done) as f64 / done as f64;
                progress.set_position(done, seeds);
                progress.set_message(format_args!("{done} of {seeds} seeds, {left:.0} s to go"));
            }
            Event::SeedValid(seed, results) => collect().coverage.add_fine(seed, results),
            Event::SeedFailed { test, run, is_new } => {
                let case = || Case::of_seed(&plan.criteria, test, run, &arguments.replay(test.seed));
                let case = arguments.junit.is_some().then(|| (test.seed.0, case()));
                collect().cases.extend(case);
                if is_new {
                    let text = describe(plan, test, run);
                    let results = &run.outcome.results;
                    let help =
                        diagnosis::help(results) + &targets::help(&plan.criteria.targets, test, &run.outcome);
                    let worst = &mut collect().worst;
                    if Some(run.verdict) >= *worst {
                        *worst = Some(run.verdict);
                        mark_answer(&text, &format!("{help}  replay: {}", arguments.replay(test.seed)));
                    }
                    // Shrinking prints the remedy too.
                    let is_brief = arguments.quiet || output::can_shrink(&run.outcome);
                    print_line(if is_brief { text } else { text + &help }.trim_end())?;
                    let advice = glomers_campaign::confirmation::advice(plan, &run.outcome);
                    if let Some(advice) = advice.filter(|_| run.verdict == Verdict::Invalid) {
                        print_line(&format!("  {advice}"))?;
                    }
                }
            }
            Event::NotStored(seed, error) => {
                note(format_args!("cannot save the files of seed {seed}: {error:#}"));
            }
            _ => {}
        }
        Ok(())
    };
    let options =
        SweepOptions { first, count: seeds, stops_at_first: false, replay: &|seed| arguments.replay(seed) };
    let limit = Limit::until_interrupt()?;
    let sweep = Campaign::new(plan).reporting_to(&listener).interrupted_by(limit.interrupt()).sweep(&options);
    drop(progress);
    let (sweep, wall) = (sweep?, began.elapsed().as_secs_f64());
    let failures = &sweep.failures;
    let Collected { coverage, cases, .. } = collected.into_inner().unwrap_or_else(PoisonError::into_inner);
    let is_inconclusive = coverage.runs > 0 && !sweep.is_conclusive && failures.is_empty();
    let mut cases: Vec<Case> = cases.into_values().collect();
    let problem = match (limit.is_interrupted(), is_inconclusive) {
        (true, _) => {
            Some(junit::Problem::error("interrupted", format!("interrupted after {} runs", coverage.runs)))
        }
        (false, true) => Some(junit::Problem::error("unknown", "every run was inconclusive".to_owned())),
        (false, false) => None,
    };
    if problem.is_some() || failures.len() < coverage.runs {
        let others = if failures.is_empty() { "" } else { "other " };
        let name =
            format!("{} {others}seeds {first} to {}", trial.test.workload, first.wrapping_add(seeds - 1));
        cases.push(Case { name, seconds: wall, problem });
    }
    report.hiding(&plan.spec.env).finish(&cases, &|| arguments.inputs())?;
    if !arguments.quiet {
        let fine = match (is_inconclusive, &trial.swarm) {
            (true, _) => "every run was inconclusive",
            (false, Some(_)) => "no violations found",
            (false, None) => "all valid",
        };
        let text = summary(seeds, coverage.runs as u64, first, failures, wall, fine)
            + "\n"
            + &kinds(arguments, failures);
        let text = text + &coverage.told() + &crate::cli::tested::line();
        print_line(text.trim_end())?;
    }
    let verdict = sweep.verdict();
    if limit.is_interrupted() && verdict < Verdict::NotRun {
        return Ok(ExitCode::from(INTERRUPTED));
    }
    if limit.is_interrupted() || verdict == Verdict::NotRun {
        return Ok(status::of_verdict(verdict));
    }
    if verdict == Verdict::Missed {
        let missed = || failures.iter().flat_map(|failure| &failure.missed);
        let is_missed = |target: &Target| missed().any(|missed| missed.figure == target.figure);
        let missed: Vec<_> = targets::in_force(&plan.criteria.targets).copied().filter(is_missed).collect();
        print_line(&output::missed_targets_line(&missed))?;
        return Ok(status::of_verdict(verdict));
    }
    if let Some(failure) = sweep.clearest().filter(|_| !arguments.no_shrink && !arguments.quiet) {
        match failure.problem.as_ref().and_then(why_large) {
            Some(reason) => print_line(&format!("\n{reason}"))?,
            None => {
                print_line(&format!("\nshrinking seed {}:", failure.seed))?;
                shrinking::shrink_seed(plan, failure.seed)?;
            }
        }
        print_line(&format!("\n{} of {} failed", failures.len(), findings::counted(coverage.runs, "seed")))?;
    }
    let doubt = coverage.doubt.as_ref().filter(|_| verdict == Verdict::Unproven || is_inconclusive);
    let valid = match verdict {
        _ if doubt.is_some() => Valid::True,
        Verdict::Unknown => Valid::Unknown,
        _ => Valid::from(verdict <= Verdict::Unproven),
    };
    arguments.hint_at_workload(verdict);
    print_line(&last_words(valid, doubt.map(|(_, doubt)| &**doubt)))?;
    Ok(status::of_verdict(verdict))
}

/// Why a seed failed, with the evidence.
fn describe(plan: &Plan, test: &Test, RunResult { outcome, verdict }: &RunResult) -> String {
    let (seed, results, history) = (test.seed, &outcome.results, &outcome.run.history);
    match (&results.aborted, verdict) {
        (Some(aborted), _) => {
            format!("seed {seed}: {}\n{}", abort::headline(aborted), abort::details(aborted))
        }
        (None, Verdict::Missed) => output::indented(
            &format!("seed {seed}: "),
            &targets::explain(&plan.criteria.targets, test, outcome),
        ),
        (None, _) => findings::reason(&format!("seed {seed}: {}: ", verdict.word()), results, history),
    }
}

fn summary(
    seeds: u64,
    done: u64,
    first: u64,
    failures: &[FailedSeed],
    wall_seconds: f64,
    fine: &str,
) -> String {
    let last = first.wrapping_add(seeds - 1);
    let per_second = done as f64 / wall_seconds;
    let cut = if done < seeds { format!(" (interrupted after {done})") } else { String::new() };
    let begin = format!("seeds {first} to {last}{cut}: {wall_seconds:.1} s, {per_second:.1} runs/s");
    if failures.is_empty() {
        return format!("{begin}, {fine}");
    }
    let what = if failures.iter().all(|failure| failure.verdict != Verdict::Missed) {
        "not valid"
    } else {
        "failed"
    };
    format!("{begin}, {} of {done} {what}: {}", failures.len(), named(failures.iter()))
}

/// Lists the kinds of failure, most frequent first, each with a replay command and the directory of a stored
/// run.
fn kinds(arguments: &Arguments, failures: &[FailedSeed]) -> String {
    let mut kinds: BTreeMap<&str, Vec<&FailedSeed>> = BTreeMap::new();
    for failure in failures {
        kinds.entry(&failure.kind).or_default().push(failure);
    }
    let mut kinds: Vec<_> = kinds.into_iter().collect();
    kinds.sort_by_key(|(_, failures)| std::cmp::Reverse(failures.len()));
    let describe_kind = |(kind, failures): (&str, Vec<&FailedSeed>)| {
        let mut text = format!("  {kind}: {}\n", named(failures.iter().copied()));
        let shown = failures.iter().find(|failure| failure.folder.is_some()).unwrap_or(&failures[0]);
        text += &format!("    replay: {}\n", arguments.replay(shown.seed));
        if let Some(folder) = &shown.folder {
            text += &format!("    files: {}\n", from_here(folder));
        }
        text
    };
    kinds.into_iter().map(describe_kind).collect()
}

/// Formats a list of failing seeds, such as "seeds 3, 7", and abbreviates a long one.
fn named<'f>(failures: impl ExactSizeIterator<Item = &'f FailedSeed>) -> String {
    let noun = if failures.len() == 1 { "seed" } else { "seeds" };
    let others = failures.len().saturating_sub(MAX_LISTED_SEEDS);
    let named: Vec<String> =
        failures.take(MAX_LISTED_SEEDS).map(|failure| failure.seed.to_string()).collect();
    match others {
        0 => format!("{noun} {}", named.join(", ")),
        _ => format!("{noun} {} and {others} more", named.join(", ")),
    }
}
