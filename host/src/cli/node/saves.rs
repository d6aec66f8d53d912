//! `--watch` with a project's directory: builds the plugin after each save. The node then notices the new
//! component, and swaps as it does for any changed file.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};
use std::{io, thread};

use glomers_drivers::process::Log;
use glomers_protocol::diagnostics::{self, Diagnostic};
use glomers_runtime::guest::{Level, Origin};
use glomers_toolchains::{Build, InputState, from_here};

use crate::cli::bundled;

/// The shortest time between two polls. Like the component, the sources are polled, because file system events
/// end when a directory is replaced, and some mounts have none.
const INTERVAL: Duration = Duration::from_millis(40);

/// A project with many inputs is polled less often, so that a poll takes at most this fraction of the time.
const IDLE_SHARE: u32 = 50;

/// The wait after a save. Editors and tools often write several files at once.
const DEBOUNCE: Duration = Duration::from_millis(30);

/// Starts the thread that builds the project in `source`. The node runs `component`.
pub(super) fn watch(source: PathBuf, component: PathBuf, log: Log) -> io::Result<()> {
    let write = move |level, text: &str| log.write("", level, Origin::Host, text);
    let log_waits = move |diagnostic: Diagnostic<'_>| {
        if let Diagnostic::Wait(text) = diagnostic {
            write(Level::Info, text);
        }
    };
    let build_each_save = move || {
        // The first call usually builds nothing, and only lists the inputs.
        let (mut since, mut is_save) = (SystemTime::now(), false);
        loop {
            let build = Build::shared(&source, bundled::profile_of(&source), since);
            since = SystemTime::now();
            if is_save || build.result.is_ok() || !glomers_toolchains::lacks_toolchain(&source) {
                report(&build, &component, is_save, write);
            }
            let saved = await_save(&build.inputs);
            write(Level::Info, &format!("{} has changed; building the plugin", from_here(&saved)));
            is_save = true;
        }
    };
    thread::Builder::new()
        .name("build".into())
        .spawn(move || diagnostics::redirect(log_waits, build_each_save))
        .map(drop)
}

fn await_save(inputs: &InputState) -> PathBuf {
    loop {
        let began = Instant::now();
        if let Some(saved) = inputs.changed() {
            thread::sleep(DEBOUNCE);
            return saved;
        }
        thread::sleep(INTERVAL.max(began.elapsed() * IDLE_SHARE));
    }
}

fn report(build: &Build, component: &Path, is_save: bool, write: impl Fn(Level, &str)) {
    build.warnings.iter().for_each(|warning| write(Level::Warn, warning));
    match &build.result {
        Ok(built) if built.wasm != component => {
            write(
                Level::Error,
                &format!("the plugin is now built as {}; restart the node", from_here(&built.wasm)),
            );
        }
        Ok(built) if is_save && !built.is_new => write(Level::Info, "the build has not changed the plugin"),
        Ok(_) => {}
        Err(error) => {
            let text = format!("{error:#}").replace("\n\n", "\n");
            write(Level::Error, &format!("{text}\nthe old version keeps running until the next save"));
        }
    }
}
