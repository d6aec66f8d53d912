//! Builds a user's program that communicates over stdin and stdout into an [`Executable`] for the simulator.
//! It detects the language and calls its toolchain. A build writes only to the cache, never to the user's
//! project.

mod foreign;
pub(crate) mod go;
pub(super) mod instrumented;
mod javascript;
mod python;
mod rust;
mod script;
mod stack_paths;
mod variant;

use std::fmt;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use glomers_programs::Executable;
use glomers_protocol::watch;
use glomers_runtime::guest::Cache;

pub use self::go::Directory as GoDirectory;
pub use self::stack_paths::StackPaths;
pub use self::variant::Variant;
use super::queue::Turn;
use super::{Inputs, Language, Missing, from_here};

/// A program that is ready to simulate.
#[derive(Clone)]
pub struct Program {
    /// The compiled program.
    pub executable: Executable,
    /// A hash of the program's code, which identifies its version.
    pub hash: String,
    /// The commands that build and run the program natively.
    pub native: Native,
    /// Differences from a native build that the user should know about.
    pub notes: Vec<String>,
}

/// How to run a program natively. Both fields are shell syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Native {
    /// The command that builds the program, if it needs a build.
    pub build: Option<String>,
    /// The executable, followed by the arguments that it needs.
    pub command: Vec<String>,
}

impl Native {
    /// Returns the placeholder command `EXECUTABLE`, for use when the command that runs the program natively
    /// is unknown.
    fn placeholder() -> Native {
        Native { build: None, command: vec!["EXECUTABLE".to_owned()] }
    }

    /// Whether the command is only the placeholder `EXECUTABLE`, which the user must replace with a real
    /// path.
    pub fn is_placeholder(&self) -> bool {
        *self == Native::placeholder()
    }
}

/// A program that works natively, as far as is known, but cannot be built for the simulator.
#[derive(Debug)]
pub struct Unsupported {
    /// The reason why the program is unsupported, as a clause for an error message.
    pub cause: String,
    /// The commands that build and run the program natively.
    pub native: Native,
}

impl fmt::Display for Unsupported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.cause)
    }
}

impl std::error::Error for Unsupported {}

/// A WASI command module from a toolchain, before the host compiles it to machine code.
struct Module {
    wasm: Vec<u8>,
    native: Native,
    notes: Vec<String>,
}

/// Builds the program at `path` and compiles it for the simulator. `path` is a source directory, a source
/// file, or a WASI command module. It may end in `@a,b` to select Cargo features or Go build tags (see
/// [`Variant`]).
///
/// The error is an [`Unsupported`] if a limitation of the simulator prevents the build.
pub fn build(path: &Path) -> Result<Program> {
    let variant = Variant::find(path)?;
    let source = &variant.source;
    let module = match detect(source) {
        Some(Kind::Go) => build_or_reuse(&variant, || go::build(&variant, None))?,
        Some(Kind::Rust) => build_or_reuse(&variant, || rust::build(&variant, None))?,
        _ if variant.features.is_some() => bail!(
            "cannot find {}; a list after `@` selects Cargo features or Go build tags, and {} has neither",
            path.display(),
            shown(source)
        ),
        Some(Kind::Python) => return python::build(source),
        Some(Kind::JavaScript) => return javascript::build(source),
        Some(Kind::Wasm) => Module {
            wasm: fs::read(source).with_context(|| format!("cannot read {}", path.display()))?,
            native: Native::placeholder(),
            notes: Vec::new(),
        },
        None => return Err(foreign::explain(source, path)),
    };
    load(module).with_context(|| format!("cannot use {}", path.display()))
}

/// Loads the [`Executable::image`] of an earlier build, without its source files. It has no native command.
pub fn restore(image: Vec<u8>) -> Result<Program> {
    let native = Native::placeholder();
    if wasmparser::Parser::is_core_wasm(&image) {
        load(Module { wasm: image, native, notes: Vec::new() })
    } else {
        let source = String::from_utf8(image)?;
        let interpreter =
            if python::is_image(&source) { python::interpreter()? } else { javascript::interpreter()? };
        script::program(&interpreter, &source, native)
    }
}

/// Builds the Go `main` package with the import path `package`, such as `go.etcd.io/etcd/server/v3`. Go
/// resolves the import path from `directory`.
pub fn build_go_package(directory: &Path, package: &str) -> Result<Program> {
    load(go::build_package(&crate::canonical(directory)?, package)?)
        .with_context(|| format!("cannot use {package}"))
}

/// Acquires the build lock for `variant.source`, then calls `build`. If another process starts and finishes
/// the same build while this one waits for the lock, returns that build's result instead.
fn build_or_reuse(variant: &Variant, build: impl FnOnce() -> Result<Module>) -> Result<Module> {
    let requested_at = watch::now();
    let Some(turn) = Turn::wait(&variant.source, &format!("{variant:?}")) else {
        return build();
    };
    if let Some((_, (build, command, notes), wasm)) =
        turn.previous().filter(|(period, ..)| period.start > requested_at)
    {
        return Ok(Module { wasm, native: Native { build, command }, notes });
    }
    build()
        .inspect(|Module { wasm, native, notes }| turn.pass_on((&native.build, &native.command, notes), wasm))
}

fn load(Module { wasm, native, notes }: Module) -> Result<Program> {
    let executable = Executable::command(&Cache::for_user(), &wasm)?;
    Ok(Program { executable, hash: blake3::hash(&wasm).to_string(), native, notes })
}

/// Checks the tools that are needed to build programs in `language`, and returns the first that is not
/// installed.
pub fn missing_tool(language: &Language) -> Option<Missing> {
    let tools = if language.name == "go" { &[&go::COMPILER] } else { language.tools };
    let missing = tools.iter().find(|tool| tool.find().is_none())?;
    Some(Missing::new(missing, language.name, format!("{} programs need", language.title)))
}

/// Whether `path` looks like a standalone program that communicates over stdin and stdout, rather than a
/// plugin that is written against the SDK.
pub fn is_program(path: &Path) -> bool {
    let Ok(Variant { source: path, .. }) = Variant::find(path) else { return false };
    match detect(&path) {
        Some(Kind::Go) => go::node_source::is_program(&path),
        Some(Kind::Rust) => rust::has_binaries(&path),
        Some(Kind::Python) => python::is_program(&path),
        Some(Kind::JavaScript) => javascript::is_program(&path),
        Some(Kind::Wasm) => fs::read(&path).is_ok_and(|wasm| is_command(&wasm)),
        None => false,
    }
}

/// Whether `path` is a Go source file, package or module.
pub fn is_go(path: &Path) -> bool {
    matches!(detect(path), Some(Kind::Go))
}

/// Whether `wasm` is a WASI command: a core module that exports `_start` and none of a plugin's functions.
fn is_command(wasm: &[u8]) -> bool {
    let mut payloads = wasmparser::Parser::new(0).parse_all(wasm).map_while(Result::ok);
    wasmparser::Parser::is_core_wasm(wasm)
        && payloads.any(|payload| match payload {
            wasmparser::Payload::ExportSection(exports) => {
                let names = || exports.clone().into_iter().map_while(Result::ok).map(|export| export.name);
                names().any(|name| name == "_start")
                    && !names().any(|name| name == "node_init" || name.contains("glomers:node/"))
            }
            _ => false,
        })
}

/// Returns the files that the last build of the program at `path` depended on. For a Go package that was
/// built by import path, pass the working directory of that build joined with the import path.
pub fn inputs_of(path: &Path) -> Option<Inputs> {
    Inputs::recorded(&Variant::find(path).map_or_else(|_| path.to_owned(), |variant| variant.source))
}

/// Returns the root of the project that contains the program at `path`, such as its Go module or Cargo
/// workspace. The root also contains the local packages that the program may import.
pub fn project_of(path: &Path) -> PathBuf {
    let directory = directory_of(path);
    let project = match detect(path) {
        Some(Kind::Go) => {
            enclosing(directory, "go.work").or_else(|| enclosing(directory, "go.mod")).map(Path::to_owned)
        }
        Some(Kind::Rust) => super::cargo::workspace_root(directory).ok(),
        Some(Kind::Python) => Some(super::python::project::project_of(directory).to_owned()),
        Some(Kind::JavaScript) => enclosing(directory, "package.json").map(Path::to_owned),
        Some(Kind::Wasm) | None => None,
    };
    project.unwrap_or_else(|| directory.to_owned())
}

#[derive(Clone, Copy)]
enum Kind {
    Go,
    Rust,
    Python,
    JavaScript,
    Wasm,
}

fn detect(path: &Path) -> Option<Kind> {
    if !path.is_dir() {
        let name = path.file_name()?.to_str()?;
        return match path.extension().and_then(|extension| extension.to_str()) {
            _ if start_of(path).starts_with(b"\0asm") => Some(Kind::Wasm),
            Some("wasm") => Some(Kind::Wasm),
            _ if name.ends_with(".go") || name == "go.mod" => Some(Kind::Go),
            _ if name.ends_with(".rs") || name == "Cargo.toml" => Some(Kind::Rust),
            _ if python::LANGUAGE.is_source(path) => Some(Kind::Python),
            _ if javascript::is_source(path) => Some(Kind::JavaScript),
            _ => None,
        };
    }
    let has = |name: &str| path.join(name).is_file();
    if has_files(path, "go") || has("go.mod") || has("go.work") {
        Some(Kind::Go)
    } else if has("Cargo.toml") || has_files(path, "rs") {
        Some(Kind::Rust)
    } else if foreign::is_project(path) {
        None
    } else if has("package.json") {
        Some(Kind::JavaScript)
    } else if !python::LANGUAGE.sources_in(path).is_empty() {
        Some(Kind::Python)
    } else if !javascript::LANGUAGE.sources_in(path).is_empty() {
        Some(Kind::JavaScript)
    } else {
        None
    }
}

/// The first bytes of a regular file.
fn start_of(path: &Path) -> Vec<u8> {
    let mut start = Vec::new();
    if path.is_file() {
        let _ = File::open(path).and_then(|file| file.take(8).read_to_end(&mut start));
    }
    start
}

fn has_files(directory: &Path, extension: &str) -> bool {
    super::files::with_extension(directory, extension).is_ok_and(|files| !files.is_empty())
}

fn directory_of(path: &Path) -> &Path {
    if path.is_dir() { path } else { path.parent().unwrap_or(path) }
}

/// The nearest directory, from `directory` upwards, that has a file of this name.
pub(crate) fn enclosing<'p>(directory: &'p Path, name: &str) -> Option<&'p Path> {
    directory.ancestors().find(|directory| directory.join(name).is_file())
}

/// Creates the error for an ordinary compile failure, which a native build of `source` would have too.
fn compile_error(source: &Path, messages: &str) -> anyhow::Error {
    crate::DoesNotCompile { name: shown(source).to_string(), messages: messages.to_owned() }.into()
}

/// Returns the only candidate program. Fails if there is none, or if there are several, in which case the
/// error lists their paths.
fn only<T>(source: &Path, mut candidates: Vec<(PathBuf, T)>) -> Result<T> {
    if candidates.len() > 1 {
        let choices = choices(candidates.iter().map(|(path, _)| path));
        bail!("{} has {} programs; choose one:{choices}", shown(source), candidates.len());
    }
    let (_, candidate) =
        candidates.pop().with_context(|| format!("{} has no program with a `main`", shown(source)))?;
    Ok(candidate)
}

/// Formats one indented `--program PATH` line for each path, for an error that asks the user to choose.
fn choices<'a>(paths: impl IntoIterator<Item = &'a PathBuf>) -> String {
    paths.into_iter().map(|path| format!("\n  --program {}", quoted(path))).collect()
}

/// Formats `path` with [`from_here`]. A path inside the working directory gets the prefix `./`, so that a
/// shell can run it.
fn shown(path: &Path) -> String {
    match from_here(path) {
        inner if path.is_relative() || inner == "." || Path::new(&inner).is_absolute() => inner,
        inner => Path::new(".").join(inner).display().to_string(),
    }
}

/// Formats a path as one word of a shell command, with quotes if necessary.
pub(crate) fn quoted(path: &Path) -> String {
    let path = shown(path);
    shlex::try_quote(&path).map_or_else(|_| path.clone(), Into::into)
}
