//! Terminal output: escaped text, tables that fit the width, optional colours, and progress indicators.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::io::{self, IsTerminal, Write};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use comfy_table::{ContentArrangement, Table};
use glomers_protocol::{HOST, printable};
use indicatif::{MultiProgress, ProgressBar, ProgressStyle};

/// How long an operation runs before a spinner appears.
const SPINNER_DELAY: Duration = Duration::from_millis(400);

/// A compilation is logged if its estimated CPU time is at least this long.
const LONG_COMPILATION: Duration = Duration::from_secs(2);

/// All progress bars, so that they do not overwrite each other or a note.
static BARS: LazyLock<MultiProgress> = LazyLock::new(MultiProgress::new);

/// Prints a diagnostic to standard error. Write errors are ignored, so that a closed pipe does not stop the
/// command.
pub(super) fn note(text: impl fmt::Display) {
    let line = format!("{HOST}: {}\n", printable(&text.to_string()));
    let _ = BARS.suspend(|| io::stderr().write_all(line.as_bytes()));
}

/// Like [`note`], but prints each distinct text only once per process.
pub(super) fn note_once(text: String) {
    static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    if PRINTED.lock().unwrap_or_else(PoisonError::into_inner).insert(text.clone()) {
        note(text);
    }
}

/// What [`print_line`] prints: plain text, whose control characters it escapes, or a [table](fitted) with its
/// colours.
pub(super) trait Output {
    fn for_terminal(&self) -> Cow<'_, str>;
}

impl<T: AsRef<str> + ?Sized> Output for T {
    fn for_terminal(&self) -> Cow<'_, str> {
        printable(self.as_ref())
    }
}

/// A table as text. Its only control sequences are its own colours.
pub(super) struct FittedTable(String);

impl Output for FittedTable {
    fn for_terminal(&self) -> Cow<'_, str> {
        Cow::Borrowed(&self.0)
    }
}

/// Renders a table within the terminal's width. If output is redirected, each row stays on one line for tools
/// such as `grep`.
pub(super) fn fitted(mut table: Table) -> FittedTable {
    let mut texts = table.row_iter().flat_map(|row| row.cell_iter()).map(|cell| cell.content());
    // Cells cannot be edited, so a table with control characters is escaped as a whole and loses its colours.
    let has_controls = texts.any(|text| printable(&text) != text);
    drop(texts);
    if has_controls || std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty()) {
        table.force_no_tty();
    }
    // Some terminals say that they are 0 columns wide.
    let width = terminal_size::terminal_size().map(|(width, _)| width.0).filter(|width| *width > 0);
    match width.filter(|_| io::stdout().is_terminal()) {
        Some(width) => table.set_content_arrangement(ContentArrangement::Dynamic).set_width(width),
        None => table.set_content_arrangement(ContentArrangement::Disabled),
    };
    let text = table.trim_fmt();
    FittedTable(if has_controls { printable(&text).into_owned() } else { text })
}

/// Creates a progress bar. It is hidden if `is_quiet` is set or standard error is not a terminal.
pub(super) fn bar(is_quiet: bool, length: u64, template: &str) -> ProgressBar {
    if is_quiet || !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template(template);
    let bar = BARS.add(ProgressBar::new(length).with_style(style.expect("the template is well formed")));
    // Redraw regularly, so that the elapsed time advances even without progress.
    bar.enable_steady_tick(Duration::from_millis(250));
    bar
}

/// Runs `work`. If it takes long, a terminal shows a spinner labelled `what`.
pub(super) fn with_spinner<T>(what: &str, work: impl FnOnce() -> T) -> T {
    if !io::stderr().is_terminal() {
        return work();
    }
    let (done, is_done) = std::sync::mpsc::channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            if is_done.recv_timeout(SPINNER_DELAY) != Err(std::sync::mpsc::RecvTimeoutError::Timeout) {
                return;
            }
            let bar = bar(false, 0, "{spinner} {msg} {elapsed}");
            bar.set_message(what.to_owned());
            let _ = is_done.recv();
            bar.finish_and_clear();
        });
        let result = work();
        drop(done);
        result
    })
}

/// Shows the compilation of a program. A terminal gets a spinner, and a log gets one line if the compilation
/// is long.
pub(super) fn show_compilation(activity: &str, cpu_time: Duration, work: &mut dyn FnMut()) {
    let text = format!("{activity}, which takes about {} s of CPU time", cpu_time.as_secs().max(1));
    if cpu_time >= LONG_COMPILATION && !io::stderr().is_terminal() {
        note(&text);
    }
    with_spinner(&text, work);
}

/// Prints text and a newline to standard output. A pipe closed by a reader such as `head` is not an error.
pub(super) fn print_line(text: &(impl Output + ?Sized)) -> Result<()> {
    let mut out = io::stdout().lock();
    match writeln!(out, "{}", text.for_terminal()).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        done => done.context("cannot write to standard output"),
    }
}
