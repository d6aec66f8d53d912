//! Formats findings (the violations, errors and warnings that checkers report) for the terminal: first the
//! violated property, then the operations that demonstrate it. Every command prints findings through this
//! module.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use glomers_checker::checker::verdict::{Finding, Involved, plain_seconds};
use glomers_checker::history::{History, Kind, Op, notation};
use glomers_protocol::{excerpt, without_numbers};
use glomers_simulator::rejection::is_protocol_violation;
use glomers_simulator::results::Results;

/// The maximum number of additional findings (such as warnings) printed after the main reason for a run's
/// failure. Also used as the maximum number of printed warnings of each kind.
const MAX_LEADS: usize = 5;
/// The maximum number of client operations that are printed as evidence for one finding.
const MAX_OPERATIONS: usize = 12;
/// The indentation of the operations and details that are printed below a finding's headline.
const EVIDENCE: &str = "      ";

/// Everything that the checkers reported about a run or a history, grouped by its effect on the verdict.
pub struct Groups<'a> {
    /// The findings that make the run invalid.
    pub violations: &'a [Finding],
    /// Unexpected errors that nodes returned. They never change the verdict.
    pub errors: &'a [Finding],
    /// The properties that could not be checked.
    pub unjudged: &'a [Finding],
    /// Suspicious behaviour that is not a violation.
    pub warnings: &'a [Finding],
    /// A one-line summary of all violations, if the checker provides one.
    pub summary: Option<&'a str>,
}

impl Groups<'_> {
    /// Formats the violations, unchecked properties, errors and warnings. If several findings are alike, the
    /// first is printed and the rest appear as "… and N more". If `history` is given, each violation also
    /// lists the operations that it involves.
    pub fn describe(&self, history: Option<&History>) -> String {
        let mut text = group(self.violations, "", 1, |finding| violation("  ", finding, history));
        text.extend(self.summary.map(|summary| line("  ", summary)));
        for (label, findings) in
            [("inconclusive: ", self.unjudged), ("errors: ", self.errors), ("warning: ", self.warnings)]
        {
            text += &group(findings, label, MAX_LEADS, |finding| {
                line("  ", &format!("{label}{}", finding.text)) + &evidence(finding, None)
            });
        }
        text
    }
}

/// Formats a list of findings, such as all warnings. Prints at most `max_variants` findings of each kind, and
/// skips a finding whose text matches an earlier one apart from numbers. A final line gives the number of
/// findings that were left out.
fn group(
    findings: &[Finding],
    label: &str,
    max_variants: usize,
    describe: impl Fn(&Finding) -> String,
) -> String {
    let (mut text, mut kinds, mut omitted) = (String::new(), BTreeMap::new(), 0);
    for (index, finding) in findings.iter().enumerate() {
        // Skip consecutive duplicates, which occur when a transaction reads the same bad value twice.
        if index > 0 && findings[index - 1].text == finding.text {
            continue;
        }
        let variants: &mut BTreeSet<_> = kinds.entry(finding.problem()).or_default();
        if variants.len() < max_variants && variants.insert(without_numbers(&finding.text)) {
            text += &describe(finding);
        } else {
            omitted += 1;
        }
    }
    if omitted > 0 {
        omitted += findings.iter().map(|finding| finding.others).sum::<usize>();
        text += &line("  ", &format!("{label}… and {omitted} more"));
    }
    text
}

/// Formats a violation: its headline, prefixed with `indent`, and then the operations and details that
/// demonstrate it.
pub fn violation(indent: &str, finding: &Finding, history: Option<&History>) -> String {
    line(indent, &finding.headline()) + &evidence(finding, history)
}

/// A count with its noun, such as `2 nodes`.
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Formats the reason why a run is invalid or inconclusive, on a line that starts with `prefix`. The
/// following lines list the operations involved in the most serious violation, and the likely causes.
pub fn reason(prefix: &str, results: &Results, history: &History) -> String {
    let mut text = line("", &format!("{prefix}{}", results.reason()));
    text.extend(results.gravest().map(|finding| operations(&finding.involved, history)));
    text.extend(results.explanation().into_iter().map(|detail| line(EVIDENCE, detail)));
    text
}

/// Formats additional findings that may help to locate the bug: warnings, and errors that nodes returned.
/// They supplement the main failure, which [`reason`] formats. If the main failure is a protocol violation,
/// the run's other violations are included too.
pub fn leads(results: &Results) -> String {
    if results.aborted.is_some() {
        return String::new();
    }
    let (reason, explanation, gravest) = (results.reason(), results.explanation(), results.gravest());
    let others = results.violations.iter().filter(|_| gravest.is_some_and(is_protocol_violation));
    let mut warnings: Vec<&Finding> = results.warnings.iter().collect();
    warnings.sort_by_key(|warning| !warning.is_strict);
    let labelled = (warnings.into_iter().map(|finding| ("warning", finding)))
        .chain(others.map(|finding| ("also", finding)))
        .chain(results.errors.findings.iter().map(|finding| ("errors", finding)));
    // Print at most one finding of each kind, and none of the same kind as the most serious violation.
    let mut kinds = BTreeSet::from_iter(gravest.map(|finding| finding.kind));
    let is_new = |(_, finding): &(&str, &Finding)| {
        !explanation.contains(&&*finding.text)
            && kinds.insert(finding.kind)
            && !reason.contains(&finding.text)
    };
    let describe = |(label, finding): (&str, &Finding)| {
        let details = if label == "warning" { evidence(finding, None) } else { String::new() };
        line("  ", &format!("{label}: {}", finding.text)) + &details
    };
    labelled.filter(is_new).take(MAX_LEADS).map(describe).collect()
}

/// Formats the lines below a finding's headline: the operations involved, if `history` is given, and then the
/// finding's details.
fn evidence(finding: &Finding, history: Option<&History>) -> String {
    let mut text = history.map(|history| operations(&finding.involved, history)).unwrap_or_default();
    text.extend(finding.details.iter().map(|detail| line(EVIDENCE, detail)));
    text
}

/// Formats the operations involved in a finding as a table, one per row.
pub(crate) fn operations(involved: &[Involved], history: &History) -> String {
    let rows: Vec<[String; 5]> =
        involved.iter().take(MAX_OPERATIONS).filter_map(|part| row(part, history)).collect();
    // Ignore very long cells when sizing a column, so that one long operation does not widen every row.
    let width =
        |column: usize| rows.iter().map(|row| row[column].chars().count()).filter(|width| *width <= 60).max();
    let widths: [Option<usize>; 5] = std::array::from_fn(width);
    let mut text = String::new();
    for row in &rows {
        let cells = row.iter().zip(widths).filter(|(_, width)| *width != Some(0));
        let cells: Vec<String> =
            cells.map(|(cell, width)| format!("{cell:<0$}", width.unwrap_or(0))).collect();
        text += &format!("{EVIDENCE}{}\n", cells.join("  ").trim_end());
    }
    if involved.len() > MAX_OPERATIONS {
        text += &line(EVIDENCE, &format!("… and {} more operations", involved.len() - MAX_OPERATIONS));
    }
    text
}

/// Returns the table row for one operation that a checker's finding cites. The cells are the operation's
/// index, time span, node, description and role in the finding (such as `acknowledged`).
fn row(part: &Involved, history: &History) -> Option<[String; 5]> {
    let op = history.op(part.op_index)?;
    let partner = history.partner(op.index).and_then(|index| history.op(index));
    let (invocation, completion): (Cow<'_, Op>, _) =
        if op.kind == Kind::Invoke { (op, partner) } else { (partner?, Some(op)) };
    let time = |op: &Op| plain_seconds(i64::try_from(op.time_ns).unwrap_or(i64::MAX));
    let span = match &completion {
        _ if !history.has_timestamps() => String::new(),
        Some(end) if time(end) == time(&invocation) => format!("{} s", time(end)),
        Some(end) => format!("{}–{} s", time(&invocation), time(end)),
        None => format!("from {} s", time(&invocation)),
    };
    let cells = [
        format!("operation {}", completion.as_ref().unwrap_or(&invocation).index),
        span,
        history.speaker(invocation.process),
        notation::operation(&invocation, completion.as_deref()),
        format!("({})", part.role),
    ];
    Some(cells.map(|cell| excerpt(&cell, usize::MAX)))
}

/// Formats text as one indented line. Control characters are escaped, so that a node's output cannot forge
/// further lines.
pub fn line(indent: &str, text: &str) -> String {
    format!("{indent}{}\n", excerpt(&text.replace('\t', "    "), usize::MAX))
}

#[cfg(test)]
mod tests {
    use glomers_checker::checker::Anomaly;

    use super::*;

    #[test]
    fn a_long_text_stays_on_one_line() {
        let text = "a node's long-winded\ntext ".repeat(30);
        assert_eq!(line("  ", &text), format!("  {}\n", text.replace('\n', "\\n")));
    }

    #[test]
    fn one_finding_of_each_kind_is_printed_and_the_rest_are_counted() {
        let findings = [
            (Anomaly::LostElement, "lost 1"),
            (Anomaly::LostElement, "lost 2"),
            (Anomaly::DuplicateId, "twice"),
            (Anomaly::NothingJudged, "no crash on n1"),
            (Anomaly::NothingJudged, "no crash on n2"),
            (Anomaly::NothingJudged, "no read"),
        ];
        let findings = findings.map(|(kind, text)| Finding::overall(kind, text.to_owned()));
        let text = |max_variants| group(&findings, "", max_variants, |finding| line("", &finding.text));
        assert_eq!(text(1), "lost 1\ntwice\nno crash on n1\n  … and 3 more\n");
        assert_eq!(text(5), "lost 1\ntwice\nno crash on n1\nno read\n  … and 2 more\n");
    }
}
