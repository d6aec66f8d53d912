//! Converts a simulated program's output into messages, log lines and a crash report.

use glomers_programs::{self as program, Exit, Process, Stop};
use glomers_runtime::guest::TrapCause;
use smol_str::SmolStr;

use super::SimulatedProgram;
use crate::cluster::{Death, Output, Written};
use crate::log::{Level, Line, Origin};
use crate::stdio::{Capture, LineBuffer, read_line};

/// Bytes of standard error kept for each node. Later lines are dropped.
const MAX_LOG: usize = 64 << 20;

/// The error texts of Rust's standard library for an operation that WASI lacks.
const RUST_UNSUPPORTED: [&str; 8] = [
    "not supported on this platform",
    "no filesystem on wasm",
    "no pids on this platform",
    "hardware threads is not known",
    "lock() not supported",
    "lock_shared() not supported",
    "kind: Unsupported, message:",
    "(os error 52)",
];

/// Go's error text for `ENOSYS`, which a package's WASI stubs return.
const GO_UNSUPPORTED: &str = "Not implemented on wasip1";

/// The error texts of Rust and serde for a number that is too large for its type, which may be a 32-bit
/// `usize`.
const RUST_OVERFLOW: [&str; 5] =
    [" with overflow", "capacity overflow", "PosOverflow", "TryFromIntError", "`, expected usize"];

/// Why a program ended.
pub(super) struct Ending {
    /// A description without a subject, such as "exited with status 1".
    pub predicate: String,
    /// The program's backtrace.
    pub details: Vec<String>,
    /// The cause, if it is a limitation of the simulator.
    pub cause: Option<TrapCause>,
}

/// The output streams of a node.
#[derive(Default)]
pub(super) struct Streams {
    stdout: LineBuffer,
    stderr: LineBuffer,
    capture: Capture,
    /// Standard error of all incarnations.
    pub log: Vec<Line>,
    log_bytes: usize,
}

impl Streams {
    /// Forgets the last incarnation's output, except for the log.
    pub fn restart(&mut self) {
        *self =
            Streams { log: std::mem::take(&mut self.log), log_bytes: self.log_bytes, ..Streams::default() };
    }

    /// Parses stdout bytes, and passes the messages to `take`. With `is_end`, an unterminated last line is
    /// parsed too.
    pub fn read_stdout(&mut self, bytes: &[u8], is_end: bool, take: &mut dyn FnMut(Output<'_>)) {
        let Streams { stdout, capture, .. } = self;
        capture.count_stdout(bytes.len());
        let mut read = |line: &[u8]| {
            capture.add_line(Origin::Stdout, line);
            if let Some(reason) = read_line(line, take) {
                capture.add_junk(line, &reason);
            }
        };
        stdout.add(bytes, &mut read);
        if is_end {
            stdout.finish(read);
        }
    }

    pub fn read_stderr(&mut self, bytes: &[u8], is_end: bool, node: &SmolStr, now_ns: u64) {
        self.read_log(Origin::Stderr, bytes, is_end, node, now_ns);
    }

    /// Logs the stdout and stderr of a server's latest step, in the order of the writes. A server's stdout is
    /// a log too, and may hold the reason for its exit.
    pub fn read_both(&mut self, process: &Process, output: &program::Output, node: &SmolStr, now_ns: u64) {
        let (mut stdout, mut stderr) = (&output.stdout[..], &output.stderr[..]);
        for (origin, length) in process.output_order() {
            let rest = if origin == Origin::Stdout { &mut stdout } else { &mut stderr };
            let bytes = rest.split_off(..length).expect("the output has the bytes of the last run");
            self.read_log(origin, bytes, false, node, now_ns);
        }
        for origin in [Origin::Stderr, Origin::Stdout] {
            self.read_log(origin, &[], process.exit().is_some(), node, now_ns);
        }
    }

    /// Logs the lines in these bytes.
    fn read_log(&mut self, origin: Origin, bytes: &[u8], is_end: bool, node: &SmolStr, now_ns: u64) {
        let Streams { stdout, stderr, capture, log, log_bytes } = self;
        let buffer = if origin == Origin::Stdout { stdout } else { stderr };
        let mut read = |line: &[u8]| {
            capture.add_line(Origin::Stderr, line);
            if *log_bytes < MAX_LOG {
                *log_bytes += line.len() + size_of::<Line>();
                let text = String::from_utf8_lossy(line).trim_end_matches('\r').to_owned();
                // Programs log everything to stderr, so that stream does not imply a warning.
                log.push(Line {
                    time_ns: now_ns as i64,
                    node: node.clone(),
                    level: Level::Info,
                    origin,
                    text,
                });
            }
        };
        buffer.add(bytes, &mut read);
        if is_end {
            buffer.finish(read);
        }
    }

    pub fn written(&mut self) -> Written {
        self.capture.set_partial(Origin::Stdout, self.stdout.rest());
        self.capture.set_partial(Origin::Stderr, self.stderr.rest());
        self.capture.written()
    }

    /// Explains a node's exit. For a limitation of the simulator, the reason is a phrase that follows the
    /// node's name. Otherwise it is a full sentence.
    pub fn death(&self, exit: &Exit, program: &SimulatedProgram) -> Death {
        let Ending { predicate, details, cause } = self.ending(exit, program);
        let reason = if cause.is_some() { predicate } else { format!("it {predicate}") };
        Death { reason, details, cause }
    }

    /// Explains an exit. If the simulator is the cause, the text suggests another way to test the program.
    pub fn ending(&self, exit: &Exit, program: &SimulatedProgram) -> Ending {
        let words = self.capture.last_words("").tell();
        let mentions = |phrases: &[&str]| {
            words.reason.as_ref().is_some_and(|reason| phrases.iter().any(|phrase| reason.contains(phrase)))
        };
        let (is_unported, is_stubbed) = (mentions(&RUST_UNSUPPORTED), mentions(&[GO_UNSUPPORTED]));
        // A negative number would not fit a 64-bit `usize` either, so it is not the simulator's fault.
        let has_overflowed = mentions(&RUST_OVERFLOW) && !mentions(&["integer `-"]);
        let last_words =
            words.reason.map(|reason| format!("; its last output: {reason}")).unwrap_or_default();
        let frames = match &exit.stop {
            Stop::Status(_) if !words.frames.is_empty() => &words.frames,
            _ => &exit.frames,
        };
        let details = frames.iter().map(|frame| format!("at {frame}")).collect();
        let limitation = match &exit.stop {
            Stop::Unsupported(reason) => reason.clone(),
            _ if is_unported => {
                format!("uses a feature that WASI lacks, such as sockets or subprocesses{last_words}")
            }
            _ if is_stubbed => format!("uses a feature that WASI lacks, such as memory mappings{last_words}"),
            _ if has_overflowed => format!(
                "overflowed an integer. A native build may not, because `usize` has only 32 bits on WebAssembly{last_words}"
            ),
            stop if stop.is_limitation() => format!("{stop}{last_words}"),
            stop => return Ending { predicate: format!("{stop}{last_words}"), details, cause: None },
        };
        let predicate = format!("{limitation}. {}", program.fallback);
        Ending { predicate, details, cause: Some(TrapCause::Unsupported) }
    }
}
