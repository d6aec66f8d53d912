//! Reads `host.toml`, which lists the tests for `host dev`, the solutions for `host challenges` to grade, and
//! a server to test.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use anyhow::Result;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::subject::server::{ServerSource, ServerTable};
use crate::trial::spec::{stored, toml_file};

/// The name of the project file.
pub const NAME: &str = "host.toml";

/// The contents of `host.toml`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProjectFile {
    /// The tests to run. Each is a string of `host test` flags, without the flag that selects the plugin.
    pub tests: Option<Vec<String>>,
    /// The solutions to grade, keyed by challenge name.
    #[serde(default)]
    pub challenges: BTreeMap<String, Pins>,
    server: Option<ServerTable>,
}

/// Returns the server that `host.toml` in the working directory describes, if any.
pub fn server_here() -> Result<Option<ServerSource>> {
    let file = Path::new(NAME);
    if ProjectFile::read(file)?.server.is_some() { ServerSource::read(file) } else { Ok(None) }
}

/// The solutions of one challenge. In the file, they are written as a path, a table, or a list of paths and
/// tables.
pub struct Pins(pub Vec<Pin>);

/// One solution of a challenge. Its paths are relative to `host.toml`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pin {
    /// The source of a program that runs in the simulator.
    pub program: Option<String>,
    /// The name, component or source directory of a plugin.
    pub plugin: Option<String>,
    /// The shell command that starts a native node.
    pub command: Option<String>,
    /// The shell command that builds the executable for `command`.
    pub build: Option<String>,
    /// The arguments of `program`.
    #[serde(default)]
    pub args: Vec<String>,
    /// The environment variables of `program`.
    #[serde(default)]
    pub env: BTreeMap<String, String>,
    /// The settings of `plugin`.
    #[serde(default)]
    pub set: BTreeMap<String, String>,
}

impl ProjectFile {
    /// Reads a project file. A missing file is treated as empty.
    pub fn read(file: &Path) -> Result<ProjectFile> {
        let mut project = if file.is_file() { toml_file::read(file)? } else { ProjectFile::default() };
        for flags in project.tests.iter_mut().flatten() {
            *flags = stored::without_retired(flags);
        }
        Ok(project)
    }
}

// Implemented by hand, because the error of a serde untagged enum would not name the invalid key.
impl<'de> Deserialize<'de> for Pins {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Pins, D::Error> {
        deserializer.deserialize_any(PinsVisitor)
    }
}

struct PinsVisitor;

impl<'de> Visitor<'de> for PinsVisitor {
    type Value = Pins;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the path of a program, or a table with `program`, `plugin` or `command`")
    }

    fn visit_str<E: de::Error>(self, path: &str) -> Result<Pins, E> {
        Ok(Pins(vec![Pin { program: Some(path.to_owned()), ..Pin::default() }]))
    }

    fn visit_map<A: MapAccess<'de>>(self, table: A) -> Result<Pins, A::Error> {
        Ok(Pins(vec![Pin::deserialize(MapAccessDeserializer::new(table))?]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Pins, A::Error> {
        let lists = Vec::<Pins>::deserialize(SeqAccessDeserializer::new(list))?;
        Ok(Pins(lists.into_iter().flat_map(|pins| pins.0).collect()))
    }
}
