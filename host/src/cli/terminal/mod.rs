//! All output of the command line. Only this module knows whether a stream is a terminal.
//!
//! A pipe or a file gets whole lines without colours. A terminal gets the same findings, and in addition:
//!
//! - one line of [progress](Progress), which is erased before anything else is printed;
//! - lines that are [wrapped](wrap) between words, and [tables](Table) that fit its width;
//! - the [answer](mark_answer) again, if it has scrolled off the screen when the command ends.
//!
//! Control characters are escaped on both, so that the text of a node or a file cannot act on a terminal.

mod answer;
mod commands;
mod progress;
#[cfg_attr(not(unix), path = "../elsewhere/prompt.rs")]
pub(super) mod prompt;
#[cfg(unix)]
mod signals;
mod table;
mod wrap;

use std::collections::BTreeSet;
use std::fmt;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

use anstream::{AutoStream, ColorChoice};
use anyhow::{Context, Result};
use glomers_protocol::diagnostics::{self, Diagnostic};
use glomers_protocol::{HOST, printable};
use terminal_size::terminal_size_of;

pub(super) use self::answer::{add_caveat, mark_answer, print_next_steps, repeat_answer, set_next_step};
#[cfg(unix)]
pub(super) use self::commands::runnable;
pub(super) use self::progress::{Progress, end_progress, show_compilation, shows_progress, with_spinner};
pub(super) use self::table::{Cell, Table, Tone};

/// Whether standard input is a terminal.
pub(super) fn has_keyboard() -> bool {
    io::stdin().is_terminal()
}

/// One of the two output streams.
#[derive(Clone, Copy)]
pub(super) enum Stream {
    Stdout,
    Stderr,
}

#[derive(Clone, Copy)]
struct Size {
    columns: usize,
    rows: usize,
}

impl Stream {
    /// The size of the terminal, or `None` if this stream is redirected.
    fn size(self) -> Option<Size> {
        let size = match self {
            Stream::Stdout => io::stdout().is_terminal().then(|| terminal_size_of(io::stdout())),
            Stream::Stderr => io::stderr().is_terminal().then(|| terminal_size_of(io::stderr())),
        };
        // Some terminals do not report their size.
        let (columns, rows) = size?.map_or((80, 24), |(width, height)| (width.0, height.0));
        Some(Size { columns: columns.into(), rows: rows.into() })
    }

    /// Writes escaped text and a newline. A pipe closed by a reader such as `head` is not an error.
    fn write_line(self, text: &str) -> io::Result<()> {
        let line = format!("{text}\n");
        if let Some(size) = self.size() {
            answer::count_rows(wrap::rows(&line, size.columns));
        }
        if prompt::print_above(&line) {
            return Ok(());
        }
        let _erased = progress::erase();
        let written = match self {
            Stream::Stdout => io::stdout().write_all(line.as_bytes()),
            Stream::Stderr => io::stderr().write_all(line.as_bytes()),
        };
        match written {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            written => written,
        }
    }

    /// Escapes text, and wraps it if this stream is a terminal.
    fn lay_out(self, text: &str) -> String {
        let text = printable(text);
        match self.size() {
            Some(size) => wrap::text(&commands::runnable(&text), size.columns),
            None => text.into_owned(),
        }
    }

    /// A writer for a long trace that is already escaped. It removes the colours where they are not wanted.
    /// No [`Progress`] may exist while it is in use.
    pub fn styled(self) -> BufWriter<Box<dyn Write>> {
        BufWriter::new(match self {
            Stream::Stdout => Box::new(AutoStream::auto(io::stdout())),
            Stream::Stderr => Box::new(AutoStream::auto(io::stderr())),
        })
    }
}

/// Takes over the output of the library crates. Call it before any signal handler is installed.
pub(super) fn init() {
    // A Windows console interprets escape sequences only after this call.
    let _ = AutoStream::always(io::stderr());
    #[cfg(unix)]
    if shows_progress() {
        signals::erase_progress_on_signals();
    }
    diagnostics::install(|diagnostic| match diagnostic {
        Diagnostic::Note(text) | Diagnostic::Wait(text) => note(text),
        Diagnostic::Output(text) => drop(Stream::Stderr.write_line(text)),
        Diagnostic::Step(text) => progress::set_step(text),
    });
}

/// Prints a diagnostic to standard error, after the name of the command.
pub(super) fn note(text: impl fmt::Display) {
    note_details(&format!("{HOST}: {text}"));
}

/// Like [`note`], but prints each distinct text only once per process.
pub(super) fn note_once(text: String) {
    static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    if lock(&PRINTED).insert(text.clone()) {
        note(text);
    }
}

/// Like [`note`], without the name of the command. A write error does not stop the command.
pub(super) fn note_details(text: &str) {
    let _ = Stream::Stderr.write_line(&Stream::Stderr.lay_out(text));
}

/// Prints text for a person to standard output, followed by a newline.
pub(super) fn print_line(text: &(impl AsRef<str> + ?Sized)) -> Result<()> {
    print_escaped(&Stream::Stdout.lay_out(text.as_ref()))
}

/// Like [`print_line`], for text whose lines must stay as they are, such as JSON, a script or a path.
pub(super) fn print_verbatim(text: &str) -> Result<()> {
    print_escaped(&printable(text))
}

/// Prints a table to standard output.
pub(super) fn print_table(table: &Table) -> Result<()> {
    print_either_table(table, table)
}

/// Prints `full` for scripts, which depend on its columns, or `brief` on a terminal.
pub(super) fn print_either_table(full: &Table, brief: &Table) -> Result<()> {
    let text = match Stream::Stdout.size() {
        Some(size) => brief.fitted(size.columns, AutoStream::choice(&io::stdout()) != ColorChoice::Never),
        None => full.whole(),
    };
    print_escaped(&text)
}

fn print_escaped(text: &str) -> Result<()> {
    Stream::Stdout.write_line(text).context("cannot write to standard output")
}

/// Clears the screen, if there is one, and forgets its answer.
pub(super) fn clear_screen() {
    answer::forget();
    if let Some(_erased) = progress::erase() {
        let _ = io::stderr().write_all(b"\x1b[2J\x1b[H");
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
