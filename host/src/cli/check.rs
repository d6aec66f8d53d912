//! `host check`: checks recorded histories and prints the results.

mod flags;
pub(super) mod page;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::Args;
use glomers_campaign::Loader;
use glomers_campaign::history_check::{Input, Judge};
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Checked, Valid};
use glomers_checker::history::{History, Process, Recorded};
use glomers_report::findings::Groups;
use glomers_report::{findings, verdict};
use glomers_runtime::sandbox::Limits;
use glomers_simulator::results::{StoredVerdict, Verdict, checker_doubt};
use glomers_simulator::workload::{Definition, Errors};
use serde::Serialize;

pub(super) use self::flags::CheckOptions;
use super::status::{self, BAD_ARGUMENTS, INTERNAL_ERROR};
use super::terminal::{mark_answer, note, print_line, print_verbatim, with_spinner};

/// Check a recorded history for consistency violations.
///
/// Reads a run directory of `host test` or Maelstrom, or the history.edn, history.txt or log of a Jepsen
/// test. Also reads a file of operations in EDN or JSON. That file can hold one list of operations, one
/// operation after another, or records that each hold a whole history. Files can be compressed with gzip, LZ4
/// or zstd. Operations can omit `index`, `time` and `process`, and transactions can omit `f`.
///
/// Exit status: 0 valid, 1 invalid, 2 unproven or unknown, 254 bad arguments, 255 damaged or empty input, or a run that
/// did not start.
#[derive(Args)]
pub(super) struct Arguments {
    /// History file or run directory; `-` reads standard input.
    #[arg(value_name = "HISTORY")]
    history: PathBuf,

    /// Print only one line of JSON for each history.
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    options: CheckOptions,
}

/// Finds workloads on the search path, and prints notes and activities.
struct CheckLoader;

impl Loader for CheckLoader {
    fn workload(&self, name: &str, limits: Limits) -> Result<Definition> {
        super::workload::load(name, limits, super::plugin::Rebuild::Always)
    }

    fn note(&self, text: &str) {
        note(text);
    }

    fn show_activity(&self, activity: &str, work: &mut dyn FnMut()) {
        with_spinner(activity, work);
    }
}

pub(super) fn run(arguments: &Arguments) -> ExitCode {
    let judge = match arguments.options.named_judge() {
        Ok(judge) => judge,
        Err(error) => return status::failed(BAD_ARGUMENTS, &error),
    };
    let options = arguments.options.resolve();
    let mut worst = Verdict::Valid;
    let check = |input: Input<'_>| {
        input.check_each(judge, |recorded, judge, checked| {
            let stored = input.stored_verdict(judge, &checked);
            let has_doubt =
                stored.is_some_and(|it| it.doubt.is_some()) || checker_doubt(&checked.warnings).is_some();
            let verdict = Verdict::of_check(checked.valid, has_doubt);
            worst = worst.max(verdict);
            let text = format_result(arguments, &recorded, judge, &checked, stored)?;
            if arguments.json {
                return print_verbatim(&text);
            }
            // Of several histories, the answer is the last one with the worst verdict.
            if verdict == worst {
                mark_answer(&text, "");
            }
            print_line(text.trim_end())
        })
    };
    match Input::find(&arguments.history, &options, &CheckLoader).and_then(check) {
        Ok(_) => status::of_verdict(worst),
        Err(error) => status::failed(INTERNAL_ERROR, &error),
    }
}

/// One line of `--json`.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct JsonLine<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<&'a str>,
    workload: &'a str,
    result: &'a Checked,
    violations: &'a [Finding],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    unjudged: &'a [Finding],
    errors: &'a Errors,
    warnings: &'a [Finding],
    /// Maps the operation numbers in findings to the indices in the file, where they differ.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    file_indices: BTreeMap<usize, usize>,
    /// Maps the process numbers in findings to the process names in the file.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    process_names: BTreeMap<u64, &'a str>,
    #[serde(rename = "valid?")]
    valid: Valid,
    verdict: Verdict,
}

/// Formats the result for one history as text or JSON. `stored` is the verdict of its run.
fn format_result(
    arguments: &Arguments,
    recorded: &Recorded,
    judge: &Judge,
    checked: &Checked,
    stored: Option<&StoredVerdict>,
) -> Result<String> {
    let of_history = Verdict::of_check(checked.valid, checker_doubt(&checked.warnings).is_some());
    let verdict = stored.map_or(of_history, |stored| stored.verdict);
    let errors = Errors::of(&recorded.history, checked.valid, &[]);
    let (id, workload) = (recorded.id.as_deref(), &*judge.name);
    let Checked { valid, violations, unjudged, warnings, .. } = checked;
    let ops = named_ops(violations.iter().chain(unjudged).chain(warnings));
    let file_indices: BTreeMap<usize, usize> =
        ops.iter().filter_map(|op| Some((*op, recorded.history.original_index(*op)?))).collect();
    let process_names = process_names(&recorded.history, &ops);
    if arguments.json {
        let (result, errors, valid) = (checked, &errors, *valid);
        let line = JsonLine {
            id,
            workload,
            result,
            violations,
            unjudged,
            errors,
            warnings,
            file_indices,
            process_names,
            valid,
            verdict,
        };
        return Ok(serde_json::to_string(&line)?);
    }
    let id = id.map(|id| format!("{id} ")).unwrap_or_default();
    let mut text = format!("{id}{workload}: {}\n", verdict::heading(verdict, *valid));
    // No finding gives the reason for a doubt or a missed target.
    let reason = stored.filter(|_| *valid == Valid::True).and_then(|stored| stored.reason.as_deref());
    text.extend(reason.map(|reason| findings::line("  ", &format!("{}: {reason}", verdict.word()))));
    let groups = Groups {
        violations,
        errors: &errors.findings,
        unjudged,
        warnings,
        summary: checked.summary.as_deref(),
    };
    text += &groups.describe(Some(&recorded.history));
    // Checkers ignore failures, so a valid history can consist almost entirely of them.
    let mut stats = judge.stats(&recorded.history);
    let incomplete = recorded.history.requests().count().saturating_sub(stats.total.count);
    stats.total.count += incomplete;
    stats.total.info_count += incomplete;
    if stats.total.ok_count + stats.staged_count < stats.total.count {
        text += &findings::line("  ", &verdict::operation_counts(&stats));
    }
    text += &legend(
        "by the file's indices",
        file_indices.iter().map(|(op, index)| format!("operation {op} is {index}")),
    );
    text += &legend(
        "in the file",
        process_names.iter().map(|(number, name)| format!("process {number} is {name:?}")),
    );
    Ok(text)
}

/// How many entries a legend shows.
const LEGEND_ENTRIES: usize = 16;

/// Formats a line that maps the numbers in findings to those in the file. It is empty without entries.
fn legend(title: &str, entries: impl ExactSizeIterator<Item = String>) -> String {
    let more = entries.len().saturating_sub(LEGEND_ENTRIES);
    let entries: Vec<String> =
        entries.take(LEGEND_ENTRIES).chain((more > 0).then(|| format!("and {more} more"))).collect();
    if entries.is_empty() { String::new() } else { format!("  {title}, {}\n", entries.join(", ")) }
}

/// The indices of all operations that the findings refer to.
fn named_ops<'f>(findings: impl Iterator<Item = &'f Finding>) -> BTreeSet<usize> {
    let ops = |finding: &'f Finding| {
        finding.op_index.into_iter().chain(finding.involved.iter().map(|part| part.op_index))
    };
    findings.flat_map(ops).collect()
}

/// Maps the process number of each of these operations to its name in the file, if it has one.
fn process_names<'h>(history: &'h History, ops: &BTreeSet<usize>) -> BTreeMap<u64, &'h str> {
    let named = |op: &usize| {
        let Process::Client(number) = history.outline(*op)?.process else { return None };
        Some((number, history.file_notes().process_names.get(&number)?.as_str()))
    };
    ops.iter().filter_map(named).collect()
}
