//! Watches for the events that `host dev` reacts to: a saved source file, or a signal to exit.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result};
use glob::Pattern;
use glomers_campaign::trial::scenario::glob_pattern;
use glomers_runtime::sandbox::{Sandbox, shared_engines};
use glomers_toolchains::{Inputs, concerns_sources, is_editor_file, is_saved_since, source_dirs, subprocess};
use notify::event::ModifyKind;
use notify::{Event, EventKind, RecommendedWatcher, RecursiveMode, Watcher};
use signal_hook::consts::{SIGINT, SIGTERM};

use super::anchors::Anchors;
use crate::cli::limit::flag_on_signal;
use crate::cli::plugin::engine;

/// The quiet period after a save before a round starts. Editors and tools often write several files at once.
const DEBOUNCE: Duration = Duration::from_millis(30);

/// How often to check for a signal while waiting for a save.
const SIGNAL_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How often to check whether running guest calls must be cancelled.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long a round may take to stop after a signal.
const EXIT_GRACE: Duration = Duration::from_secs(1);

/// A file watcher for a plugin's sources and test configuration.
pub(super) struct Changes {
    /// The working directory at the start.
    here: PathBuf,
    anchors: Anchors,
    watcher: RecommendedWatcher,
    saves: Receiver<()>,
    interrupt: Interrupt,
    filter: Arc<Mutex<Filter>>,
    /// When the current round began.
    began: SystemTime,
}

/// Decides which file changes trigger a rebuild.
#[derive(Default)]
struct Filter {
    /// Patterns for additional files to watch, such as scenarios.
    named: Vec<Pattern>,
    /// The files that the latest successful build read, and those that later errors mention.
    inputs: Inputs,
    /// Whether `inputs` lists every file that the current sources need. If not, a change to any file that
    /// looks like a source also triggers a rebuild.
    is_complete: bool,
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

    /// Interrupts guest calls whenever the round is cancelled. A guest in an infinite loop would otherwise
    /// delay the next round.
    fn end_calls(self, engine: &'static Sandbox) {
        loop {
            thread::sleep(CANCEL_POLL_INTERVAL);
            if self.is_pending() {
                engine.end_calls();
                shared_engines::end_simulated_calls();
            }
        }
    }

    /// Ends the process soon after a signal. Compilation to machine code and a wait for a lock cannot be
    /// cancelled, and the caches tolerate an exit at any point.
    fn enforce_exit(self) {
        while !self.is_exiting.load(SeqCst) {
            thread::sleep(SIGNAL_POLL_INTERVAL);
        }
        thread::sleep(EXIT_GRACE);
        crate::cli::terminal::end_progress();
        signal_hook::low_level::exit(0);
    }

    fn note_save(&self) {
        self.saved().get_or_insert_with(Instant::now);
        self.is_pending.store(true, SeqCst);
    }

    fn saved(&self) -> MutexGuard<'_, Option<Instant>> {
        self.saved.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Changes {
    /// Creates the watcher and installs signal handlers. The first signal requests a clean exit, and the
    /// second exits immediately.
    pub fn new() -> Result<Changes> {
        let (sender, saves) = channel();
        let interrupt = Interrupt { is_exiting: subprocess::exit_flag(), ..Interrupt::default() };
        let filter = Arc::<Mutex<Filter>>::default();
        for signal in [SIGINT, SIGTERM] {
            flag_on_signal(signal, 1, &interrupt.is_exiting)?;
            signal_hook::flag::register(signal, interrupt.is_pending.clone())?;
        }
        let (engine, ending) = (engine(1)?, interrupt.clone());
        thread::spawn(move || ending.end_calls(engine));
        let exiting = interrupt.clone();
        thread::spawn(move || exiting.enforce_exit());
        let (on_save, shared) = (interrupt.clone(), filter.clone());
        let watcher = notify::recommended_watcher(move |event: notify::Result<Event>| {
            let filter = shared.lock().unwrap_or_else(PoisonError::into_inner);
            if event.is_ok_and(|event| filter.is_save(&event)) {
                on_save.note_save();
                let _ = sender.send(()); // The receiver is dropped during shutdown.
            }
        });
        let watcher = watcher.context("cannot watch files")?;
        let here = std::env::current_dir().context("cannot read the working directory")?;
        Ok(Changes {
            here,
            anchors: Anchors::default(),
            watcher,
            saves,
            interrupt,
            filter,
            began: SystemTime::now(),
        })
    }

    /// Re-resolves the working directory, the command-line paths in `typed` and the watched directories,
    /// which may have been replaced.
    pub fn reattach(&mut self, typed: &[&Path]) {
        for directory in std::mem::take(&mut self.anchors).moved() {
            let _ = self.watcher.unwatch(directory);
        }
        self.anchors.add(&self.here);
        typed.iter().for_each(|path| self.anchors.add(&self.here.join(path)));
        // If the directory is missing, this round fails, and the next one starts when it reappears.
        let _ = std::env::set_current_dir(&self.here);
    }

    /// Starts a round: refreshes the watches and clears the pending saves. Returns the time of the earliest
    /// one. `named` holds additional paths or patterns to watch.
    pub fn take(&mut self, plugin: &Path, named: &[PathBuf]) -> Result<Option<Instant>> {
        let sources = source_dirs(plugin);
        let inputs = self.filter().inputs.clone();
        let parents = named.iter().filter_map(|path| path.parent());
        let links = sources.iter().map(PathBuf::as_path).filter(|directory| directory.is_symlink());
        let others: Vec<&Path> = parents.chain(links).chain(inputs.directories()).collect();
        others.iter().chain([&plugin]).for_each(|directory| self.anchors.add(directory));
        // Register all watches again, because directories may have been created, replaced or deleted.
        let mut watch = |dir: &Path| self.watcher.watch(dir, RecursiveMode::NonRecursive);
        if let Err(error) = watch(plugin)
            && plugin.exists()
        {
            return Err(error).with_context(|| format!("cannot watch {}", plugin.display()));
        }
        sources.iter().map(PathBuf::as_path).chain(others).for_each(|dir| drop(watch(dir)));
        let mut filter = self.filter();
        // A file that does not exist yet may also have brackets in its name.
        let patterns =
            named.iter().flat_map(|path| [glob_pattern(path), Pattern::escape(&path.to_string_lossy())]);
        filter.named = patterns.filter_map(|pattern| Pattern::new(&pattern).ok()).collect();
        // The edit may have added a source file that the last build did not read.
        filter.is_complete = false;
        drop(filter);
        self.began = SystemTime::now();
        while self.saves.try_recv().is_ok() {}
        // Clear the flag first, so that a concurrent save triggers another round instead of being lost.
        self.interrupt.is_pending.store(false, SeqCst);
        Ok(self.interrupt.saved().take())
    }

    /// Watches the inputs of a successful build instead of every file that looks like a source.
    pub fn follow_only(&mut self, inputs: Option<Inputs>) {
        if let Some(inputs) = inputs {
            self.follow(inputs);
            self.filter().is_complete = true;
        }
    }

    /// Also watches the inputs of a build that has failed.
    pub fn follow_failure(&mut self, mut inputs: Inputs) {
        inputs.merge(self.filter().inputs.clone());
        self.follow(inputs);
    }

    /// Watches the inputs of a build, in addition to the files that look like sources.
    pub fn follow(&mut self, inputs: Inputs) {
        let known = std::mem::replace(&mut self.filter().inputs, inputs.clone());
        for directory in inputs.directories() {
            self.anchors.add(directory);
            let _ = self.watcher.watch(directory, RecursiveMode::NonRecursive);
        }
        // A new input may have been saved during the build, before it was watched.
        if inputs.files().any(|file| !known.includes(file) && is_saved_since(file, self.began)) {
            self.interrupt.note_save();
        }
    }

    fn filter(&self) -> MutexGuard<'_, Filter> {
        self.filter.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until a file is saved. Returns false if a signal has requested an exit.
    pub fn wait(&self) -> bool {
        let is_exiting = || self.interrupt.is_exiting.load(SeqCst);
        while !self.interrupt.is_pending() {
            // Poll, because not every system can wait for file events and signals at once.
            let _ = self.saves.recv_timeout(SIGNAL_POLL_INTERVAL);
            if self.anchors.moved().next().is_some() {
                self.interrupt.note_save();
            }
        }
        while !is_exiting() && self.saves.recv_timeout(DEBOUNCE).is_ok() {}
        !is_exiting()
    }

    /// The cancellation flags, which the current round must check.
    pub fn interrupt(&self) -> &Interrupt {
        &self.interrupt
    }
}

impl Filter {
    /// Whether an event changes a file that matters. Reading does not count, or each round would cause the
    /// next.
    fn is_save(&self, event: &Event) -> bool {
        // Any TOML file triggers a new round, because tests and invariants can be in files other than
        // `host.toml`.
        let is_setting = |path: &Path| path.extension().is_some_and(|ending| ending == "toml");
        let is_named = |path: &Path| self.named.iter().any(|pattern| pattern.matches_path(path));
        let is_source =
            |path: &Path| self.inputs.includes(path) || !self.is_complete && concerns_sources(path);
        let is_moved =
            !event.kind.is_modify() || matches!(event.kind, EventKind::Modify(ModifyKind::Name(_)));
        let holds_inputs =
            |path: &Path| self.inputs.directories().iter().any(|inner| inner.starts_with(path));
        let matters = |path: &PathBuf| {
            is_source(path) || is_setting(path) || is_named(path) || is_moved && holds_inputs(path)
        };
        event.need_rescan()
            || !event.kind.is_access() && event.paths.iter().filter(|path| !is_editor_file(path)).any(matters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_editors_file_is_not_a_save() {
        let filter = Filter { named: vec![Pattern::new("scenarios/*").unwrap()], ..Filter::default() };
        let is_save = |path: &str| filter.is_save(&Event::new(EventKind::Any).add_path(path.into()));
        assert_eq!(["host.toml", "plugin.c", "scenarios/a.json"].map(is_save), [true; 3]);
        assert_eq!([".#host.toml", "._plugin.c", "scenarios/a.json~"].map(is_save), [false; 3]);
    }
}
