//! Reads from `jepsen.log` why Jepsen aborted a run.
//!
//! Maelstrom aborts a run if a node does not start, or if a node has exited by the end of the run. The
//! history shows neither failure.
//!
//! Only Jepsen's final "Test crashed!" entry counts as an abort, because the log also contains the nodes'
//! output and non-fatal errors.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Checked, Valid};
use glomers_checker::history::{History, Outline, Process, Value};
use glomers_checker::input;
use glomers_protocol::{printable, quote};

/// The maximum number of lines of an exception to read. It leaves room for the 32 lines that Maelstrom quotes
/// from each of a node's output streams.
const EXCEPTION_LINES: usize = 200;

/// How many lines of a node's standard error are shown.
const STDERR_LINES: usize = 32;

/// The exit status of a process that SIGINT ended. `KILLED` is the exit status for SIGKILL.
const INTERRUPTED: i32 = 130;
const KILLED: i32 = 137;

/// The information in `jepsen.log` about how the run ended.
#[derive(Default)]
pub(super) struct RunLog {
    /// Whether a client invoked an operation.
    pub has_operations: bool,
    pub abort: Option<Abort>,
}

/// Why Jepsen aborted a run.
pub(super) struct Abort {
    cause: Cause,
    /// Lines that help the user to find the cause, such as the node's last error output.
    details: Vec<String>,
}

enum Cause {
    NodeExited {
        node: String,
        status: i32,
    },
    /// Any other exception, with its message.
    Exception(String),
}

impl RunLog {
    /// Reads a log up to its end or the first read error. Returns `None` if the file cannot be opened.
    pub fn read(path: &Path) -> Option<RunLog> {
        let file = BufReader::new(input::decoded(input::decompressed(File::open(path).ok()?)));
        let lines = file.split(b'\n').map_while(Result::ok);
        Some(RunLog::of(lines.flat_map(|line| plain_lines(String::from_utf8_lossy(&line).into_owned()))))
    }

    fn of(mut lines: impl Iterator<Item = String>) -> RunLog {
        let (mut has_operations, mut bad_output) = (false, None);
        while let Some(line) = lines.next() {
            let Some(Entry { prefix, logger, message }) = Entry::of(&line) else { continue };
            let is_warning = prefix.contains("WARN") || prefix.contains("ERROR");
            match (logger, message) {
                ("jepsen.core", "Test crashed!") if is_warning => {
                    let mut abort = Abort::of(&lines.take(EXCEPTION_LINES).collect::<Vec<_>>());
                    abort.details.extend(bad_output);
                    return RunLog { has_operations, abort: Some(abort) };
                }
                ("maelstrom.process", "Error!") if is_warning => {
                    let mut error = without_class(&lines.next().unwrap_or_default()).to_owned();
                    // The next line is the node's malformed output. Consume it here, so that it is not parsed
                    // as a log entry.
                    if error.ends_with("not well-formed JSON:") {
                        error = format!("{error} {}", lines.next().unwrap_or_default());
                    }
                    bad_output.get_or_insert_with(|| format!("earlier: {}", quote(&error)));
                }
                ("jepsen.util" | "jepsen.print", _) => has_operations |= message.contains(":invoke"),
                _ => {}
            }
        }
        RunLog { has_operations, abort: None }
    }
}

/// Converts a line of the log to the plain-text format. With `--logging-json`, each line is a JSON object
/// that holds an entry and its stack trace, so it may yield several lines.
fn plain_lines(line: String) -> Vec<String> {
    let object = line.starts_with("{\"").then(|| Value::from_json(&line).ok()).flatten();
    let field = |name: &str| object.as_ref()?.get(name)?.as_str();
    let (Some(logger), Some(message)) = (field("logger_name"), field("message")) else { return vec![line] };
    let entry = format!("{} {logger}: {message}", field("level").unwrap_or_default());
    [&*entry].into_iter().chain(field("stack_trace").unwrap_or_default().lines()).map(str::to_owned).collect()
}

/// The parsed first line of a log entry. Both Jepsen's file format and its console format are supported.
struct Entry<'l> {
    /// The text before the logger name: the time, the log level and the thread.
    prefix: &'l str,
    logger: &'l str,
    message: &'l str,
}

impl Entry<'_> {
    /// Parses a line. The first logger name in the line identifies the entry, and any later logger name is
    /// part of the message.
    fn of(line: &str) -> Option<Entry<'_>> {
        let start = ["jepsen.", "maelstrom."].iter().filter_map(|namespace| line.find(namespace)).min()?;
        let (prefix, rest) = line.split_at(start);
        let (logger, message) = rest.split_once([':', ' '])?;
        Some(Entry { prefix, logger, message: message.trim_start_matches([' ', '-']).trim_end() })
    }
}

/// Strips the leading Java class names from an exception message, including those of wrapping exceptions.
fn without_class(mut line: &str) -> &str {
    let is_class = |name: &str| name.contains('.') && !name.contains(char::is_whitespace);
    while let Some((_, message)) = line.split_once(": ").filter(|(name, _)| is_class(name)) {
        line = message;
    }
    line.trim()
}

fn node_exit(message: &str) -> Option<Cause> {
    let (node, rest) = message.strip_prefix("Node ")?.split_once(" crashed with exit status ")?;
    let status = rest.split(['.', ' ']).next()?.parse().ok()?;
    Some(Cause::NodeExited { node: quote(node), status })
}

impl Abort {
    /// Parses the cause of an abort. `exception` holds the lines that follow the "Test crashed!" entry.
    fn of(exception: &[String]) -> Abort {
        let mut lines = exception.iter().map(|line| line.trim_end()).skip_while(|line| line.is_empty());
        let message = lines.next().map_or("the log ends before the reason", without_class);
        let causes = lines.clone().filter_map(|line| line.strip_prefix("Caused by: ")).map(without_class);
        let Some(cause) = node_exit(message).or_else(|| causes.clone().find_map(node_exit)) else {
            let root = causes.last().filter(|root| *root != message);
            let details = Vec::from_iter(root.map(|root| format!("caused by: {}", quote(root))));
            return Abort { cause: Cause::Exception(quote(message)), details };
        };
        let stderr = lines.skip_while(|line| *line != "And to STDERR:").skip(1);
        let stderr = stderr.take_while(|line| !line.starts_with("Full STDERR logs are available in "));
        let stderr = stderr.filter(|line| !line.is_empty()).take(STDERR_LINES);
        Abort { cause, details: stderr.map(|line| format!("stderr: {}", quote(line))).collect() }
    }

    fn reason(&self) -> String {
        match &self.cause {
            Cause::NodeExited { node, status } => format!("node {node} crashed with exit status {status}"),
            Cause::Exception(message) => message.trim_end_matches('.').to_owned(),
        }
    }

    /// Returns the reason for the abort, followed by one line for each detail.
    pub fn describe(&self) -> String {
        let details = self.details.iter().map(|line| format!("\n    {line}"));
        printable(&(self.reason() + &details.collect::<String>())).into_owned()
    }

    /// Adds this abort as a finding to `checked`.
    ///
    /// A node crash makes the verdict invalid. If Ctrl-C or the nemesis may have caused the crash, the
    /// verdict is unknown instead. Any other abort is only a warning, unless `may_hide_crash` is true, in
    /// which case a valid verdict becomes unknown.
    pub fn apply(&self, checked: &mut Checked, history: &History, may_hide_crash: bool) {
        let finding = |kind, text| Finding { details: self.details.clone(), ..Finding::overall(kind, text) };
        let (reason, has_kills) = (self.reason(), history.outlines().any(is_kill));
        let (valid, finding) = match self.cause {
            Cause::NodeExited { status: INTERRUPTED, .. } => {
                (Valid::Unknown, finding(Anomaly::NodeDied, reason + ", but Ctrl-C may have ended it"))
            }
            Cause::NodeExited { status: KILLED, .. } if has_kills => {
                (Valid::Unknown, finding(Anomaly::NodeDied, reason + ", but the nemesis may have killed it"))
            }
            Cause::NodeExited { .. } => (Valid::False, finding(Anomaly::NodeDied, reason)),
            Cause::Exception(_) => {
                let valid = if may_hide_crash { Valid::Unknown } else { Valid::True };
                (valid, finding(Anomaly::CutHistory, format!("the test was aborted: {reason}")))
            }
        };
        checked.valid = checked.valid.max(valid);
        match valid {
            Valid::False => checked.violations.insert(0, finding),
            Valid::Unknown => checked.unjudged.insert(0, finding),
            Valid::True => checked.warnings.insert(0, finding),
        }
    }
}

fn is_kill(op: Outline<'_>) -> bool {
    op.process == Process::Nemesis && op.f.contains("kill")
}
