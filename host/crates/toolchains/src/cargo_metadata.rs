//! The parts of the output of `cargo metadata` that builds of plugins and programs read.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::Deserialize;

use crate::cargo::cargo;
use crate::subprocess::run;

#[derive(Deserialize)]
pub(crate) struct Metadata {
    pub packages: Vec<Package>,
    pub workspace_root: PathBuf,
    pub target_directory: PathBuf,
}

#[derive(Deserialize)]
pub(crate) struct Package {
    pub name: String,
    pub version: String,
    /// The registry or Git source of the package, or `None` for a local package.
    pub source: Option<String>,
    pub manifest_path: PathBuf,
    pub default_run: Option<String>,
    pub targets: Vec<Target>,
    /// Maps each feature to the features that it enables.
    #[serde(default)]
    pub features: BTreeMap<String, Vec<String>>,
}

#[derive(Deserialize)]
pub(crate) struct Target {
    pub name: String,
    pub kind: Vec<String>,
    pub src_path: PathBuf,
    #[serde(default, rename = "required-features")]
    pub required_features: Vec<String>,
}

impl Target {
    pub fn is(&self, kind: &str) -> bool {
        self.kind.iter().any(|own| own == kind)
    }

    /// The path of the target's output, relative to the profile's directory.
    pub fn output(&self) -> PathBuf {
        Path::new(if self.is("example") { "examples" } else { "" }).join(&self.name)
    }
}

impl Metadata {
    /// Reads the members of the workspace around `directory`, and writes no lock file. The inner error is
    /// Cargo's message.
    pub fn of_workspace(directory: &Path) -> Result<Result<Metadata, String>> {
        let output = run(cargo(directory).args(["metadata", "--no-deps", "--format-version=1"]));
        match output.context("Rust code needs Cargo; install Rust through rustup")? {
            Ok(json) => serde_json::from_str(&json).map(Ok).context("cannot read Cargo's metadata"),
            Err(message) => Ok(Err(message)),
        }
    }
}
