//! What `host dev` waits for: a source that is saved, or the wish to end.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result};
use glob::Pattern;
use glomers_runtime::guest::Sandbox;
use glomers_toolchains::{Inputs, concerns_sources, source_dirs};
use notify::event::ModifyKind;
use notify::{Event, EventKind, RecommendedWatcher, RecursiveMode, Watcher};
use signal_hook::consts::{SIGINT, SIGTERM};

use super::anchors::Anchors;
use crate::cli::limit::flag_on_signal;
use crate::cli::plugin::engine;

/// For how long nothing more must be saved. Editors write several files, and tools save many at once.
const DEBOUNCE: Duration = Duration::from_millis(30);

/// How long it may take until a signal is noticed.
const SIGNAL_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How often is looked whether a call of the plugin is to be ended.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The sources of a plugin and its tests, watched.
pub(super) struct Changes {
    plugin: PathBuf,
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

/// Decides which files start a round.
#[derive(Default)]
struct Filter {
    /// Files beside the sources, such as scenarios.
    named: Vec<Pattern>,
    /// The files that the latest successful build read, and those that later errors mention.
    inputs: Inputs,
    /// Whether `inputs` are those of the current sources. Otherwise every file that looks like a source counts too.
    is_complete: bool,
}

/// What interrupts the work in hand.
#[derive(Clone, Default)]
pub(super) struct Interrupt {
    /// When something was saved that has not been looked at yet.
    saved: Arc<Mutex<Option<Instant>>>,
    /// Whether something was saved, or it is over. Runs end then.
    is_pending: Arc<AtomicBool>,
    /// Whether the user wants to end.
    is_exiting: Arc<AtomicBool>,
}

impl Interrupt {
    /// Whether there is no use in going on with what was saved before.
    pub fn is_pending(&self) -> bool {
        self.is_exiting.load(SeqCst) || self.is_pending.load(SeqCst)
    }

    /// What runs look at, to end when there is no use in them.
    pub fn cancel_flag(&self) -> Arc<AtomicBool> {
        self.is_pending.clone()
    }

    /// Ends calls of a plugin that does not return, whenever there is no use in waiting for it.
    fn end_calls(self, engine: &'static Sandbox) {
        loop {
            thread::sleep(CANCEL_POLL_INTERVAL);
            if self.is_pending() {
                engine.end_calls();
                glomers_runtime::guest::draft::end_calls();
                glomers_runtime::program::end_calls();
            }
        }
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
    /// Begins to listen to signals: the first ends the work in hand, the second everything.
    pub fn new() -> Result<Changes> {
        let (sender, saves) = channel();
        let (interrupt, filter) = (Interrupt::default(), Arc::<Mutex<Filter>>::default());
        for signal in [SIGINT, SIGTERM] {
            flag_on_signal(signal, 1, &interrupt.is_exiting)?;
            signal_hook::flag::register(signal, interrupt.is_pending.clone())?;
        }
        let (engine, ending) = (engine(1)?, interrupt.clone());
        thread::spawn(move || ending.end_calls(engine));
        let (on_save, shared) = (interrupt.clone(), filter.clone());
        let watcher = notify::recommended_watcher(move |event: notify::Result<Event>| {
            let filter = shared.lock().unwrap_or_else(PoisonError::into_inner);
            if event.is_ok_and(|event| filter.is_save(&event)) {
                on_save.note_save();
                let _ = sender.send(()); // Nobody listens any more when the program ends.
            }
        });
        let watcher = watcher.context("cannot watch files")?;
        let here = std::env::current_dir().context("cannot read the working directory")?;
        Ok(Changes {
            plugin: here.clone(),
            here,
            anchors: Anchors::default(),
            watcher,
            saves,
            interrupt,
            filter,
            began: SystemTime::now(),
        })
    }

    /// Follows paths that lead elsewhere now: the working directory, the arguments in `typed`, and the watched directories.
    pub fn reattach(&mut self, typed: &[&Path]) {
        for directory in std::mem::take(&mut self.anchors).moved() {
            let _ = self.watcher.unwatch(directory);
        }
        self.anchors.add(&self.here);
        typed.iter().for_each(|path| self.anchors.add(&self.here.join(path)));
        // If it is missing, the round fails, and the next one starts when it is back.
        let _ = std::env::set_current_dir(&self.here);
    }

    /// Notes that everything that has been saved so far is going to be looked at. Says when the first of it was saved. Files of
    /// these names, or patterns, matter from now on like sources.
    pub fn take(&mut self, plugin: &Path, named: &[PathBuf]) -> Result<Option<Instant>> {
        self.plugin = plugin.to_owned();
        let sources = source_dirs(plugin);
        let inputs = self.filter().inputs.clone();
        let parents = named.iter().filter_map(|path| path.parent());
        let links = sources.iter().map(PathBuf::as_path).filter(|directory| directory.is_symlink());
        let others: Vec<&Path> = parents.chain(links).chain(inputs.directories()).collect();
        others.iter().chain([&plugin]).for_each(|directory| self.anchors.add(directory));
        // Directories may have come or been made again, and any of them may be gone.
        let mut watch = |dir: &Path| self.watcher.watch(dir, RecursiveMode::NonRecursive);
        if let Err(error) = watch(plugin)
            && plugin.exists()
        {
            return Err(error).with_context(|| format!("cannot watch {}", plugin.display()));
        }
        sources.iter().map(PathBuf::as_path).chain(others).for_each(|dir| drop(watch(dir)));
        let mut filter = self.filter();
        filter.named = named.iter().filter_map(|path| Pattern::new(path.to_str()?).ok()).collect();
        // The edit may have added a source.
        filter.is_complete = false;
        drop(filter);
        self.began = SystemTime::now();
        while self.saves.try_recv().is_ok() {}
        // In this order: what is saved meanwhile is looked at once more, and not forgotten.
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

    /// Also watches the files that a compiler's error mentions. They may be missing, or outside the project.
    pub fn follow_error(&mut self, error: &str) {
        let mut inputs = self.filter().inputs.clone();
        let error = anstream::adapter::strip_str(error).to_string();
        let quoted =
            error.split(['`', '"', '\'', ':', '\n']).map(|part| part.trim_start_matches([' ', '-', '>']));
        let paths =
            quoted.filter(|part| Path::new(part).extension().is_some()).map(|part| self.plugin.join(part));
        paths.filter(|path| !path.is_dir()).for_each(|path| inputs.add(&path));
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
        let is_recent = |file: &Path| {
            let modified = file.metadata().and_then(|file| file.modified());
            modified.is_ok_and(|time| (self.began..SystemTime::now()).contains(&time))
        };
        if inputs
            .files()
            .any(|file| !known.includes(file) && !file.ends_with("Cargo.lock") && is_recent(file))
        {
            self.interrupt.note_save();
        }
    }

    fn filter(&self) -> MutexGuard<'_, Filter> {
        self.filter.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until something is saved. False if it is time to end.
    pub fn wait(&self) -> bool {
        let is_exiting = || self.interrupt.is_exiting.load(SeqCst);
        while !self.interrupt.is_pending() {
            let _ = self.saves.recv_timeout(SIGNAL_POLL_INTERVAL); // Not every system can wait for files and signals at once.
            if self.anchors.moved().next().is_some() {
                self.interrupt.note_save();
            }
        }
        while !is_exiting() && self.saves.recv_timeout(DEBOUNCE).is_ok() {}
        !is_exiting()
    }

    /// For those who do the work in the meantime.
    pub fn interrupt(&self) -> &Interrupt {
        &self.interrupt
    }
}

impl Filter {
    /// Whether an event changes a file that matters. Reading does not count, or each round would cause the next.
    fn is_save(&self, event: &Event) -> bool {
        // Tests are listed in one, and invariants may be in another.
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
        event.need_rescan() || !event.kind.is_access() && event.paths.iter().any(matters)
    }
}
