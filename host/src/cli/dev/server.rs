//! Server support for `host dev`: builds and watches the packages and files that a `[server]` table names.

use std::collections::BTreeMap;
use std::fs;
use std::iter::successors;
use std::path::{Path, PathBuf};

use anyhow::Result;
use glomers_campaign::project_file;
use glomers_campaign::subject::server::{beside, is_package_path};
use glomers_campaign::trial::spec::toml_file;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::cli::{plugin, program};

/// A file with a `[server]` table.
pub(super) struct Server {
    /// The path of the TOML file, as passed to `--program`.
    pub typed: PathBuf,
    /// The canonical path of the directory that contains the TOML file.
    pub directory: PathBuf,
}

/// The keys of a `[server]` table that name source files. The other keys are validated when a test runs.
#[derive(Deserialize)]
struct Table {
    package: Option<String>,
    client: Option<Client>,
    #[serde(default)]
    files: BTreeMap<String, PathBuf>,
    /// Overrides for the first node.
    first: Option<Box<Table>>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Client {
    Package(PathBuf),
    BuiltIn(IgnoredAny),
}

impl Server {
    /// Looks for a `[server]` table in `program`, or else at `path`. `path` is the canonical path of a TOML
    /// file, or of a directory with a `host.toml`.
    pub fn find(path: &Path, program: Option<&Path>) -> Result<Option<Server>> {
        let own = if path.is_dir() { path.join(project_file::NAME) } else { path.to_owned() };
        let typed = program.map_or_else(|| plugin::from_here(&own).into(), Path::to_owned);
        // Recognize a malformed `[server]` table too, so that `host dev` keeps watching until it is fixed.
        let has_heading = || {
            fs::read_to_string(&typed)
                .is_ok_and(|text| text.lines().any(|line| line.trim_start().starts_with("[server")))
        };
        if typed.extension().is_none_or(|extension| extension != "toml")
            || !read(&typed).map_or_else(|_| has_heading(), |table| table.is_some())
        {
            return Ok(None);
        }
        Ok(Some(Server { directory: glomers_toolchains::canonical(&beside(&typed, "."))?, typed }))
    }

    /// The TOML file, and the files that its `[server]` table copies to the nodes.
    pub fn files(&self) -> Vec<PathBuf> {
        let table = read(&self.typed).ok().flatten();
        let tables = successors(table.as_ref(), |table| table.first.as_deref());
        let copied = tables.flat_map(|table| table.files.values().cloned());
        let own = self.typed.file_name().map(PathBuf::from);
        own.into_iter().chain(copied).map(|file| self.directory.join(file)).collect()
    }

    /// Builds the server and its client program.
    pub fn compile(&self) -> Result<()> {
        let Ok(Some(Table { package, client, .. })) = read(&self.typed) else { return Ok(()) };
        match package {
            Some(path) if is_package_path(&path) => program::compile(&beside(&self.typed, path), None)?,
            Some(name) => program::compile(&beside(&self.typed, "."), Some(&name))?,
            None => {}
        }
        let Some(Client::Package(path)) = client else { return Ok(()) };
        program::compile(&beside(&self.typed, path), None)
    }
}

fn read(file: &Path) -> Result<Option<Table>> {
    #[derive(Deserialize)]
    struct File {
        server: Option<Table>,
    }
    Ok(toml_file::read::<File>(file)?.server)
}
