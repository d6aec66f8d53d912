//! Interprets the text that compilers print: removes control sequences, recognizes progress, and finds the
//! first error.

use glomers_protocol::excerpt;

/// The maximum number of lines shown for a compiler error.
const MAX_LINES: usize = 20;

/// The maximum number of characters that the summary of a compiler error takes from each line of output.
const MAX_HEADLINE: usize = 240;

/// Cargo right-aligns the first word of a status line, such as `Compiling`, in a field of this many columns.
const CARGO_VERB_WIDTH: usize = 12;

const CARGO_PROGRESS: &str = "Adding Building Checking Compiling Dirty Downgrading Downloaded Downloading Finished Fresh Locking Removing Running Updating";

/// Classifies a line of a build tool's stderr as progress, a wait for a lock, or a message for the user.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum LineKind {
    Progress,
    /// Cargo waits for a file lock.
    Wait,
    Message,
}

impl LineKind {
    pub fn of(line: &str) -> LineKind {
        let status = line.split_at_checked(CARGO_VERB_WIDTH).filter(|(_, rest)| rest.starts_with(' '));
        match status.map(|(verb, _)| verb.trim_start()) {
            Some("Blocking") => LineKind::Wait,
            Some(verb) if CARGO_PROGRESS.split(' ').any(|known| known == verb) => LineKind::Progress,
            _ if line.starts_with("go: downloading ") => LineKind::Progress,
            _ => LineKind::Message,
        }
    }
}

/// Removes control sequences, and text that is overwritten after a carriage return.
pub(crate) fn plain(output: &[u8]) -> String {
    let visible = |line: &str| {
        let line = anstream::adapter::strip_str(line).to_string();
        line.rsplit('\r').find(|part| !part.is_empty()).unwrap_or_default().to_owned()
    };
    String::from_utf8_lossy(output).split('\n').map(visible).collect::<Vec<_>>().join("\n")
}

/// Finds the signal that interrupted or killed a compiler process in the `messages` that Go or Cargo printed.
/// Ignores crash signals such as `SIGSEGV`: a corrupt build cache can crash the compiler, so those builds
/// should be retried.
pub(crate) fn reported_signal(messages: &str) -> Option<&str> {
    let is_quoted_source = |line: &&str| line.contains(" | ");
    messages.lines().filter(|line| !is_quoted_source(line)).find_map(|line| {
        let (before, signal) = line.rsplit_once("signal: ")?;
        let is_from_go = before.ends_with(": ") && ["interrupt", "killed", "terminated"].contains(&signal);
        let is_from_cargo = before.ends_with("` (")
            && ["SIGINT", "SIGKILL", "SIGTERM"].iter().any(|name| signal.contains(name));
        (is_from_go || is_from_cargo).then(|| line[before.len()..].trim_end_matches(')'))
    })
}

/// Summarizes the first error in a compiler's `output`, with its location, on one line. Returns `None` unless
/// the output is so long that the error may have scrolled off the screen.
pub(crate) fn headline(output: &str) -> Option<String> {
    let rows: usize = output.lines().map(|line| line.len() / 80 + 1).sum();
    // Short output needs no summary. Nor does a Python traceback, because its error message comes last.
    if rows <= MAX_LINES || output.lines().any(is_python) {
        return None;
    }
    let error = first_error(output);
    let first = error.lines().next()?;
    let place = error.lines().find(|line| names_place(line)).filter(|line| *line != first);
    let parts = [first].into_iter().chain(place).map(|line| excerpt(line.trim(), MAX_HEADLINE));
    Some(parts.collect::<Vec<_>>().join(" "))
}

/// The error for code that does not compile, with the compiler's messages.
#[derive(Debug)]
pub struct DoesNotCompile {
    /// The plugin or program.
    pub name: String,
    /// What the compiler printed.
    pub messages: String,
}

impl DoesNotCompile {
    /// What to do, with the first file and line that the compiler names. A warning may come before the error, so
    /// messages with one have no certain place.
    pub fn remedy(&self) -> String {
        let place = |word: &str| {
            let mut parts = word.trim_matches(['(', ')']).split(':');
            let (file, line) = (parts.next()?, parts.next()?.parse::<u32>().ok()?);
            let (_, extension) = file.rsplit_once('.')?;
            extension.starts_with(char::is_alphabetic).then(|| format!("at {file}:{line}"))
        };
        let has_warning = self.messages.to_lowercase().contains("warning");
        let place = self.messages.split_whitespace().find_map(place).filter(|_| !has_warning);
        format!("correct the error {}, and run this command again", place.as_deref().unwrap_or("above"))
    }
}

impl std::fmt::Display for DoesNotCompile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} does not compile:\n\n{}", self.name, self.messages)
    }
}

impl std::error::Error for DoesNotCompile {}

/// Extracts the first error from a compiler's output, with its excerpt of the source.
pub fn first_error(output: &str) -> String {
    let lines: Vec<&str> = output.trim_end().trim_start_matches('\n').lines().collect();
    if let Some(begin) = lines.iter().copied().position(is_python) {
        // Keep the end of a Python traceback, because the error message comes last.
        return lines[begin.max(lines.len().saturating_sub(MAX_LINES))..].join("\n");
    }
    let find = |is_wanted: fn(&str) -> bool| lines.iter().copied().position(is_wanted);
    // Go's diagnostics lack the word "error", so recognize them by their line number.
    let begin = find(is_error).or_else(|| find(names_place)).unwrap_or(0);
    // esbuild prints the location, indented, after an empty line.
    let continues = |index: usize| lines.get(index + 1).is_some_and(|next| next.starts_with(' '));
    let is_end = |&index: &usize| is_error(lines[index]) || lines[index].is_empty() && !continues(index);
    let end = (begin + 1..lines.len()).find(is_end).unwrap_or(lines.len()).min(begin + MAX_LINES);
    lines[begin..end].join("\n")
}

/// Each warning in a compiler's output, on one line with its location.
pub(crate) fn warnings(output: &str) -> Vec<String> {
    let lines: Vec<&str> = output.lines().collect();
    let describe = |(index, line): (usize, &&str)| {
        // rustc and esbuild print a warning's location on one of the following lines. Cargo's summary line,
        // which counts the warnings, has no location and is skipped.
        let following = lines[index + 1..].iter().take(2).take_while(|line| !is_warning(line));
        let place = following.map(|line| line.trim()).find(|line| names_place(line));
        let is_count = line.contains(") generated ");
        let place =
            place.filter(|_| !names_place(line)).map(|place| format!(" {}", place.trim_end_matches(':')));
        (!is_count).then(|| excerpt(&format!("{}{}", line.trim(), place.unwrap_or_default()), MAX_HEADLINE))
    };
    lines.iter().enumerate().filter(|(_, line)| is_warning(line)).filter_map(describe).collect()
}

fn is_warning(line: &str) -> bool {
    let line = line.split(" | ").next().unwrap_or(line);
    line.starts_with("warning") || [": warning: ", "[WARNING]"].iter().any(|mark| line.contains(mark))
}

fn is_python(line: &str) -> bool {
    line.starts_with("Traceback ") || line.starts_with("  File \"")
}

fn is_error(line: &str) -> bool {
    // Ignore the source code that a diagnostic quotes after ` | `. Otherwise a warning about
    // `let error: Error` would count as an error.
    let line = line.split(" | ").next().unwrap_or(line);
    line.starts_with("error") || [" error: ", "[ERROR]", "Error: "].iter().any(|mark| line.contains(mark))
}

fn names_place(line: &str) -> bool {
    line.split(':').skip(1).any(|part| part.parse::<u32>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_visible_text_remains() {
        let output = b"10%\r\x1b[K\x1b]8;;http://a\x1b\\link\x1b]8;;\x1b\\\r\n\t\x1b[31mcaf\xc3\xa9\x07";
        assert_eq!(plain(output), "link\n\tcafé");
    }

    #[test]
    fn progress_is_recognized_by_its_verb_and_alignment() {
        assert_eq!(LineKind::of("  Downloaded serde v1.0.0"), LineKind::Progress);
        for line in ["Compiling failed", "    expected u32", "warning: unused", "aéééééééé", ""] {
            assert_eq!(LineKind::of(line), LineKind::Message, "{line}");
        }
    }

    #[test]
    fn only_long_output_gets_a_headline() {
        for (error, expected) in [
            ("warning: w\n1 | let error: u8;\n\nerror: no x\n --> a.rs:3:5\n\n", "error: no x --> a.rs:3:5"),
            ("X [ERROR] no x\n\n    a.js:2:5:\n\n", "X [ERROR] no x a.js:2:5:"),
            ("# a\n./a.go:1:2: undefined: x\n", "./a.go:1:2: undefined: x"),
        ] {
            assert_eq!(headline(error), None);
            assert_eq!(headline(&error.repeat(20)).unwrap(), expected);
        }
    }

    #[test]
    fn each_warning_gets_one_line_with_its_location() {
        let rust = "warning: unused: `a`\n --> src/lib.rs:1:5\n  |\n1 | let warning: u8;\n\nwarning: `x` (lib) generated 1 warning\n";
        assert_eq!(warnings(rust), ["warning: unused: `a` --> src/lib.rs:1:5"]);
        assert_eq!(warnings("▲ [WARNING] Odd\n\n    a.js:2:5:\n      2 │ x\n"), ["▲ [WARNING] Odd a.js:2:5"]);
        let c = "a.c:1:2: warning: odd\na.c:1:1: note: here\n1 warning generated.\n";
        assert_eq!(warnings(c), ["a.c:1:2: warning: odd"]);
        assert_eq!(warnings(""), [""; 0]);
    }

    #[test]
    fn a_compile_error_is_to_be_corrected_at_its_place() {
        for (messages, place) in [
            ("error[E0425]: cannot find value `x`\n --> src/lib.rs:3:5", "at src/lib.rs:3,"),
            ("# mine\n./plugin.go:12:3: undefined: x", "at ./plugin.go:12,"),
            ("nxt is not defined\n    at look (plugin.js:3)", "at plugin.js:3,"),
            ("a.c:1:1: warning: unused\na.c:9:1: error: no such type", "above,"),
            ("cannot reach 127.0.0.1:80", "above,"),
        ] {
            let remedy = DoesNotCompile { name: "mine".to_owned(), messages: messages.to_owned() }.remedy();
            assert!(remedy.starts_with(&format!("correct the error {place}")), "{remedy}");
        }
    }

    #[test]
    fn only_the_first_error_is_shown_in_full() {
        let rust = "warning: unused: `error`\n --> src/lib.rs:1:1\n\nerror[E0425]: cannot find value `x`\n --> src/lib.rs:3:5\n  |\n\n\
                    error: aborting due to 1 previous error\n";
        assert_eq!(first_error(rust), "error[E0425]: cannot find value `x`\n --> src/lib.rs:3:5\n  |");
        let c = "plugin.c:9:5: error: use of undeclared identifier 'x'\n    x = 1;\n    ^\nplugin.c:10:5: error: and another\n";
        assert_eq!(
            first_error(c),
            "plugin.c:9:5: error: use of undeclared identifier 'x'\n    x = 1;\n    ^"
        );
        assert_eq!(
            first_error("# parrot\n./plugin.go:12:3: undefined: x\n"),
            "./plugin.go:12:3: undefined: x"
        );
        let python = "Traceback (most recent call last):\n  File \"plugin.py\", line 3\n    def f()\n           ^\nSyntaxError: expected ':'";
        assert_eq!(first_error(python), python);
        let (_, without_frames) = python.split_once('\n').unwrap();
        assert_eq!(first_error(without_frames), without_frames);
        assert_eq!(first_error(""), "");
    }
}
