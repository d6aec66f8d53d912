//! A prompt with a line editor and a status line. While it is open, all output appears above it.
//!
//! The editor runs on its own thread, and reads the next line at once. The status line is its hint.

use std::borrow::Cow;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Condvar, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use glomers_protocol::excerpt;
use rustyline::completion::{Completer, FilenameCompleter, Pair};
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::{Hint, Hinter};
use rustyline::history::DefaultHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{ColorMode, CompletionType, Config, Context, Editor, ExternalPrinter, Helper};

use super::relay::Relay;
use super::{Stream, Typed, end_progress, has_keyboard, lock, shows_progress, wrap};

/// Makes the editor redraw its rows where they are.
const REDRAW: &str = "\x1b[A\n";

/// The longest wait for the editor to begin its next line.
const PATIENCE: Duration = Duration::from_millis(500);

static PRINTER: Mutex<Option<Box<dyn ExternalPrinter + Send>>> = Mutex::new(None);
static STATUS: Mutex<String> = Mutex::new(String::new());
static IS_CLOSING: AtomicBool = AtomicBool::new(false);

/// The number of lines that the editor has begun, and whether it is still editing the last one.
static EDITING: Mutex<(u64, bool)> = Mutex::new((0, false));
static LINE_BEGUN: Condvar = Condvar::new();

/// Closes the prompt when it is dropped. A process can open only one.
pub(in crate::cli) struct Prompt {
    relay: Relay,
    editor: JoinHandle<()>,
}

impl Prompt {
    /// Opens the prompt, if the terminal supports one. It completes `verbs`, and then `nouns` or file names.
    pub fn open(
        verbs: Vec<String>,
        nouns: Vec<String>,
        receive: impl Fn(Typed) + Send + 'static,
    ) -> Option<Prompt> {
        (has_keyboard() && shows_progress()).then_some(())?;
        // Without colours, the editor would not call `highlight_hint`.
        let config =
            Config::builder().auto_add_history(true).bracketed_paste(false).color_mode(ColorMode::Forced);
        let mut editor = Editor::<Words, DefaultHistory>::with_config(
            config.completion_type(CompletionType::List).build(),
        )
        .ok()?;
        editor.set_helper(Some(Words { verbs, nouns }));
        let (printer, relay) = (editor.create_external_printer().ok()?, Relay::start().ok()?);
        end_progress();
        *lock(&PRINTER) = Some(Box::new(printer));
        let edit = move || loop {
            let line = editor.readline("> ");
            lock(&EDITING).1 = false;
            // After Ctrl-C, the editor leaves the status line on the screen.
            if matches!(line, Err(ReadlineError::Interrupted)) {
                erase_previous_row();
            }
            match line {
                _ if IS_CLOSING.load(SeqCst) => return,
                Ok(line) => receive(Typed::Line(line)),
                Err(ReadlineError::Interrupted) => receive(Typed::Interrupt),
                Err(ReadlineError::Eof) => receive(Typed::End),
                Err(ReadlineError::Io(error)) if error.kind() == io::ErrorKind::InvalidData => {}
                Err(_) => return receive(Typed::End),
            }
        };
        Some(Prompt { relay, editor: thread::spawn(edit) })
    }
}

impl Drop for Prompt {
    fn drop(&mut self) {
        // The editor queues one text, so it has taken all earlier ones when this returns.
        print_above(REDRAW);
        *lock(&PRINTER) = None;
        IS_CLOSING.store(true, SeqCst);
        while !self.editor.is_finished() {
            self.relay.interrupt();
            thread::sleep(Duration::from_millis(10));
        }
        erase_previous_row();
    }
}

fn erase_previous_row() {
    let _ = io::stderr().write_all(b"\x1b[A\r\x1b[J");
}

/// Waits until the editor is editing a line after the one with this number. Returns the number of its line.
pub(super) fn await_line_after(number: u64) -> u64 {
    let waited = LINE_BEGUN
        .wait_timeout_while(lock(&EDITING), PATIENCE, |(begun, is_editing)| *begun <= number || !*is_editing);
    waited.map_or(number, |(state, _)| state.0)
}

/// Prints whole lines above the prompt. Returns false if there is no prompt.
pub(super) fn print_above(text: &str) -> bool {
    lock(&PRINTER).as_mut().is_some_and(|printer| {
        // Between two lines, the printer would write while the editor draws its prompt.
        await_line_after(0);
        printer.print(text.to_owned()).is_ok()
    })
}

/// Replaces the line below the prompt.
pub(in crate::cli) fn set_status(status: &str) {
    let previous = std::mem::replace(&mut *lock(&STATUS), status.to_owned());
    if previous != status {
        print_above(REDRAW);
    }
}

struct Words {
    verbs: Vec<String>,
    nouns: Vec<String>,
}

impl Helper for Words {}

impl Completer for Words {
    type Candidate = Pair;

    fn complete(&self, line: &str, end: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        let start = line[..end].rfind(' ').map_or(0, |space| space + 1);
        let words = if line[..start].trim().is_empty() { &self.verbs } else { &self.nouns };
        let matches = words.iter().filter(|word| word.starts_with(&line[start..end]));
        let pairs: Vec<_> =
            matches.map(|word| Pair { display: word.clone(), replacement: format!("{word} ") }).collect();
        if pairs.is_empty() && start > 0 {
            FilenameCompleter::new().complete_path(line, end)
        } else {
            Ok((start, pairs))
        }
    }
}

impl Validator for Words {
    fn validate(&self, _: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        lock(&EDITING).1 = false;
        Ok(ValidationResult::Valid(None))
    }
}

/// Reserves a row. The editor asks for a hint only after a key, but highlights it on every redraw.
struct StatusRow;

impl Hint for StatusRow {
    fn display(&self) -> &str {
        "\n "
    }

    fn completion(&self) -> Option<&str> {
        None
    }
}

impl Hinter for Words {
    type Hint = StatusRow;

    fn hint(&self, _: &str, _: usize, _: &Context<'_>) -> Option<StatusRow> {
        let mut state = lock(&EDITING);
        *state = (state.0 + u64::from(!state.1), true);
        LINE_BEGUN.notify_all();
        Some(StatusRow)
    }
}

impl Highlighter for Words {
    fn highlight_hint<'h>(&self, _: &'h str) -> Cow<'h, str> {
        let columns = Stream::Stdout.size().map_or(0, |size| size.columns.saturating_sub(3));
        format!("\n[{}]", wrap::prefix(&excerpt(&lock(&STATUS), usize::MAX), columns)).into()
    }
}
