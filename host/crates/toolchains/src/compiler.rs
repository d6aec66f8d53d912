//! Runs compilers, reports their failures, and converts their core modules to components.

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

/// The time limit for a build that runs the plugin's top-level code. Such a build usually takes seconds, but
/// a Python build on a busy machine can exceed a minute.
pub(super) const TOP_LEVEL_LIMIT: Duration = Duration::from_secs(300);

/// A compile error that is certainly in the user's sources, so that no other way to build them can succeed.
#[derive(Debug)]
pub(crate) struct SourceError {
    pub text: String,
    /// The names of the files that also fail to compile on their own, if they are known.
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

/// Runs a compiler and shows its messages. `name` is the plugin's name, for the error when it fails.
pub(super) fn run(command: &mut Command, name: &str) -> Result<()> {
    let finished = subprocess::show(command)?;
    ensure!(finished.status.success(), failure(name, &finished.messages));
    Ok(())
}

/// Like [`run`], with a time limit, for a tool that runs the plugin's top-level code. Its messages are shown
/// only if it fails, and `relevant` selects them.
pub(super) fn run_top_level(
    command: &mut Command,
    name: &str,
    limit: Duration,
    relevant: impl FnOnce(&str) -> String,
) -> Result<()> {
    subprocess::ensure_not_exiting()?;
    let program = command.get_program().to_string_lossy().into_owned();
    // Unlike a pipe, a file cannot fill up and block the tool.
    let mut stderr = tempfile::tempfile().context("cannot create a temporary file")?;
    let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(stderr.try_clone()?).spawn();
    let status = wait_or_kill(child.with_context(|| format!("cannot run {program}"))?, limit)?;
    let status = status.with_context(|| timeout_message(name, limit))?;
    if status.success() {
        return Ok(());
    }
    let mut bytes = Vec::new();
    stderr.rewind()?;
    stderr.read_to_end(&mut bytes)?;
    let messages = messages::plain(&bytes);
    subprocess::ensure_not_interrupted(command, status, &messages)?;
    Err(show_failure(name, &relevant(&messages)))
}

/// The error for top-level code that does not end.
pub(super) fn timeout_message(name: &str, limit: Duration) -> String {
    format!(
        "building {name} took longer than {} s and was stopped. Its top-level code runs during the build: look for an infinite loop there",
        limit.as_secs()
    )
}

/// Waits for a process. If it exceeds `limit`, kills it and returns `None`.
fn wait_or_kill(mut child: Child, limit: Duration) -> Result<Option<ExitStatus>> {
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
pub(super) fn show_failure(name: &str, messages: &str) -> anyhow::Error {
    diagnostics::output(messages.trim_end());
    failure(name, messages)
}

/// The error of a build whose messages have been shown.
pub(super) fn failure(name: &str, messages: &str) -> anyhow::Error {
    CompileError { name: name.to_owned(), headline: messages::headline(messages) }.into()
}

/// Runs a compiler that writes a core module to a file, and converts that module to a component.
pub(super) fn run_for_module(compiler: &mut Command, source: &Source, module: &Path) -> Result<Vec<u8>> {
    run(compiler.current_dir(&source.dir), &source.name)?;
    // Cache the conversion, because it would double the time of an unchanged Go build.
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
    fn top_level_code_is_stopped_at_the_time_limit() {
        let run = |limit| run_top_level(Command::new("sleep").arg("2"), "trial", limit, str::to_owned);
        let error = run(Duration::from_millis(1)).unwrap_err().to_string();
        assert!(
            error.starts_with("building trial took longer than 0 s") && error.contains("infinite loop"),
            "{error}"
        );
        run(TOP_LEVEL_LIMIT).unwrap();
    }
}
