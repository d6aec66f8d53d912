//! Keeps a command's answer on the last screen. A backtrace, many warnings or a coverage report can push it
//! off the top, and a short form is then printed at the end.

use std::collections::BTreeMap;
use std::sync::Mutex;

use anyhow::Result;

use super::{Size, Stream, lock, note, print_escaped, wrap};

const HEADING: &str = "\n── summary ──";

/// The last line of evidence that does not fit.
const CUT: &str = "      … (the rest is above)";

/// The least indentation of a finding's details.
const DETAIL: &str = "    ";

/// The rows that a summary leaves for the prompt, and for a few lines before or after it.
const SPARE_ROWS: usize = 6;

static ANSWER: Mutex<Option<Answer>> = Mutex::new(None);

/// Each caveat, and whether it has been printed.
static CAVEATS: Mutex<BTreeMap<String, bool>> = Mutex::new(BTreeMap::new());

struct Answer {
    finding: String,
    next_step: String,
    /// The number of rows that have been printed since it was marked.
    rows: usize,
}

/// Declares that the command's answer starts with the next line of output, and replaces any earlier answer.
/// `finding` is the verdict with its evidence, the most important line first.
pub(in crate::cli) fn mark_answer(finding: &str, next_step: &str) {
    let [finding, next_step] = [finding, next_step].map(|text| text.trim_end().to_owned());
    *lock(&ANSWER) = Some(Answer { finding, next_step, rows: 0 });
}

/// Completes an answer that was printed before its next step was known.
pub(in crate::cli) fn set_next_step(next_step: &str) {
    if let Some(answer) = &mut *lock(&ANSWER) {
        next_step.trim_end().clone_into(&mut answer.next_step);
    }
}

/// Adds a line that qualifies the command's answer. It follows each verdict's last lines, or else ends the
/// output on standard error.
pub(in crate::cli) fn add_caveat(text: String) {
    lock(&CAVEATS).entry(text).or_default();
}

pub(super) fn forget() {
    *lock(&ANSWER) = None;
}

pub(super) fn count_rows(rows: usize) {
    if let Some(answer) = &mut *lock(&ANSWER) {
        answer.rows += rows;
    }
}

/// Prints the lines that end an answer. If they would push its start off the screen, its finding is repeated
/// above them.
pub(in crate::cli) fn print_next_steps(text: &str) -> Result<()> {
    let mut text = text.trim_end().to_owned();
    for (caveat, is_printed) in lock(&CAVEATS).iter_mut() {
        text.extend(["\n", caveat]);
        *is_printed = true;
    }
    let mut text = Stream::Stdout.lay_out(&text);
    if let (Some(answer), Some(size)) = (&mut *lock(&ANSWER), Stream::Stdout.size())
        && answer.rows + wrap::rows(&text, size.columns) >= size.rows
    {
        text = summary(&laid_out(&answer.finding), &text, size);
        answer.rows = 0;
    }
    print_escaped(&text)
}

/// Ends the output of a command, or of a round of `host dev`. Prints the marked answer again if its first row
/// is no longer on the screen, and then the caveats that are not.
pub(in crate::cli) fn repeat_answer() {
    let (mut caveats, answer) = (std::mem::take(&mut *lock(&CAVEATS)), lock(&ANSWER).take());
    if let Some((answer, size)) = answer.zip(Stream::Stdout.size())
        && answer.rows >= size.rows
    {
        caveats.values_mut().for_each(|is_printed| *is_printed = false);
        let (finding, next_step) = (laid_out(&answer.finding), Stream::Stdout.lay_out(&answer.next_step));
        let _ = Stream::Stdout.write_line(&summary(&finding, &next_step, size));
    }
    caveats.into_iter().filter(|(_, is_printed)| !is_printed).for_each(|(caveat, _)| note(caveat));
}

/// Each line of a text, wrapped.
fn laid_out(text: &str) -> Vec<String> {
    text.lines().map(|line| Stream::Stdout.lay_out(line)).collect()
}

/// Joins wrapped texts, with as many lines of the finding as fit on the screen. A detail is shown in full or not
/// at all.
fn summary(finding: &[String], next_step: &str, size: Size) -> String {
    let rows = |text: &str| wrap::rows(text, size.columns);
    let room = size.rows.saturating_sub(SPARE_ROWS + rows(HEADING) + rows(next_step));
    let (mut lines, mut used) = (vec![HEADING], 0);
    let parts = finding.iter().flat_map(|line| match line.starts_with(DETAIL) {
        true => vec![line.as_str()],
        false => line.split('\n').collect(),
    });
    for line in parts {
        used += rows(line).max(1);
        if used > room && lines.len() > 1 {
            lines.push(CUT);
            break;
        }
        lines.push(line);
    }
    lines.extend(next_step.lines());
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_evidence_gives_way_to_the_verdict_and_the_next_step() {
        let size = Size { columns: 80, rows: 24 };
        assert_eq!(
            summary(&laid_out("INVALID\nframe"), "next", size),
            format!("{HEADING}\nINVALID\nframe\nnext")
        );
        for evidence in ["frame\n".repeat(100), "x".repeat(5000)] {
            let text = summary(&laid_out(&format!("INVALID\n{evidence}")), "next", size);
            assert!(wrap::rows(&text, size.columns) < size.rows, "{text}");
            assert!(text.contains("\nINVALID\n") && text.ends_with(&format!("{CUT}\nnext")), "{text}");
        }
    }
}
