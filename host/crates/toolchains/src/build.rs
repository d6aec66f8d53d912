//! Builds a plugin automatically when a test or a running node needs it. Compiler messages are returned to
//! the caller instead of being printed, along with the source files to watch for changes.
//! If a build fails, an existing component runs only if it is known to be the build of the current sources.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::time::Duration;

use anyhow::Result;
use glomers_protocol::diagnostics::{self, Diagnostic};
use glomers_protocol::{HOST, watch};
use glomers_runtime::guest::draft::is_draft;

use super::compiler::CompileError;
use super::inputs::{Inputs, hash, modified};
use super::language::{Language, Packaging, Source};
use super::layout::{components_of, test_component};
use super::program::quoted;
use super::python::PYTHON;
use super::queue::Turn;
use super::{Freshness, Profile, from_here, install, messages, wasm32};

/// The kind of command that requests a build.
#[derive(Clone, Copy)]
pub enum Purpose<'a> {
    /// The build is for a test run. If the user selected the plugin by name rather than by directory, the
    /// field is the path of the `.wasm` file with that name.
    Test(Option<&'a Path>),
    /// The build is for a running node. The field is a timestamp. If another node finished building the same
    /// sources after that time, its result is reused.
    Node(Duration),
}

/// The outcome of one build of a plugin.
pub struct Build {
    /// The path of the Wasm component to run. If compilation failed, the error includes the compiler's first
    /// diagnostic.
    pub result: Result<PathBuf>,
    /// A note that the test must print with its result. It says that the build differs from the plugin's existing
    /// `.wasm` file, or why that file ran without a build.
    pub caveat: Option<String>,
    /// The warnings from the compiler and from this crate's own build steps, one line each.
    pub warnings: Vec<String>,
    /// The files that the build read. After a failed build, these are all files that the user might edit to
    /// fix it.
    pub inputs: Inputs,
}

/// The plugin's Wasm component file that already existed when the build started.
struct Existing<'a> {
    source: &'a Path,
    file: &'a Path,
    freshness: Freshness,
}

impl Build {
    /// Builds the plugin in the directory `source`, which is a canonical path. Only notices about waiting and
    /// progress go to [`diagnostics`]. The compiler's warnings and errors are returned instead.
    pub fn run(source: &Path, profile: Profile, purpose: Purpose<'_>) -> Build {
        let turn = Turn::wait(source, "plugin");
        let (Purpose::Node(since), Some(turn)) = (purpose, &turn) else {
            return Build::compile(source, profile, purpose);
        };
        if let Some((period, (result, caveat, inputs), _)) = turn.previous::<(Result<_, String>, _, Inputs)>()
            && period.end > since
            && inputs.saved().is_none()
        {
            let result = result.map_err(anyhow::Error::msg);
            return Build { result, caveat, warnings: Vec::new(), inputs };
        }
        let build = Build::compile(source, profile, purpose);
        let result = build.result.as_ref().map_err(|error| format!("{error:#}"));
        turn.pass_on((result, &build.caveat, &build.inputs), &[]);
        build
    }

    fn compile(source: &Path, profile: Profile, purpose: Purpose<'_>) -> Build {
        let (began, components) = (watch::now(), components_of(source).unwrap_or_default());
        let named = if let Purpose::Test(named) = purpose { named } else { None };
        let file = named.or(components.iter().map(PathBuf::as_path).find(|file| file.is_file()));
        let existing = file.map(|file| Existing { source, file, freshness: Freshness::of(source, file) });
        let is_test = matches!(purpose, Purpose::Test(_));
        let profile = if existing.as_ref().is_some_and(Existing::is_release) {
            Profile::Release
        } else if Language::marked(source).is_some_and(|language| language.name == PYTHON.name) {
            // For Python, `Profile::Draft` produces the same Wasm component as the other profiles. It is
            // faster, because it does not wait for the CPython interpreter to be optimized.
            Profile::Draft
        } else {
            profile
        };
        let (result, output, mut warnings) = collect(|| {
            let plugin = Source::at(source, profile)?;
            let (wasm, inputs) = plugin.compile()?;
            let kept =
                existing.as_ref().filter(|it| is_test && components.iter().any(|file| file == it.file));
            let Some((kept, reason)) = kept.and_then(|it| Some((it, it.reason_to_keep(&wasm, &inputs)?)))
            else {
                return Ok((install::publish(&plugin, &components, &wasm, &inputs)?.wasm, None, inputs));
            };
            let built = install::install(&test_component(source, kept.file), &wasm)?;
            let (file, source) = (from_here(kept.file), quoted(source));
            let note = format!(
                "note: the tested build differs from {file}, which {reason}; to replace it, run: {HOST} build {source}"
            );
            Ok((built.wasm, Some(note), inputs))
        });
        let mut error: anyhow::Error = match result {
            Ok((component, caveat, inputs)) => {
                warnings.extend(messages::warnings(&output));
                return Build { result: Ok(component), caveat, warnings, inputs };
            }
            Err(error) => error,
        };
        let text = format!("{output}{error:#}");
        if let Some(CompileError { name, .. }) = error.downcast_ref() {
            error = messages::DoesNotCompile { name: name.clone(), messages: messages::first_error(&output) }
                .into();
        }
        let is_current =
            |it: &Existing<'_>| it.freshness == Freshness::Unchanged && Inputs::recorded(source).is_some();
        let caveat = existing.filter(|it| is_current(it) && cannot_build_here(source, &error)).map(|it| {
            format!(
                "note: {} was built from the current sources, and runs without a build: {error:#}",
                from_here(it.file)
            )
        });
        let result = file.filter(|_| caveat.is_some()).map(Path::to_owned).ok_or(error);
        Build { result, caveat, warnings, inputs: Inputs::after_failure(source, &text).read_since(began) }
    }
}

impl Existing<'_> {
    fn is_release(&self) -> bool {
        self.freshness == Freshness::Unchanged
            && Language::marked(self.source).is_some_and(|language| ["rust", "go"].contains(&language.name))
            && fs::read(self.file).is_ok_and(|wasm| !is_draft(&wasm))
    }

    /// Returns the reason why a test must not overwrite the existing component file with the newly built
    /// `wasm`, or `None` if overwriting is allowed. The file may be up to date even if its bytes differ from
    /// `wasm`, because the output depends on the build settings. JavaScript and Python builds are also not
    /// reproducible from an empty cache.
    fn reason_to_keep(&self, wasm: &[u8], inputs: &Inputs) -> Option<&'static str> {
        let has_same_files = || match Inputs::recorded(self.source) {
            Some(recorded) => recorded.files().eq(inputs.files()),
            None => inputs.files().all(|file| modified(file) <= modified(self.file)),
        };
        let is_watched =
            || File::open(self.source).is_ok_and(|it| matches!(it.try_lock(), Err(TryLockError::WouldBlock)));
        match self.freshness {
            Freshness::Stale(_) => None,
            _ if hash(self.file) == Some(blake3::hash(wasm).to_string()) => None,
            Freshness::CopiedIn => Some("was copied in"),
            _ if !has_same_files() => None,
            _ if self.is_release() => Some("is a release build"),
            _ => is_watched().then_some("a node is watching"),
        }
    }
}

/// Takes a shared lock on the plugin directory `source` until this process ends. The lock tells tests not to
/// overwrite the plugin's `.wasm` file, because a running node watches that file and would reload it.
pub fn mark_watched(source: &Path) {
    std::mem::forget(File::open(source).inspect(|directory| _ = directory.try_lock_shared()));
}

/// Calls `work` and captures the diagnostics that it emits. Returns its result, the output of the build tools
/// that it ran, and the notes that it emitted for the user.
fn collect<T>(work: impl FnOnce() -> T) -> (T, String, Vec<String>) {
    let ((line, lines), (note, notes)) = (channel(), channel());
    let receive = move |diagnostic: Diagnostic<'_>| match diagnostic {
        Diagnostic::Output(text) => drop(line.send(format!("{text}\n"))),
        Diagnostic::Note(text) => drop(note.send(text.to_owned())),
        Diagnostic::Wait(_) | Diagnostic::Step(_) => diagnostics::emit(diagnostic),
    };
    let result = diagnostics::redirect(receive, work);
    (result, lines.try_iter().collect(), notes.try_iter().collect())
}

/// Whether the build of `source` failed because of this machine: the project is read-only, or a tool is missing.
fn cannot_build_here(source: &Path, error: &anyhow::Error) -> bool {
    let kind = error.downcast_ref().map(io::Error::kind);
    matches!(kind, Some(ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem))
        || Language::marked(source).is_some_and(|language| match language.packaging {
            Packaging::Crate => !matches!(wasm32::installer(source, wasm32::TARGET), Ok(None)),
            Packaging::Directory => language.tools.iter().any(|tool| tool.find().is_none()),
        })
}
