//! An interactive shell on a pseudo-terminal of 80 columns and 24 rows. A terminal emulator renders the
//! output, so a test sees what a person would see.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command};
use std::ptr::null_mut;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{env, thread};

use rustix::io::{FdFlags, fcntl_setfd};

use crate::host_executable;
use crate::process::PATIENCE;

/// The key that interrupts a command.
pub const CTRL_C: &str = "\x03";
/// The key that ends the input.
pub const CTRL_D: &str = "\x04";
/// The key that suspends a command.
pub const CTRL_Z: &str = "\x1a";

const COLUMNS: u16 = 80;
const ROWS: u16 = 24;

/// The text before and after the exit status in the shell's prompt.
const PROMPT: (&str, &str) = ("[status ", "]> ");

/// A shell that has `host` on its `PATH`.
pub struct Terminal {
    shell: Child,
    keyboard: File,
    chunks: Receiver<Vec<u8>>,
    /// The output since the last command was entered, which starts with the echo of that command.
    output: Vec<u8>,
    patience: Duration,
}

/// What one command has shown. A line that the terminal continued on the next row is one line here, as it is
/// when a person copies it.
pub struct Screen {
    /// The last 24 rows.
    pub last: String,
    /// All rows, including those that have scrolled off, without the prompt.
    pub all: String,
    /// The bytes that the terminal received.
    pub raw: String,
    /// The exit status, if the command has ended.
    pub status: Option<i32>,
}

impl Terminal {
    /// Starts the shell in `dir`.
    pub fn open(dir: &Path) -> Terminal {
        let (keyboard, device) = open_pty();
        let executables = Path::new(host_executable()).parent().expect("it is in a directory");
        let mut shell = Command::new("sh");
        shell
            .arg("-i")
            .current_dir(dir)
            .env("TERM", "xterm")
            .env("PS1", format!("{}$?{}", PROMPT.0, PROMPT.1));
        shell.env("PATH", format!("{}:{}", executables.display(), env::var("PATH").unwrap()));
        // Where `sh` is Bash, it would otherwise save its history.
        shell.env("HISTFILE", "/dev/null");
        for name in ["ENV", "NO_COLOR", "CLICOLOR", "CLICOLOR_FORCE", "CARGO_TERM_COLOR", "COLUMNS"] {
            shell.env_remove(name);
        }
        shell.stdin(device.try_clone().unwrap()).stdout(device.try_clone().unwrap()).stderr(device);
        // SAFETY: the closure only makes system calls that are async-signal-safe.
        unsafe {
            shell.pre_exec(|| {
                rustix::process::setsid()?;
                libc::signal(libc::SIGTSTP, libc::SIG_DFL);
                Ok(rustix::process::ioctl_tiocsctty(rustix::stdio::stdin())?)
            });
        }
        let ((sender, chunks), mut display) = (channel(), keyboard.try_clone().unwrap());
        thread::spawn(move || {
            let mut chunk = [0; 4096];
            while let Ok(count @ 1..) = display.read(&mut chunk) {
                let _ = sender.send(chunk[..count].to_vec());
            }
        });
        let shell = shell.spawn().expect("sh starts");
        let mut terminal = Terminal { shell, keyboard, chunks, output: b"\n".to_vec(), patience: PATIENCE };
        terminal.report_height(ROWS);
        terminal.finish();
        // Bash's line editor would redraw a long command, and so hide where its echo ends.
        terminal.run("set +o emacs");
        terminal
    }

    /// Sets how long a wait may take before the test fails.
    #[must_use]
    pub fn with_patience(mut self, patience: Duration) -> Terminal {
        self.patience = patience;
        self
    }

    /// Tells later commands that the screen has this many rows.
    pub fn report_height(&mut self, rows: u16) {
        let size = libc::winsize { ws_row: rows, ws_col: COLUMNS, ws_xpixel: 0, ws_ypixel: 0 };
        // SAFETY: this request reads one `winsize`.
        assert_eq!(unsafe { libc::ioctl(self.keyboard.as_raw_fd(), libc::TIOCSWINSZ, &raw const size) }, 0);
    }

    /// Sets a variable for later commands.
    pub fn export(&mut self, name: &str, value: impl AsRef<OsStr>) {
        let value = value.as_ref().to_string_lossy();
        self.run(&format!("export {name}={}", shlex::try_quote(&value).unwrap())).assert_status(0);
    }

    /// Enters a command, and waits for the prompt.
    pub fn run(&mut self, command: &str) -> Screen {
        self.start(command);
        self.finish()
    }

    /// Enters a command.
    pub fn start(&mut self, command: &str) {
        // The test harness shows this only after a failure.
        println!("$ {command}");
        self.output.clear();
        self.press(&format!("{command}\n"));
    }

    /// Types keys.
    pub fn press(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).unwrap();
    }

    /// Waits for the prompt. Fails if progress or an escaped colour code remains on the screen.
    pub fn finish(&mut self) -> Screen {
        let screen = self.read_until("the prompt", |screen| screen.status.is_some());
        println!("{}", screen.all);
        let is_spinner = |letter| ('\u{2800}'..='\u{28ff}').contains(&letter);
        assert!(!screen.all.contains(is_spinner), "a line of progress remains");
        assert!(!screen.all.contains("\\u001b[0m"), "colour codes are shown as text");
        screen
    }

    /// Waits until the output has these words, however they are wrapped.
    pub fn wait_for(&mut self, words: &str) -> Screen {
        self.wait_until(words, |text| unwrapped(text).contains(words))
    }

    /// Waits until the output meets a condition. Fails if the command ends first.
    pub fn wait_until(&mut self, goal: &str, is_met: impl Fn(&str) -> bool) -> Screen {
        let screen = self.read_until(goal, |screen| screen.status.is_some() || is_met(&screen.all));
        assert!(is_met(&screen.all), "the command ended without `{goal}`:\n{}", screen.all);
        screen
    }

    fn read_until(&mut self, goal: &str, is_done: impl Fn(&Screen) -> bool) -> Screen {
        let deadline = Instant::now() + self.patience;
        loop {
            let screen = Screen::of(&self.output);
            if is_done(&screen) {
                return screen;
            }
            let left = deadline.checked_duration_since(Instant::now());
            let chunk = left.and_then(|left| self.chunks.recv_timeout(left).ok());
            self.output
                .extend(chunk.unwrap_or_else(|| panic!("gave up waiting for {goal}:\n{}", screen.all)));
            // Rendering is slow, and a long build draws much progress.
            thread::sleep(Duration::from_micros(self.output.len() as u64 * 20));
            self.output.extend(self.chunks.try_iter().flatten());
        }
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // A node survives the end of its terminal, because SIGHUP tells it to swap.
        // SAFETY: these calls take no pointers, and the group is the foreground job of this terminal.
        unsafe {
            if let group @ 2.. = libc::tcgetpgrp(self.keyboard.as_raw_fd()) {
                libc::killpg(group, libc::SIGKILL);
            }
        }
        let _ = self.shell.kill();
        let _ = self.shell.wait();
    }
}

/// Returns the two ends of a new pseudo-terminal: that of the person, and that of the programs.
fn open_pty() -> (File, File) {
    let (mut keyboard, mut device) = (0, 0);
    // SAFETY: `openpty` accepts null for the name, the settings and the size. Nothing else owns the new descriptors.
    let ends = unsafe {
        assert_eq!(libc::openpty(&raw mut keyboard, &raw mut device, null_mut(), null_mut(), null_mut()), 0);
        [File::from_raw_fd(keyboard), File::from_raw_fd(device)]
    };
    ends.iter().for_each(|end| fcntl_setfd(end, FdFlags::CLOEXEC).unwrap());
    ends.into()
}

impl Screen {
    fn of(output: &[u8]) -> Screen {
        let output = String::from_utf8_lossy(output);
        let (_echo, raw) = output.split_once('\n').unwrap_or_default();
        let prompt = raw.strip_suffix(PROMPT.1).and_then(|text| text.rsplit_once(PROMPT.0));
        let render = |rows: u16, text: &str| {
            let mut emulator = vt100::Parser::new(rows.try_into().unwrap(), COLUMNS.try_into().unwrap(), 0);
            emulator.process(text.as_bytes());
            emulator.screen().contents()
        };
        let enough_rows = raw.lines().count() + raw.len() / usize::from(COLUMNS) + 2;
        Screen {
            last: render(ROWS, raw),
            all: render(enough_rows.try_into().unwrap(), prompt.map_or(raw, |(before, _)| before)),
            raw: raw.to_owned(),
            status: prompt.and_then(|(_, status)| status.parse().ok()),
        }
    }

    /// Fails unless the command has ended with this status.
    #[track_caller]
    pub fn assert_status(&self, status: i32) -> &Screen {
        assert_eq!(self.status, Some(status), "{}", self.all);
        self
    }

    /// Fails unless the last 24 rows have all of these phrases, however they are wrapped.
    #[track_caller]
    pub fn assert_shows(&self, phrases: &[&str]) -> &Screen {
        for phrase in phrases {
            assert!(
                unwrapped(&self.last).contains(phrase),
                "the last screen lacks `{phrase}`:\n{}",
                self.last
            );
        }
        self
    }

    /// The rest of the last line that has `label`, such as a command.
    #[track_caller]
    pub fn after(&self, label: &str) -> &str {
        let rest = self.last.lines().rev().find_map(|line| Some(line.split_once(label)?.1));
        rest.unwrap_or_else(|| panic!("the last screen lacks `{label}`:\n{}", self.last))
    }
}

/// The words of a text, separated by single spaces.
pub fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
