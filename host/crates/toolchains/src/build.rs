//! Builds one plugin without printing. The caller gets the compiler's messages and the files to watch, and decides where to show them.

use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::time::SystemTime;

use anyhow::{Result, anyhow};
use glomers_protocol::diagnostics::{self, Diagnostic};

use super::compiler::CompileError;
use super::inputs::state::InputState;
use super::language::{Packaging, scratch_of};
use super::last_build::{self, Failure, Success};
use super::{Built, Inputs, Language, Profile, component_of, files, messages, one_with, sources, wasm32};

/// The outcome of one build of a plugin.
#[non_exhaustive]
pub struct Build {
    /// The component. A compile error has the compiler's first diagnostic in its text.
    pub result: Result<Built>,
    /// The warnings of the compiler and the host, one line each.
    pub warnings: Vec<String>,
    /// The files that the build read. After a failure, these are all files in which the fix may be.
    pub inputs: InputState,
}

impl Build {
    /// Builds the plugin in `source`, which is a canonical path. Only waits and progress go to [`diagnostics`].
    pub fn run(source: &Path, profile: Profile) -> Build {
        let _lock = last_build::lock(source);
        Build::compile(source, profile)
    }

    fn compile(source: &Path, profile: Profile) -> Build {
        let began = SystemTime::now();
        let (result, output, mut warnings) = collect(|| one_with(source, None, profile));
        let built = match result {
            Ok(built) => built,
            Err(error) => return Build::failed(source, error, &output, began),
        };
        warnings.extend(messages::warnings(&output));
        let inputs = Inputs::recorded(source).unwrap_or_else(|| possible_inputs(source, ""));
        Build { result: Ok(built), warnings, inputs: InputState::after_build(inputs, began) }
    }

    /// Like [`Build::run`], unless some process has already built the same sources. A compile error is reused only if it occurred after
    /// `since`, because installing a package can fix one.
    pub fn shared(source: &Path, profile: Profile, since: SystemTime) -> Build {
        // Without a cache, each process builds.
        let _lock = last_build::lock(source);
        let is_current = |last: &Success| last.wrote(&last.component) && last.inputs.changed().is_none();
        if let Some(Success { name, component, inputs, .. }) = Success::read(source).filter(is_current) {
            let bytes = component.metadata().map_or(0, |file| file.len());
            let built = Built { name, wasm: component, bytes, is_new: true };
            return Build { result: Ok(built), warnings: Vec::new(), inputs };
        }
        match Failure::read(source).filter(|last| last.ended >= since && last.inputs.changed().is_none()) {
            Some(Failure { error, inputs, .. }) => {
                Build { result: Err(anyhow!(error)), warnings: Vec::new(), inputs }
            }
            None => Build::compile(source, profile),
        }
    }

    fn failed(source: &Path, mut error: anyhow::Error, output: &str, began: SystemTime) -> Build {
        let inputs = InputState::after_build(possible_inputs(source, &format!("{output}{error:#}")), began);
        if let Some(CompileError { name, .. }) = error.downcast_ref() {
            let text = format!("{name} does not compile:\n\n{}", messages::first_error(output));
            Failure { ended: SystemTime::now(), error: text.clone(), inputs: inputs.clone() }.record(source);
            error = anyhow!(text);
        }
        Build { result: Err(error), warnings: Vec::new(), inputs }
    }
}

/// Calls `work`, and also returns the output of its tools and the host's notes.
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

/// The inputs of a build whose toolchain has not listed them: those of an earlier build, the files that look like sources, and
/// those that its messages mention.
fn possible_inputs(source: &Path, messages: &str) -> Inputs {
    let recorded = Inputs::recorded(source).unwrap_or_default();
    let mut inputs = Inputs::default();
    // Add each file again, because it may have been deleted since.
    recorded.files().for_each(|file| inputs.add(file));
    for directory in sources::source_dirs(source) {
        let found = files::source_entries(&directory).filter(|path| path.is_file());
        found.filter(|file| sources::concerns_sources(file)).for_each(|file| inputs.add(&file));
        inputs.add_scan(&directory, "");
    }
    inputs.add_mentioned(messages, source);
    inputs.without(&scratch_of(source))
}

/// The component of the plugin in a directory, if it has been built. This needs no toolchain.
pub fn existing_component(source: &Path) -> Option<PathBuf> {
    let without_cargo = || {
        let name = Language::marked(source)?.name_of(source).ok()?;
        source.ancestors().map(|above| above.join(format!("plugins/{name}.wasm"))).find(|file| file.is_file())
    };
    component_of(source).ok().or_else(without_cargo).filter(|file| file.is_file())
}

/// Whether a tool that the plugin in a directory needs is not installed.
pub fn lacks_toolchain(source: &Path) -> bool {
    Language::marked(source).is_some_and(|language| match language.packaging {
        Packaging::Crate => !matches!(wasm32::installer(source, wasm32::TARGET), Ok(None)),
        Packaging::Directory => language.tools.iter().any(|tool| tool.find().is_none()),
    })
}
