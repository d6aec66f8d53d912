//! Finds the exceptions in a node's log. An exception is recognised by the form in which a runtime or library
//! prints it, never by a word such as "error". [`LastWords`] has the related job of explaining why a node
//! died.

use std::borrow::Cow;

use glomers_protocol::excerpt;
use glomers_protocol::interface::LastWords;

use super::{Entry, Level, Log, Origin};

/// The most characters that are kept of an exception's reason or of a stack frame.
const MAX_TEXT: usize = 200;

/// How many lines a message may have between the exception's name and its stack.
const MAX_MESSAGE_LINES: usize = 8;

/// How many lines before a stack may announce that the exception was not caught.
const MAX_PREAMBLE_LINES: usize = 3;

/// Phrases with which runtimes and last-resort handlers report an exception that no other code caught, in
/// lower case.
const UNCAUGHT: &[&str] = &[
    "uncaught",
    "unhandled",
    "unobserved",
    "exception was never retrieved",
    "exception in thread",
    "exception in callback",
];

/// Phrases that identify an uncaught exception even without a class or a stack, if a message follows.
const UNCAUGHT_WITH_MESSAGE: &[&str] = &[
    "panic",
    "panicked",
    "panic recovered",
    "uncaught exception",
    "uncaughtexception",
    "unhandled exception",
    "unhandled rejection",
    "unhandledrejection",
    "unhandled promise rejection",
];

/// Go's run-time errors, which only a panic produces.
const GO_PANICS: &[&str] =
    &["runtime error: ", "assignment to entry in nil map", "interface conversion: ", " closed channel"];

/// Signs of a failed RPC, which correct programs log under faults and contention. In lower case, with only
/// the letters.
const FAILED_RPC: &[&str] = &[
    "timeout",
    "timedout",
    "deadlineexceeded",
    "temporarilyunavailable",
    "preconditionfailed",
    "keydoesnotexist",
    "txnconflict",
    "rpcerror",
    "rpcexception",
];

/// Words that make a line an error, whatever its level.
const ERROR_WORDS: &[&str] =
    &["cannot", "could not", "error", "failed", "invalid", "unable", "unexpected", "unsupported"];

/// Exceptions that stop a task or a process on purpose, in lower case and with only their letters.
const STOPPED: &[&str] = &[
    "cancellederror",
    "cancellationexception",
    "canceledexception",
    "contextcanceled",
    "keyboardinterrupt",
    "interruptedexception",
    "brokenpipe",
];

/// An exception in a log.
#[derive(Debug)]
pub struct Exception {
    /// The index of its first line.
    pub line: usize,
    /// When the exception was logged, in nanoseconds since the load began. The log of a real process has no
    /// times.
    pub time_ns: Option<i64>,
    pub(crate) severity: Severity,
    /// The exception's type and message, in one line.
    pub reason: String,
    /// The stack frames, innermost first.
    pub frames: Vec<String>,
}

/// How likely an exception is to be a bug, the most likely first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    /// The exception ended a thread, task or handler.
    Uncaught,
    /// The log does not show whether the program handled the exception.
    Logged,
    /// An RPC failure, which is normal in itself, was not caught and ended a thread or task.
    UncaughtRpcFailure,
}

/// An exception as parsed from one runtime's log format.
struct Parsed {
    reason: String,
    frames: Vec<String>,
    /// Whether the format itself shows that the exception was not caught.
    is_uncaught: bool,
    /// The index of the first line after the exception.
    end: usize,
}

/// The exceptions in the log of `node`, in order. Failed RPCs are left out unless they were not caught.
pub fn find<'a>(log: &'a Log, node: &str) -> impl Iterator<Item = Exception> + use<'a> {
    let lines: Vec<Cow<'a, str>> = match log {
        Log::Lines(lines) => lines.iter().map(|line| without_colours(&line.text)).collect(),
        Log::Text(text) => text.lines().map(|line| without_colours(without_prefix(line, node))).collect(),
    };
    // `start` is the first line that does not belong to an earlier exception.
    let (mut start, mut at) = (0, 0);
    std::iter::from_fn(move || {
        while at < lines.len() {
            let (rest, first) = (&lines[start..], at);
            let Some(parsed) = parse(rest, at - start) else {
                at += 1;
                continue;
            };
            let preamble = &lines[start.max(at.saturating_sub(MAX_PREAMBLE_LINES))..=at];
            let is_uncaught = parsed.is_uncaught || preamble.iter().any(|line| announces_uncaught(line));
            start += parsed.end;
            at = start;
            let Some(severity) = severity(&parsed.reason, is_uncaught) else { continue };
            let time_ns = log.lines().get(first).map(|line| line.time_ns);
            let frames = parsed.frames.iter().map(|frame| one_line(frame)).collect();
            return Some(Exception {
                line: first,
                time_ns,
                severity,
                reason: one_line(&parsed.reason),
                frames,
            });
        }
        None
    })
}

/// The lines in which a program reports an error without an exception. Failed RPCs are left out.
pub(crate) fn errors<'a>(log: &'a Log, node: &'a str) -> impl Iterator<Item = String> + use<'a> {
    log.entries(node).filter_map(|entry| {
        let (text, level) = match &entry {
            Entry::Line(line) if line.origin == Origin::Host => return None,
            Entry::Line(line) => (&*line.text, (line.origin == Origin::Plugin).then_some(line.level)),
            Entry::Text(text) => (*text, None),
        };
        let words = head(text).to_ascii_lowercase();
        let is_error = level == Some(Level::Error) || ERROR_WORDS.iter().any(|word| words.contains(word));
        let is_routine = ["no answer from", "retry", "cas ", "cas:"].iter().any(|word| words.contains(word));
        (is_error && !is_routine && severity(text, false).is_some())
            .then(|| one_line(without_timestamp(text)))
    })
}

type Lines<'a> = [Cow<'a, str>];

/// Tries each runtime's format on the log from line `at`, and returns the first exception that parses.
fn parse(lines: &Lines<'_>, at: usize) -> Option<Parsed> {
    let formats = [python, rust, goroutine, go_library, stack, single_line];
    formats.into_iter().find_map(|format| format(lines, at))
}

fn severity(reason: &str, is_uncaught: bool) -> Option<Severity> {
    let letters: String = reason.chars().filter(char::is_ascii_alphabetic).collect();
    let letters = letters.to_ascii_lowercase();
    let has = |signs: &[&str]| signs.iter().any(|sign| letters.contains(sign));
    // `NameError: name 'timeout' is not defined` is a bug, not a failed RPC.
    let is_bug = ["NameError", "AttributeError", "KeyError", "TypeError", "ReferenceError", "NullPointer"]
        .iter()
        .any(|name| reason.contains(name));
    match (has(FAILED_RPC) && !is_bug, is_uncaught) {
        _ if has(STOPPED) => None,
        (false, true) => Some(Severity::Uncaught),
        (false, false) => Some(Severity::Logged),
        (true, true) => Some(Severity::UncaughtRpcFailure),
        (true, false) => None,
    }
}

/// Parses a Python traceback and its exception. Chained tracebacks yield the last exception, and an exception
/// group yields its first member.
fn python(lines: &Lines<'_>, at: usize) -> Option<Parsed> {
    let is_header = |line: &str| line.ends_with("Traceback (most recent call last):");
    if !is_header(&lines[at]) {
        return None;
    }
    // Python prefixes the lines of an exception group with `| `.
    let is_group = lines[at].contains("Exception Group ");
    let line = |at: usize| match lines.get(at)? {
        line if is_group => Some(line.split_once("| ").map_or("", |(_margin, line)| line)),
        line => Some(&**line),
    };
    let mut header = at;
    loop {
        let last = (header + 1..lines.len()).find(|at| line(*at).is_some_and(|line| !is_indented(line)))?;
        let is_chained = line(last + 2).is_some_and(|line| {
            line.starts_with("During handling of the above") || line.starts_with("The above exception was")
        });
        let next = if is_chained { last + 4 } else { last + 2 };
        if (is_chained || is_group && header == at) && line(next).is_some_and(is_header) {
            header = next;
            continue;
        }
        let mut words = LastWords::default();
        words.add("Traceback (most recent call last):");
        (header + 1..=last).filter_map(line).for_each(|line| words.add(line));
        let told = words.tell();
        return Some(Parsed { reason: told.reason?, frames: told.frames, is_uncaught: false, end: last + 1 });
    }
}

/// Parses a Rust panic: `thread 'main' panicked at FILE:LINE:COLUMN:`, then the message.
fn rust(lines: &Lines<'_>, at: usize) -> Option<Parsed> {
    let (_, place) = lines[at].strip_prefix("thread '")?.split_once(" panicked at ")?;
    let message = lines.get(at + 1).filter(|_| place.ends_with(':'));
    let reason = format!("panicked at {place} {}", message.map_or("", |message| message));
    Some(Parsed {
        reason,
        frames: Vec::new(),
        is_uncaught: true,
        end: at + 1 + usize::from(message.is_some()),
    })
}

/// Parses a recovered Go panic: a message line, then a goroutine's stack that contains a call of `panic`.
fn goroutine(lines: &Lines<'_>, at: usize) -> Option<Parsed> {
    let is_header = |line: &str| line.ends_with(" [running]:") && line.contains("goroutine ");
    let header = (at..lines.len()).take(3).find(|at| is_header(&lines[*at]))?;
    // The panic message is the last non-blank text before the `goroutine` header, possibly on the same line.
    let message = |at: usize| match at == header {
        true => lines[at]
            .rsplit_once("goroutine ")
            .map(|(message, _)| message)
            .filter(|text| text.contains(char::is_alphabetic)),
        false => Some(&*lines[at]).filter(|line| !line.trim().is_empty()),
    };
    let reason = message(at).filter(|_| (at + 1..=header).all(|later| message(later).is_none()))?;
    let calls = lines[header + 1..].chunks_exact(2).take_while(|call| call[1].starts_with('\t')).count();
    let calls = &lines[header + 1..][..2 * calls];
    let panic = calls.iter().position(|line| line.starts_with("panic("))?;
    let mut words = LastWords::default();
    words.add("panic: recovered\ngoroutine 1 [running]:");
    calls[panic..].iter().for_each(|line| words.add(line));
    let (reason, frames) = (without_timestamp(reason).to_owned(), words.tell().frames);
    Some(Parsed { reason, frames, is_uncaught: true, end: header + 1 + calls.len() })
}

/// Parses the error of a handler or a callback, as Maelstrom's Go library logs it.
fn go_library(lines: &Lines<'_>, at: usize) -> Option<Parsed> {
    let line = without_timestamp(&lines[at]);
    let (reason, end) = match line.starts_with("Exception handling maelstrom.Message{") {
        true => (format!("a handler returned an error: {}", lines.get(at + 1)?), at + 2),
        false => {
            (format!("a callback returned an error: {}", line.strip_prefix("callback error: ")?), at + 1)
        }
    };
    Some(Parsed { reason, frames: Vec::new(), is_uncaught: false, end })
}

/// Parses a JavaScript, JVM or .NET exception: the class and the message, then lines that start with `at`.
fn stack(lines: &Lines<'_>, at: usize) -> Option<Parsed> {
    let first = (at + 1..lines.len()).take(MAX_MESSAGE_LINES).find(|at| frame(&lines[*at]).is_some())?;
    // Skip `console.trace()` and `new Error().stack`, which print a stack without an exception.
    let above = &*lines[first - 1];
    if frame(&lines[at]).is_some()
        || above.starts_with("Trace")
        || above == "Error"
        || above.ends_with(" Error")
    {
        return None;
    }
    // Directly above a stack trace, accept class names that do not end in `Error` or `Exception`.
    let is_custom = first == at + 1
        && above.split_once(": ").is_some_and(|(name, _)| is_class_name(name.trim_end_matches(" [Error]")));
    let reason = from_class(&lines[at]).or(is_custom.then_some(above))?;
    // If a later line also names a class, the stack belongs to that line, unless it is a .NET inner
    // exception.
    let is_inner = |line: &str| line.trim_start().starts_with("---> ");
    if lines[at + 1..first].iter().any(|line| !is_inner(line) && from_class(line).is_some()) {
        return None;
    }
    let is_part =
        |line: &&Cow<'_, str>| is_indented(line) && !line.is_empty() || line.starts_with("Caused by: ");
    let rest = &lines[first..][..lines[first..].iter().take_while(is_part).count()];
    // The innermost cause says more than the exceptions that wrap it.
    let cause = rest.iter().rposition(|line| line.starts_with("Caused by: "));
    let inner = lines[at + 1..first].iter().rfind(|line| is_inner(line)).or(cause.map(|cause| &rest[cause]));
    let reason = inner.and_then(|line| from_class(line)).unwrap_or(reason).to_owned();
    let is_library = |frame: &&str| {
        ["java.base/", "node:", "node_modules/", "(native)", "<anonymous>)"]
            .iter()
            .any(|part| frame.contains(part))
    };
    let frames = rest[cause.map_or(0, |cause| cause + 1)..].iter().map_while(|line| frame(line));
    let frames = frames.filter(|frame| !is_library(frame)).map(str::to_owned).collect();
    Some(Parsed { reason, frames, is_uncaught: false, end: first + rest.len() })
}

/// Parses the output of a last-resort handler that prints no stack: `unhandled rejection: …`,
/// `recovered from panic: …`.
fn single_line(lines: &Lines<'_>, at: usize) -> Option<Parsed> {
    let line = without_timestamp(&lines[at]);
    let text = head(line);
    // Fast path: reject most lines without allocating.
    if !text.contains(':') && !text.contains("caught") && !text.contains("handled") {
        return None;
    }
    let lower = text.to_ascii_lowercase();
    // The message must follow the phrase, unlike in `uncaught exceptions: 0` and
    // `uncaught exception handler installed`.
    let introduces = |phrase: &&str| {
        lower.split_once(phrase).is_some_and(|(before, rest)| {
            let is_first = before.is_empty() && *phrase != "panic";
            let is_separated = rest.starts_with(':') || is_first && rest.starts_with(' ');
            let has_message = !rest.trim_matches([':', ' ']).is_empty() || text.len() < line.len();
            is_separated && has_message && !rest.starts_with(" handler") && !rest.starts_with(" listener")
        })
    };
    let is_reported = UNCAUGHT_WITH_MESSAGE.iter().any(introduces)
        || GO_PANICS.iter().any(|error| text.contains(error))
        || announces_uncaught(text) && from_class(line).is_some();
    // If a stack trace follows, leave the exception to its parser, which reports more.
    let is_start = |later: usize| python(lines, later).or_else(|| stack(lines, later)).is_some();
    let is_alone = || !(at + 1..lines.len()).take(MAX_PREAMBLE_LINES).any(is_start);
    (is_reported && is_alone()).then(|| Parsed {
        reason: line.to_owned(),
        frames: Vec::new(),
        is_uncaught: true,
        end: at + 1,
    })
}

fn announces_uncaught(line: &str) -> bool {
    let text = head(line).to_ascii_lowercase();
    UNCAUGHT.iter().any(|phrase| text.contains(phrase)) && !text.contains("unhandled message")
}

/// A line up to the first JSON object, which is a logged message and may contain any text.
fn head(line: &str) -> &str {
    let line = &line[..line.floor_char_boundary(MAX_TEXT)];
    line.split('{').next().unwrap_or_default()
}

/// The suffix of a line that starts at an exception's class name: `TypeError: …`, `Error [CODE]: …`,
/// `java.io.IOException`, `app.Refused: …`. Names inside braces belong to a logged message.
fn from_class(line: &str) -> Option<&str> {
    let mut depth = 0usize;
    let words = line.split(' ').filter(|word| {
        depth = (depth + word.matches('{').count()).saturating_sub(word.matches('}').count());
        depth == 0
    });
    let mut classes = words.filter_map(|word| {
        let start = word.as_ptr().addr() - line.as_ptr().addr();
        let (path, after) = (word.trim_end_matches(':'), &line[start + word.len()..]);
        let name = path.rsplit('.').next().filter(|name| is_class_name(name))?;
        let is_path = path.chars().all(|letter| letter.is_alphanumeric() || "._$".contains(letter));
        let is_class = name.len() < path.len() || name.ends_with("Error") || name.ends_with("Exception");
        let is_complete = word.ends_with(':') || after.starts_with(" [") || after.is_empty();
        (is_path && is_class && is_complete).then_some((path, &line[start..]))
    });
    // In `Error: TypeError: …`, the first word is only a label.
    let (path, first) = classes.next()?;
    Some(classes.next().filter(|_| path == "Error").map_or(first, |(_, second)| second))
}

fn is_class_name(word: &str) -> bool {
    word.starts_with(|first: char| first.is_ascii_uppercase())
        && word.chars().all(|letter| letter.is_alphanumeric() || "_$".contains(letter))
}

/// The function and source location in an indented line `at …`.
fn frame(line: &str) -> Option<&str> {
    line.trim_ascii_start()
        .strip_prefix("at ")
        .filter(|frame| is_indented(line) && frame.contains(['(', ':']))
}

fn is_indented(line: &str) -> bool {
    line.is_empty() || line.starts_with([' ', '\t'])
}

/// A line without the date and time that Go's logger puts before it.
fn without_timestamp(line: &str) -> &str {
    line.trim_start_matches(|letter: char| letter.is_ascii_digit() || "/:. ".contains(letter))
}

/// A line without the `n1 ERROR plugin: ` that a plugin's host process puts before it.
fn without_prefix<'l>(line: &'l str, node: &str) -> &'l str {
    super::split_prefix(node, line).map_or(line, |(.., text)| text)
}

/// A line without ANSI colour codes.
fn without_colours(line: &str) -> Cow<'_, str> {
    let Some((plain, coloured)) = line.split_once('\u{1b}') else { return line.into() };
    let text = coloured.split('\u{1b}').map(|part| {
        let code = part
            .strip_prefix('[')
            .map(|code| code.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == ';'));
        code.and_then(|code| code.strip_prefix('m')).unwrap_or(part)
    });
    [plain].into_iter().chain(text).collect::<String>().into()
}

fn one_line(text: &str) -> String {
    excerpt(text.trim(), MAX_TEXT)
}

#[cfg(test)]
mod tests;
