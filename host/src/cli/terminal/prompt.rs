//! A prompt with a line editor and a status line. While it is open, all output appears above it.
//!
//! The editor runs on its own thread, and reads the next line at once. The status line is its hint.

use std::borrow::Cow;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, LazyLock, Mutex, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use glomers_campaign::shell::{Input, verbs};
use glomers_protocol::excerpt;
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcsetattr};
use rustyline::completion::{Completer, FilenameCompleter, Pair};
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::{Hint, Hinter};
use rustyline::history::DefaultHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{ColorMode, CompletionType, Config, Context, Editor, ExternalPrinter, Helper};

use super::{Stream, end_progress, has_keyboard, lock, shows_progress, wrap};

/// Makes the editor redraw its rows where they are.
const REDRAW: &str = "\x1b[A\n";

/// The longest wait for the editor to begin its next line.
const PATIENCE_MS: u32 = 500;

static PRINTER: Mutex<Option<Box<dyn ExternalPrinter + Send>>> = Mutex::new(None);
static STATUS: Mutex<String> = Mutex::new(String::new());
static IS_CLOSING: AtomicBool = AtomicBool::new(false);
/// Whether the editor has accepted a line, and has not begun the next one.
static IS_BETWEEN_LINES: AtomicBool = AtomicBool::new(true);

/// After Ctrl-Z, the editor can set its terminal mode again before the process has stopped. The user's shell
/// then resets that mode, so the prompt restores it when the process has continued.
static HAS_CONTINUED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);
static EDITING_MODE: OnceLock<Option<Termios>> = OnceLock::new();

/// Closes the prompt when it is dropped. A process can open only one.
pub(in crate::cli) struct Prompt(JoinHandle<()>);

impl Prompt {
    /// Opens the prompt, if the terminal supports one. It completes commands, and then `nodes` or file names.
    pub fn open(nodes: Vec<String>, receive: impl Fn(Input) + Send + 'static) -> Option<Prompt> {
        (has_keyboard() && shows_progress()).then_some(())?;
        let config = Config::builder().auto_add_history(true).completion_type(CompletionType::List);
        // Without colours, the editor would not call `highlight_hint`.
        let config = config.bracketed_paste(false).color_mode(ColorMode::Forced).build();
        let mut editor = Editor::<Words, DefaultHistory>::with_config(config).ok()?;
        editor.set_helper(Some(Words { verbs: verbs().map(str::to_owned).collect(), nodes }));
        let printer = editor.create_external_printer().ok()?;
        signal_hook::flag::register(libc::SIGCONT, Arc::clone(&HAS_CONTINUED)).ok()?;
        end_progress();
        *lock(&PRINTER) = Some(Box::new(printer));
        let edit = move || loop {
            let line = editor.readline("> ");
            IS_BETWEEN_LINES.store(true, SeqCst);
            // After Ctrl-C, the editor leaves the status line on the screen.
            if matches!(line, Err(ReadlineError::Interrupted)) {
                erase_previous_row();
            }
            match line {
                _ if IS_CLOSING.load(SeqCst) => return,
                Ok(line) => receive(Input::Line(line)),
                Err(ReadlineError::Interrupted) => receive(Input::Interrupt),
                Err(ReadlineError::Eof) => receive(Input::End),
                Err(ReadlineError::Io(error)) if error.kind() == io::ErrorKind::InvalidData => {}
                Err(_) => return receive(Input::End),
            }
        };
        Some(Prompt(thread::spawn(edit)))
    }
}

impl Drop for Prompt {
    fn drop(&mut self) {
        // The editor queues one text, so it has taken all earlier ones when this returns.
        print_above(REDRAW);
        *lock(&PRINTER) = None;
        IS_CLOSING.store(true, SeqCst);
        while !self.0.is_finished() {
            // While it edits a line, the editor takes this signal for Ctrl-C. Nothing else cancels its read.
            if !IS_BETWEEN_LINES.swap(true, SeqCst) {
                let _ = signal_hook::low_level::raise(libc::SIGINT);
            }
            thread::sleep(Duration::from_millis(10));
        }
        erase_previous_row();
    }
}

fn erase_previous_row() {
    let _ = io::stderr().write_all(b"\x1b[A\r\x1b[J");
}

/// Prints whole lines above the prompt. Returns false if there is no prompt.
pub(super) fn print_above(text: &str) -> bool {
    lock(&PRINTER).as_mut().is_some_and(|printer| {
        // Between two lines, the printer would write while the editor draws its prompt.
        for _ in (0..PATIENCE_MS).take_while(|_| IS_BETWEEN_LINES.load(SeqCst)) {
            thread::sleep(Duration::from_millis(1));
        }
        printer.print(text.to_owned()).is_ok()
    })
}

/// Replaces the line below the prompt.
pub(in crate::cli) fn set_status(status: &str) {
    let previous = std::mem::replace(&mut *lock(&STATUS), status.to_owned());
    let has_continued = HAS_CONTINUED.swap(false, SeqCst) && !IS_BETWEEN_LINES.load(SeqCst);
    if has_continued && let Some(Some(mode)) = EDITING_MODE.get() {
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, mode);
    }
    if has_continued || previous != status {
        print_above(REDRAW);
    }
}

struct Words {
    verbs: Vec<String>,
    nodes: Vec<String>,
}

impl Helper for Words {}

impl Completer for Words {
    type Candidate = Pair;

    fn complete(&self, line: &str, end: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        let start = line[..end].rfind(' ').map_or(0, |space| space + 1);
        let words = if line[..start].trim().is_empty() { &self.verbs } else { &self.nodes };
        let matches = words.iter().filter(|word| word.starts_with(&line[start..end]));
        let pairs: Vec<_> =
            matches.map(|word| Pair { display: word.clone(), replacement: format!("{word} ") }).collect();
        if pairs.is_empty() && start > 0 {
            return FilenameCompleter::new().complete_path(line, end);
        }
        Ok((start, pairs))
    }
}

impl Validator for Words {
    fn validate(&self, _: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        IS_BETWEEN_LINES.store(true, SeqCst);
        Ok(ValidationResult::Valid(None))
    }
}

/// Reserves a row. The editor asks for a hint only after a key, but highlights it on every redraw.
struct StatusRow;

impl Hint for StatusRow {
    fn display(&self) -> &str {
        // Without the first space, the editor counts one row too many if the line ends in the last column.
        " \n "
    }

    fn completion(&self) -> Option<&str> {
        None
    }
}

impl Hinter for Words {
    type Hint = StatusRow;

    fn hint(&self, _: &str, _: usize, _: &Context<'_>) -> Option<StatusRow> {
        EDITING_MODE.get_or_init(|| tcgetattr(io::stdin()).ok());
        IS_BETWEEN_LINES.store(false, SeqCst);
        Some(StatusRow)
    }
}

impl Highlighter for Words {
    /// Erases the rest of the row, because the editor lists its candidates over the status line.
    fn highlight_candidate<'c>(&self, candidate: &'c str, _: CompletionType) -> Cow<'c, str> {
        format!("{candidate}\x1b[K").into()
    }

    fn highlight_hint<'h>(&self, _: &'h str) -> Cow<'h, str> {
        let columns = Stream::Stdout.size().map_or(0, |size| size.columns.saturating_sub(3));
        format!(" \n[{}]", wrap::prefix(&excerpt(&lock(&STATUS), usize::MAX), columns)).into()
    }
}
