//! The verdict on the terminal: what was checked, what was found, the figures people compare, and how to replay it.

use std::fmt::Write;

use crate::bench::results::Results;
use crate::checker::Valid;
use crate::checker::cycles::isolation::AnomalySet;
use crate::checker::verdict::Finding;
use crate::protocol::excerpt;

/// How many findings of each group are printed; `results.json` has the rest.
const MAX_FINDINGS: usize = 5;

/// What is known about a run besides its results.
pub struct Occasion<'a> {
    /// The workload's name.
    pub workload: &'a str,
    /// Number of nodes.
    pub nodes: usize,
    /// Length of the run on its own clock, in seconds.
    pub seconds: f64,
    /// How long it took, in seconds.
    pub wall_seconds: f64,
    /// Whether its clock is the real one.
    pub is_real_time: bool,
    /// How many operations `--rate` asks for, if it does.
    pub wanted: Option<f64>,
    /// How long a message takes between servers on average, in milliseconds.
    pub latency_ms: u64,
    /// What nodes complained of in their logs, if that may explain something.
    pub complaint: Option<String>,
    /// The command that replays it.
    pub replay: &'a str,
}

/// Maelstrom's last words, unless a valid verdict says little: `doubt` is why.
pub fn last_words(valid: Valid, doubt: Option<&str>) -> String {
    match (valid, doubt) {
        (Valid::True, Some(doubt)) => format!("No anomalies found, but {doubt}. ಠ~ಠ"),
        (Valid::True, None) => "Everything looks good! ヽ(‘ー`)ノ".to_owned(),
        (Valid::False, _) => "Analysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻".to_owned(),
        (Valid::Unknown, _) => "Errors occurred during analysis, but no anomalies found. ಠ~ಠ".to_owned(),
    }
}

/// The verdict in a word.
pub fn word(valid: Valid) -> &'static str {
    match valid {
        Valid::True => "valid",
        Valid::False => "INVALID",
        Valid::Unknown => "UNKNOWN",
    }
}

/// The verdict, some lines.
pub fn tell(occasion: &Occasion<'_>, results: &Results) -> String {
    let mut text = String::new();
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
    let plural = if *nodes == 1 { "" } else { "s" };
    say(&mut text, format!("{workload} on {nodes} node{plural}: {}", word(results.valid)));
    say(
        &mut text,
        match is_real_time {
            true => format!("  ran for {seconds:.1} s"),
            false => format!("  simulated {seconds:.1} s in {wall_seconds:.2} s"),
        },
    );
    for figure in figures(results) {
        say(&mut text, format!("  {figure}"));
    }
    if let Some(wanted) = wanted.filter(|wanted| *wanted > 2.0 * results.stats.total.count as f64) {
        let why = "its workers were waiting for answers, or had nothing to do (--concurrency sets how many there are)";
        say(&mut text, format!("  the load was to be some {wanted:.0} operations: {why}"));
    }
    if let Some(lateness) = lateness(*latency_ms).filter(|_| results.valid != Valid::True && *nodes > 1) {
        say(&mut text, format!("  {lateness}"));
    }
    text += &findings(&results.violations, &results.errors.findings, &results.unjudged, &results.warnings);
    if let Some(summary) = &results.workload.summary {
        say(&mut text, format!("  {summary}"));
    }
    if let Some(complaint) = complaint {
        say(&mut text, format!("  {complaint}"));
    }
    say(&mut text, format!("  replay: {replay}"));
    text
}

/// Why nodes that are right may fail where messages take so long, if they may.
fn lateness(latency_ms: u64) -> Option<&'static str> {
    match latency_ms {
        0..500 => None,
        500..10_000 => Some(
            "an answer between nodes takes a second or more (--latency), and a call waits a second for it unless it is told \
             to wait longer",
        ),
        _ => Some(
            "messages take longer than the ten seconds of quiet before the last reads (--latency): what is under way then \
             is missing there",
        ),
    }
}

/// Appends exactly one line, whatever a node has put into it.
fn say(text: &mut String, line: String) {
    writeln!(text, "{}", excerpt(&line.replace('\t', "    "), usize::MAX))
        .expect("a string takes everything");
}

/// What was found: the first few of each group and the first of each kind, a line each with its details below.
pub fn findings(
    violations: &[Finding],
    errors: &[Finding],
    unjudged: &[Finding],
    warnings: &[Finding],
) -> String {
    let mut text = String::new();
    let groups =
        [("", violations), ("", errors), ("could not be judged: ", unjudged), ("warning: ", warnings)];
    for (label, findings) in groups {
        let (mut kinds, mut untold) = (AnomalySet::default(), 0);
        for (place, finding) in findings.iter().enumerate() {
            if !kinds.insert(finding.kind) && place >= MAX_FINDINGS {
                untold += 1;
                continue;
            }
            say(&mut text, format!("  {label}{}", finding.text));
            finding.details.iter().for_each(|line| say(&mut text, format!("      {line}")));
        }
        if untold > 0 {
            untold += findings.iter().map(|finding| finding.others).sum::<usize>();
            say(&mut text, format!("  {label}… and {untold} more"));
        }
    }
    text
}

/// The figures people compare.
pub fn figures(results: &Results) -> Vec<String> {
    let counts = &results.stats.total;
    // What the test did itself says nothing about the nodes.
    let staged = results.stats.staged_count;
    let crashes = match staged {
        0 => String::new(),
        1 => "; 1 client crashed on purpose".to_owned(),
        count => format!("; {count} clients crashed on purpose"),
    };
    let mut figures = vec![format!(
        "{} operations: {} ok, {} failed, {} of unknown outcome; availability {:.4}{crashes}",
        counts.count - staged,
        counts.ok_count,
        counts.fail_count,
        counts.info_count - staged,
        results.availability.ok_fraction
    )];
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
