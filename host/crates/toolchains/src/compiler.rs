//! Running compilers, and what they leave: a component, or a core module that has to become one.

use std::collections::BTreeSet;
use std::io::{Read, Seek};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::{Duration, Instant};
use std::{fmt, fs};

use anyhow::{Context, Result, ensure};
use glomers_protocol::diagnostics;
use glomers_protocol::watch::Stamp;

use super::component::componentize;
use super::language::Source;
use super::{Inputs, files, inputs, messages, subprocess};

/// How long a plugin may take whose top level runs while it is built. That is seconds, in Python more than a minute if the
/// machine has ten other things to do.
pub(super) const TOP_LEVEL_LIMIT: Duration = Duration::from_secs(300);

/// A compile error that is certainly in the user's sources, so that no other way to build them can succeed.
#[derive(Debug)]
pub(crate) struct SourceError {
    pub text: String,
    /// The names of files that fail even without the others, if they are known.
    pub files: BTreeSet<String>,
}

impl fmt::Display for SourceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for SourceError {}

/// The compiler has rejected a plugin, and has reported its messages as [`diagnostics`].
#[derive(Debug)]
pub(crate) struct CompileError {
    pub name: String,
    headline: Option<String>,
}

impl fmt::Display for CompileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} does not compile; fix the errors above", self.name)?;
        self.headline.iter().try_for_each(|error| write!(f, ". The first is: {error}"))
    }
}

impl std::error::Error for CompileError {}

/// Whether a build that failed with this error must not be tried again.
pub(crate) fn is_final(error: &anyhow::Error) -> bool {
    error.is::<SourceError>() || error.is::<subprocess::Interrupted>()
}

/// Runs a compiler and shows its messages. `what` is the plugin's name, for the error when it fails.
pub(super) fn run(command: &mut Command, what: &str) -> Result<()> {
    let finished = subprocess::show(command)?;
    ensure!(finished.status.success(), failure(what, &finished.messages));
    Ok(())
}

/// The same for a tool that runs the plugin's top level, which may never end. It talks even when there is nothing to say:
/// when it fails, `relevant` picks what is shown.
pub(super) fn run_top_level(
    command: &mut Command,
    what: &str,
    limit: Duration,
    relevant: impl FnOnce(&str) -> String,
) -> Result<()> {
    subprocess::ensure_not_exiting()?;
    let program = command.get_program().to_string_lossy().into_owned();
    // A file, which is never full.
    let mut said = tempfile::tempfile().context("cannot create a temporary file")?;
    let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(said.try_clone()?).spawn();
    let status = end_of(child.with_context(|| format!("cannot run {program}"))?, limit)?;
    let status = status.with_context(|| timeout_message(what, limit))?;
    if status.success() {
        return Ok(());
    }
    let mut bytes = Vec::new();
    said.rewind()?;
    said.read_to_end(&mut bytes)?;
    let messages = messages::plain(&bytes);
    subprocess::ensure_not_interrupted(command, status, &messages)?;
    Err(show_failure(what, &relevant(&messages)))
}

/// The error for top-level code that does not end.
pub(super) fn timeout_message(what: &str, limit: Duration) -> String {
    format!(
        "building {what} took longer than {} s and was stopped. Its top-level code runs during the build: look for an infinite loop there",
        limit.as_secs()
    )
}

/// How a process ended; none if it had to be ended because its time was over.
fn end_of(mut child: Child, limit: Duration) -> Result<Option<ExitStatus>> {
    let begin = Instant::now();
    while begin.elapsed() < limit {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        thread::sleep(Duration::from_millis(10));
    }
    child.kill()?;
    child.wait()?;
    Ok(None)
}

/// Shows the messages of a failed build, and returns its error.
pub(super) fn show_failure(what: &str, messages: &str) -> anyhow::Error {
    diagnostics::output(messages.trim_end());
    failure(what, messages)
}

/// The error of a build whose messages have been shown.
pub(super) fn failure(what: &str, messages: &str) -> anyhow::Error {
    CompileError { name: what.to_owned(), headline: messages::headline(messages) }.into()
}

/// Runs a compiler that writes a core module to a file, and makes a component of that.
pub(super) fn run_for_module(compiler: &mut Command, source: &Source, module: &Path) -> Result<Vec<u8>> {
    run(compiler.current_dir(&source.dir), &source.name)?;
    // For a Go module, this takes as long as a call of Go that has nothing to do.
    let host = format!("{:?}", std::env::current_exe().map(|own| Stamp::of(&own)));
    unless_unchanged(&module.with_extension("component.bin"), &host, &Inputs::from_iter([module]), || {
        componentize(
            &fs::read(module).with_context(|| format!("cannot read {}", module.display()))?,
            "plugin",
        )
    })
}

/// Calls `build`, unless the file `output` has its result for the same settings and contents. This serves the
/// compilers that have no cache. `inputs` must list all that the compiler would read now, or be empty.
pub(super) fn unless_unchanged(
    output: &Path,
    settings: &str,
    inputs: &Inputs,
    build: impl FnOnce() -> Result<Vec<u8>>,
) -> Result<Vec<u8>> {
    let contents = Vec::from_iter(inputs.paths().map(|file| (file, inputs::hash(file))));
    let key = blake3::hash(format!("{settings} {contents:?}").as_bytes());
    let (record, checksum) =
        (output.with_extension("sum"), |wasm: &[u8]| blake3::keyed_hash(key.as_bytes(), wasm));
    if let (Ok(wasm), Ok(recorded)) = (fs::read(output), fs::read(&record))
        && checksum(&wasm) == *recorded
    {
        return Ok(wasm);
    }
    let wasm = build()?;
    // A file may have been saved while the compiler ran.
    if !contents.is_empty() && inputs.saved().is_none() {
        let _ = files::update(output, &wasm).and_then(|()| files::write(&record, checksum(&wasm).as_bytes()));
    }
    Ok(wasm)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_top_level_without_an_end_is_ended() {
        let run = |limit| run_top_level(Command::new("sleep").arg("2"), "trial", limit, str::to_owned);
        let error = run(Duration::from_millis(1)).unwrap_err().to_string();
        assert!(
            error.starts_with("building trial took longer than 0 s") && error.contains("infinite loop"),
            "{error}"
        );
        run(TOP_LEVEL_LIMIT).unwrap();
    }
}
