//! Watches for the events that `host dev` reacts to: a saved source file, or a signal to exit.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use glomers_protocol::watch::{self, DEBOUNCE};
use glomers_runtime::sandbox::{Sandbox, shared_engines};
use glomers_toolchains::{Inputs, subprocess};
use signal_hook::consts::{SIGINT, SIGTERM};

use super::watched;
use crate::cli::limit::flag_on_signal;
use crate::cli::plugin::engine;
use crate::cli::terminal::lock;

/// How often to check for a signal, and whether running guest calls must be cancelled.
const SIGNAL_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long a round may take to stop after a signal.
const EXIT_GRACE: Duration = Duration::from_secs(1);

/// A file watcher for a plugin's sources and test configuration.
pub(super) struct Changes {
    /// The working directory at the start.
    here: PathBuf,
    pub interrupt: Interrupt,
    /// The paths of the command line and of the tests.
    named: Inputs,
    /// The files that builds have read.
    built: Inputs,
    /// All files that the watcher polls, and the most recent of them. It takes them when one changes.
    polled: Arc<Mutex<Option<(Inputs, Inputs)>>>,
}

/// Shared flags that cancel the current round after a save or a signal.
#[derive(Clone, Default)]
pub(super) struct Interrupt {
    /// The time of the earliest save that no round has handled yet.
    saved: Arc<Mutex<Option<Instant>>>,
    /// Set by a save or a signal, to cancel the running tests.
    is_pending: Arc<AtomicBool>,
    /// Whether SIGINT or SIGTERM has requested an exit.
    is_exiting: Arc<AtomicBool>,
}

impl Interrupt {
    /// Whether the current round should stop, because of a newer save or a signal.
    pub fn is_pending(&self) -> bool {
        self.is_exiting.load(SeqCst) || self.is_pending.load(SeqCst)
    }

    /// The flag that runs poll to detect their cancellation.
    pub fn cancel_flag(&self) -> Arc<AtomicBool> {
        self.is_pending.clone()
    }

    /// Interrupts guest calls whenever the round is cancelled, because a guest may be in an infinite loop. Ends the
    /// process soon after a signal: compilation to machine code and a wait for a lock cannot be cancelled, and
    /// the caches tolerate an exit at any point.
    fn enforce(self, engine: &'static Sandbox) {
        let mut signalled = None;
        while signalled.is_none_or(|time: Instant| time.elapsed() < EXIT_GRACE) {
            thread::sleep(SIGNAL_POLL_INTERVAL);
            signalled = signalled.or(self.is_exiting.load(SeqCst).then(Instant::now));
            if self.is_pending() {
                engine.end_calls();
                shared_engines::end_simulated_calls();
            }
        }
        crate::cli::terminal::end_progress();
        signal_hook::low_level::exit(0);
    }
}

impl Changes {
    /// Creates the watcher and installs signal handlers. The first signal requests a clean exit, and the
    /// second exits immediately.
    pub fn new() -> Result<Changes> {
        let interrupt = Interrupt { is_exiting: subprocess::exit_flag(), ..Interrupt::default() };
        for signal in [SIGINT, SIGTERM] {
            flag_on_signal(signal, 1, &interrupt.is_exiting)?;
            signal_hook::flag::register(signal, interrupt.is_pending.clone())?;
        }
        let (engine, ending) = (engine()?, interrupt.clone());
        thread::spawn(move || ending.enforce(engine));
        let here = std::env::current_dir().context("cannot read the working directory")?;
        let (named, built, polled) = Default::default();
        let changes = Changes { here, interrupt, named, built, polled };
        let (on_save, polled, waiter) =
            (changes.interrupt.clone(), changes.polled.clone(), thread::current());
        thread::spawn(move || {
            watch::until(|is_complete| {
                let mut polled = lock(&polled);
                polled.take_if(|(all, recent)| if is_complete { all } else { recent }.saved().is_some())?;
                lock(&on_save.saved).get_or_insert_with(Instant::now);
                on_save.is_pending.store(true, SeqCst);
                waiter.unpark();
                None::<()>
            })
        });
        Ok(changes)
    }

    /// Resolves the working directory and the paths in `typed` again, because they may have been replaced.
    pub fn reenter(&mut self, typed: &[&Path]) {
        self.named = typed.iter().map(|path| self.here.join(path)).chain([self.here.clone()]).collect();
        // If the directory is missing, this round fails, and the next one starts when it reappears.
        let _ = std::env::set_current_dir(&self.here);
    }

    /// Starts a round, and returns the time of the save that has caused it. `named` holds further paths or
    /// patterns to watch.
    pub fn take(&mut self, project: &Path, named: &[PathBuf]) -> Option<Instant> {
        *lock(&self.polled) = None;
        self.interrupt.is_pending.store(false, SeqCst);
        let saved = lock(&self.interrupt.saved).take();
        self.named.merge(&watched::named(named));
        self.built = self.built.refreshed();
        // The edit may have added a source file that the last build did not read.
        self.poll(watched::sources(project));
        saved
    }

    /// Watches the inputs of a successful build instead of every file that looks like a source.
    pub fn follow_only(&mut self, inputs: Inputs) {
        self.built = inputs;
        self.poll(Inputs::default());
    }

    /// Also watches the inputs of these builds.
    pub fn follow(&mut self, inputs: &Inputs) {
        self.built.merge(inputs);
        let polled = lock(&self.polled).take();
        polled.into_iter().for_each(|(all, _)| self.poll(all));
    }

    fn poll(&self, mut all: Inputs) {
        all.merge(&self.named);
        all.merge(&self.built);
        let recent = all.recent();
        *lock(&self.polled) = Some((all, recent));
    }

    /// Waits until a file is saved. Returns false if a signal has requested an exit.
    pub fn wait(&self) -> bool {
        while !self.interrupt.is_pending() {
            thread::park_timeout(SIGNAL_POLL_INTERVAL);
        }
        thread::sleep(DEBOUNCE);
        !self.interrupt.is_exiting.load(SeqCst)
    }
}
