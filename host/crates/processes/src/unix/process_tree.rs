//! Tracks and kills the process tree of each node. A node leads its own session. Its descendants are
//! identified by session, by ancestry, or by an environment variable if they have daemonized. On Linux the
//! host is a subreaper, so orphans remain its descendants.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::thread;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use signal_hook::iterator::Signals;
use tempfile::TempDir;

use super::descent::{self, Process};
use super::guard::Watchdog;

/// The environment variable whose value identifies the node that a process belongs to.
const MARK: &str = "GLOMERS_NODE";

/// The maximum number of scans for processes that were forked during a kill. Only a fork bomb needs more.
const MAX_ROUNDS: usize = 64;

/// The running nodes. No node can be spawned while this lock is held.
static NODES: Mutex<Nodes> = Mutex::new(Nodes { leaders: Vec::new(), guard: None, clusters: 0 });

/// Cleanup callbacks that run on a termination signal, after all nodes have been killed.
static AT_END: Mutex<Vec<Box<dyn Fn() + Send>>> = Mutex::new(Vec::new());

/// Whether a termination signal has arrived. The signal handler sets the flag directly, because a terminal
/// sends Ctrl-C to child processes at the same time.
static IS_ENDING: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

struct Nodes {
    /// The processes that the host has spawned. Each leads its own session.
    leaders: Vec<Pid>,
    guard: Option<Watchdog>,
    /// How many clusters are running.
    clusters: usize,
}

/// Counts a cluster as running. Dropping the last registration kills all remaining descendants, including
/// those that cannot be traced to a node.
pub(super) struct Registration(());

impl Registration {
    pub fn new() -> Registration {
        nodes().clusters += 1;
        Registration(())
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut nodes = nodes();
        nodes.clusters -= 1;
        if nodes.clusters == 0 {
            kill_descendants(&nodes);
        }
    }
}

fn nodes() -> MutexGuard<'static, Nodes> {
    NODES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A node's processes.
#[derive(Debug)]
pub(super) struct ProcessTree {
    leader: Pid,
    mark: String,
}

impl ProcessTree {
    /// Starts a node's root process. The value of [`MARK`] is unique, because several clusters may run at
    /// once.
    pub fn spawn(command: &mut Command, name: &str) -> io::Result<(Child, ProcessTree)> {
        static SPAWNED: AtomicU64 = AtomicU64::new(0);
        let mark = format!("{}-{name}-{}", std::process::id(), SPAWNED.fetch_add(1, Relaxed));
        command.env(MARK, &mark);
        lead_a_session(command);
        let mut nodes = nodes();
        descent::adopt_orphans();
        let child = command.spawn()?;
        let leader = Pid::from_child(&child);
        nodes.leaders.push(leader);
        nodes.guard.get_or_insert_with(Watchdog::start).watch(leader);
        Ok((child, ProcessTree { leader, mark: format!("{MARK}={mark}") }))
    }

    fn has(&self, process: &Process) -> bool {
        process.session == Some(self.leader)
            || process.ancestors.contains(&self.leader)
            || descent::has_in_environment(process.id, &self.mark)
    }

    /// Sends a signal to every process in the tree.
    pub fn signal(&self, signal: Signal) {
        // Errors are ignored, because a process may have exited already.
        let _ = kill_process_group(self.leader, signal);
        for process in descent::descendants().iter().filter(|process| self.has(process)) {
            let _ = kill_process(process.id, signal);
        }
    }

    /// Kills every process in the tree, including those that are forked during the kill.
    pub fn kill(&self, child: &mut Child) {
        let _ = kill_process_group(self.leader, Signal::KILL);
        kill_all(|process| self.has(process));
        // Also kill the root process directly, so that the wait ends even if the signals above missed it.
        let _ = child.kill();
        let _ = child.wait();
        let mut nodes = nodes();
        nodes.leaders.retain(|leader| *leader != self.leader);
        if let Some(guard) = &mut nodes.guard {
            guard.forget(self.leader);
        }
        descent::reap(&nodes.leaders);
    }
}

/// Kills every descendant of this process except the watchdog, whether or not it can be traced to a node. The
/// caller holds the lock on [`NODES`], so no node starts meanwhile.
fn kill_descendants(nodes: &Nodes) {
    let guard = nodes.guard.as_ref().and_then(Watchdog::id);
    for leader in &nodes.leaders {
        let _ = kill_process_group(*leader, Signal::KILL);
    }
    kill_all(|process| Some(process.id) != guard);
}

/// Installs handlers for SIGINT, SIGTERM, SIGHUP and SIGQUIT. They kill all nodes, call `say` with the
/// signal's name, and exit with 128 plus the signal's number, as is conventional in shells. An ignored
/// signal, as under `nohup`, stays ignored.
pub fn end_on_signals(say: impl FnOnce(&str) + Send + 'static) -> io::Result<()> {
    let wanted = [SIGINT, SIGTERM, SIGHUP, SIGQUIT].into_iter().filter(|signal| !is_ignored(*signal));
    let mut signals = Signals::new(wanted.clone())?;
    for signal in wanted {
        signal_hook::flag::register(signal, IS_ENDING.clone())?;
    }
    thread::Builder::new().name("signals".into()).spawn(move || {
        let Some(signal) = signals.forever().next() else { return };
        // The handler may wake this thread before it has set the flag.
        IS_ENDING.store(true, Relaxed);
        let nodes = nodes();
        kill_descendants(&nodes);
        AT_END.lock().unwrap_or_else(PoisonError::into_inner).iter().for_each(|work| work());
        say(signal_hook::low_level::signal_name(signal).unwrap_or("a signal"));
        signal_hook::low_level::exit(128 + signal);
    })?;
    Ok(())
}

/// Whether this process ignores the signal with this number.
pub fn is_ignored(signal: i32) -> bool {
    // SAFETY: all zeros are a valid `sigaction`. With a null new action, the call only reads the current one.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal, std::ptr::null(), &raw mut action) == 0
            && action.sa_sigaction == libc::SIG_IGN
    }
}

/// Whether [`end_on_signals`] has received a signal, and is about to end this process.
pub fn is_ending() -> bool {
    IS_ENDING.load(Relaxed)
}

/// Registers a callback to run on a termination signal, after all nodes have been killed.
pub(super) fn at_end(work: impl Fn() + Send + 'static) {
    AT_END.lock().unwrap_or_else(PoisonError::into_inner).push(Box::new(work));
}

/// A temporary directory that is also removed if a signal ends the process.
pub(super) fn temporary_directory() -> io::Result<TempDir> {
    let directory = tempfile::tempdir()?;
    let path = directory.path().to_owned();
    at_end(move || drop(std::fs::remove_dir_all(&path)));
    Ok(directory)
}

/// Kills all descendants that match the predicate, and rescans to catch those that were forked meanwhile.
fn kill_all(is_target: impl Fn(&Process) -> bool) {
    let mut killed = Vec::new();
    for _ in 0..MAX_ROUNDS {
        let mut living = descent::descendants();
        living.retain(|process| !process.is_dead && !killed.contains(&process.id) && is_target(process));
        if living.is_empty() {
            return;
        }
        for process in living {
            let _ = kill_process(process.id, Signal::KILL);
            killed.push(process.id);
        }
    }
}

/// Makes the command start a new session. On Linux, the kernel also kills the child when its parent dies.
fn lead_a_session(command: &mut Command) {
    // SAFETY: the closure runs between fork and exec, where only async-signal-safe functions may be called.
    // It makes two system calls, allocates nothing and takes no lock.
    unsafe {
        command.pre_exec(|| {
            rustix::process::setsid()?;
            #[cfg(target_os = "linux")]
            rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
            Ok(())
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_ignored_signal_is_reported_as_ignored() {
        // Rust's runtime ignores SIGPIPE, and no process can ignore SIGKILL.
        assert!(is_ignored(libc::SIGPIPE));
        assert!(!is_ignored(libc::SIGKILL));
    }
}
