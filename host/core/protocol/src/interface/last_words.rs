//! Extracts the reason for a crash, and its stack frames, from a program's last output. It recognizes the
//! formats of Go, Python, Rust and JavaScript, and otherwise uses the last non-empty record. The simulator's
//! `log/exceptions.rs` has a separate parser, which finds exceptions anywhere in a node's log.

use std::collections::VecDeque;

use super::{backtrace, runtime_frames};
use crate::excerpt;

/// How many lines of one event's output are kept. This must fit Go's goroutine dump, the longest crash
/// report.
const MAX_LINES: usize = 512;

/// Longer lines are truncated to this many bytes.
const MAX_LINE: usize = 2 << 10;

/// The maximum length of a displayed crash reason, in characters.
const MAX_REASON: usize = 300;

/// The tail of a program's error output, from which the reason for a crash is extracted.
#[derive(Debug, Default)]
pub struct LastWords {
    /// The lines of each log record, oldest first. A line on standard error counts as one record.
    records: VecDeque<Vec<String>>,
    lines: usize,
    /// The last line passed to [`LastWords::remark`]. It may explain an exit that has no crash report.
    remark: String,
    /// Whether QuickJS has begun to report an exception that the program has already logged.
    is_said_again: bool,
}

/// The crash reason and stack frames that were found in a program's output.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Told {
    /// The reason on one line, with its source location if the output has one.
    pub reason: Option<String>,
    /// The stack frames of the author's code, innermost first. Empty if the output has no stack trace.
    pub frames: Vec<String>,
}

impl LastWords {
    /// Adds a log record, or a line on standard error.
    pub fn add(&mut self, record: &str) {
        let cut = |line: &str| line[..line.floor_char_boundary(MAX_LINE)].to_owned();
        let record: Vec<String> = record.lines().take(MAX_LINES).map(cut).collect();
        self.lines += record.len();
        self.is_said_again |= !self.records.is_empty() && is_engine_panic(&record);
        self.records.push_back(record);
        while self.lines > MAX_LINES
            && let Some(oldest) = self.records.pop_front()
        {
            self.lines -= oldest.len();
        }
    }

    /// Remembers the last line of `text`, which need not be an error, in case the program exits without a
    /// crash report.
    pub fn remark(&mut self, text: &str) {
        let line = text.lines().next_back().unwrap_or_default();
        self.remark.clear();
        self.remark.push_str(&line[..line.floor_char_boundary(MAX_LINE)]);
    }

    /// Whether further output only repeats an exception that the program has logged, and so can be left out
    /// of the log.
    #[doc(hidden)]
    pub fn is_said_again(&self) -> bool {
        self.is_said_again
    }

    /// The last line passed to [`LastWords::remark`], escaped and shortened for display.
    #[doc(hidden)]
    pub fn last_remark(&self) -> Option<String> {
        Some(tidy(&self.remark)).filter(|remark| !remark.is_empty())
    }

    /// Discards the recorded output, so that a crash is not blamed on the output of an earlier event.
    #[doc(hidden)]
    pub fn clear(&mut self) {
        self.records.clear();
        self.lines = 0;
        self.is_said_again = false;
        self.remark.clear();
    }

    /// Extracts the crash reason and stack frames from the output so far.
    pub fn tell(&self) -> Told {
        let count = self.records.iter().position(|record| is_engine_panic(record)).filter(|&count| count > 0);
        let count = count.unwrap_or(self.records.len());
        let records = self.records.range(..count);
        let lines: Vec<&str> = records.clone().flatten().map(String::as_str).collect();
        let crash = parse_go(&lines)
            .or_else(|| parse_python(&lines))
            .or_else(|| parse_rust(&lines))
            .or_else(|| parse_starling_monkey(&lines));
        let mut crash = crash
            .or_else(|| parse_stack_trace(&self.records, count))
            .unwrap_or_else(|| last_non_empty(records));
        crash.reason = crash.reason.map(|reason| tidy(&reason)).filter(|reason| !reason.is_empty());
        crash.frames = backtrace::condense(crash.frames.iter().map(|frame| tidy(frame)));
        crash
    }
}

/// Whether `record` is the panic with which QuickJS's binding aborts after an uncaught JavaScript exception.
fn is_engine_panic(record: &[String]) -> bool {
    record.iter().any(|line| runtime_frames::is_quickjs_panic(line))
}

/// Parses a reason followed by `at FUNCTION (FILE:LINE)` lines, the format of JavaScript engines, the SDKs
/// and the host. The trace can be one record, or one record per line. Only the first `count` records are
/// searched.
fn parse_stack_trace(records: &VecDeque<Vec<String>>, count: usize) -> Option<Told> {
    let has_frames = |record: &Vec<String>| record.iter().any(|line| is_frame(line));
    let last = records.range(..count).rposition(has_frames)?;
    let is_only_frames = |record: &Vec<String>| record.iter().all(|line| is_frame(line));
    let end = records.range(..=last).rposition(|record| !is_only_frames(record))?;
    // The message can span several records, so search backwards for the one that names the error type.
    let earlier = records.range(..end).rposition(has_frames).map_or(0, |at| at + 1);
    let first =
        records.range(earlier..=end).rposition(|record| names_error(record)).map_or(end, |at| earlier + at);
    let reason = records.range(first..=end).flatten().take_while(|line| !is_frame(line));
    let frames = records.range(end..=last).flatten().filter(|line| is_frame(line));
    Some(Told {
        reason: Some(reason.map(String::as_str).collect::<Vec<_>>().join(" ")),
        frames: frames.map(|line| line.trim().trim_start_matches("at ").to_owned()).collect(),
    })
}

/// Whether a record begins as errors of JavaScript and Java do: `TypeError: …`, `Error [ERR_X]: …`,
/// `java.io.IOException: …`.
fn names_error(record: &[String]) -> bool {
    let line = record.first().map_or("", |line| line.trim_start_matches("Uncaught "));
    let name = line.split([' ', ':']).next().unwrap_or_default();
    name.ends_with("Error") || name.ends_with("Exception")
}

/// Uses the last non-empty record as the reason, for output in no known format.
fn last_non_empty<'r>(records: impl DoubleEndedIterator<Item = &'r Vec<String>>) -> Told {
    let has_text = |record: &&Vec<String>| record.iter().any(|line| !line.trim().is_empty());
    let reason = records.rev().find(has_text).map(|record| record.join(" "));
    Told { reason, frames: Vec::new() }
}

fn is_frame(line: &str) -> bool {
    line.starts_with([' ', '\t']) && line.trim_start().starts_with("at ")
}

/// Parses a Go crash: `panic: TEXT` or `fatal error: TEXT`, and then a goroutine's stack. Each frame has one
/// line for the function and one for its location.
fn parse_go(lines: &[&str]) -> Option<Told> {
    let goroutine = lines.iter().position(|line| line.starts_with("goroutine ") && line.ends_with(':'))?;
    let is_reason = |line: &&&str| line.starts_with("panic: ") || line.starts_with("fatal error: ");
    let reason = lines[..goroutine].iter().find(is_reason)?;
    let mut frames = Vec::new();
    for pair in lines[goroutine + 1..].windows(2) {
        let [function, place] = pair else { continue };
        if function.is_empty() || function.starts_with("goroutine ") {
            break;
        }
        let Some(place) = place.strip_prefix('\t') else { continue };
        // A `created by` line names the function that started the goroutine, which is not on its stack.
        if function.starts_with("created by ") || runtime_frames::is_go_runtime(function) {
            continue;
        }
        let name = function.rsplit_once('(').map_or(*function, |(name, _arguments)| name);
        let place = place.split_once(" +0x").map_or(place, |(place, _offset)| place);
        frames.push(format!("{} ({})", short_go_name(name), short_path(place)));
    }
    Some(Told { reason: Some((*reason).to_owned()), frames })
}

/// `example.org/a/b.(*T).f` without the path of its package.
fn short_go_name(name: &str) -> &str {
    name.rsplit_once('/').map_or(name, |(_path, name)| name)
}

/// Parses a Python traceback, which lists the frames outermost first and ends with the reason.
fn parse_python(lines: &[&str]) -> Option<Told> {
    let begin =
        lines.iter().rposition(|line| line.trim_start().starts_with("Traceback (most recent call last)"))?;
    let mut frames = Vec::new();
    let mut reason = None;
    for line in &lines[begin + 1..] {
        if let Some(frame) = line.trim_start().strip_prefix("File \"") {
            frames.extend(python_frame(frame));
        } else if !line.is_empty() && !line.starts_with([' ', '\t']) {
            reason = Some((*line).to_owned());
            break;
        }
    }
    frames.reverse();
    Some(Told { reason: Some(reason?), frames })
}

/// Formats a frame such as `plugin.py", line 3, in echo`. Returns `None` for a frame of the SDK or a library.
fn python_frame(frame: &str) -> Option<String> {
    let (file, rest) = frame.split_once("\", line ")?;
    let (line, function) = rest.split_once(", in ").unwrap_or((rest, "<module>"));
    (!runtime_frames::is_python_runtime_file(file))
        .then(|| format!("{function} ({}:{line})", file.rsplit("/0/").next().unwrap_or(file)))
}

/// Parses a StarlingMonkey crash: the message, the line `Stack:`, frames as `function@file:line:column`, and
/// then the engine's abort.
fn parse_starling_monkey(lines: &[&str]) -> Option<Told> {
    let lines = &lines[..lines.iter().rposition(|line| line.contains("mozalloc_abort"))?];
    let stack = lines.iter().rposition(|line| line.trim_end() == "Stack:").unwrap_or(lines.len());
    let message = lines[..stack].iter().rfind(|line| !line.trim().is_empty())?;
    let frames = lines[stack..].iter().filter_map(|line| line.trim().split_once('@'));
    let frames = frames.filter(|(_, place)| !place.contains("/initializer.js"));
    let frames = frames.map(|(function, place)| match function {
        "" => place.to_owned(),
        _ => format!("{function} ({place})"),
    });
    Some(Told { reason: Some(format!("uncaught exception: {message}")), frames: frames.collect() })
}

/// Parses the output of Rust's default panic hook, which programs without the SDK use: a line with the
/// location, then the message, and then an optional note.
fn parse_rust(lines: &[&str]) -> Option<Told> {
    let is_begin = |line: &&str| line.starts_with("thread '") && line.contains(" panicked at ");
    let begin = lines.iter().rposition(is_begin)?;
    let place = lines[begin].split_once(" panicked at ")?.1;
    let is_end = |line: &&&str| {
        line.starts_with("note: ") || line.starts_with("stack backtrace:") || line.starts_with("Rust panic")
    };
    let text: Vec<&str> = lines[begin + 1..].iter().take_while(|line| !is_end(line)).copied().collect();
    Some(Told { reason: Some(format!("panicked at {place} {}", text.join(" "))), frames: Vec::new() })
}

/// Turns `text` into one escaped line of limited length, and shortens the paths in it.
fn tidy(text: &str) -> String {
    let words = text.split_whitespace().map(short_path).collect::<Vec<_>>().join(" ");
    excerpt(&words, MAX_REASON)
}

/// Removes the machine-specific prefix `/rustc/<hash>/` or `…/registry/src/<index>/` from a path.
fn short_path(path: &str) -> &str {
    for prefix in ["/rustc/", "/registry/src/"] {
        if let Some((before, rest)) = path.split_once(prefix)
            && !before.contains(' ')
            && let Some((_, rest)) = rest.split_once('/')
        {
            return rest;
        }
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(records: &[&str]) -> Told {
        let mut words = LastWords::default();
        records.iter().for_each(|record| words.add(record));
        words.tell()
    }

    fn reason(records: &[&str]) -> String {
        parse(records).reason.unwrap_or_default()
    }

    #[test]
    fn the_last_record_counts_with_all_its_lines() {
        assert_eq!(
            reason(&[
                "earlier",
                "panicked at src/lib.rs:4:9: assertion `left == right` failed\n  left: 1\n right: 2"
            ]),
            "panicked at src/lib.rs:4:9: assertion `left == right` failed left: 1 right: 2"
        );
        assert_eq!(
            reason(&["Assertion failed: n < 3 (plugin.c: on_echo: 17)", ""]),
            "Assertion failed: n < 3 (plugin.c: on_echo: 17)"
        );
        assert_eq!(parse(&[]), Told::default());
        assert_eq!(parse(&["", " "]), Told::default());
    }

    #[test]
    fn starling_monkey_s_exception_is_the_reason_and_not_its_abort() {
        let crash = parse(&[
            "earlier output",
            "no such table",
            "Stack:",
            "  onMessage@counter.js:3:115",
            "  export_node_0_1_1$onMessage@/tmp/333d082aca74/sources/initializer.js:199:15",
            "Redirecting call to abort() to mozalloc_abort",
        ]);
        assert_eq!(crash.reason.unwrap(), "uncaught exception: no such table");
        assert_eq!(crash.frames, ["onMessage (counter.js:3:115)"]);
    }

    #[test]
    fn rust_s_own_hook_needs_several_lines() {
        let lines = [
            "",
            "thread 'main' (1) panicked at src/lib.rs:7:5:",
            "no café",
            "note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace",
        ];
        assert_eq!(reason(&lines), "panicked at src/lib.rs:7:5: no café");
    }

    #[test]
    fn a_go_panic_has_the_frames_of_its_goroutine() {
        let lines = "panic: no such key: 7\n\ngoroutine 35 [running]:\nmain.lookup(...)\n\tparrot/plugin.go:12\n\
            main.main.func1({0x1, 0x2})\n\tparrot/plugin.go:21 +0x5\nglomers.(*Node).handle(0x1)\n\tglomers/node.go:1 +0x3\n\
            runtime.goexit({})\n\truntime/asm_wasm.s:434 +0x7\ncreated by glomers.spawn in goroutine 1\n\tglomers/spawn.go:21 +0x8";
        let crash = parse(&lines.lines().collect::<Vec<_>>());
        assert_eq!(crash.reason.unwrap(), "panic: no such key: 7");
        assert_eq!(
            crash.frames,
            ["main.lookup (parrot/plugin.go:12)", "main.main.func1 (parrot/plugin.go:21)"]
        );
    }

    #[test]
    fn a_panic_that_only_looks_like_go_is_taken_as_it_is() {
        assert_eq!(
            reason(&["panic: index out of bounds: index 7, len 0"]),
            "panic: index out of bounds: index 7, len 0"
        );
    }

    #[test]
    fn a_python_traceback_is_reversed() {
        let record = "a handler failed\nTraceback (most recent call last):\n  File \"/0/glomers/node.py\", line 9, in handle\n    await x\n\
            \x20 File \"/0/plugin.py\", line 12, in echo\n    return look(up)\n           ~~~~\n  File \"/0/deep/table.py\", line 3, in look\n    nxt\n\
            NameError: name 'nxt' is not defined";
        let crash = parse(&[record]);
        assert_eq!(crash.reason.unwrap(), "NameError: name 'nxt' is not defined");
        assert_eq!(crash.frames, ["look (deep/table.py:3)", "echo (plugin.py:12)"]);
    }

    #[test]
    fn a_javascript_stack_keeps_its_order() {
        let crash = parse(&[
            "log",
            "ReferenceError: nxt is not defined\n    at look (plugin.js:3:9)\n    at plugin.js:12\n",
        ]);
        assert_eq!(crash.reason.unwrap(), "ReferenceError: nxt is not defined");
        assert_eq!(crash.frames, ["look (plugin.js:3:9)", "plugin.js:12"]);
        let lines = ["TypeError: no", "    at look (a.js:3:9)", "    at a.js:12", "", "Node.js v26.0.0"];
        let by_line = self::parse(&lines);
        assert_eq!(by_line.reason.unwrap(), "TypeError: no");
        assert_eq!(by_line.frames, ["look (a.js:3:9)", "a.js:12"]);
    }

    #[test]
    fn a_multiline_error_starts_at_the_line_with_its_type() {
        let circle = [
            "/a.js:14",
            "TypeError: Converting circular structure to JSON",
            "    --> starting at object with constructor 'Object'",
            "    --- property 'me' closes the circle",
            "    at JSON.stringify (<anonymous>)",
        ];
        assert_eq!(
            reason(&circle),
            "TypeError: Converting circular structure to JSON --> starting at object with constructor 'Object' \
             --- property 'me' closes the circle"
        );
        let unequal =
            ["AssertionError [ERR_ASSERTION]: not equal:", "", "1 !== 2", "", "    at f (a.js:1:2)"];
        assert_eq!(reason(&unequal), "AssertionError [ERR_ASSERTION]: not equal: 1 !== 2");
        let java = ["java.io.IOException: old", "\tat A.f(A.java:1)", "told again", "\tat A.g(A.java:2)"];
        assert_eq!(reason(&java), "told again");
    }

    #[test]
    fn an_engine_panic_after_the_program_s_report_is_ignored() {
        let engine = [
            "thread '<unnamed>' (1) panicked at crates/runtime/src/interpreter.rs:51:31:",
            "Failed to call 'onMessage'",
            "note: run",
        ];
        for (own, expected) in [
            ("uncaught no such table", "uncaught no such table"),
            ("uncaught E: x\n    at f (a.js:1)", "uncaught E: x"),
        ] {
            assert_eq!(reason(&[&[own][..], &engine[..]].concat()), expected);
        }
    }

    #[test]
    fn an_engine_panic_without_earlier_output_is_not_a_repeat() {
        let engine = "thread '<unnamed>' (1) panicked at crates/runtime/src/interpreter.rs:51:31:";
        let mut words = LastWords::default();
        words.add(engine);
        assert!(!words.is_said_again());
        words.clear();
        words.add("uncaught no such table");
        assert!(!words.is_said_again());
        words.add(engine);
        assert!(words.is_said_again());
    }

    #[test]
    fn a_reason_is_escaped_and_shortened() {
        assert_eq!(reason(&["red \u{1b}[31m \u{202e}x"]), r"red \u{1b}[31m \u{202e}x");
        assert_eq!(
            reason(&["panicked at /rustc/0123456789abcdef/library/std/src/thread/mod.rs:1:2: no threads"]),
            "panicked at library/std/src/thread/mod.rs:1:2: no threads"
        );
        assert_eq!(reason(&["x".repeat(1 << 20).as_str()]).chars().count(), MAX_REASON + 1);
    }

    #[test]
    fn only_the_tail_of_long_output_is_kept() {
        let mut words = LastWords::default();
        (0..100_000).for_each(|number| words.add(&format!("line {number}")));
        assert!(words.lines <= MAX_LINES && words.records.len() <= MAX_LINES);
        assert_eq!(words.tell().reason.unwrap(), "line 99999");
    }
}
