//! Passes keys to the line editor one line at a time, through a pseudo-terminal that replaces standard input.
//!
//! The editor discards what it has read beyond the end of a line, so it would lose pasted commands. It also
//! has no way to cancel a read, other than a key.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd, FromRawFd};
use std::ptr::null_mut;
use std::sync::Arc;
use std::{mem, thread};

use super::prompt::await_line_after;

const CTRL_C: u8 = 3;
const CTRL_D: u8 = 4;
const CTRL_Z: u8 = 26;

/// Restores the terminal's mode when it is dropped.
pub(super) struct Relay(Arc<Ends>);

struct Ends {
    keyboard: File,
    editor: File,
    original: libc::termios,
    raw: libc::termios,
}

impl Relay {
    pub fn start() -> io::Result<Relay> {
        let keyboard = File::from(io::stdin().as_fd().try_clone_to_owned()?);
        let check = |result| if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) };
        // SAFETY: all zeros are a valid `termios`, and each pointer is null or refers to a local variable.
        // Nothing else owns the descriptors that `openpty` returns.
        let ends = unsafe {
            let (mut original, mut editor, mut device) = (mem::zeroed::<libc::termios>(), 0, 0);
            check(libc::tcgetattr(keyboard.as_raw_fd(), &raw mut original))?;
            let mut raw = original;
            libc::cfmakeraw(&raw mut raw);
            raw.c_oflag = original.c_oflag;
            check(libc::openpty(&raw mut editor, &raw mut device, null_mut(), &raw mut raw, null_mut()))?;
            let (editor, device) = (File::from_raw_fd(editor), File::from_raw_fd(device));
            check(libc::fcntl(editor.as_raw_fd(), libc::F_SETFD, libc::FD_CLOEXEC))?;
            check(libc::dup2(device.as_raw_fd(), libc::STDIN_FILENO))?;
            Arc::new(Ends { keyboard, editor, original, raw })
        };
        ends.set_mode(&ends.raw);
        let relay = Relay(ends.clone());
        thread::spawn(move || ends.forward());
        Ok(relay)
    }

    /// Makes the editor abandon its line.
    pub fn interrupt(&self) {
        let _ = (&self.0.editor).write_all(&[CTRL_C]);
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.0.set_mode(&self.0.original);
    }
}

impl Ends {
    fn forward(&self) -> io::Result<()> {
        let (mut keys, ends_line) = ([0; 1024], |key: &u8| matches!(*key, b'\r' | b'\n' | CTRL_C));
        loop {
            let count = match (&self.keyboard).read(&mut keys) {
                Ok(count @ 1..) => count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                _ => return (&self.editor).write_all(&[CTRL_D]),
            };
            if keys[..count] == [CTRL_Z] {
                self.set_mode(&self.original);
                signal_hook::low_level::raise(libc::SIGTSTP)?;
                self.set_mode(&self.raw);
                continue;
            }
            for part in keys[..count].split_inclusive(ends_line) {
                let line = await_line_after(0);
                (&self.editor).write_all(part)?;
                if part.last().is_some_and(ends_line) {
                    await_line_after(line);
                }
            }
        }
    }

    fn set_mode(&self, mode: &libc::termios) {
        // SAFETY: the descriptor is open, and the call only reads `mode`.
        unsafe { libc::tcsetattr(self.keyboard.as_raw_fd(), libc::TCSANOW, mode) };
    }
}
