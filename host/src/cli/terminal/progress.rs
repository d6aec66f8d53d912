//! The line of progress. Activities can nest or run in parallel, and the line shows the one that began last.
//!
//! The line never wraps and the cursor stays on it, so one escape sequence erases it, even in a signal
//! handler. No caller's code runs while the display is locked, so printing cannot deadlock.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{LazyLock, Mutex, MutexGuard, Once};
use std::thread;
use std::time::{Duration, Instant};

use glomers_protocol::excerpt;

use super::{Stream, lock, note, wrap};

/// How long an operation runs before a spinner appears.
const SPINNER_DELAY: Duration = Duration::from_millis(400);

const REDRAW_INTERVAL: Duration = Duration::from_millis(125);

/// A compilation is logged if its estimated CPU time is at least this long.
const LONG_COMPILATION: Duration = Duration::from_secs(2);

const SPINNER: [char; 8] = ['⠋', '⠙', '⠹', '⠸', '⠼', '⠴', '⠦', '⠇'];

const BAR_COLUMNS: u64 = 12;

/// The columns that stay free, so that the echo of Ctrl-C does not move the cursor to the next row.
const MARGIN: usize = 4;

/// Moves the cursor to the start of its row, and erases the row.
pub(super) const ERASE: &str = "\r\x1b[K";

/// Whether the line is on the screen.
pub(super) static IS_DRAWN: AtomicBool = AtomicBool::new(false);

static DISPLAY: Mutex<Display> = Mutex::new(Display { activities: BTreeMap::new(), next_id: Some(0) });

pub(super) struct Display {
    activities: BTreeMap<u64, Activity>,
    /// `None` after [`end_progress`].
    next_id: Option<u64>,
}

struct Activity {
    began: Instant,
    /// How long it stays hidden.
    delay: Duration,
    message: String,
    /// The last step that a library crate has reported.
    step: Option<String>,
    done: u64,
    /// Zero if the amount of work is unknown.
    total: u64,
}

impl Activity {
    fn line(&self, elapsed: Duration) -> String {
        let frame = SPINNER[(elapsed.as_millis() / REDRAW_INTERVAL.as_millis()) as usize % SPINNER.len()];
        let filled = self.done.saturating_mul(BAR_COLUMNS).checked_div(self.total);
        let bar = filled.map_or_else(String::new, |filled| {
            (0..BAR_COLUMNS).map(|column| if column < filled { '█' } else { '░' }).chain([' ']).collect()
        });
        let step = self.step.as_ref().map(|step| format!(": {}", step.trim())).unwrap_or_default();
        excerpt(&format!("{frame} {bar}{} s  {}{step}", elapsed.as_secs(), self.message), usize::MAX)
    }
}

impl Display {
    fn draw(&self) {
        let shown = self.activities.values().rfind(|activity| activity.began.elapsed() >= activity.delay);
        let (Some(activity), Some(size)) = (shown, Stream::Stderr.size()) else { return self.erase() };
        let line = activity.line(activity.began.elapsed());
        let line = wrap::prefix(&line, size.columns.saturating_sub(MARGIN));
        let text = format!("{ERASE}{line}");
        #[cfg(unix)]
        if !super::signals::may_draw() {
            return;
        }
        IS_DRAWN.store(true, SeqCst);
        let _ = io::stderr().write_all(text.as_bytes());
    }

    fn erase(&self) {
        if IS_DRAWN.swap(false, SeqCst) {
            let _ = io::stderr().write_all(ERASE.as_bytes());
        }
    }
}

/// Whether progress is drawn. That needs both streams: with `| tee`, another process writes to the terminal.
pub(in crate::cli) fn shows_progress() -> bool {
    static SHOWS: LazyLock<bool> = LazyLock::new(|| {
        let is_dumb = std::env::var_os("TERM").is_some_and(|name| name == "dumb");
        !is_dumb && Stream::Stdout.size().is_some() && Stream::Stderr.size().is_some()
    });
    *SHOWS
}

/// Erases the line. It is not drawn again while the guard exists.
pub(super) fn erase() -> Option<MutexGuard<'static, Display>> {
    shows_progress().then(|| lock(&DISPLAY)).inspect(|display| display.erase())
}

/// Erases the line permanently, for a process that exits while other threads still work.
pub(in crate::cli) fn end_progress() {
    if let Some(mut display) = erase() {
        *display = Display { activities: BTreeMap::new(), next_id: None };
    }
}

/// Adds a detail to the activity that began last.
pub(super) fn set_step(text: &str) {
    if let Some(activity) = lock(&DISPLAY).activities.values_mut().next_back() {
        activity.step = Some(text.to_owned());
    }
}

/// An activity that a terminal shows until this handle is dropped.
pub(in crate::cli) struct Progress(Option<u64>);

impl Progress {
    /// Starts an activity. With `is_quiet`, it is never shown.
    pub fn new(is_quiet: bool, message: &str) -> Progress {
        if is_quiet { Progress(None) } else { Progress::after(Duration::ZERO, message) }
    }

    fn after(delay: Duration, message: &str) -> Progress {
        static TIMER: Once = Once::new();
        let mut display = lock(&DISPLAY);
        let Some(id) = display.next_id.filter(|_| shows_progress()) else { return Progress(None) };
        let (began, message) = (Instant::now(), message.to_owned());
        display.activities.insert(id, Activity { began, delay, message, step: None, done: 0, total: 0 });
        display.next_id = Some(id + 1);
        display.draw();
        // Without this thread, the command still works.
        TIMER.call_once(|| drop(thread::Builder::new().name("progress".into()).spawn(redraw_regularly)));
        Progress(Some(id))
    }

    pub fn set_message(&self, message: impl std::fmt::Display) {
        if self.0.is_some() {
            let message = message.to_string();
            self.update(|activity| (activity.message, activity.step) = (message, None));
        }
    }

    /// Adds a bar that shows how much of the work is done.
    pub fn set_position(&self, done: u64, total: u64) {
        self.update(|activity| (activity.done, activity.total) = (done, total));
    }

    fn update(&self, change: impl FnOnce(&mut Activity)) {
        if let Some(id) = self.0 {
            lock(&DISPLAY).activities.entry(id).and_modify(change);
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some(id) = self.0 {
            let mut display = lock(&DISPLAY);
            display.activities.remove(&id);
            display.draw();
        }
    }
}

fn redraw_regularly() {
    loop {
        thread::sleep(REDRAW_INTERVAL);
        lock(&DISPLAY).draw();
    }
}

/// Runs `work`. If it takes long, a terminal shows a spinner labelled `what`.
pub(in crate::cli) fn with_spinner<T>(what: &str, work: impl FnOnce() -> T) -> T {
    let _spinner = Progress::after(SPINNER_DELAY, what);
    work()
}

/// Shows the compilation of a program. A terminal gets a spinner, and a log gets one line if the compilation
/// is long.
pub(in crate::cli) fn show_compilation(activity: &str, cpu_time: Duration, work: &mut dyn FnMut()) {
    let text = format!("{activity}, which takes about {} s of CPU time", cpu_time.as_secs().max(1));
    if cpu_time >= LONG_COMPILATION && !shows_progress() {
        note(&text);
    }
    with_spinner(&text, work);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_has_a_bar_only_if_the_total_is_known_and_escapes_its_message() {
        let line = |done, total| {
            let (began, delay, message) = (Instant::now(), Duration::ZERO, "a\nb".to_owned());
            Activity { began, delay, message, step: None, done, total }.line(Duration::from_secs(2))
        };
        assert_eq!(line(0, 0), "⠋ 2 s  a\\nb");
        assert_eq!(line(1, 4), "⠋ ███░░░░░░░░░ 2 s  a\\nb");
        assert_eq!(line(9, 4), "⠋ ████████████ 2 s  a\\nb");
    }
}
