//! The output of `host test`: progress, the verdict, the paths of stored files, and requested logs and
//! traces.

use std::io::Write;
use std::path::Path;

use anyhow::Result;
use glomers_campaign::counterexample::{what_is_wrong, why_large};
use glomers_campaign::swap_traffic::SwapTraffic;
use glomers_campaign::targets::{self, Target};
use glomers_campaign::trial::{Kept, Outcome};
use glomers_campaign::verdict::{RunResult, Verdict};
use glomers_campaign::{Campaign, Goal, Plan, confirmation, polling};
use glomers_checker::checker::Valid;
use glomers_grading::FailedRun;
use glomers_protocol::printable;
use glomers_report::findings::{self, counted};
use glomers_report::recording::Recording;
use glomers_report::targets::results_json;
use glomers_report::trace::{self, Shown};
use glomers_report::{abort, diagnosis, verdict};
use glomers_simulator::{Progress, Test, log};
use glomers_toolchains::from_here;
use serde_json::json;

use super::Arguments;
use super::replay::{next_step, report_step};
use crate::cli::terminal::{
    self, Stream, mark_answer, note, note_details, print_line, print_next_steps, print_verbatim,
    set_next_step, with_spinner,
};
use crate::cli::{report, tested};

/// Prints a run's verdict, and then collects its states and stores it. `scenario` is the file that it replays, if any.
pub(in crate::cli) fn store_and_print(
    arguments: &Arguments,
    plan: &Plan,
    test: &Test,
    replay: &str,
    RunResult { mut outcome, verdict }: RunResult,
    scenario: Option<&Path>,
) -> Result<()> {
    let Plan { trial, criteria, keeping, .. } = plan;
    let (valid, aborted) = (outcome.results.valid, outcome.results.aborted.clone());
    let can_shrink = can_shrink(&outcome);
    let confirmation = confirmation::advice(plan, &outcome)
        .filter(|_| scenario.is_none() && (valid == Valid::False || aborted.is_some()))
        .map_or_else(String::new, |advice| format!("  {advice}\n"));
    let measured = targets::measure(&criteria.targets, &outcome.results);
    let missed = if verdict == Verdict::Missed { criteria.missed(&outcome.results) } else { Vec::new() };
    // The report of a crash already quotes the node's log.
    let quotes_log =
        (valid != Valid::True || outcome.results.doubt.is_some()) && outcome.run.crashes.is_empty();
    let occasion = verdict::Occasion {
        workload: test.workload.name(),
        nodes: test.options.nodes.len(),
        seconds: outcome.run.ended_ns as f64 / 1e9,
        wall_seconds: outcome.wall.as_secs_f64(),
        is_real_time: arguments.is_real_time(),
        wanted: test.script.is_none().then(|| test.rate * test.time_limit_ns as f64 / 1e9),
        latency_ms: test.options.latency_ms,
        complaint: quotes_log.then(|| log::complaint(&outcome.run.logs, &outcome.results)).flatten(),
        replay,
    };
    let description = verdict::describe_as(verdict, &occasion, &outcome.results, Some(&outcome.run.history));
    // In the simulator, a separate run of each version gives exact figures.
    let traffic = arguments.is_real_time().then(|| SwapTraffic::of(test, &outcome.run)).flatten();
    let description = description + &traffic.map(|traffic| format!("  {traffic}\n")).unwrap_or_default();
    let polling = polling::note(test, &outcome.run).filter(|_| !arguments.is_real_time());
    let description = description + &polling.map(|text| format!("  note: {text}\n")).unwrap_or_default();
    let conclusion = verdict::last_words(valid, outcome.results.doubt.as_deref());
    let is_brief = arguments.quiet || arguments.json;
    let conclusion = if missed.is_empty() { conclusion } else { missed_targets_line(&missed) };
    let explanation = if is_brief { Vec::new() } else { targets::explain(&missed, test, &outcome) };
    let challenge = arguments.challenge.as_ref().map(|id| format!("challenge {id}, "));

    let title = challenge.unwrap_or_default() + description.lines().next().unwrap_or_default();
    let answer = match valid {
        _ if !missed.is_empty() => format!("{title}\n{}", brief_of_miss(&explanation)),
        Valid::False | Valid::Unknown => {
            format!("{title}\n{}", diagnosis::brief(&outcome.results, &outcome.run.history))
        }
        Valid::True => description.clone(),
    };
    let description = with_explanation(&description, &explanation);
    let help = diagnosis::help(&outcome.results) + &targets::help(&missed, test, &outcome);
    let print_verdict = || match &aborted {
        Some(aborted) => {
            let (headline, details) = (abort::headline(aborted), abort::details(aborted));
            let details = details + &help;
            mark_answer(&format!("{headline}\n{details}"), "");
            note(headline);
            if !is_brief && !details.is_empty() {
                note_details(details.trim_end());
            }
            Ok(())
        }
        None if arguments.json => Ok(()),
        None if arguments.quiet => print_line(&conclusion),
        None => {
            mark_answer(&answer, "");
            print_line(format!("{description}{confirmation}").trim_end())
        }
    };
    // JSON, logs and traces need the complete run, and precede the verdict. The run is stored even if the
    // output is closed.
    let printed = (!arguments.json && !keeping.is_looked_at).then(print_verdict);
    let known = outcome.results.warnings.len();
    with_spinner("capturing node state", || trial.look_inside(test, &mut outcome));
    let warnings = verdict::findings(&[], &[], &[], &outcome.results.warnings[known..]);
    let json = arguments.json.then(|| results_json(&outcome.results, verdict, &measured)).transpose()?;
    let json = match (json, scenario) {
        (Some(results), Some(path)) => Some(scenario_json(path, &results)),
        (json, _) => json,
    };
    let store =
        || RunResult { outcome, verdict }.store(keeping, test, test.seed, replay.to_owned(), &measured);
    let kept = match with_spinner("storing the run", store) {
        Ok(kept) => kept,
        Err(error) => {
            // Print the verdict even if the run could not be stored, because it may be expensive to repeat.
            match &json {
                Some(json) => print_verbatim(json)?,
                None => printed.unwrap_or_else(print_verdict)?,
            }
            if !is_brief && aborted.is_none() {
                print_line(&format!("{warnings}{conclusion}"))?;
            }
            return Err(error.context("the run finished, but its files could not be saved"));
        }
    };
    if let Err(error) = &kept.latest {
        note(format_args!("{} does not point to this run: {error}", keeping.store.join("latest").display()));
    }
    if let Some(recording) = &kept.recording {
        print_logs(arguments, recording)?;
    }
    if let Some(page) = kept.page.as_deref().filter(|_| arguments.open) {
        report::open(page);
    }
    if let Some(json) = &json {
        print_verbatim(json)?;
    }
    printed.unwrap_or_else(print_verdict)?;
    if aborted.is_some() {
        set_next_step(&report_path(&kept));
        if !is_brief {
            note_details(format!("{}{confirmation}", stored_paths(&kept)).trim_end());
        }
    } else if !is_brief {
        let next = match valid {
            // A schedule cannot reproduce the timing of a real-time run, so the shrinker cannot use it.
            Valid::False if arguments.real_time && !arguments.shrink => {
                "  next: to shrink this failure, reproduce it in virtual time: replace --real-time \
                 with --latency 1 --latency-dist exponential\n"
                    .to_owned()
            }
            Valid::False if !arguments.shrink && can_shrink => next_step("shrink", &kept.folder),
            _ if arguments.shrink && !missed.is_empty() => {
                "  note: --shrink applies to anomalies, not to missed targets\n".to_owned()
            }
            _ if arguments.open || arguments.shrink && can_shrink => String::new(),
            _ if valid == Valid::False || !missed.is_empty() => report_step(&kept.folder),
            _ => String::new(),
        };
        let next_steps = format!("{warnings}{}{help}{next}\n{conclusion}", stored_paths(&kept));
        set_next_step(&next_steps);
        print_next_steps(&next_steps)?;
    }
    Ok(())
}

/// Stores a run that has failed in grading. Returns the line with the next command.
pub(in crate::cli) fn store_graded(failure: &FailedRun) -> Result<String> {
    let arguments = Arguments::from(&failure.test);
    let plan = arguments.plan(Goal::Test)?;
    let test = &plan.trial.test;
    plan.keeping.prepare()?;
    with_spinner("storing the failing run", || {
        let run = failure.result(&plan)?;
        let is_shrinkable = run.outcome.results.valid == Valid::False
            && !arguments.is_real_time()
            && can_shrink(&run.outcome);
        let measured = targets::measure(&plan.criteria.targets, &run.outcome.results);
        let folder =
            run.store(&plan.keeping, test, test.seed, arguments.replay(test.seed), &measured)?.folder;
        Ok(if is_shrinkable { next_step("shrink", &folder) } else { report_step(&folder) })
    })
}

pub(in crate::cli) fn can_shrink(outcome: &Outcome) -> bool {
    what_is_wrong(outcome).is_some_and(|problem| why_large(&problem).is_none())
}

/// Adds the key `schedule` to the start of a JSON object.
pub(super) fn scenario_json(path: &Path, object: &str) -> String {
    object.replacen('{', &format!("{{\n  \"schedule\": {},", json!(path.to_string_lossy())), 1)
}

/// The last line of a command whose runs are valid but missed these targets.
pub(super) fn missed_targets_line(missed: &[Target]) -> String {
    format!("No anomalies found, but missed the {}. ಠ~ಠ", targets::named(missed))
}

/// Puts the explanation of missed targets below the first line of a verdict, where violations go.
fn with_explanation(verdict: &str, explanation: &[String]) -> String {
    let (title, rest) = verdict.split_once('\n').unwrap_or((verdict, ""));
    format!("{title}\n{}{rest}", indented("  ", explanation))
}

/// The short form of missed targets, for the last screen: the miss and its cause.
fn brief_of_miss(explanation: &[String]) -> String {
    let label = |at: usize| *["  ", "  cause: "].get(at).unwrap_or(&"    ");
    explanation.iter().enumerate().map(|(at, text)| findings::line(label(at), text)).collect()
}

/// An explanation with its first line after `prefix`, and its evidence indented below.
pub(super) fn indented(prefix: &str, explanation: &[String]) -> String {
    let line = |(at, line): (usize, &String)| match at {
        0 => findings::line("", &format!("{prefix}{line}")),
        _ => findings::line("    ", line),
    };
    explanation.iter().enumerate().map(line).collect()
}

/// The lines with the paths of a run's files and report.
fn stored_paths(kept: &Kept) -> String {
    format!("{}\n  files: {}\n{}", tested::line(), from_here(&kept.folder), report_path(kept))
}

/// The line with the path of a run's report, if it has one.
pub(super) fn report_path(kept: &Kept) -> String {
    kept.page.as_ref().map(|page| format!("  report: {}\n", from_here(page))).unwrap_or_default()
}

/// Reports that a signal has ended the test.
pub(super) fn report_signal(signal: &str) {
    terminal::end_progress();
    note(format_args!("interrupted by {signal} before a verdict; all nodes have been killed"));
}

/// Runs a test of the plan, and shows its progress on a terminal.
pub(in crate::cli) fn run_with_progress(arguments: &Arguments, plan: &Plan, test: &Test) -> RunResult {
    let (is_quiet, load_ns) = (arguments.quiet || arguments.json, test.time_limit_ns);
    if arguments.is_real_time() && !is_quiet && !terminal::shows_progress() {
        let (nodes, seconds) = (counted(test.options.nodes.len(), "node"), load_ns / 1_000_000_000);
        note_details(&format!(
            "{} on {nodes} in real time: {seconds} s of load, then up to 15 s more, or longer if \
             nodes do not reply",
            test.workload
        ));
    }
    let display = terminal::Progress::new(is_quiet, "starting the nodes");
    Campaign::new(plan).run(test, &mut |Progress { time_ns, ops, faults, .. }| {
        if time_ns > 0 {
            // After the load, the run still waits for open requests, the recovery period, the final reads and
            // the checker.
            let phase = if time_ns < load_ns { "under load" } else { "finishing" };
            display.set_position(time_ns, load_ns);
            display.set_message(format_args!("{phase}, {ops} operations, {faults} faults active"));
        }
    })
}

/// Prints the node logs and message traces that the flags request.
fn print_logs(arguments: &Arguments, recording: &Recording) -> Result<()> {
    if arguments.log_stderr && !arguments.is_real_time() {
        let mut out = Stream::Stderr.styled();
        let _ = recording
            .logs
            .iter()
            .try_for_each(|log| write!(out, "{}", printable(&log.to_string())))
            .and_then(|()| out.flush());
    }
    if arguments.log_net_send || arguments.log_net_recv {
        let shown = Shown {
            without_sends: !arguments.log_net_send,
            without_ends: !arguments.log_net_recv,
            without_faults: true,
            ..Shown::default()
        };
        let mut out = Stream::Stderr.styled();
        trace::write(recording, &shown, &mut out)?;
        out.flush()?;
    }
    if arguments.trace.trace {
        arguments.trace.print(recording, &arguments.trace_node)?;
    }
    Ok(())
}
