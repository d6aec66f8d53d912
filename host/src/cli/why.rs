//! `host why`: finds the faults or the order of events that a run's failure needs, and the events after which
//! it became likely.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use glomers_campaign::counterexample::why_large;
use glomers_campaign::debug::track::Track;
use glomers_campaign::debug::{causes, telling};
use glomers_campaign::trial::rerun::RecordedRun;
use glomers_campaign::trial::spec::shell::quoted;
use glomers_campaign::trial::{Outcome, Trial};
use glomers_checker::checker::Problem;
use glomers_checker::checker::verdict::seconds;
use glomers_protocol::{HOST, excerpt};
use glomers_report::recording::Recording;
use glomers_report::why::{Causes, Jump, Why};
use glomers_report::{findings, page};
use glomers_search::why::{Prospects, faults_of};
use glomers_simulator::Test;
use glomers_simulator::schedule::Entry;
use glomers_toolchains::from_here;

use super::host_test::replay::replay;
use super::host_test::scenarios::{Ready, Stored};
use super::limit::Limit;
use super::status::{self, INTERNAL_ERROR};
use super::terminal::{Progress, mark_answer, note, print_line, with_spinner};
use super::units::duration;

/// The width of the probability curve, in terminal columns.
const WIDTH: usize = 72;

/// The maximum number of node events printed for one jump in the failure probability.
const MAX_EVENTS: usize = 5;

/// The maximum number of jumps in the failure probability to print.
const MAX_JUMPS: usize = 5;

/// A failure is reported as likely once this fraction of continuations hit it.
const LIKELY: f64 = 0.9;

/// Find the faults and events that caused a failure.
///
/// The command first replays the run with fewer faults, to find the faults that the failure needs. It shows
/// how the last necessary fault changed the run. If the failure needs no fault, the command looks for two
/// events whose order matters.
///
/// The command then replays the run up to a chosen time, and continues from there with other seeds. The share
/// of these continuations that show the same anomaly estimates the probability of failure at that time. The
/// command samples many times, most densely where the probability changes. It prints the events at which the
/// probability jumps, and the state that those events changed. It also adds a graph of the probability to the
/// report. Ctrl-C stops the search and prints the results so far.
///
/// Exit status: 0 done, 254 bad arguments, 255 error.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    stored: Stored,

    /// Maximum number of continuations to run.
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    branches: u32,

    /// Time limit for the search.
    ///
    /// Takes a duration such as `30s` or `10m`. The search for necessary faults gets at most half of this
    /// time. A search that finishes within the limit gives the same result every time.
    #[arg(long, value_name = "TIME", default_value = "120s", value_parser = duration)]
    budget: Duration,

    /// Where to store the run, unless it is already stored.
    #[arg(long, value_name = "DIR", default_value = "store")]
    store: PathBuf,
}

pub(super) fn run(arguments: &Arguments) -> ExitCode {
    match explain(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => status::failed(INTERNAL_ERROR, &error),
    }
}

fn explain(arguments: &Arguments) -> Result<()> {
    let ready = arguments.stored.open(&arguments.store)?;
    let (trial, path) = (&ready.plan.trial, ready.scenario.path.display());
    ensure!(
        trial.subject.is_deterministic(),
        "{path}: a run of native processes cannot be forked, because it is not deterministic; use \
         --plugin or --program"
    );
    let replay = || trial.run_recorded(&trial.test, Some(&ready.scenario.path), &mut |_| {});
    let RecordedRun { test, outcome, side_effect, difference, .. } =
        with_spinner("replaying the run", replay);
    let is_stored_run = difference.is_none();
    let omitted = side_effect.map(|why| format!("this run is explained without node states: {why}"));
    for warning in difference.into_iter().chain(omitted) {
        note(format_args!("warning: {warning}"));
    }
    let problem = ready.problem(&outcome).ok_or_else(|| ready.lacks_failure("explain"))?;
    let finding = outcome.results.violations.iter().find(|finding| finding.problem() == problem);
    let violation = finding.map_or_else(
        || problem.to_string(),
        |finding| findings::violation("", finding, Some(&outcome.run.history)),
    );
    print_line(&format!("{}\n{}", violation.trim_end(), super::tested::line()))?;

    let (limit, began) = (Limit::new(arguments.budget)?, Instant::now());
    let is_over = || limit.is_over() || began.elapsed() > arguments.budget / 2;
    let find = || causes::find(trial, &ready.plan.keeping, (&test, &outcome), &problem, &is_over);
    let explanation = with_spinner("replaying the run without its faults", find)?;
    print_line("")?;
    explanation.lines.iter().try_for_each(|line| print_line(&excerpt(line, usize::MAX)))?;
    // One necessary fault is the whole answer, so the report has the details of the probability.
    let is_brief = explanation.causes.necessary_faults.len() == 1 && explanation.causes.undecided_faults == 0;
    print_line("\nthe probability of this anomaly over time:")?;
    if !is_brief {
        print_faults(trial, &outcome)?;
    }

    let is_small = ready.scenario.header.expect.is_some() || why_large(&problem).is_some();
    let began = Instant::now();
    let why = search(arguments, trial, &outcome, problem, limit);
    let ended = if why.complete {
        ""
    } else {
        "; stopped early: raise --branches and --budget for a more precise result"
    };
    print_line(&format!(
        "  {} continuations in {:.1} s: each replays a prefix of the run, then uses a new seed until {}{ended}\n",
        why.futures,
        began.elapsed().as_secs_f64(),
        seconds(why.until_ns)
    ))?;
    curve(&why).iter().try_for_each(print_line)?;

    let folder = store_results(arguments, &ready, &test, &why, &explanation.causes, is_stored_run)?;
    let run = quoted(&arguments.stored.run.to_string_lossy());
    let command = format!("{HOST} why {run}");
    let about = ready.plan.keeping.about(&test, test.seed, command, &outcome.run);
    let track = Track::of(&test, about, outcome.run, &outcome.results)?;
    let verdict = verdict(&why, &run, is_small).join("\n");
    let jumps: Vec<_> = highest(&why.jumps).into_iter().map(|jump| describe_jump(&track, jump)).collect();
    let report = format!("  report: {}", from_here(&folder.join(page::NAME)));
    let headlines: String =
        jumps.iter().flat_map(|lines| lines.iter().take(2)).map(|line| findings::line("", line)).collect();
    mark_answer(&format!("{}{verdict}\n{headlines}", explanation.summary()), &report);
    print_line(&verdict)?;
    for lines in jumps {
        let lines = if is_brief { lines[..1].to_vec() } else { [vec![String::new()], lines].concat() };
        lines.iter().try_for_each(|line| print_line(&excerpt(line, usize::MAX)))?;
    }
    page::write(&Recording::read(&folder)?, &folder)
        .with_context(|| format!("cannot write the report into {}", folder.display()))?;
    print_line(&format!("\n{report}"))
}

/// Prints the faults that continuations inject, if they come from the schedule instead of the run's flags.
fn print_faults(trial: &Trial, outcome: &Outcome) -> Result<()> {
    let faults: Vec<Entry> =
        outcome.run.decided.iter().filter(|entry| matches!(entry, Entry::Fault(_))).cloned().collect();
    match faults_of(&trial.test, &faults) {
        None => Ok(()),
        Some(faults) => print_line(&format!(
            "  the run's flags name no faults, so continuations inject those of its schedule at a \
             similar rate: {faults}"
        )),
    }
}

fn search(arguments: &Arguments, trial: &Trial, outcome: &Outcome, problem: Problem, limit: Limit) -> Why {
    let progress = Progress::new(false, "running continuations");
    let mut prospects = Prospects::new(trial, outcome, problem);
    prospects.explore(arguments.branches as usize, &|| limit.is_over(), &|futures| {
        progress.set_position(futures as u64, arguments.branches.into())
    });
    prospects.told(&outcome.run)
}

/// Stores the causes and the curve, and returns their directory. That is the original run's if the replay matched
/// it, and otherwise a new one.
fn store_results(
    arguments: &Arguments,
    ready: &Ready,
    test: &Test,
    why: &Why,
    causes: &Causes,
    is_stored_run: bool,
) -> Result<PathBuf> {
    let Ready { scenario, plan, .. } = ready;
    let trial = &plan.trial;
    let names = scenario.header.plugin.as_ref().zip(trial.subject.name());
    let is_same = names.is_some_and(|(made_with, runs)| made_with.hash == runs.hash);
    let folder = match arguments.stored.run.is_dir() && is_same && is_stored_run {
        true => dunce::canonicalize(&arguments.stored.run)?,
        false => {
            let outcome = trial.run_as(test, &mut |_| {});
            let mut keeping = plan.keeping.clone();
            keeping.has_report = false;
            keeping.keep(test, test.seed, replay(&scenario.path), outcome)?.folder
        }
    };
    causes.write_with(why, &folder)?;
    Ok(folder)
}

// The functions below format the result for the terminal.

fn percent(share: f64) -> String {
    format!("{:.0}%", share * 100.0)
}

/// Renders the probability curve as a sparkline with a time axis.
fn curve(why: &Why) -> [String; 2] {
    const BLOCKS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let block = |column: usize| {
        let time_ns = why.shown_ns * (column as u64 + 1) / WIDTH as u64;
        let known = why.points.iter().take_while(|point| point.time_ns <= time_ns).last();
        BLOCKS[(known.map_or(0.0, |point| point.share) * 8.0).round() as usize]
    };
    let end = seconds(why.shown_ns);
    [
        format!("  {}", (0..WIDTH).map(block).collect::<String>()),
        format!("  0 s{end:>width$}\n", width = WIDTH - 3),
    ]
}

/// Summarizes how the failure probability changed over the run.
fn verdict(why: &Why, run: &str, is_small: bool) -> Vec<String> {
    let (Some(first), Some(last)) = (why.points.first(), why.points.last()) else {
        return vec!["the time limit expired before any continuation finished".to_owned()];
    };
    if first.share >= LIKELY {
        let mut lines = vec![format!(
            "likely from the start: {} of {} runs with other seeds hit this anomaly",
            first.wrong, first.futures
        )];
        if !is_small {
            lines.push(format!("next: run `{HOST} shrink {run}`, then `{HOST} why` on the shrunk run"));
        }
        return lines;
    }
    let open = why.points.iter().rposition(|point| point.share < LIKELY);
    let bound = open.and_then(|open| why.points.get(open + 1));
    let beginning = format!("{} of continuations from the start hit this anomaly", percent(first.share));
    let bound = bound.map(|bound| {
        format!("from {}, at least {} of continuations hit it", seconds(bound.time_ns), percent(LIKELY))
    });
    if !why.jumps.is_empty() {
        return vec![bound.map_or(beginning.clone(), |bound| format!("{beginning}; {bound}"))];
    }
    let (share, time) = (percent(last.share), seconds(last.time_ns));
    let so_far = format!("the probability is {share} at {time}");
    let why_none = match (why.complete, bound) {
        (false, bound) => format!("no decisive event was found yet: {}", bound.unwrap_or(so_far)),
        (true, Some(bound)) => {
            format!("no single event was decisive: the anomaly became gradually more likely; {bound}")
        }
        (true, None) => {
            let how = match (share == percent(first.share), last.share < first.share) {
                (true, _) => "stayed equally likely",
                (false, true) => "became gradually less likely",
                (false, false) => "became gradually more likely",
            };
            format!("no single event was decisive: the anomaly {how}; {so_far}")
        }
    };
    vec![beginning, why_none]
}

/// The largest jumps in the failure probability, in chronological order.
fn highest(jumps: &[Jump]) -> Vec<&Jump> {
    let height = |jump: &&Jump| (jump.shares[1] - jump.shares[0]).abs();
    let mut highest: Vec<&Jump> = jumps.iter().collect();
    highest.sort_by(|one, other| height(other).total_cmp(&height(one)));
    highest.truncate(MAX_JUMPS);
    highest.sort_by_key(|jump| jump.time_ns);
    highest
}

/// Describes a jump in the failure probability, and the events around it.
fn describe_jump(track: &Track, jump: &Jump) -> Vec<String> {
    let [before, after] = jump.shares.map(percent);
    let events = jump.turns[0]..jump.turns[1];
    let mut lines =
        vec![format!("{}: the probability changes from {before} to {after}", seconds(jump.time_ns))];
    let clock = |time_ns: u64| track.recording.about.load_began_ns + time_ns;
    // Keep the interval non-empty, since both times are 0 for a jump at the start.
    let from_ns = clock(jump.after_ns).min(clock(jump.time_ns).saturating_sub(1));
    let interval = [from_ns, clock(jump.time_ns)];
    lines.extend(telling::around(track, interval));
    lines.extend(telling::under_way(track, interval));
    // Prefer the last events that changed a node's state, because they are nearest to the jump.
    let changing = events.clone().rev().filter(|event| track.turns()[*event].change.is_some());
    let mut shown: Vec<_> = changing.take(MAX_EVENTS).collect();
    shown.reverse();
    if shown.is_empty() || events.len() <= MAX_EVENTS {
        shown = events.clone().rev().take(MAX_EVENTS).rev().collect();
    }
    lines.extend(shown.iter().flat_map(|event| telling::happened(track, *event)));
    if events.len() > shown.len() {
        lines.push(format!(
            "  and {} more events since {}",
            events.len() - shown.len(),
            seconds(jump.after_ns)
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use glomers_report::why::Point;

    use super::*;

    /// The summary of a curve with these failure probabilities, one second apart.
    fn summary_of(shares: &[f64], complete: bool, jumps: Vec<Jump>) -> String {
        let point = |(nth, share): (u64, &f64)| Point {
            time_ns: nth * 1_000_000_000,
            futures: 100,
            wrong: (share * 100.0) as usize,
            share: *share,
            between: [*share, *share],
        };
        let points = (0..).zip(shares).map(point).collect();
        let problem = "not-linearizable".to_owned();
        let why = Why { problem, shown_ns: 9, until_ns: 9, futures: 9, complete, points, jumps };
        verdict(&why, "run", true).join("\n")
    }

    #[test]
    fn a_moment_is_named_as_decisive_or_not_but_never_both() {
        let jump = Jump { time_ns: 1_000_000_000, after_ns: 0, shares: [0.2, 0.99], turns: [0, 1] };
        let beginning = "20% of continuations from the start hit this anomaly";
        for (shares, complete, jumps, expected) in [
            (&[0.2, 0.99][..], true, vec![jump], "; from 1.000 s, at least 90% of continuations hit it"),
            (
                &[0.2, 0.6, 0.99],
                true,
                vec![],
                "\nno single event was decisive: the anomaly became gradually more likely; from 2.000 s, at least 90% of continuations hit it",
            ),
            (
                &[0.2, 0.99],
                false,
                vec![],
                "\nno decisive event was found yet: from 1.000 s, at least 90% of continuations hit it",
            ),
            (
                &[0.2, 0.6],
                false,
                vec![],
                "\nno decisive event was found yet: the probability is 60% at 1.000 s",
            ),
            (
                &[0.2, 0.2],
                true,
                vec![],
                "\nno single event was decisive: the anomaly stayed equally likely; the probability is 20% at 1.000 s",
            ),
        ] {
            assert_eq!(summary_of(shares, complete, jumps), format!("{beginning}{expected}"));
        }
    }
}
