//! Presents grades: the table, the line that announces a row, and the JUnit cases.

use anyhow::Result;
use glomers_grading::{Grade, Row, Solution, Summary};

use crate::cli::junit::{Case, Problem};
use crate::cli::terminal::{Cell, Table, Tone, mark_answer, note_details, print_either_table, print_line};

/// Prints the table, and the reason for each failure. `total` ends the answer if that must be repeated.
pub(super) fn print_rows(rows: &[Row], total: &str) -> Result<()> {
    print_grades(rows)?;
    print_remarks(Row::remarks_of(rows), total, None)
}

/// Prints the warnings, and then the failures. The first failure is the command's answer. `next` is the line with
/// the command for the first failure that has a run.
pub(in crate::cli) fn print_remarks(
    remarks: Vec<(&Row, String)>,
    total: &str,
    mut next: Option<String>,
) -> Result<()> {
    let (failures, warnings): (Vec<_>, Vec<_>) =
        remarks.into_iter().partition(|(row, _)| row.reason.is_some());
    warnings.iter().try_for_each(|(_, text)| print_line(text))?;
    for (at, (row, text)) in failures.iter().enumerate() {
        let next = next.take_if(|_| row.has_run());
        if at == 0 {
            mark_failure(row, next.as_deref(), total);
        }
        print_line(text)?;
        next.iter().for_each(|line| note_details(line.trim_end()));
    }
    Ok(())
}

/// Makes a failure the command's answer. Its remedy and one command survive if the evidence is cut.
fn mark_failure(row: &Row, next: Option<&str>, total: &str) {
    let evidence = String::from_iter(row.evidence.iter().map(|line| format!("{line}\n")));
    let replay = if row.has_run() { format!("  replay: {}\n", row.replay) } else { String::new() };
    let (reason, grade) = (row.reason.as_deref().unwrap_or_default(), label(row.verdict).0);
    let finding = format!("challenge {} ({grade}): {reason}\n{evidence}", row.challenge);
    mark_answer(&finding, &format!("{}{}{total}", row.help, next.unwrap_or(&replay)));
}

/// Prints only the table.
pub(in crate::cli) fn print_grades(rows: &[Row]) -> Result<()> {
    if rows.is_empty() { Ok(()) } else { print_either_table(&table(rows), &brief_table(rows)) }
}

/// The last line: how many of the rows that decide the exit status pass, and which do not.
pub(in crate::cli) fn total(summary: &Summary) -> String {
    let tested = summary.counted().count();
    let passed = summary.counted().filter(|row| row.verdict == Grade::Pass).count();
    match challenges(summary.counted().filter(|row| row.verdict != Grade::Pass)) {
        _ if tested == 0 => "no challenge was tested".to_owned(),
        Some(others) => format!("{passed} of {tested} pass; not passed: {others}"),
        None => format!("{passed} of {tested} pass"),
    }
}

/// Lists the challenges of these rows, if there are any.
fn challenges<'r>(rows: impl Iterator<Item = &'r Row>) -> Option<String> {
    let mut ids: Vec<_> = rows.map(|row| row.challenge).collect();
    ids.dedup();
    (!ids.is_empty()).then(|| ids.join(", "))
}

/// The line that announces a row before the table is complete.
pub(super) fn headline(row: &Row) -> String {
    let metrics: String = measured(row).map(|metric| format!(", {metric}")).collect();
    let cached = if row.cached { " (cached)" } else { "" };
    format!("{} ({}): {}{metrics}{cached}", row.challenge, row.plugin, label(row.verdict).0)
}

/// A JUnit test case for each row that affects the exit status.
pub(super) fn cases(summary: &Summary) -> Vec<Case> {
    summary.counted().map(|row| case(row, row.has_rivals(summary.rows()))).collect()
}

/// The JUnit test case of a row. Its name includes the solution if the challenge has several.
fn case(row: &Row, has_other_solutions: bool) -> Case {
    let replay = Some(format!("replay: {}", row.replay)).filter(|_| row.has_run());
    let lines = row
        .evidence
        .iter()
        .cloned()
        .chain(row.help.lines().map(str::to_owned))
        .chain(row.figures.iter().map(|metric| metric.text.clone()))
        .chain(replay);
    let details = lines.collect::<Vec<_>>().join("\n");
    let problem = row.reason.as_ref().map(|reason| Problem {
        is_failure: matches!(row.verdict, Grade::Invalid | Grade::Missed),
        kind: label(row.verdict).0.to_lowercase().replace(' ', "-"),
        message: reason.clone(),
        details,
    });
    let missing = || Problem::error("not-started", "found no solution to this challenge".to_owned());
    let solution = if has_other_solutions { format!(" ({})", row.plugin) } else { String::new() };
    Case {
        name: format!("{} {}{solution}", row.challenge, row.title),
        seconds: row.wall_seconds,
        problem: problem.or_else(|| (!row.verdict.is_graded()).then(missing)),
    }
}

/// The metrics that have a value, as text.
fn measured(row: &Row) -> impl Iterator<Item = &str> {
    row.figures.iter().filter(|metric| metric.value.is_some()).map(|metric| metric.text.as_str())
}

fn label(grade: Grade) -> (&'static str, Tone) {
    match grade {
        Grade::NotStarted => ("not started", Tone::Unimportant),
        Grade::Skipped => ("skipped", Tone::Unimportant),
        Grade::Pass => ("pass", Tone::Good),
        Grade::Missed => ("missed", Tone::Bad),
        Grade::Unproven => ("unproven", Tone::Doubtful),
        Grade::Unknown => ("unknown", Tone::Doubtful),
        Grade::Invalid => ("INVALID", Tone::Bad),
        Grade::NotRun => ("not run", Tone::Doubtful),
    }
}

fn table(rows: &[Row]) -> Table {
    let mut solutions = rows.iter().filter_map(|row| row.solution.as_ref()).peekable();
    let has_only_plugins =
        solutions.peek().is_some() && solutions.all(|solution| matches!(solution, Solution::Plugin { .. }));
    let mut table = Table::markdown(&[
        "",
        "challenge",
        if has_only_plugins { "plugin" } else { "program" },
        "verdict",
        "metrics (targets)",
        "wall",
    ]);
    for row in rows {
        let figures: Vec<_> = measured(row).collect();
        let wall = row
            .has_run()
            .then(|| if row.cached { "cached".to_owned() } else { format!("{:.2} s", row.wall_seconds) });
        table.add_row([
            row.challenge.into(),
            row.title.into(),
            Cell::from(&row.plugin),
            grade_cell(row.verdict),
            // One metric per line keeps the table narrow enough for a CI log.
            figures.join("\n").into(),
            Cell::number(&wall.unwrap_or_default()),
        ]);
    }
    table
}

/// The table for a terminal. The challenges that were not tested share a row.
fn brief_table(rows: &[Row]) -> Table {
    let mut table = Table::default();
    for row in rows.iter().filter(|row| row.verdict.is_graded()) {
        let cached = if row.cached { ", cached" } else { "" };
        // Without its space, a target is not wrapped.
        let metrics: String =
            measured(row).map(|metric| format!(", {}", metric.replace("< ", "<"))).collect();
        let text = format!("{} ({}{cached}){metrics}", row.title, row.plugin);
        table.add_row([grade_cell(row.verdict), row.challenge.into(), text.into()]);
    }
    for grade in [Grade::Skipped, Grade::NotStarted] {
        if let Some(ids) = challenges(rows.iter().filter(|row| row.verdict == grade)) {
            table.add_row([grade_cell(grade), "".into(), ids.into()]);
        }
    }
    table
}

fn grade_cell(grade: Grade) -> Cell {
    let (word, tone) = label(grade);
    Cell::new(word, tone)
}
