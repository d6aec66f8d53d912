//! What `host dev` builds and tests: a plugin, a module that another tool builds, an ordinary program, or a
//! server.

use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};
use glomers_campaign::project_file;
use glomers_protocol::diagnostics::{self, Diagnostic};
use glomers_toolchains::program::{self, Variant, inputs_of};
use glomers_toolchains::{Inputs, first_error, from_module, is_module};

use super::server::Server;
use crate::cli::terminal::print_line;
use crate::cli::{host_test, plugin};

pub(super) enum Subject {
    Plugin {
        directory: PathBuf,
        component: PathBuf,
    },
    /// A `.wasm` or `.wat` file.
    Module {
        file: PathBuf,
    },
    Program {
        typed: PathBuf,
        source: PathBuf,
        project: PathBuf,
    },
    Server(Server),
}

impl Subject {
    /// Selects the code to test: the program if one is given, and otherwise the server, plugin or program at
    /// `directory`, which may also be a file.
    pub fn of(directory: &Path, program: Option<&Path>) -> Result<Subject> {
        if let Some(server) = Server::find(directory, program)? {
            return Ok(Subject::Server(server));
        }
        let found = || program::is_program(directory).then(|| plugin::from_here(directory).into());
        let Some(typed) = program.map(Path::to_owned).or_else(found) else {
            if is_module(directory) {
                return Ok(Subject::Module { file: directory.to_owned() });
            }
            return Ok(Subject::Plugin {
                directory: directory.to_owned(),
                component: glomers_toolchains::component_of(directory)?,
            });
        };
        let source = Variant::find(&typed)?.source;
        Ok(Subject::Program { typed, project: program::project_of(&source), source })
    }

    pub fn name(&self) -> String {
        let (Subject::Plugin { component: path, .. }
        | Subject::Module { file: path }
        | Subject::Program { source: path, .. }
        | Subject::Server(Server { directory: path, .. })) = self;
        path.file_stem().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// The directory or file to watch for changed sources.
    pub fn sources(&self) -> &Path {
        let (Subject::Plugin { directory, .. }
        | Subject::Module { file: directory }
        | Subject::Program { project: directory, .. }
        | Subject::Server(Server { directory, .. })) = self;
        directory
    }

    /// Other files to watch. `directory` holds the list of tests.
    pub fn files(&self, directory: &Path) -> Vec<PathBuf> {
        match self {
            Subject::Plugin { directory, .. } => glomers_toolchains::patch_files(directory),
            Subject::Module { file: source } | Subject::Program { source, .. } => {
                vec![source.clone(), directory.join(project_file::NAME)]
            }
            Subject::Server(server) => [server.files(), vec![directory.join(project_file::NAME)]].concat(),
        }
    }

    /// The files that the latest successful build read.
    pub fn inputs(&self) -> Option<Inputs> {
        match self {
            Subject::Plugin { directory, .. } => Inputs::recorded(directory),
            Subject::Module { file } => {
                let mut inputs = Inputs::default();
                inputs.add(file);
                Some(inputs)
            }
            Subject::Program { typed, .. } => inputs_of(typed),
            Subject::Server(server) => server.inputs(),
        }
    }

    /// Builds the code under test. A compile error has the compiler's first diagnostic.
    pub fn compile(&self) -> Result<()> {
        let built = match self {
            Subject::Plugin { directory, .. } => {
                return diagnostics::redirect(print_waits, || plugin::build_project(directory)).map(drop);
            }
            Subject::Module { file } => {
                binary_of(file).and_then(|binary| plugin::optimize(&binary)).map_err(text_of)
            }
            Subject::Program { typed, .. } => compiler_error(crate::cli::program::compile(typed)),
            Subject::Server(server) => compiler_error(server.compile()),
        };
        built.map_err(|error| anyhow!("{} does not compile:\n\n{error}", self.name()))
    }

    /// Sets a test's `--plugin` or `--program` to this subject, which must already be built.
    pub fn select(&self, test: &mut host_test::Arguments) -> Result<()> {
        match self {
            Subject::Plugin { directory, .. } => {
                (test.plugin, test.program) = (Some(plugin::build_project(directory)?), None);
            }
            Subject::Module { file } => {
                (test.plugin, test.program) = (Some(plugin::from_here(&binary_of(file)?)), None);
            }
            Subject::Program { typed, .. } | Subject::Server(Server { typed, .. }) => {
                (test.plugin, test.program) = (None, Some(typed.clone()))
            }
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
