//! Finds and installs the build tools that each language needs. A [`Tool`] pins one version of a tool, which
//! `host build`, `host toolchains` and the tests all use.

mod losses;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::{env, fmt};

use anyhow::{Result, ensure};
use glomers_protocol::{HOST, diagnostics};

pub(crate) use self::losses::SDK_RISK;

/// Caches each tool's version, because one `host` command may build dozens of programs. The key is the
/// command line that prints the version, plus the modification time of the tool's executable.
static VERSIONS: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

/// An external build tool, such as a compiler, with the information needed to find and install it.
#[derive(Debug)]
pub struct Tool {
    /// The tool's name in messages.
    pub name: &'static str,
    /// The registry that provides the tool.
    pub registry: Registry,
    /// The name of the tool's package in that registry.
    pub package: &'static str,
    /// The version that the host installs, and that the tests use.
    pub version: &'static str,
    /// The versions of the tool, besides `version`, that are known to work.
    pub also_tried: &'static [&'static str],
    /// The oldest version that can work, if that is known. An older tool counts as missing.
    pub oldest: Option<&'static str>,
    /// The commands that may start this tool, in order of preference. Programs are looked up in
    /// [`directory`], then in `PATH`.
    pub commands: &'static [&'static [&'static str]],
    /// The arguments that make the tool print its version. If the list is empty, the version is read from the
    /// `package.json` of the tool's npm package.
    pub version_arguments: &'static [&'static str],
}

/// The package registry from which the host installs a tool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Registry {
    /// pip installs the tool from PyPI into the host's virtual environment.
    PyPi,
    /// npm installs the tool into the host's toolchain directory, not globally.
    Npm,
    /// The host cannot install the tool. The text tells the user how to get it.
    Own(&'static str),
}

/// An installed tool.
#[derive(Clone, Debug)]
pub struct Found {
    program: PathBuf,
    arguments: &'static [&'static str],
    /// The version that the tool reports.
    pub version: String,
}

impl Found {
    /// A command that starts the tool. The caller adds the arguments.
    pub fn command(&self) -> Command {
        let mut command = command(&self.program);
        command.args(self.arguments);
        command
    }

    /// Returns a copy of this tool description that runs the executable `program` instead.
    #[cfg(unix)]
    pub(super) fn at(&self, program: PathBuf) -> Found {
        Found { program, ..self.clone() }
    }

    /// The path of the tool's executable.
    pub fn program(&self) -> &Path {
        &self.program
    }
}

/// A command that looks for no program and no Python module in the working directory, where any file could
/// replace one. Python before 3.11 ignores `PYTHONSAFEPATH`, so a `-c` script must also clean `sys.path`.
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    let here = dunce::canonicalize(".").ok();
    let modules = absolute_entries("PYTHONPATH").filter(|dir| dunce::canonicalize(dir).ok() != here);
    let mut command = Command::new(program);
    command.env("PATH", search_path()).env("PYTHONSAFEPATH", "1");
    command.env("PYTHONPATH", env::join_paths(modules).unwrap_or_default());
    command
}

/// The directories in a variable such as `PATH`, except those that depend on the working directory.
fn absolute_entries(variable: &str) -> impl Iterator<Item = PathBuf> {
    let list = env::var_os(variable).unwrap_or_default();
    Vec::from_iter(env::split_paths(&list)).into_iter().filter(|dir| dir.is_absolute())
}

/// The error for a missing tool. Its one-line message names the tool and says how to install it.
#[derive(Debug)]
pub struct Missing {
    /// The tool's name, followed by its minimum version if it has one.
    tool: String,
    /// The words that precede the tool's name in the error message, such as `C plugins need`.
    prefix: String,
    /// How to install the tool.
    remedy: String,
}

impl Missing {
    /// Creates the error for a missing `tool`. The message starts with `prefix`. `kit` names the toolchain
    /// that contains the tool, such as `go`, and appears in the suggested command
    /// `host toolchains --install <kit>`.
    pub(super) fn new(tool: &Tool, kit: &'static str, prefix: String) -> Missing {
        let remedy = match tool.is_installed_here() {
            true => format!("run `{HOST} toolchains --install {kit}`, or: {}", tool.install_line()),
            false => tool.install_line(),
        };
        let tool = match tool.oldest {
            Some(oldest) => format!("{} {oldest} or newer", tool.name),
            None => tool.name.to_owned(),
        };
        Missing { tool, prefix, remedy }
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Missing { tool, prefix, remedy } = self;
        write!(f, "{prefix} {tool}, which is not installed; {remedy}")
    }
}

impl std::error::Error for Missing {}

impl Tool {
    /// Finds an installation of the tool. Prefers the first one whose version is known to work, and falls
    /// back to the first one that is not older than `oldest`.
    pub fn find(&self) -> Option<Found> {
        let candidates = self.commands.iter().flat_map(|command| {
            let (program, arguments) = command.split_first().expect("a command has a program");
            programs(program).into_iter().map(move |program| (program, arguments))
        });
        let mut other = None;
        for (program, arguments) in candidates {
            let version = self.version_of(&program, arguments);
            let Some(version) = version.filter(|version| self.is_new_enough(version)) else { continue };
            let found = Found { program, arguments, version };
            if self.was_tried(&found.version) {
                return Some(found);
            }
            other = other.or(Some(found));
        }
        other
    }

    fn is_new_enough(&self, version: &str) -> bool {
        self.oldest.is_none_or(|oldest| numbers_of(version) >= numbers_of(oldest))
    }

    /// Whether exactly this version is known to work.
    pub fn was_tried(&self, version: &str) -> bool {
        version == self.version || self.also_tried.contains(&version)
    }

    /// Whether [`install`](Self::install) can install the tool.
    pub fn is_installed_here(&self) -> bool {
        !matches!(self.registry, Registry::Own(_))
    }

    /// Returns the shell command that installs the tool. If the host cannot install the tool, returns
    /// instructions for the user instead.
    pub fn install_line(&self) -> String {
        let steps: Vec<_> = self.install_steps().iter().map(|step| shell_line(step)).collect();
        match self.registry {
            Registry::Own(words) => words.to_owned(),
            Registry::PyPi | Registry::Npm => steps.join(" && "),
        }
    }

    /// Installs the tool into [`directory`].
    pub fn install(&self) -> Result<()> {
        ensure!(self.is_installed_here(), "{}", self.install_line());
        self.registry.check_folder(&directory())?;
        for step in self.install_steps() {
            let line = shell_line(&step);
            diagnostics::output(&line);
            let status = crate::subprocess::show(command(&step[0]).args(&step[1..]))?.status;
            ensure!(status.success(), "`{line}` failed; its messages are above");
        }
        ensure!(self.find().is_some(), "{} was installed but does not run", self.name);
        Ok(())
    }

    fn install_steps(&self) -> Vec<Vec<OsString>> {
        let step =
            |before: &str, last: &OsStr| before.split(' ').map(OsString::from).chain([last.into()]).collect();
        match self.registry {
            Registry::PyPi => {
                let (python, package) =
                    (directory().join("python"), format!("{}=={}", self.package, self.version));
                let pip = python.join("bin/pip");
                let make = (!pip.is_file()).then(|| step("python3 -I -m venv", python.as_ref()));
                make.into_iter().chain([vec![pip.into(), "install".into(), package.into()]]).collect()
            }
            Registry::Npm => {
                let mut install: Vec<_> =
                    step("npm install --no-audit --no-fund --prefix", directory().join("node").as_ref());
                install.push(format!("{}@{}", self.package, self.version).into());
                vec![install]
            }
            Registry::Own(_) => Vec::new(),
        }
    }

    fn version_of(&self, program: &Path, arguments: &[&str]) -> Option<String> {
        if self.version_arguments.is_empty() {
            return version_of_package(program, self.package);
        }
        let mut command = command(program);
        command.args(arguments).args(self.version_arguments).stdin(Stdio::null());
        if self.name == crate::rust::RUSTC.name {
            // rustup would run the compiler that a `rust-toolchain.toml` names.
            command.current_dir("/");
        }
        // Without this setting, `go version` first switches to the toolchain that a `go.mod` names, and fails
        // if it cannot download that toolchain.
        command.env("GOTOOLCHAIN", "local");
        let key = format!("{command:?} {:?}", program.metadata().and_then(|file| file.modified()).ok());
        let versions = || VERSIONS.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(version) = versions().get(&key) {
            return Some(version.clone());
        }
        let output = command.output().ok().filter(|output| output.status.success())?;
        let version = version_in(&String::from_utf8_lossy(&output.stdout))?;
        versions().insert(key, version.clone());
        Some(version)
    }
}

impl Registry {
    /// Checks that this registry's subdirectory of `toolchains` is empty or was created by the host, and
    /// writes a marker file there. Any other directory is an error, because `venv` or npm could overwrite or
    /// delete the user's files in it.
    fn check_folder(&self, toolchains: &Path) -> Result<()> {
        let (name, own): (&str, &[&str]) = match self {
            Registry::PyPi => ("python", &["bin/python-zig", "bin/componentize-py"]),
            Registry::Npm => ("node", &["node_modules/.bin/componentize-qjs"]),
            Registry::Own(_) => return Ok(()),
        };
        let folder = toolchains.join(name);
        let marker = folder.join(".glomers");
        let is_empty = std::fs::read_dir(&folder).map_or(true, |mut entries| entries.next().is_none());
        // Also accept a directory that has no `.glomers` marker file but contains a tool that the host
        // installs. Earlier releases of the host did not write the marker.
        ensure!(
            is_empty || marker.exists() || own.iter().any(|tool| folder.join(tool).exists()),
            "{} holds files that the host did not install; move them, or set GLOMERS_TOOLCHAINS to another directory",
            folder.display()
        );
        super::files::write(&marker, b"")
    }
}

/// Where tools are installed: `$GLOMERS_TOOLCHAINS`, or `glomers/toolchains` in the platform's data
/// directory.
pub fn directory() -> PathBuf {
    let chosen = env::var_os("GLOMERS_TOOLCHAINS").and_then(|dir| std::path::absolute(dir).ok());
    chosen
        .unwrap_or_else(|| dirs::data_dir().unwrap_or_else(|| "/".into()).join("glomers").join("toolchains"))
}

/// Whether the program `name` exists. `name` is an absolute path, or a name to look up in the host's
/// toolchain directory and in `PATH`.
pub fn has_program(name: impl AsRef<Path>) -> bool {
    let name = name.as_ref();
    name.is_absolute() && name.is_file() || !programs(name).is_empty()
}

/// All files with this name on the search path, in order of preference.
fn programs(name: impl AsRef<Path>) -> Vec<PathBuf> {
    which::which_in_global(name.as_ref(), Some(search_path())).into_iter().flatten().collect()
}

/// Returns the search path for tools: the directories into which [`Tool::install`] puts executables, followed
/// by `PATH`.
fn search_path() -> OsString {
    let installed = [directory().join("python/bin"), directory().join("node/node_modules/.bin")];
    let all = env::join_paths(installed.into_iter().chain(absolute_entries("PATH")));
    all.or_else(|_| env::join_paths(absolute_entries("PATH"))).unwrap_or_default()
}

/// Reads the version of the npm package `package` from its `package.json`, in a directory above `program`.
fn version_of_package(program: &Path, package: &str) -> Option<String> {
    // The entries of npm's `.bin` are links into their packages.
    let program = dunce::canonicalize(program).ok()?;
    let manifests = program.ancestors().filter_map(|dir| std::fs::read(dir.join("package.json")).ok());
    let mut manifests = manifests.filter_map(|text| serde_json::from_slice::<serde_json::Value>(&text).ok());
    let manifest = manifests.find(|manifest| manifest["name"] == package)?;
    manifest["version"].as_str().map(str::to_owned)
}

/// Extracts the first version number from a text such as `go version go1.27.3 linux/amd64`.
pub(crate) fn version_in(text: &str) -> Option<String> {
    let words = text.split(|letter: char| letter.is_whitespace() || letter == ',' || letter == '(');
    let numbers = words.map(|word| word.trim_start_matches(|letter: char| letter.is_ascii_alphabetic()));
    let found = numbers
        .into_iter()
        .find(|word| word.contains('.') && word.starts_with(|first: char| first.is_ascii_digit()));
    found.map(str::to_owned)
}

/// Splits a version into its numbers, so that versions can be compared.
pub(crate) fn numbers_of(version: &str) -> Vec<u32> {
    let digits = |part: &str| part.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(part.len());
    version.split('.').map_while(|part| part[..digits(part)].parse().ok()).collect()
}

/// Joins the words of a command, quoted for the shell.
fn shell_line(words: &[OsString]) -> String {
    let words: Vec<_> = words.iter().map(|word| word.to_string_lossy()).collect();
    shlex::try_join(words.iter().map(|word| &**word)).expect("no argument of a process holds a NUL")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tools_are_not_installed_over_other_files() {
        for (registry, name) in [(Registry::PyPi, "python/notes"), (Registry::Npm, "node/package.json")] {
            let (own, foreign) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
            registry.check_folder(own.path()).unwrap();
            for place in [&own, &foreign] {
                super::super::files::write(&place.path().join(name), b"{}").unwrap();
            }
            registry.check_folder(own.path()).unwrap();
            assert!(
                registry.check_folder(foreign.path()).unwrap_err().to_string().contains("did not install")
            );
        }
    }

    #[test]
    fn a_version_is_extracted_from_the_output_of_a_tool() {
        for (output, version) in [
            ("0.17.1\n", Some("0.17.1")),
            ("go version go1.27.3 linux/amd64\n", Some("1.27.3")),
            ("v22.1.0", Some("22.1.0")),
            ("rustc 1.95.0 (f2d3ce0bd 2026-03-21)", Some("1.95.0")),
            ("no version here", None),
        ] {
            assert_eq!(version_in(output).as_deref(), version);
        }
    }

    #[test]
    fn versions_are_compared_by_their_numbers() {
        assert!(numbers_of("2.9.10") < numbers_of("2.11"));
        assert!(numbers_of("2.11.0") >= numbers_of("2.11"));
        assert!(numbers_of("1.27rc1") >= numbers_of("1.26"));
    }

    #[test]
    fn a_version_is_read_from_the_manifest_of_an_npm_package() {
        let place = tempfile::tempdir().unwrap();
        let package = place.path().join("node_modules/tool");
        std::fs::create_dir_all(package.join("bin")).unwrap();
        std::fs::write(package.join("package.json"), r#"{"name":"tool","version":"1.2.3"}"#).unwrap();
        std::fs::write(package.join("bin/run"), "").unwrap();
        let link = place.path().join("tool");
        std::os::unix::fs::symlink(package.join("bin/run"), &link).unwrap();
        assert_eq!(version_of_package(&link, "tool").as_deref(), Some("1.2.3"));
        assert_eq!(version_of_package(&link, "other"), None);
    }
}
