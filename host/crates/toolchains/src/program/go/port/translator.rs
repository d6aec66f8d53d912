//! Translates a Go package's Linux files into files for WASI, by running the Go program in
//! `translator.go.txt`. The user's Go toolchain compiles that program, so it accepts the same syntax as the
//! user's compiler.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow};

use super::super::{Build, Environment};
use crate::files::update;
use crate::subprocess::run;

/// Source files by name.
pub(super) type Files = BTreeMap<String, String>;

type Handwritten = &'static [(&'static str, &'static str)];

const SOURCE: &str = include_str!("translator.go.txt");

const SYSCALL: Handwritten = &[
    ("simulator.go", include_str!("syscall.go.txt")),
    ("simulator_calls.go", include_str!("calls.go.txt")),
    ("simulator_locks.go", include_str!("locks.go.txt")),
    ("simulator_mappings.go", include_str!("mappings.go.txt")),
];

const UNIX: Handwritten = &[("simulator.go", include_str!("unix.go.txt"))];

/// Returns the embedded sources that affect a translation, for use in a cache key.
pub(super) fn texts() -> impl Iterator<Item = &'static str> {
    SYSCALL.iter().chain(UNIX).map(|(_, text)| *text).chain([SOURCE])
}

pub(super) struct Translator {
    directory: PathBuf,
    goroot: PathBuf,
    /// The user's build tags, separated by commas.
    tags: String,
}

impl Translator {
    /// Compiles the translator in `directory`.
    pub fn new(build: &Build, environment: &Environment, directory: PathBuf) -> Result<Translator> {
        update(&directory.join("translator.go"), SOURCE.as_bytes())?;
        let mut go = build.command();
        go.current_dir(&directory).env("PWD", &directory);
        // Override the user's Go settings, which are meant for their program and not for this tool.
        go.envs([("GO111MODULE", "off"), ("GOFLAGS", "-buildvcs=false"), ("GOTOOLCHAIN", "local")]);
        go.envs([("GOOS", &environment.gohostos), ("GOARCH", &environment.gohostarch)]);
        run(go.args(["build", "-o", "translator.exe", "translator.go"]))?
            .map_err(|messages| anyhow!("cannot build the tool that ports Go packages:\n{messages}"))?;
        let mut flags = environment.goflags.split_whitespace().rev();
        let tags = flags.find_map(|flag| flag.trim_start_matches('-').strip_prefix("tags="));
        Ok(Translator {
            directory,
            goroot: environment.goroot.clone(),
            tags: tags.unwrap_or_default().to_owned(),
        })
    }

    /// Translates the files `names` of the package in `directory` for WASI. If `names` is empty, translates
    /// the files that a Linux build would use. Returns `None` if there are no files, or if one has a syntax
    /// error.
    pub fn package(&self, directory: &Path, names: &[String]) -> Result<Option<Files>> {
        parse(run(self.command("package", directory).args(names))?.ok())
    }

    pub fn syscall(&self) -> Result<Option<Files>> {
        self.facade(&self.goroot.join("src/syscall"), SYSCALL)
    }

    pub fn unix(&self, directory: &Path) -> Result<Option<Files>> {
        self.facade(directory, UNIX)
    }

    fn facade(&self, directory: &Path, handwritten: Handwritten) -> Result<Option<Files>> {
        let mut command = self.command("facade", directory);
        for (name, text) in handwritten {
            update(&self.directory.join(name), text.as_bytes())?;
            command.arg(self.directory.join(name));
        }
        let handwritten = handwritten.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
        Ok(parse(run(&mut command)?.ok())?.map(|files| files.into_iter().chain(handwritten).collect()))
    }

    fn command(&self, kind: &str, directory: &Path) -> Command {
        let mut command = Command::new(self.directory.join("translator.exe"));
        command.env("GOROOT", &self.goroot).arg(kind).arg(directory).arg(&self.tags);
        command
    }
}

fn parse(output: Option<String>) -> Result<Option<Files>> {
    let files = output.map(|json| serde_json::from_str(&json)).transpose();
    files.context("cannot read the output of the tool that ports Go packages")
}
