//! Runs `cargo metadata` and parses its output. Only the fields that the host needs to build Rust plugins and
//! programs are declared.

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
    /// Where Cargo keeps its intermediate files. An older Cargo uses the target directory.
    pub build_directory: Option<PathBuf>,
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

    /// The path of the file that Cargo builds for this target, relative to the output directory of the Cargo
    /// profile, such as `target/release`.
    pub fn output(&self) -> PathBuf {
        Path::new(if self.is("example") { "examples" } else { "" }).join(&self.name)
    }
}

impl Metadata {
    /// Lists the members of the Cargo workspace that contains `directory`, without writing a lock file. The
    /// outer error means that Cargo could not be run or its output is invalid. The inner error is the message
    /// of a Cargo command that failed.
    pub fn of_workspace(directory: &Path) -> Result<Result<Metadata, String>> {
        let output = run(cargo(directory).args(["metadata", "--no-deps", "--format-version=1"]));
        match output.context("Rust code needs Cargo; install Rust through rustup")? {
            Ok(json) => serde_json::from_str(&json).map(Ok).context("cannot read Cargo's metadata"),
            Err(message) => Ok(Err(message)),
        }
    }
}
