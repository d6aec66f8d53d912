//! The kinds of solution, and how each is built and turned into a test.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fmt, io};

use anyhow::{Context, Result, ensure};
use glomers_campaign::subject::plugin::is_bare_name;
use glomers_campaign::trial::spec::shell::quoted;
use glomers_campaign::trial::spec::{TestSpec, setting};
use glomers_campaign::{Loader, project_file};
use glomers_protocol::diagnostics;
use glomers_toolchains::program::Variant;
use glomers_toolchains::{Missing, from_here, subprocess};

use super::list::Challenge;
use crate::{Code, Frontend, Invocation};

/// The shell that runs the commands of `host.toml`.
const SHELL: &str = "/bin/sh";

/// How many final lines of a failed build's output are shown. Build tools print the error last.
const BUILD_LINES: usize = 20;

/// The exit status of a shell that cannot find a command.
const COMMAND_NOT_FOUND: i32 = 127;

/// Why a solution could not be built.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct BuildError {
    pub text: String,
    /// Whether a tool or a file is missing, as opposed to an error in the code.
    pub is_setup_problem: bool,
}

impl BuildError {
    pub fn new(error: &anyhow::Error) -> BuildError {
        let is_not_found = error.downcast_ref().map(io::Error::kind) == Some(io::ErrorKind::NotFound);
        BuildError { text: format!("{error:#}"), is_setup_problem: is_not_found || error.is::<Missing>() }
    }
}

/// A node to grade. Paths are absolute, or relative to the working directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Solution {
    /// A plugin, given by its name, its component file or its source directory.
    Plugin {
        /// The plugin's name or path, as `--plugin` accepts it.
        name: String,
        /// The plugin's settings, as `--set` passes them.
        settings: Vec<(String, String)>,
    },
    /// An ordinary program in the simulator.
    Program {
        /// The program's path, as `--program` accepts it.
        path: PathBuf,
        /// The program's command-line arguments.
        arguments: Vec<OsString>,
        /// The program's environment variables.
        env: Vec<(String, String)>,
    },
    /// A native executable.
    Executable {
        /// The executable's path, as `--bin` accepts it.
        path: PathBuf,
        /// The executable's command-line arguments.
        arguments: Vec<OsString>,
    },
    /// A shell command that starts a native node in `directory`, and the command that builds it.
    Command {
        /// The shell command that starts a node.
        line: String,
        /// The build command, which runs once before any node starts.
        build: Option<String>,
        /// The directory of the `host.toml` that defines the commands.
        directory: PathBuf,
    },
}

impl Solution {
    /// The plugin that comes with the host.
    pub(crate) fn bundled(challenge: &Challenge) -> Solution {
        let settings = challenge.settings.iter().map(|text| setting(text).expect("it is KEY=VALUE"));
        Solution::Plugin { name: challenge.plugin.to_owned(), settings: settings.collect() }
    }

    /// A program without arguments.
    pub fn program(path: impl Into<PathBuf>) -> Solution {
        Solution::Program { path: path.into(), arguments: Vec::new(), env: Vec::new() }
    }

    /// The plugin whose source is in a directory.
    pub(crate) fn plugin_in(directory: &Path) -> Solution {
        let name = from_here(directory);
        let name = if name != "." && is_bare_name(&name) { format!("./{name}") } else { name };
        Solution::Plugin { name, settings: Vec::new() }
    }

    /// The solution's file or directory, or `None` for a shell command.
    pub(crate) fn path(&self) -> Option<&Path> {
        match self {
            Solution::Plugin { name, .. } => Some(Path::new(name)),
            Solution::Program { path, .. } | Solution::Executable { path, .. } => Some(path),
            Solution::Command { .. } => None,
        }
    }

    /// Builds and compiles the solution, so that its tests only have to load it. Errors suggest commands with
    /// the flags of `challenge`.
    pub(crate) fn build(&self, challenge: &Challenge, frontend: &dyn Frontend) -> Result<()> {
        self.run_build(frontend.loader())?;
        self.test(challenge.spec()).plan(frontend).map(drop)
    }

    /// Prints the commands of a pin in `host.toml`. They have the user's privileges, so this precedes them.
    pub(crate) fn announce(&self) {
        if let Solution::Command { line, build, .. } = self {
            let build = String::from_iter(build.iter().map(|build| format!("`{build}`, and then ")));
            diagnostics::note(format_args!("{} runs {build}`{line}`", project_file::NAME));
        }
    }

    /// Prints the commands of a pin in `host.toml`, and runs its `build` command, if it has one.
    pub fn run_build_command(&self, loader: &dyn Loader) -> Result<()> {
        self.announce();
        self.run_build(loader)
    }

    fn run_build(&self, loader: &dyn Loader) -> Result<()> {
        match self {
            Solution::Command { build: Some(line), directory, .. } => run_build(line, directory, loader),
            _ => Ok(()),
        }
    }

    /// Whether both solutions run the same code with the same features, whatever their arguments. A directory
    /// stands for the only program in it.
    pub(crate) fn is_same_code(&self, other: &Solution) -> bool {
        let real = |solution: &Solution| Variant::find(solution.path()?).ok();
        let contains = |outer: &Path, inner: &Path| {
            let is_entry =
                inner.is_file() && [inner.parent(), inner.ancestors().nth(2)].contains(&Some(outer));
            inner == outer || is_entry
        };
        match (real(self), real(other)) {
            (Some(one), Some(other)) => {
                contains(&one.source, &other.source) && one.features == other.features
            }
            _ => self.to_string() == other.to_string(),
        }
    }

    /// Whether building this solution also builds `other`.
    pub(crate) fn shares_build_with(&self, other: &Solution) -> bool {
        match (self, other) {
            (
                Solution::Command { build, directory, .. },
                Solution::Command { build: same, directory: place, .. },
            ) => build == same && directory == place,
            _ => std::mem::discriminant(self) == std::mem::discriminant(other) && self.path() == other.path(),
        }
    }

    /// Creates the test that runs this solution with the options in `spec`.
    pub(crate) fn test(&self, mut spec: TestSpec) -> Invocation {
        let (code, arguments) = match self {
            Solution::Plugin { name, settings } => {
                spec.settings.clone_from(settings);
                (Code::Plugin(name.clone()), Vec::new())
            }
            Solution::Program { path, arguments, env } => {
                spec.env.clone_from(env);
                (Code::Program(path.clone()), arguments.clone())
            }
            Solution::Executable { path, arguments } => (Code::Executable(path.clone()), arguments.clone()),
            Solution::Command { line, directory, .. } => {
                // The `cd` is needed because nodes start in the temporary directory, as they do under
                // Maelstrom.
                let script = format!("cd {} && {line}", quoted(&directory.to_string_lossy()));
                (Code::Executable(SHELL.into()), vec!["-c".into(), script.into()])
            }
        };
        Invocation { code, arguments, spec, seed: None, targets: Vec::new() }
    }

    /// Whether the solution can be started from `here`. A shell command runs only in the directory of its
    /// `host.toml`.
    pub(crate) fn runs_in(&self, here: &Path) -> bool {
        !matches!(self, Solution::Command { directory, .. } if directory != here)
    }

    /// Whether the solution's nodes are native processes that run in real time.
    pub(crate) fn is_native(&self) -> bool {
        matches!(self, Solution::Executable { .. } | Solution::Command { .. })
    }
}

/// Formats the solution's name for the results table.
impl fmt::Display for Solution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Solution::Plugin { name, settings } => {
                f.write_str(name)?;
                // Show settings only for bundled plugins. Users already know their own, which can be long.
                let is_bundled =
                    super::list::CHALLENGES.iter().any(|challenge| *self == Solution::bundled(challenge));
                settings
                    .iter()
                    .filter(|_| is_bundled)
                    .try_for_each(|(key, value)| write!(f, " {key}={value}"))
            }
            Solution::Program { path, .. } | Solution::Executable { path, .. } => path.display().fmt(f),
            Solution::Command { line, .. } => f.write_str(line),
        }
    }
}

fn run_build(line: &str, directory: &Path, loader: &dyn Loader) -> Result<()> {
    let mut command = Command::new(SHELL);
    command.arg("-c").arg(format!("exec >&2\n{line}")).current_dir(directory);
    let output = loader.during(&format!("running {line}"), || subprocess::capture(&mut command, |_| {}));
    let output = output.with_context(|| format!("cannot run `{line}` with {SHELL}"))?;
    let lines: Vec<_> = output.messages.trim_end().lines().collect();
    if let Some(message) = lines.last().filter(|_| output.status.code() == Some(COMMAND_NOT_FOUND)) {
        // The text omits the command, so that all builds which lack this tool share one report.
        return Err(io::Error::new(io::ErrorKind::NotFound, *message))
            .context("the build command needs a tool that is not installed");
    }
    let tail = lines[lines.len().saturating_sub(BUILD_LINES)..].join("\n");
    ensure!(output.status.success(), "the build command `{line}` failed ({}):\n{tail}", output.status);
    Ok(())
}
