//! Runs build tools as subprocesses. A tool never inherits the terminal: its messages are captured as plain
//! text, and its progress is reported through [`diagnostics`]. A tool killed by a signal yields `Interrupted`
//! rather than a compile error.

use std::io::{self, BufRead, BufReader, Read};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, LazyLock};
use std::{fmt, thread};

use anyhow::{Context, Result, ensure};
use glomers_protocol::diagnostics;
use glomers_runtime::sandbox::file_lock::{SILENT_WAIT, WAITING};

use crate::messages::{self, LineKind};

/// The exit codes (128 plus the signal number) with which a wrapper script reports SIGINT, SIGKILL and
/// SIGTERM.
const SIGNAL_STATUSES: [i32; 3] = [130, 137, 143];

static IS_EXITING: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// Returns the flag that prevents further build tools from starting. A `host` subcommand with its own Ctrl-C
/// handler must set this flag. A tool's exit status does not always reveal a Ctrl-C, because Go and pip catch
/// the signal.
pub fn exit_flag() -> Arc<AtomicBool> {
    IS_EXITING.clone()
}

/// The error for a tool that was killed by a signal. It does not indicate a problem in the sources, so
/// callers must not try a fallback build.
#[derive(Debug)]
pub(crate) struct Interrupted(pub String);

impl fmt::Display for Interrupted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the build was interrupted ({})", self.0)
    }
}

impl std::error::Error for Interrupted {}

/// The result of a tool that exited without being interrupted.
pub struct Finished {
    /// The tool's exit status.
    pub status: ExitStatus,
    /// The tool's standard output.
    pub output: String,
    /// The tool's standard error, without control sequences and progress lines.
    pub messages: String,
}

/// Runs a build tool. The inner result is `Ok` with the tool's standard output if it succeeded, and `Err`
/// with its standard error if it failed.
pub(super) fn run(command: &mut Command) -> Result<Result<String, String>> {
    let Finished { status, output, messages } = capture(command, |_| {})?;
    Ok(if status.success() { Ok(output.trim().to_owned()) } else { Err(messages.trim().to_owned()) })
}

/// Runs a tool and displays its output as it arrives. Standard output is merged into standard error.
pub(super) fn show(command: &mut Command) -> Result<Finished> {
    execute(command, true, &mut |line| diagnostics::output(line))
}

/// Runs a build tool, and passes each line of its standard error to `on_message` as it arrives. Progress
/// lines are not passed on.
pub fn capture(command: &mut Command, mut on_message: impl FnMut(&str)) -> Result<Finished> {
    execute(command, false, &mut on_message)
}

fn execute(command: &mut Command, merges_output: bool, on_message: &mut dyn FnMut(&str)) -> Result<Finished> {
    ensure_not_exiting()?;
    let finished = communicate(command, merges_output, on_message);
    let finished = finished.with_context(|| format!("cannot run {}", command.get_program().display()))?;
    ensure_not_interrupted(command, finished.status, &finished.messages)?;
    Ok(finished)
}

fn communicate(
    command: &mut Command,
    merges_output: bool,
    on_message: &mut dyn FnMut(&str),
) -> io::Result<Finished> {
    let (reader, writer) = io::pipe()?;
    let stdout = if merges_output { writer.try_clone()?.into() } else { Stdio::piped() };
    let mut child = command.stdin(Stdio::null()).stdout(stdout).stderr(writer).spawn()?;
    // Drop the `Command`'s handles to the pipe's write end, or the reader would never see EOF.
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let (stdout, (sender, lines)) = (child.stdout.take(), channel());
    thread::Builder::new().spawn(move || {
        let mut lines = BufReader::new(reader).split(b'\n').map_while(Result::ok);
        lines.try_for_each(|line| sender.send(messages::plain(&line)))
    })?;
    let output = thread::Builder::new().spawn(move || {
        let mut bytes = Vec::new();
        stdout.map(|mut stdout| stdout.read_to_end(&mut bytes)).transpose()?;
        io::Result::Ok(String::from_utf8_lossy(&bytes).into_owned())
    })?;
    let messages = dispatch(&lines, on_message);
    Ok(Finished { status: child.wait()?, output: output.join().expect("reading does not panic")?, messages })
}

/// Reads a tool's output lines until the tool closes the pipe. Progress lines and messages about waiting for
/// a lock go to `diagnostics`. All other lines go to `on_message`, and are also returned as one string.
fn dispatch(lines: &Receiver<String>, on_message: &mut dyn FnMut(&str)) -> String {
    let (mut messages, mut next) = (String::new(), None);
    while let Some(line) = next.take().or_else(|| lines.recv().ok()) {
        match LineKind::of(&line) {
            LineKind::Progress => diagnostics::step(line.trim()),
            // Tell the user that Cargo is waiting for a lock only if the wait exceeds `SILENT_WAIT`, because
            // concurrent builds often block each other briefly.
            LineKind::Wait => {
                diagnostics::step(line.trim());
                match lines.recv_timeout(SILENT_WAIT) {
                    Err(RecvTimeoutError::Timeout) => {
                        diagnostics::wait(format_args!("{WAITING} (Cargo: {})", line.trim()));
                    }
                    received => next = received.ok(),
                }
            }
            LineKind::Message => {
                on_message(&line);
                messages.extend([&line, "\n"]);
            }
        }
    }
    messages
}

pub(super) fn ensure_not_exiting() -> Result<()> {
    ensure!(!IS_EXITING.load(Ordering::SeqCst), Interrupted("the command is exiting".to_owned()));
    Ok(())
}

/// Returns an error if `command`, or a compiler that it started, was killed by a signal.
pub(super) fn ensure_not_interrupted(command: &Command, status: ExitStatus, messages: &str) -> Result<()> {
    if status.success() {
        return Ok(());
    }
    let interrupted =
        |cause: &dyn fmt::Display| Interrupted(format!("{}: {cause}", command.get_program().display()));
    ensure!(status.code().is_some_and(|code| !SIGNAL_STATUSES.contains(&code)), interrupted(&status));
    match messages::reported_signal(messages) {
        Some(signal) => Err(interrupted(&signal).into()),
        None => ensure_not_exiting(),
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    fn shell(script: &str) -> Result<Result<String, String>> {
        run(Command::new("sh").args(["-c", script]))
    }

    #[test]
    fn messages_have_no_colours_and_no_progress() {
        let script = r"printf '\033[1m   Compiling\033[0m a\n    Blocking waiting for file lock\n\033[91merror\033[0m: b' >&2";
        assert_eq!(shell(&format!("{script}; exit 1")).unwrap(), Err("error: b".to_owned()));
        assert_eq!(shell(&format!("{script}; echo c")).unwrap(), Ok("c".to_owned()));
    }

    #[test]
    fn a_signal_is_not_a_compile_error() {
        for script in [
            "kill -KILL $$",
            "exit 130",
            "echo 'node: /go/pkg/tool/compile: signal: killed' >&2; exit 1",
            "echo '  process did not exit successfully: `rustc` (signal: 9, SIGKILL: kill)' >&2; exit 101",
        ] {
            assert!(shell(script).unwrap_err().is::<Interrupted>(), "{script}");
        }
        assert!(shell("echo '3 | oops(); // Go says: signal: killed' >&2; exit 1").unwrap().is_err());
    }
}
