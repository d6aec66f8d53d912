//! Builds plugins and programs from source. For a plugin, it detects the language, calls that language's
//! toolchain, checks the component against the WIT interface, and writes `<name>.wasm`. Each language has its
//! own module.

pub mod anatomy;
mod backdating;
mod build;
mod build_directory;
mod c;
mod cargo;
mod cargo_configuration;
mod cargo_metadata;
mod cargo_mirror;
mod cargo_target;
mod compiler;
mod component;
pub mod coverage;
mod cpp;
mod files;
mod go;
mod go_list;
mod inputs;
mod install;
mod instrumentation;
mod integrity;
mod js;
mod language;
mod layout;
mod local_dependencies;
mod messages;
pub mod nats;
mod profile;
pub mod program;
pub mod project;
mod python;
mod queue;
mod record;
mod rust;
mod rustflags;
mod sdk;
pub mod snapshot;
mod source_map;
mod sources;
pub mod subprocess;
mod tool;
mod variables;
mod vendored_sdk;
mod wasm32;
mod zig;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use glomers_runtime::guest::module::to_component;

pub use self::build::{Build, Purpose, mark_watched};
pub use self::component::componentize;
pub use self::files::{canonical, from_here, is_editor_file, replace_file, show_absolute_paths};
pub use self::inputs::Inputs;
pub use self::install::Built;
pub use self::language::Language;
use self::language::{Packaging, Source};
pub use self::layout::{
    existing_component, is_project, is_superseded, plugins_at, plugins_named, source_of, test_component,
};
pub use self::local_dependencies::patch_files;
pub use self::messages::{DoesNotCompile, first_error};
pub use self::profile::{Profile, has_checks};
pub use self::program::go::node_source::go_plugins_below;
pub use self::record::{Freshness, newer_source};
pub use self::rust::build_crates;
pub use self::sources::{concerns_sources, source_dirs};
pub use self::tool::{Found, Missing, Registry, Tool, directory, has_program};
use glomers_protocol::HOST;

/// All supported languages, in the order in which the host lists them.
pub const LANGUAGES: &[&Language] =
    &[&rust::RUST, &c::C, &cpp::CPP, &zig::ZIG, &go::GO, &js::JS, &python::PYTHON];

/// The languages that have an SDK for writing workloads, which generate the client requests of a test. A
/// workload in another language must implement `wit/workload.wit` directly.
pub const WORKLOAD_LANGUAGES: &[&Language] = &[&rust::WORKLOAD, &python::WORKLOAD];

impl Language {
    /// Looks a language up by the name that `--lang` takes.
    pub fn named(name: &str) -> Option<&'static Language> {
        LANGUAGES.iter().copied().chain([&js::TYPESCRIPT]).find(|language| language.name == name)
    }

    /// Looks up the workload SDK for the language `name`, as [`Language::named`] does for plugins. Fails if
    /// the language has no workload SDK.
    pub fn for_workloads(name: &str) -> Result<&'static Language> {
        let found = WORKLOAD_LANGUAGES.iter().find(|language| language.name == name).copied();
        found.with_context(|| {
            let names: Vec<_> = WORKLOAD_LANGUAGES.iter().map(|language| language.name).collect();
            format!(
                "there is no workload SDK for {name}, only for {}; in other languages, implement wit/workload.wit directly",
                names.join(" and ")
            )
        })
    }

    /// Detects the language of the plugin in `dir` from a marker file, such as `Cargo.toml` or `plugin.js`.
    /// The first language that matches wins. A Go plugin's `go.mod` may be in a parent directory.
    pub fn marked(dir: &Path) -> Option<&'static Language> {
        let all = LANGUAGES.iter().chain(WORKLOAD_LANGUAGES);
        let marked = all.copied().find(|language| !language.markers_in(dir).is_empty());
        marked.or_else(|| program::go::node_source::is_plugin(dir).then_some(&go::GO))
    }
}

/// Builds all crates in the `plugins` directory of the workspace that contains `dir`, with
/// [`Profile::Release`].
pub fn workspace(dir: &Path) -> Result<Vec<Built>> {
    workspace_with(dir, Profile::Release)
}

/// Builds all plugin crates of a workspace like [`workspace`], but with the given build profile.
pub fn workspace_with(dir: &Path, profile: Profile) -> Result<Vec<Built>> {
    part_of_workspace(dir, profile, &|_| true)
}

/// Like [`workspace_with`], but builds only the crates whose directories `is_wanted` accepts.
pub fn part_of_workspace(
    dir: &Path,
    profile: Profile,
    is_wanted: &dyn Fn(&Path) -> bool,
) -> Result<Vec<Built>> {
    let around = std::path::absolute(dir).context("cannot read the working directory")?;
    if !around.ancestors().any(|dir| dir.join("Cargo.toml").is_file()) {
        // Fail early if `dir` is not a plugin. The error from `language_of` lists the expected files of every
        // language, while Cargo's error would mention only `Cargo.toml`.
        language_of(dir)?;
    }
    rust::workspace(dir, profile, is_wanted)
}

/// Builds the plugin in `dir` with [`Profile::Release`]. Writes the component into the directory `place`, or
/// to the plugin's default output path if `place` is `None`.
pub fn one(dir: &Path, place: Option<&Path>) -> Result<Built> {
    one_with(dir, place, Profile::Release)
}

/// Builds the plugin in `dir` like [`one`], but with [`Profile::Draft`]: the build is faster, and the
/// component runs slower.
pub fn draft(dir: &Path) -> Result<Built> {
    one_with(dir, None, Profile::Draft)
}

/// Builds the plugin in `dir` like [`one`], but with the given build profile.
pub fn one_with(dir: &Path, place: Option<&Path>, profile: Profile) -> Result<Built> {
    let dir = canonical(dir)?;
    let source = Source::at(&dir, profile)?;
    let _turn = queue::Turn::wait(&dir, "plugin");
    let (wasm, inputs) = source.compile()?;
    match place {
        Some(place) => install::install(&place.join(format!("{}.wasm", source.name)), &wasm),
        None => install::publish(&source, &layout::components_of(&dir)?, &wasm, &inputs),
    }
}

/// Whether `path` names a `.wasm` or `.wat` file, which [`from_module`] can turn into a plugin.
pub fn is_module(path: &Path) -> bool {
    !path.is_dir() && path.extension().is_some_and(|ending| ending == "wasm" || ending == "wat")
}

/// Builds a plugin from `file`, which is a WebAssembly core module or component in the binary or the text
/// format. Writes the result into the directory `place`.
pub fn from_module(file: &Path, place: &Path) -> Result<Built> {
    let cannot_use = || format!("cannot use {}", file.display());
    let mut wasm = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    if file.extension().is_some_and(|ending| ending == "wat") {
        wasm = wat::Parser::new().parse_bytes(Some(file), &wasm).with_context(cannot_use)?.into_owned();
    }
    let component = to_component(&wasm).with_context(cannot_use)?;
    let name = file.file_stem().unwrap_or_default().to_string_lossy();
    install::check(&name, &component)?;
    // Do not overwrite the input file with the converted component. No conversion is needed in that case,
    // because the host can also load a core WebAssembly module.
    let output = place.join(format!("{name}.wasm"));
    let is_in_place = dunce::canonicalize(&output).ok() == dunce::canonicalize(file).ok();
    install::install(&output, if is_in_place { &wasm } else { &component })
}

/// The path to which a build writes the component of the plugin in `dir`.
pub fn component_of(dir: &Path) -> Result<PathBuf> {
    Ok(layout::components_of(dir)?.swap_remove(0))
}

/// Lists the non-Rust plugins in the `plugins` directory of the Cargo workspace that contains `dir`. Searches
/// two levels deep for files that identify a language, such as `go.mod`. Standalone programs are skipped.
pub fn other_languages(dir: &Path) -> Result<Vec<(PathBuf, &'static Language)>> {
    let plugins = cargo::workspace_root(dir)?.join("plugins");
    let mut found = Vec::new();
    for dir in subdirectories(&plugins)? {
        for dir in std::iter::once(dir.clone()).chain(subdirectories(&dir)?) {
            let language = Language::marked(&dir);
            let language = language.filter(|language| language.packaging == Packaging::Directory);
            let language = language.filter(|_| !program::is_program(&dir));
            found.extend(language.map(|language| (dir, language)));
        }
    }
    Ok(found)
}

/// Whether `dir` is the source directory of a single plugin.
pub fn is_plugin(dir: &Path) -> bool {
    Language::marked(dir).is_some_and(|language| language.is_plugin(dir))
}

/// Whether `dir/plugins` contains any crates.
pub fn has_others(dir: &Path) -> bool {
    rust::crates_below(dir).is_ok_and(|crates| !crates.is_empty())
}

fn language_of(dir: &Path) -> Result<&'static Language> {
    if let Some(language) = Language::marked(dir) {
        return Ok(language);
    }
    let markers: Vec<_> = LANGUAGES
        .iter()
        .map(|language| format!("{} ({})", language.markers.join(" or "), language.title))
        .collect();
    bail!(
        "{} is not a plugin directory: it has none of {}; create one with `{HOST} new NAME`",
        dir.display(),
        markers.join(", ")
    );
}

fn subdirectories(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(dir).with_context(|| format!("cannot read {}", dir.display()))?;
    let mut found: Vec<_> =
        entries.filter_map(|entry| Some(entry.ok()?.path())).filter(|path| path.is_dir()).collect();
    found.sort();
    Ok(found)
}
