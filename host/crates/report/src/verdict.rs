//! Formats a run's verdict for the terminal, with its findings, statistics and replay command.

use glomers_checker::checker::stats::StatsResult;
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_checker::history::History;
use glomers_protocol::excerpt;
use glomers_simulator::results::{Results, Verdict};

use super::findings::{Groups, counted, line};

/// Facts about a run, such as its size and duration, that the terminal verdict prints alongside the checkers'
/// results.
pub struct Occasion<'a> {
    /// The workload's name.
    pub workload: &'a str,
    /// Number of nodes.
    pub nodes: usize,
    /// The duration of the run in seconds of simulated time, or of real time if `is_real_time` is set.
    pub seconds: f64,
    /// The wall-clock duration of the run, in seconds.
    pub wall_seconds: f64,
    /// Whether the run used real time rather than simulated time.
    pub is_real_time: bool,
    /// The total number of operations that the run should have performed at the requested `--rate`, or `None`
    /// if no rate applies.
    pub wanted: Option<f64>,
    /// How long a message takes between servers on average, in milliseconds.
    pub latency_ms: u64,
    /// A one-line summary of the first error or warning that a node logged, if it may explain the verdict.
    pub complaint: Option<String>,
    /// The command that replays the run.
    pub replay: &'a str,
}

/// Returns the last line of the terminal output, in Maelstrom's wording, such as "Everything looks good!".
/// `doubt` is an optional reason why a passing run is weak evidence. If the run passed and `doubt` is given,
/// the line is "No anomalies found, but …" followed by that reason.
pub fn last_words(valid: Valid, doubt: Option<&str>) -> String {
    match (valid, doubt) {
        (Valid::True, Some(doubt)) => format!("No anomalies found, but {doubt}. ಠ~ಠ"),
        (Valid::True, None) => "Everything looks good! ヽ(‘ー`)ノ".to_owned(),
        (Valid::False, _) => "Analysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻".to_owned(),
        (Valid::Unknown, _) => "Errors occurred during analysis, but no anomalies found. ಠ~ಠ".to_owned(),
    }
}

/// Returns the verdict as a single word.
pub fn word(valid: Valid) -> &'static str {
    match valid {
        Valid::True => "valid",
        Valid::False => "INVALID",
        Valid::Unknown => "UNKNOWN",
    }
}

/// Formats a run's verdict for a heading. If the user specified an expected result for the run, the text is
/// the checkers' result (`valid`) followed by "as expected" or "which is unexpected".
pub fn heading(verdict: Verdict, valid: Valid) -> String {
    match verdict {
        Verdict::Expected => format!("{}, as expected", word(valid)),
        Verdict::Unexpected => format!("{}, which is unexpected", word(valid)),
        Verdict::Unknown => word(Valid::Unknown).to_owned(),
        _ => verdict.word().to_owned(),
    }
}

/// Formats the verdict like [`describe`], but does not list the operations involved in each finding.
pub fn tell(occasion: &Occasion<'_>, results: &Results) -> String {
    describe(occasion, results, None)
}

/// Formats a run's verdict: the violated properties with their evidence, then the statistics and the command
/// that replays the run.
pub fn describe(occasion: &Occasion<'_>, results: &Results, history: Option<&History>) -> String {
    describe_as(Verdict::of(results), occasion, results, history)
}

/// Formats a run's verdict like [`describe`], but takes `verdict` from the caller instead of deriving it from
/// `results`. Use this if the run has performance targets or a user-specified expected result.
pub fn describe_as(
    verdict: Verdict,
    occasion: &Occasion<'_>,
    results: &Results,
    history: Option<&History>,
) -> String {
    let Occasion {
        workload,
        nodes,
        seconds,
        wall_seconds,
        is_real_time,
        wanted,
        latency_ms,
        complaint,
        replay,
    } = occasion;
    let mut text = title_and_findings(verdict, (workload, *nodes), results, history);
    let mut lines = Vec::from_iter(complaint.clone());
    lines.extend(results.suspected_restarts().map(|restart| format!("note: {restart}")));
    let latency_note = latency_note(*latency_ms).filter(|_| results.valid != Valid::True && *nodes > 1);
    lines.extend(latency_note.map(|latency_note| format!("note: {latency_note}")));
    lines.push(match is_real_time {
        true => format!("ran for {seconds:.1} s"),
        false => format!("simulated {seconds:.1} s in {wall_seconds:.2} s"),
    });
    lines.extend(figures(results));
    // A crash or a lack of replies explains a low rate by itself.
    let is_outage =
        results.violations.iter().any(|it| it.kind == Anomaly::NodeDied || it.kind.is_mere_unavailability())
            || results.unjudged.iter().any(|finding| finding.kind == Anomaly::NoSuccess);
    if let Some(wanted) =
        wanted.filter(|wanted| !is_outage && *wanted > 2.0 * results.stats.total.count as f64)
    {
        let why = "the clients were waiting for replies or had no work; --concurrency sets their number";
        lines.push(format!("note: --rate asked for about {wanted:.0} operations, but {why}"));
    }
    text.extend(lines.iter().map(|text| line("  ", text)));
    // Print the replay command on a single line, so that the user can copy it.
    text + &format!("  replay: {}\n", excerpt(replay, usize::MAX))
}

/// Formats a heading with the workload, the node count and the verdict, followed by the findings.
pub fn title_and_findings(
    verdict: Verdict,
    (workload, nodes): (&str, usize),
    results: &Results,
    history: Option<&History>,
) -> String {
    let plural = if nodes == 1 { "" } else { "s" };
    let text = line("", &format!("{workload} on {nodes} node{plural}: {}", heading(verdict, results.valid)));
    let groups = Groups {
        violations: &results.violations,
        errors: &results.errors.findings,
        unjudged: &results.unjudged,
        warnings: &results.warnings,
        summary: results.workload.summary.as_deref(),
    };
    text + &groups.describe(history)
}

/// Returns a note if the network latency is so high that even correct nodes may fail the test.
fn latency_note(latency_ms: u64) -> Option<&'static str> {
    match latency_ms {
        0..500 => None,
        500..10_000 => Some(
            "a round trip between nodes takes a second or more (--latency), and calls time out after \
             one second by default",
        ),
        _ => Some(
            "messages take longer than the ten quiet seconds before the final reads (--latency), so \
             those reads miss the messages still in flight",
        ),
    }
}

/// Formats violations, errors, unchecked properties (`unjudged`) and warnings, each as a headline followed by
/// its details. If several are alike, the first is printed and the rest appear as "… and N more".
pub fn findings(
    violations: &[Finding],
    errors: &[Finding],
    unjudged: &[Finding],
    warnings: &[Finding],
) -> String {
    Groups { violations, errors, unjudged, warnings, summary: None }.describe(None)
}

/// Formats the number of operations with each outcome. Operations that ended because the test deliberately
/// crashed their client are left out, because they say nothing about the nodes.
pub fn operation_counts(stats: &StatsResult) -> String {
    let (counts, staged) = (&stats.total, stats.staged_count);
    format!(
        "{}: {} ok, {} failed, {} of unknown outcome",
        counted(counts.count - staged, "operation"),
        counts.ok_count,
        counts.fail_count,
        counts.info_count - staged,
    )
}

/// Formats the run's main statistics, one per line: operation counts, latencies, messages per operation, and
/// how often a running node's plugin was swapped for another version.
pub fn figures(results: &Results) -> Vec<String> {
    let crashes = match results.stats.staged_count {
        0 => String::new(),
        1 => "; 1 client crashed on purpose".to_owned(),
        count => format!("; {count} clients crashed on purpose"),
    };
    let (counts, availability) = (operation_counts(&results.stats), results.availability.ok_fraction);
    let mut figures = vec![format!("{counts}; availability {availability:.4}{crashes}")];
    let latency = results
        .perf
        .latencies
        .iter()
        .map(|(f, quantiles)| format!("{f} {:.1}/{:.1}", quantiles["0.5"], quantiles["1"]));
    let latency: Vec<_> = latency.collect();
    if !latency.is_empty() {
        figures.push(format!("operation latency, median/max in ms: {}", latency.join(", ")));
    }
    if let Some(per_op) = results.net.servers.msgs_per_op {
        figures.push(format!(
            "{per_op:.3} messages per operation between servers ({} in all)",
            results.net.servers.msg_count
        ));
    }
    if !results.nodes.swaps.is_empty() {
        let done = results.nodes.swaps.iter().filter(|swap| swap.done).count();
        figures.push(format!("plugins swapped: {done} of {} times", results.nodes.swaps.len()));
    }
    let stable = |quantile| results.figure(&["stable-latencies", quantile]);
    if let (Some(median), Some(p95), Some(p99), Some(max)) =
        (stable("0.5"), stable("0.95"), stable("0.99"), stable("1"))
    {
        figures.push(format!(
            "stable latency, median/95 %/99 %/max in ms: {median:.0}/{p95:.0}/{p99:.0}/{max:.0}"
        ));
    }
    figures
}
