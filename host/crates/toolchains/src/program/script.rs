//! Shared build steps for Python and JavaScript programs: finding the entry point, and building the
//! WebAssembly interpreter that runs it.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use glomers_programs::{Executable, SCRIPT_WORLD};
use glomers_runtime::guest::Cache;
use include_dir::Dir;
use serde::Serialize;

use super::{Native, Program, only};
use crate::files;
use crate::subprocess::run;
use crate::tool::{Found, Missing, Tool};

/// An interpreted language.
pub(super) struct Language {
    /// The language's name as the `host toolchains` command shows it.
    pub name: &'static str,
    pub title: &'static str,
    pub extensions: &'static [&'static str],
    /// The name of the interpreter in a `#!` line.
    pub interpreter: &'static str,
    /// The conventional names, without an extension, of the file to run when the program is a directory. The
    /// first name that exists is used.
    pub entry_points: &'static [&'static str],
}

impl Language {
    /// Whether a file is written in this language, by its extension or else by its `#!` line.
    pub fn is_source(&self, file: &Path) -> bool {
        match file.extension() {
            Some(found) => self.extensions.iter().any(|extension| found == *extension),
            None => shebang(file).split([' ', '/']).any(|word| word.starts_with(self.interpreter)),
        }
    }

    /// Lists the source files directly in `directory`, except configuration, test and type declaration files.
    pub fn sources_in(&self, directory: &Path) -> Vec<PathBuf> {
        let files = self.extensions.iter().flat_map(|extension| files::with_extension(directory, extension));
        files.flatten().filter(|path| path.is_file() && !is_auxiliary(path)).collect()
    }

    /// Returns the file to run. For a directory, this is the file with a conventional entry point name, or
    /// else the only script with a `#!` line, or else the only source file.
    pub fn entry_point(&self, source: &Path) -> Result<PathBuf> {
        if !source.is_dir() {
            return Ok(source.to_owned());
        }
        let mut files = self.sources_in(source);
        if files.is_empty() {
            files = self.sources_in(&source.join("src"));
        }
        let named =
            |stem: &&str| files.iter().find(|file| file.file_stem().is_some_and(|found| found == *stem));
        if let Some(file) = self.entry_points.iter().find_map(named) {
            return Ok(file.clone());
        }
        if files.iter().any(|file| !shebang(file).is_empty()) {
            files.retain(|file| !shebang(file).is_empty());
        }
        only(source, files.into_iter().map(|file| (file.clone(), file)).collect())
    }

    pub fn require(&self, tool: &Tool) -> Result<Found, Missing> {
        tool.find().ok_or_else(|| Missing::new(tool, self.name, format!("{} programs need", self.title)))
    }

    /// Returns the language's interpreter as a WebAssembly component, and builds it if it is not cached. The
    /// build writes `script.wit` and the files in `inputs` to a temporary directory, and runs `commands`
    /// there. The commands must produce `interpreter.wasm`. `prepare` receives that directory, and returns
    /// extra arguments for the last command.
    pub fn interpreter<Contents: AsRef<[u8]> + Serialize>(
        &self,
        inputs: &[(PathBuf, Contents)],
        commands: &[(&Found, &[&str])],
        prepare: impl Fn(&Path) -> Result<Vec<String>>,
    ) -> Result<Vec<u8>> {
        let versions: Vec<_> = commands.iter().map(|(tool, arguments)| (&tool.version, arguments)).collect();
        let key = serde_json::to_string(&(SCRIPT_WORLD, inputs, versions))?;
        let make = || {
            let work = tempfile::tempdir().context("cannot create a temporary directory")?;
            files::write(&work.path().join("script.wit"), SCRIPT_WORLD.as_bytes())?;
            for (path, contents) in inputs {
                files::write(&work.path().join(path), contents.as_ref())?;
            }
            // Use an empty virtual environment, so that componentize-py cannot see the Python packages that
            // are installed on this machine.
            let no_packages = work.path().join("environment");
            fs::create_dir_all(no_packages.join("lib/site-packages"))?;
            for (number, (tool, arguments)) in (1..).zip(commands) {
                let mut command = tool.command();
                command.args(*arguments).current_dir(work.path());
                if number == commands.len() {
                    command.args(prepare(work.path())?);
                }
                run(command.env("VIRTUAL_ENV", &no_packages).env_remove("RUST_BACKTRACE"))?
                    .map_err(|messages| anyhow!(messages))?;
            }
            Ok(fs::read(work.path().join("interpreter.wasm"))?)
        };
        let interpreter = Cache::for_user().component_once(&key, make);
        interpreter.with_context(|| format!("cannot build the {} interpreter", self.title))
    }
}

/// Whether `source` belongs to a plugin or to a project that may contain plugins. If so, its Python and
/// JavaScript files are treated as helper scripts, not as programs to simulate.
pub(super) fn is_among_plugins(source: &Path) -> bool {
    let directory = super::directory_of(source);
    let has = |stem: &str| {
        files::source_entries(directory).any(|path| path.file_stem().is_some_and(|found| found == stem))
    };
    let is_in_workspace = source.is_dir() && super::enclosing(source, "Cargo.toml").is_some();
    has("plugin") || has("workload") || source.join("plugins").is_dir() || is_in_workspace
}

/// Returns the command in a file's `#!` line, or an empty string if there is no such line.
pub(super) fn shebang(file: &Path) -> String {
    let mut line = String::new();
    if file.is_file() {
        let _ = File::open(file).and_then(|file| BufReader::new(file.take(256)).read_line(&mut line));
    }
    line.strip_prefix("#!").unwrap_or_default().trim().to_owned()
}

/// Whether the file's name marks it as a configuration, test or type declaration file, rather than a program.
fn is_auxiliary(file: &Path) -> bool {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    ["__init__", "setup", "conftest"].contains(&&*stem)
        || [".", "test_"].iter().any(|prefix| stem.starts_with(prefix))
        || [".config", ".d", ".test", ".spec", "_test"].iter().any(|suffix| stem.ends_with(suffix))
}

/// Returns the shell command that runs the executable `name` from `PATH` with these arguments.
pub(super) fn native(name: &str, arguments: &[&str]) -> Native {
    let arguments = arguments.iter().map(|word| shlex::try_quote(word).unwrap_or_default().into_owned());
    Native {
        build: None,
        command: [format!("\"$(command -v {name})\"")].into_iter().chain(arguments).collect(),
    }
}

/// Creates a program that runs the script `source` in the WebAssembly component `interpreter`. The program's
/// hash depends only on `source`.
pub(super) fn program(interpreter: &[u8], source: &str, native: Native) -> Result<Program> {
    let executable = Executable::script(&Cache::for_user(), interpreter, source)?;
    Ok(Program { executable, hash: blake3::hash(source.as_bytes()).to_string(), native, notes: Vec::new() })
}

/// Returns the files with this extension from `shim`, a directory that is embedded in the host's binary. Each
/// result pairs the file's path, prefixed with `directory`, with its contents.
pub(super) fn inputs(shim: &Dir<'_>, directory: &str, extension: &str) -> Vec<(PathBuf, String)> {
    let files = shim.files().filter(|file| file.path().extension().is_some_and(|found| found == extension));
    files
        .map(|file| {
            (Path::new(directory).join(file.path()), String::from_utf8_lossy(file.contents()).into_owned())
        })
        .collect()
}
