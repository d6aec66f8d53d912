//! What `host dev` builds and tests: a plugin, a module that another tool builds, an ordinary program, or a
//! server.

use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use glomers_protocol::diagnostics::{self, Diagnostic};
use glomers_toolchains::program::{self, Variant};
use glomers_toolchains::{component_of, first_error, from_module, is_module, patch_files};

use super::server::Server;
use crate::cli::plugin::{Rebuild, as_argument};
use crate::cli::terminal::print_line;
use crate::cli::{host_test, plugin};

pub(super) struct Subject {
    pub name: String,
    /// The directory or file to watch for changed sources.
    pub sources: PathBuf,
    /// Other files to watch.
    pub files: Vec<PathBuf>,
    pub code: Code,
}

pub(super) enum Code {
    /// The value of `--plugin` for a project.
    Plugin(String),
    /// A `.wasm` or `.wat` file.
    Module,
    /// The value of `--program`.
    Program(PathBuf),
    Server(Server),
}

impl Subject {
    /// Selects the code to test: the program if one is given, and otherwise the server, plugin or program at
    /// `directory`, which may also be a file.
    pub fn of(directory: &Path, program: Option<&Path>) -> Result<Subject> {
        let found = || program::is_program(directory).then(|| plugin::from_here(directory).into());
        let (named, sources, files, code) = if let Some(server) = Server::find(directory, program)? {
            (server.directory.clone(), server.directory.clone(), server.files(), Code::Server(server))
        } else if let Some(typed) = program.map(Path::to_owned).or_else(found) {
            let source = Variant::find(&typed)?.source;
            (source.clone(), program::project_of(&source), vec![source], Code::Program(typed))
        } else if is_module(directory) {
            (directory.into(), directory.into(), vec![directory.into()], Code::Module)
        } else {
            let code = Code::Plugin(as_argument(directory));
            (component_of(directory)?, directory.into(), patch_files(directory), code)
        };
        Ok(Subject {
            name: named.file_stem().unwrap_or_default().display().to_string(),
            sources,
            files,
            code,
        })
    }

    /// Builds the code under test. A compile error has the compiler's first diagnostic.
    pub fn compile(&self) -> Result<()> {
        let built = match &self.code {
            Code::Plugin(value) => {
                return diagnostics::redirect(print_waits, || plugin::find(value, Rebuild::Always)).map(drop);
            }
            Code::Module => binary_of(&self.sources).and_then(|it| plugin::optimize(&it)).map_err(text_of),
            Code::Program(typed) => compiler_error(crate::cli::program::compile(typed, None)),
            Code::Server(server) => compiler_error(server.compile()),
        };
        built.map_err(|messages| {
            glomers_toolchains::DoesNotCompile { name: self.name.clone(), messages }.into()
        })
    }

    /// Sets a test's `--plugin` or `--program` to this subject, which must already be built.
    pub fn select(&self, test: &mut host_test::Arguments) -> Result<()> {
        let named = test.plugin.as_deref().map(Path::new).or(test.program.as_deref()).map(Path::to_owned);
        (test.plugin, test.program) = match &self.code {
            Code::Plugin(value) => (Some(value.clone()), None),
            Code::Module => (Some(plugin::from_here(&binary_of(&self.sources)?)), None),
            Code::Program(typed) | Code::Server(Server { typed, .. }) => (None, Some(typed.clone())),
        };
        let own = test.plugin.as_deref().map(Path::new).or(test.program.as_deref());
        let real = |path: &Path| dunce::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        if let Some(named) =
            named.filter(|it| Some(real(it)) != own.map(real) && it.as_os_str() != &*self.name)
        {
            bail!(
                "a test names {}, but this command tests {}; remove its --plugin or --program",
                named.display(),
                self.name
            );
        }
        test.check_subject()
    }
}

/// Shows a wait on standard output, with the rest of the round.
fn print_waits(diagnostic: Diagnostic<'_>) {
    match diagnostic {
        Diagnostic::Wait(text) => drop(print_line(text)),
        other => diagnostics::emit(other),
    }
}

fn text_of(error: anyhow::Error) -> String {
    format!("{error:#}")
}

fn compiler_error(built: Result<()>) -> Result<(), String> {
    match built {
        // Leave unsupported programs for the test to report, because it has the flags needed to suggest a
        // native run.
        Err(error) if !error.is::<program::Unsupported>() => Err(first_error(&text_of(error))),
        _ => Ok(()),
    }
}

/// The file that tests load. A binary is used as it is, and text is assembled as by `host build`.
fn binary_of(file: &Path) -> Result<PathBuf> {
    match file.extension().is_some_and(|ending| ending == "wat") {
        true => Ok(from_module(file, &std::path::absolute("plugins")?)?.wasm),
        false => Ok(file.to_owned()),
    }
}
