//! Code coverage for the terminal: totals, a row for each file, and the functions that never ran.

use glomers_campaign::code_coverage::FileCoverage;
use glomers_report::findings::counted;

use crate::cli::plugin::from_here;

/// Limits on the files, functions and line ranges in the summary. The lcov file is complete.
const MAX_FILES: usize = 20;
const MAX_FUNCTIONS: usize = 20;
const MAX_RANGES: usize = 6;

pub(super) fn text(files: &[FileCoverage<'_>], runs: u64) -> String {
    let sum = |count: &dyn Fn(&FileCoverage<'_>) -> usize| files.iter().map(count).sum::<usize>();
    let (lines_run, lines) = (sum(&|file| file.lines_run()), sum(&|file| file.lines.len()));
    let mut rows = vec![format!(
        "code coverage of {}: {} of {} and {lines_run} of {} ran ({}%)",
        counted(runs as usize, "run"),
        sum(&|file| file.functions_run()),
        counted(sum(&|file| file.functions.len()), "function"),
        counted(lines, "line"),
        percent(lines_run, lines),
    )];
    rows.extend(at_most(MAX_FILES, file_rows(files), |more| format!("and {}", counted(more, "more file"))));
    let never_ran = files.iter().flat_map(|file| {
        let functions = file.functions.iter().filter(|(.., has_run)| !has_run);
        functions.map(|(line, name, _)| format!("never ran: `{name}` ({}:{line})", from_here(file.path)))
    });
    rows.extend(at_most(MAX_FUNCTIONS, never_ran.collect(), |more| {
        format!("never ran: {}; see the lcov file", counted(more, "more function"))
    }));
    rows.join("\n  ")
}

/// A row for each file, the least covered first.
fn file_rows(files: &[FileCoverage<'_>]) -> Vec<String> {
    let mut files: Vec<_> =
        files.iter().map(|file| (percent(file.lines_run(), file.lines.len()), file)).collect();
    files.sort_by_key(|(percent, _)| *percent);
    let row = |(percent, file): (usize, &FileCoverage<'_>)| {
        let ranges = at_most(MAX_RANGES, missed_ranges(file), |more| format!("and {more} more"));
        let missed =
            if ranges.is_empty() { String::new() } else { format!("; missed {}", ranges.join(", ")) };
        let lines = counted(file.lines.len(), "line");
        format!("{percent:>3}% {}: {} of {lines}{missed}", from_here(file.path), file.lines_run())
    };
    files.into_iter().map(row).collect()
}

/// The ranges of lines in which no code ran.
fn missed_ranges(file: &FileCoverage<'_>) -> Vec<String> {
    let lines: Vec<_> = file.lines.iter().collect();
    let range = |lines: &[(&u32, &bool)]| match lines {
        [(only, _)] => Some(only.to_string()),
        [(first, _), .., (last, _)] => Some(format!("{first}-{last}")),
        [] => None,
    };
    lines.split(|(_, has_run)| **has_run).filter_map(range).collect()
}

/// A percentage, rounded down so that only full coverage shows as 100.
fn percent(part: usize, whole: usize) -> usize {
    part * 100 / whole.max(1)
}

/// Truncates `items` to `limit`, and appends a count of the omitted ones.
fn at_most(limit: usize, mut items: Vec<String>, rest: impl Fn(usize) -> String) -> Vec<String> {
    let more = items.drain(limit.min(items.len())..).count();
    items.extend((more > 0).then(|| rest(more)));
    items
}
