//! A prompt with a line editor and a status line. While it is open, all output appears above it.
//!
//! The editor runs on its own thread, and reads the next line at once. The status line is its hint. The editor
//! prints nothing while it waits for some keys, as in a search, so another thread passes it the output.

use std::borrow::Cow;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Condvar, LazyLock, Mutex, OnceLock, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use std::{fs, mem};

use glomers_campaign::shell::{Input, has_open_body, split_commands, verbs};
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

/// The time after which Esc is a key of its own, and not the start of a sequence.
const ESCAPE_MS: u16 = 200;

/// The most output that waits for the editor. Further lines are dropped.
const MAX_BACKLOG_BYTES: usize = 16 << 20;

/// The longest wait for an editor that takes no output when the prompt closes.
const CLOSING_PATIENCE: Duration = Duration::from_secs(2);

const MAX_HISTORY: usize = 1000;

/// The output that the editor has not taken. It is `None` without a prompt.
static BACKLOG: Mutex<Option<Backlog>> = Mutex::new(None);
static BACKLOG_CHANGED: Condvar = Condvar::new();
static STATUS: Mutex<String> = Mutex::new(String::new());
static IS_CLOSING: AtomicBool = AtomicBool::new(false);
/// Whether the editor has accepted a line, and has not begun the next one.
static IS_BETWEEN_LINES: AtomicBool = AtomicBool::new(true);

/// After Ctrl-Z, the editor can set its terminal mode again before the process has stopped. The user's shell
/// then resets that mode, so the prompt restores it when the process has continued.
static HAS_CONTINUED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);
static EDITING_MODE: OnceLock<Option<Termios>> = OnceLock::new();

#[derive(Default)]
struct Backlog {
    text: String,
    has_dropped_lines: bool,
    needs_redraw: bool,
    is_printing: bool,
}

impl Backlog {
    fn is_empty(&self) -> bool {
        self.text.is_empty() && !self.needs_redraw
    }
}

/// Closes the prompt when it is dropped. A process can open only one.
pub(in crate::cli) struct Prompt(JoinHandle<()>);

impl Prompt {
    /// Opens the prompt, if the terminal supports one. It completes commands, and then `nodes` or file names.
    /// Earlier commands come from the file `history`, and new ones are added to it.
    pub fn open(
        nodes: Vec<String>,
        history: PathBuf,
        receive: impl Fn(Input) + Send + 'static,
    ) -> Option<Prompt> {
        (has_keyboard() && shows_progress()).then_some(())?;
        let config = Config::builder().auto_add_history(true).max_history_size(MAX_HISTORY).ok()?;
        let config = config.completion_type(CompletionType::List).completion_show_all_if_ambiguous(true);
        // Without colours, the editor would not call `highlight_hint`.
        let config = config.keyseq_timeout(Some(ESCAPE_MS)).color_mode(ColorMode::Forced).build();
        let mut editor = Editor::<Words, DefaultHistory>::with_config(config).ok()?;
        editor.set_helper(Some(Words { verbs: verbs().map(str::to_owned).collect(), nodes }));
        // The shell works without its history.
        let _ = editor.load_history(&history);
        let printer = editor.create_external_printer().ok()?;
        signal_hook::flag::register(libc::SIGCONT, Arc::clone(&HAS_CONTINUED)).ok()?;
        end_progress();
        *lock(&BACKLOG) = Some(Backlog::default());
        thread::spawn(move || print_backlog(printer));
        let edit = move || loop {
            let line = editor.readline("> ");
            IS_BETWEEN_LINES.store(true, SeqCst);
            // After Ctrl-C, the editor leaves the status line on the screen.
            if matches!(line, Err(ReadlineError::Interrupted)) {
                erase_previous_row();
            }
            match line {
                _ if IS_CLOSING.load(SeqCst) => return,
                Ok(text) => {
                    let _ = history.parent().map(fs::create_dir_all);
                    let _ = editor.append_history(&history);
                    split_commands(&text).into_iter().map(Input::Line).for_each(&receive);
                }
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
        // The editor queues one text, so it has printed all others once it has taken a further one.
        let has_printed = await_printer() && request_redraw() && await_printer();
        let rest = lock(&BACKLOG).take().filter(|_| !has_printed).unwrap_or_default().text;
        BACKLOG_CHANGED.notify_all();
        IS_CLOSING.store(true, SeqCst);
        while !self.0.is_finished() {
            // While it edits a line, the editor takes this signal for Ctrl-C. Nothing else cancels its read.
            if !IS_BETWEEN_LINES.swap(true, SeqCst) {
                let _ = signal_hook::low_level::raise(libc::SIGINT);
            }
            thread::sleep(Duration::from_millis(10));
        }
        erase_previous_row();
        let _ = io::stdout().write_all(rest.as_bytes());
    }
}

fn erase_previous_row() {
    let _ = io::stderr().write_all(b"\x1b[A\r\x1b[J");
}

/// Prints whole lines above the prompt. Returns false if there is no prompt.
pub(super) fn print_above(text: &str) -> bool {
    change_backlog(|backlog| match backlog.text.len() < MAX_BACKLOG_BYTES {
        true => backlog.text += text,
        false => backlog.has_dropped_lines = true,
    })
}

fn request_redraw() -> bool {
    change_backlog(|backlog| backlog.needs_redraw = true)
}

fn change_backlog(change: impl FnOnce(&mut Backlog)) -> bool {
    let is_open = lock(&BACKLOG).as_mut().map(change).is_some();
    BACKLOG_CHANGED.notify_all();
    is_open
}

/// Returns whether the editor has taken all output in time.
fn await_printer() -> bool {
    let is_busy =
        |backlog: &mut Option<Backlog>| backlog.as_ref().is_some_and(|it| it.is_printing || !it.is_empty());
    let waited = BACKLOG_CHANGED.wait_timeout_while(lock(&BACKLOG), CLOSING_PATIENCE, is_busy);
    !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
}

/// Passes the output to the editor until the prompt closes.
fn print_backlog(mut printer: impl ExternalPrinter) -> Option<()> {
    loop {
        let waited =
            BACKLOG_CHANGED.wait_while(lock(&BACKLOG), |it| it.as_ref().is_some_and(Backlog::is_empty));
        let next = Backlog { is_printing: true, ..Backlog::default() };
        let Backlog { mut text, has_dropped_lines, .. } = mem::replace(waited.ok()?.as_mut()?, next);
        if has_dropped_lines {
            text += "some output was dropped, because the terminal did not take it\n";
        }
        // Between two lines, the printer would write while the editor draws its prompt.
        for _ in (0..PATIENCE_MS).take_while(|_| IS_BETWEEN_LINES.load(SeqCst)) {
            thread::sleep(Duration::from_millis(1));
        }
        let _ = printer.print(if text.is_empty() { REDRAW.to_owned() } else { text });
        change_backlog(|backlog| backlog.is_printing = false);
    }
}

/// Replaces the line below the prompt.
pub(in crate::cli) fn set_status(status: &str) {
    let previous = mem::replace(&mut *lock(&STATUS), status.to_owned());
    let has_continued = HAS_CONTINUED.swap(false, SeqCst) && !IS_BETWEEN_LINES.load(SeqCst);
    if has_continued && let Some(Some(mode)) = EDITING_MODE.get() {
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, mode);
    }
    if has_continued || previous != status {
        request_redraw();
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
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        if split_commands(context.input()).last().is_some_and(|command| has_open_body(command)) {
            return Ok(ValidationResult::Incomplete);
        }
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
