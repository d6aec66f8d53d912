//! `host.toml`: the tests of `host dev`, the solutions that `host challenges` grades, and a server to test.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use anyhow::Result;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::subject::server::{ServerSource, ServerTable};
use crate::trial::spec::toml_file;

/// The name of the file.
pub const NAME: &str = "host.toml";

/// The contents of the file.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProjectFile {
    /// Flags of `host test`, without the plugin.
    pub tests: Option<Vec<String>>,
    /// Solutions, by the name of a challenge.
    #[serde(default)]
    pub challenges: BTreeMap<String, Pins>,
    server: Option<ServerTable>,
}

/// The server that the file in the working directory describes, if any.
pub fn server_here() -> Result<Option<ServerSource>> {
    let file = Path::new(NAME);
    if ProjectFile::read(file)?.server.is_some() { ServerSource::read(file) } else { Ok(None) }
}

/// The solutions of one challenge: a path, a table, or a list of those.
pub struct Pins(pub Vec<Pin>);

/// One solution. Paths are relative to the file.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pin {
    /// The source of a program that runs in the simulator.
    pub program: Option<String>,
    /// The name, component or source directory of a plugin.
    pub plugin: Option<String>,
    /// The shell command that starts a native node.
    pub command: Option<String>,
    /// The shell command that builds what `command` starts.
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
    /// Reads a file. One that does not exist is empty.
    pub fn read(file: &Path) -> Result<ProjectFile> {
        if file.is_file() { toml_file::read(file) } else { Ok(ProjectFile::default()) }
    }
}

// An untagged enum would hide which key is wrong.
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
