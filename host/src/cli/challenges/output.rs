//! Presents grades: the table, the line that announces a row, and the JUnit cases.

use anyhow::Result;
use comfy_table::{Attribute, Cell, CellAlignment, Color, Table, presets};
use glomers_grading::{Grade, Row, Solution, Summary};

use crate::cli::junit::{Case, Problem};
use crate::cli::terminal::{fitted, print_line};

/// Prints the table, and the reason for each failure.
pub(in crate::cli) fn print(summary: &Summary) -> Result<()> {
    print_with(summary, summary.remarks())
}

/// Prints the table, and these remarks below it.
pub(in crate::cli) fn print_with(summary: &Summary, remarks: Vec<String>) -> Result<()> {
    print_rows(summary.rows(), &remarks)
}

pub(super) fn print_rows(rows: &[Row], remarks: &[String]) -> Result<()> {
    if rows.is_empty() {
        return Ok(());
    }
    print_line(&fitted(table(rows)))?;
    remarks.iter().try_for_each(print_line)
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

fn label(grade: Grade) -> (&'static str, Color) {
    match grade {
        Grade::NotStarted => ("not started", Color::DarkGrey),
        Grade::Skipped => ("skipped", Color::DarkGrey),
        Grade::Pass => ("pass", Color::Green),
        Grade::Missed => ("missed", Color::Red),
        Grade::Unproven => ("unproven", Color::Yellow),
        Grade::Unknown => ("unknown", Color::Yellow),
        Grade::Invalid => ("INVALID", Color::Red),
        Grade::NotRun => ("not run", Color::Yellow),
    }
}

fn table(rows: &[Row]) -> Table {
    let mut solutions = rows.iter().filter_map(|row| row.solution.as_ref()).peekable();
    let has_only_plugins =
        solutions.peek().is_some() && solutions.all(|solution| matches!(solution, Solution::Plugin { .. }));
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header([
        "",
        "challenge",
        if has_only_plugins { "plugin" } else { "program" },
        "verdict",
        "metrics (targets)",
        "wall",
    ]);
    for row in rows {
        let (verdict, color) = label(row.verdict);
        let figures: Vec<_> = measured(row).collect();
        let wall = row
            .has_run()
            .then(|| if row.cached { "cached".to_owned() } else { format!("{:.2} s", row.wall_seconds) });
        table.add_row([
            Cell::new(row.challenge),
            Cell::new(row.title),
            Cell::new(&row.plugin),
            Cell::new(verdict).fg(color).add_attribute(Attribute::Bold),
            // One metric per line keeps the table narrow enough for a CI log.
            Cell::new(figures.join("\n")),
            Cell::new(wall.unwrap_or_default()).set_alignment(CellAlignment::Right),
        ]);
    }
    table
}
