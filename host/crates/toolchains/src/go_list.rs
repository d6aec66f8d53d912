//! Parses the output of `go list -json`. Fields that were not requested with `-json=FIELDS` get their default
//! values.

use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::Deserialize;

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Package {
    pub name: String,
    pub import_path: String,
    pub dir: PathBuf,
    pub standard: bool,
    pub go_files: Vec<String>,
    pub ignored_go_files: Vec<String>,
    pub s_files: Vec<String>,
    pub embed_files: Vec<String>,
    pub embed_patterns: Vec<String>,
    pub imports: Vec<String>,
    pub module: Option<Module>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Module {
    pub path: String,
    /// The directory with the module's files. It is `None` for a vendored module.
    pub dir: Option<PathBuf>,
    version: Option<String>,
    replace: Option<Box<Module>>,
}

impl Module {
    /// Whether the module's sources are local. That is true of the main module, of a `go.work` member, and of
    /// a module that a `replace` directive points to a directory.
    pub fn is_local(&self) -> bool {
        self.replace.as_deref().unwrap_or(self).version.is_none()
    }

    /// Whether the module is in Go's module cache, where its files never change.
    pub fn is_downloaded(&self) -> bool {
        self.dir.is_some() && !self.is_local()
    }
}

pub(crate) fn parse(output: &str) -> Result<Vec<Package>> {
    let packages = serde_json::Deserializer::from_str(output).into_iter();
    packages.collect::<Result<_, _>>().context("cannot read the output of `go list`")
}
