//! Wakes a thread that blocks in `read`, by sending it a signal.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{io, mem, ptr};

/// The wake-up signal. Nothing else in the host uses SIGURG, and a process ignores it by default.
const SIGNAL: libc::c_int = libc::SIGURG;

/// A thread that may wait in a system call. Holds the thread's ID until the thread exits.
#[derive(Clone)]
pub(crate) struct Sleeper(Arc<Mutex<Option<libc::pthread_t>>>);

/// Clears the ID when its thread exits: signalling a stale ID is undefined behaviour.
struct ExitGuard(Sleeper);

impl Drop for ExitGuard {
    fn drop(&mut self) {
        *self.0.id() = None;
    }
}

thread_local! {
    static CURRENT: ExitGuard = ExitGuard(Sleeper(Arc::default()));
}

impl Sleeper {
    /// Installs the signal handler, and returns a handle that can interrupt the calling thread.
    pub fn this_thread() -> io::Result<Sleeper> {
        extern "C" fn nothing(_: libc::c_int) {}
        // SAFETY: a zeroed `sigaction` is valid, with no flags and an empty mask, and the handler does
        // nothing. Without SA_RESTART, an interrupted system call fails with EINTR, which wakes the thread.
        let installed = unsafe {
            let mut action: libc::sigaction = mem::zeroed();
            action.sa_sigaction = nothing as extern "C" fn(libc::c_int) as libc::sighandler_t;
            libc::sigaction(SIGNAL, &raw const action, ptr::null_mut())
        };
        if installed != 0 {
            return Err(io::Error::last_os_error());
        }
        let sleeper = CURRENT.with(|guard| guard.0.clone());
        // SAFETY: `pthread_self` has no preconditions.
        *sleeper.id() = Some(unsafe { libc::pthread_self() });
        Ok(sleeper)
    }

    /// Interrupts the thread's current system call, if any. Returns false if the thread has exited.
    pub fn interrupt(&self) -> bool {
        let id = self.id();
        let Some(thread) = *id else { return false };
        // SAFETY: the thread's `ExitGuard` has not cleared the ID and blocks on the lock held here, so the
        // thread cannot finish exiting during the call.
        unsafe { libc::pthread_kill(thread, SIGNAL) };
        true
    }

    fn id(&self) -> MutexGuard<'_, Option<libc::pthread_t>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_is_signalled_only_until_it_exits() {
        let thread = std::thread::spawn(|| {
            let sleeper = Sleeper::this_thread().unwrap();
            assert!(sleeper.interrupt());
            sleeper
        });
        assert!(!thread.join().unwrap().interrupt());
    }
}
