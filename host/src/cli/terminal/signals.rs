//! Erases the line of progress when a signal ends or suspends the process.
//!
//! A command can install its own handler later with `signal-hook`, which calls the previous handler first.
//! The handler here then only erases the line, and the command decides what the signal does.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::{mem, ptr};

use libc::{SIG_DFL, SIGINT, SIGTERM, SIGTSTP, STDERR_FILENO, c_int, sighandler_t};

use super::progress::{ERASE, IS_DRAWN};

/// Keeps other threads from drawing again between the erasure and the signal's default action.
static IS_HANDLING: AtomicBool = AtomicBool::new(false);

/// Installs the handler. A signal that is ignored, as in a background job of a script, stays ignored.
pub(super) fn erase_progress_on_signals() {
    for signal in [SIGINT, SIGTERM, SIGTSTP].into_iter().filter(|signal| handler_of(*signal) == SIG_DFL) {
        set_handler(signal, own_handler());
    }
}

/// Whether progress may be drawn. A background job would overwrite the shell's prompt.
pub(super) fn may_draw() -> bool {
    // SAFETY: these calls take no pointers. The first returns -1 if this is not the controlling terminal.
    let (foreground, own) = unsafe { (libc::tcgetpgrp(STDERR_FILENO), libc::getpgrp()) };
    (foreground == own || foreground < 0) && !IS_HANDLING.load(SeqCst)
}

extern "C" fn erase_progress(signal: c_int) {
    IS_HANDLING.store(true, SeqCst);
    if IS_DRAWN.load(SeqCst) {
        // SAFETY: `write` is async-signal-safe, and the pointer and the length belong to one string.
        unsafe { libc::write(STDERR_FILENO, ERASE.as_ptr().cast(), ERASE.len()) };
    }
    if handler_of(signal) == own_handler() {
        set_handler(signal, SIG_DFL);
        // SAFETY: `raise` is async-signal-safe. It returns only when a suspended process continues.
        unsafe { libc::raise(signal) };
        set_handler(signal, own_handler());
    }
    IS_HANDLING.store(false, SeqCst);
}

fn own_handler() -> sighandler_t {
    erase_progress as extern "C" fn(c_int) as sighandler_t
}

fn handler_of(signal: c_int) -> sighandler_t {
    // SAFETY: all zeros are a valid `sigaction`, and a null action only reads the current one.
    unsafe {
        let mut current: libc::sigaction = mem::zeroed();
        libc::sigaction(signal, ptr::null(), &raw mut current);
        current.sa_sigaction
    }
}

fn set_handler(signal: c_int, handler: sighandler_t) {
    // SAFETY: all zeros are a valid `sigaction`. The handler is the default, or is async-signal-safe.
    unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        // Without `SA_NODEFER`, a signal that the handler raises would wait until the handler returns.
        (action.sa_sigaction, action.sa_flags) = (handler, libc::SA_RESTART | libc::SA_NODEFER);
        libc::sigaction(signal, &raw const action, ptr::null_mut());
    }
}
