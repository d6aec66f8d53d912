//! Runs compilers, reports their failures, and converts the core WebAssembly modules that they produce to
//! components.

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

/// A compile error that is certainly caused by the user's sources. Retrying the build, or building the
/// sources in a different way, cannot succeed.
#[derive(Debug)]
pub(crate) struct SourceError {
    pub error: anyhow::Error,
    /// The files of a Go `main` package whose compile errors do not come from conflicts with other files.
    /// The set is empty if they are unknown.
    pub files: BTreeSet<String>,
}

impl fmt::Display for SourceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.error.fmt(f)
    }
}

impl std::error::Error for SourceError {}

/// The error for a plugin that does not compile. The compiler's messages have already been shown to the user
/// through [`diagnostics`].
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

/// Runs a compiler and shows its messages. If the compiler fails, the error message includes the plugin's
/// `name`.
pub(super) fn run(command: &mut Command, name: &str) -> Result<()> {
    let finished = subprocess::show(command)?;
    ensure!(finished.status.success(), failure(name, &finished.messages));
    Ok(())
}

/// Like [`run`], but for a build tool that executes the plugin's top-level code. That code may loop forever,
/// so the tool is killed after `limit`. If the tool fails, its stderr is filtered through `relevant` and
/// shown to the user.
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

/// Returns the error message for a build that was stopped because the plugin's top-level code ran longer than
/// `limit`.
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

/// Returns the error that says that the plugin `name` does not compile. The caller must already have shown
/// the compiler's `messages` to the user.
pub(super) fn failure(name: &str, messages: &str) -> anyhow::Error {
    CompileError { name: name.to_owned(), headline: messages::headline(messages) }.into()
}

/// Runs a compiler that writes a core module to a file, and converts that module to a component.
pub(super) fn run_for_module(compiler: &mut Command, source: &Source, module: &Path) -> Result<Vec<u8>> {
    run(compiler.current_dir(&source.dir), &source.name)?;
    // Cache the component that is made from the module. Converting the module again would double the time of
    // a Go rebuild without source changes.
    let host = format!("{:?}", std::env::current_exe().map(|own| Stamp::of(&own)));
    unless_unchanged(&module.with_extension("component.bin"), &host, &Inputs::from_iter([module]), || {
        componentize(
            &fs::read(module).with_context(|| format!("cannot read {}", module.display()))?,
            "plugin",
        )
    })
}

/// Caches the result of `build` in the file `output`, for build tools that have no cache of their own.
/// `build` is skipped if `settings` and the contents of the files in `inputs` are unchanged. `inputs` must
/// list every file that `build` reads. An empty list disables caching.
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
    // Do not cache the result if an input file was saved while the compiler ran.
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
