//! Builds the shell's plugins: at the start, for `swap`, and after each save.

use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, SyncSender, channel};
use std::thread;

use anyhow::Result;
use glomers_campaign::shell::{Input, keep_build};
use glomers_protocol::watch::{self, DEBOUNCE};
use glomers_simulator::versions::Version;
use glomers_toolchains::Inputs;

use super::types::TypeCheck;
use crate::cli::build_log::{self, BuildLog};
use crate::cli::dev::watched;
use crate::cli::plugin::{self, Location, Rebuild};
use crate::cli::terminal::{has_keyboard, lock, note_once, with_spinner};

/// Each build holds this lock, because the process has only one build log.
pub(super) static BUILDING: Mutex<()> = Mutex::new(());

#[derive(Clone)]
pub(super) struct Builder {
    pub scratch: PathBuf,
}

impl Builder {
    /// Builds the current sources. Also returns the files that the result depends on.
    pub fn build(&self, name: &str) -> (Result<Version>, Inputs) {
        let _turn = lock(&BUILDING);
        plugin::forget_builds();
        let (component, BuildLog { warnings, mut inputs }) =
            build_log::collect(|| plugin::find(name, Rebuild::Always));
        warnings.into_iter().for_each(note_once);
        if inputs.files().next().is_none() {
            inputs.add(component.as_deref().unwrap_or(name.as_ref()));
            // A bundled plugin that is up to date has sources, but no build has listed them.
            if let Ok(Location::Named { source, .. }) = plugin::locate(name) {
                inputs.merge(&watched::sources(&source));
            }
        }
        let keep = |file: &Path| keep_build(file, &self.scratch);
        (component.and_then(|file| with_spinner("compiling the plugin", || keep(&file))), inputs)
    }

    /// Starts a thread that builds a plugin once.
    pub fn start(self, name: String) -> Receiver<Result<Version>> {
        let (sender, receiver) = channel();
        thread::spawn(move || drop(sender.send(self.build(&name).0)));
        receiver
    }

    /// Starts a thread that builds the plugin whenever one of its inputs is saved.
    pub fn watch(self, name: String, mut inputs: Inputs, events: SyncSender<Result<Input>>) {
        let types =
            plugin::locate(&name).ok().filter(|_| has_keyboard()).map(|it| TypeCheck::start(it.path()));
        thread::spawn(move || -> Option<()> {
            loop {
                let recent = inputs.recent();
                watch::until(|is_complete| if is_complete { &inputs } else { &recent }.saved());
                thread::sleep(DEBOUNCE);
                let (built, read) = self.build(&name);
                let is_built = built.is_ok();
                inputs = read;
                events.send(Ok(Input::Built(built))).ok()?;
                types.iter().filter(|_| is_built).for_each(TypeCheck::request);
            }
        });
    }
}
