//! `--watch` with a project's directory: builds the plugin after each save. The node then notices the new
//! component, and swaps as it does for any changed file.

use std::path::{Path, PathBuf};
use std::{io, thread};

use glomers_protocol::diagnostics::{self, Diagnostic};
use glomers_protocol::watch::{self, DEBOUNCE, Stamp};
use glomers_runtime::guest::{Level, Origin};
use glomers_stdio::process::Log;
use glomers_toolchains::{Build, Inputs, Purpose, from_here};

use crate::cli::bundled;

/// Starts the thread that builds the project in `source`. The node runs `component`, which has `inputs`.
pub(super) fn watch(source: PathBuf, component: PathBuf, mut inputs: Inputs, log: Log) -> io::Result<()> {
    let write = move |level, text: &str| log.write("", level, Origin::Host, text);
    let log_waits = move |diagnostic: Diagnostic<'_>| {
        if let Diagnostic::Wait(text) = diagnostic {
            write(Level::Info, text);
        }
    };
    let build_each_save = move || {
        loop {
            let (since, before, recent) = (watch::now(), Stamp::of(&component), inputs.recent());
            let saved = watch::until(|is_complete| if is_complete { &inputs } else { &recent }.saved());
            thread::sleep(DEBOUNCE);
            write(Level::Info, &format!("{} has changed; building the plugin", from_here(&saved)));
            let build = Build::run(&source, bundled::profile_of(&source), Purpose::Node(since));
            report(&build, &component, before, write);
            inputs = build.inputs;
        }
    };
    thread::Builder::new()
        .name("build".into())
        .spawn(move || diagnostics::redirect(log_waits, build_each_save))
        .map(drop)
}

fn report(build: &Build, component: &Path, before: Option<Stamp>, write: impl Fn(Level, &str)) {
    build.warnings.iter().chain(&build.caveat).for_each(|warning| write(Level::Warn, warning));
    match &build.result {
        Ok(built) if built != component => {
            write(
                Level::Error,
                &format!("the plugin is now built as {}; restart the node", from_here(built)),
            );
        }
        Ok(built) if Stamp::of(built).map(|it| it.inode) == before.map(|it| it.inode) => {
            write(Level::Info, "the build has not changed the plugin")
        }
        Ok(_) => {}
        Err(error) => {
            let text = format!("{error:#}").replace("\n\n", "\n");
            write(Level::Error, &format!("{text}\nthe old version keeps running until the next save"));
        }
    }
}
