//! The output of `host test`: progress, the verdict, the paths of stored files, and requested logs and
//! traces.

use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::Path;

use anyhow::Result;
use glomers_campaign::counterexample::{what_is_wrong, why_large};
use glomers_campaign::targets::{self, Target};
use glomers_campaign::trial::Kept;
use glomers_campaign::trial::spec::shell::quoted;
use glomers_campaign::verdict::{RunResult, Verdict};
use glomers_campaign::{Campaign, Plan, confirmation};
use glomers_checker::checker::Valid;
use glomers_protocol::{HOST, printable};
use glomers_report::findings::{self, counted};
use glomers_report::recording::Recording;
use glomers_report::targets::results_json;
use glomers_report::trace::{self, Shown};
use glomers_report::{abort, verdict};
use glomers_simulator::{Progress, Test, log};
use indicatif::ProgressBar;
use serde_json::json;

use super::Arguments;
use crate::cli::report;
use crate::cli::terminal::{bar, note, print_line, with_spinner};

/// Stores a run and prints its verdict. `scenario` is the file that it replays, if any.
pub(super) fn store_and_print(
    arguments: &Arguments,
    plan: &Plan,
    test: &Test,
    replay: &str,
    RunResult { mut outcome, verdict }: RunResult,
    scenario: Option<&Path>,
) -> Result<()> {
    let Plan { trial, criteria, keeping, .. } = plan;
    with_spinner("capturing node state", || trial.look_inside(test, &mut outcome));
    let (valid, aborted) = (outcome.results.valid, outcome.results.aborted.clone());
    let can_shrink = what_is_wrong(&outcome).is_some_and(|problem| why_large(&problem).is_none());
    let confirmation = confirmation::advice(plan, &outcome)
        .filter(|_| scenario.is_none() && (valid == Valid::False || aborted.is_some()))
        .map_or_else(String::new, |advice| format!("  {}\n", printable(&advice)));
    let measured = targets::measure(&criteria.targets, &outcome.results);
    let missed = if verdict == Verdict::Missed { criteria.missed(&outcome.results) } else { Vec::new() };
    let json = arguments.json.then(|| results_json(&outcome.results, verdict, &measured)).transpose()?;
    let json = match (json, scenario) {
        (Some(results), Some(path)) => Some(scenario_json(path, &results)),
        (json, _) => json,
    };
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
        complaint: quotes_log.then(|| log::complaint(&outcome.run.logs)).flatten(),
        replay,
    };
    let description = verdict::describe(&occasion, &outcome.results, Some(&outcome.run.history));
    let conclusion = verdict::last_words(valid, outcome.results.doubt.as_deref());
    let (description, conclusion) = match missed[..] {
        [] => (description, conclusion),
        _ if arguments.quiet || arguments.json => (description, missed_targets_line(&missed)),
        _ => (
            with_explanation(&description, &targets::explain(&missed, test, &outcome)),
            missed_targets_line(&missed),
        ),
    };
    let store =
        || RunResult { outcome, verdict }.store(keeping, test, test.seed, replay.to_owned(), &measured);
    let kept = match with_spinner("storing the run", store) {
        Ok(kept) => kept,
        Err(error) => {
            // Print the verdict even if the run could not be stored, because it may be expensive to repeat.
            match (&json, &aborted) {
                (Some(json), _) => print_line(json)?,
                (None, Some(aborted)) => note(abort::headline(aborted)),
                (None, None) => print_line(&(description + &conclusion))?,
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
        print_line(json)?;
    }
    if let Some(aborted) = &aborted {
        note(format_args!("{}", abort::headline(aborted)));
        if !arguments.quiet && !arguments.json {
            let _ = write!(io::stderr(), "{}{}{confirmation}", abort::details(aborted), stored_paths(&kept));
        }
        return Ok(());
    }
    if !arguments.json {
        let next = match valid {
            // A schedule cannot reproduce the timing of a real-time run, so the shrinker cannot use it.
            Valid::False if arguments.real_time && !arguments.shrink => {
                "  next: to shrink this failure, reproduce it in virtual time: replace --real-time \
                 with --latency 1 --latency-dist exponential\n"
                    .to_owned()
            }
            Valid::False if !arguments.shrink && can_shrink => {
                format!("  next: {HOST} shrink {}\n", quoted(&kept.folder.to_string_lossy()))
            }
            _ if arguments.shrink && !missed.is_empty() => {
                "  note: --shrink applies to anomalies, not to missed targets\n".to_owned()
            }
            _ => String::new(),
        };
        let details = if arguments.quiet {
            String::new()
        } else {
            format!("{description}{}{confirmation}{next}\n", stored_paths(&kept))
        };
        print_line(&(details + &conclusion))?;
    }
    Ok(())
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
    let page = kept.page.as_ref().map(|page| format!("  report: {}\n", page.display()));
    format!("  files: {}\n{}", kept.folder.display(), page.unwrap_or_default())
}

/// Clears the progress bar, and reports that a signal has ended the test.
pub(super) fn report_signal(signal: &str) {
    let clear = if io::stderr().is_terminal() { "\r\x1b[K" } else { "" };
    let _ = write!(io::stderr(), "{clear}");
    note(format_args!("interrupted by {signal} before a verdict; all nodes have been killed"));
}

/// Runs a test of the plan, and shows its progress on a terminal.
pub(super) fn run_with_progress(arguments: &Arguments, plan: &Plan, test: &Test) -> RunResult {
    let bar = progress_bar(arguments, &plan.trial.test);
    let run = Campaign::new(plan).run(test, &mut |progress| advance(&bar, progress));
    bar.finish_and_clear();
    run
}

/// A progress bar for the load phase. It is hidden unless standard error is a terminal.
fn progress_bar(arguments: &Arguments, test: &Test) -> ProgressBar {
    let is_quiet = arguments.quiet || arguments.json;
    let seconds = test.time_limit_ns / 1_000_000_000;
    if arguments.is_real_time() && !is_quiet && !io::stderr().is_terminal() {
        let nodes = counted(test.options.nodes.len(), "node");
        // A closed standard error must not stop the test.
        let _ = writeln!(
            io::stderr(),
            "{} on {nodes} in real time: {seconds} s of load, then up to 15 s more, or longer if \
             nodes do not reply",
            test.workload
        );
    }
    bar(is_quiet, test.time_limit_ns / 1_000_000, "{bar:30} {elapsed}: {msg}")
}

fn advance(bar: &ProgressBar, progress: Progress) {
    let time_ms = progress.time_ns / 1_000_000;
    bar.set_position(time_ms);
    let phase = match time_ms < bar.length().unwrap_or_default() {
        _ if progress.time_ns == 0 => return bar.set_message("starting the nodes"),
        true => "under load",
        // After the load, the run still waits for open requests, the recovery period, the final reads and the
        // checker.
        false => "load finished, waiting for the run to end",
    };
    bar.set_message(format!("{phase}, {} operations, {} faults active", progress.ops, progress.faults));
}

/// Prints the node logs and message traces that the flags request.
fn print_logs(arguments: &Arguments, recording: &Recording) -> Result<()> {
    if arguments.log_stderr && !arguments.is_real_time() {
        let mut out = BufWriter::new(io::stderr().lock());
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
        let mut out = BufWriter::new(anstream::AutoStream::auto(io::stderr().lock()));
        trace::write(recording, &shown, &mut out)?;
        out.flush()?;
    }
    if arguments.trace.trace {
        arguments.trace.print(recording, &arguments.trace_node)?;
    }
    Ok(())
}
