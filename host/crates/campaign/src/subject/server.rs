//! A server with its client program, as the `[server]` table of a TOML file describes them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use glomers_runtime::program::{ProcessModel, properties};
use glomers_simulator::Test;
use glomers_simulator::programs::{Placeholders, Server, SimulatedProgram};
use glomers_toolchains::program::Native;
use serde::Deserialize;

use super::program::{CAPABILITIES, ProgramSubject, process_options};
use super::{Capabilities, Source, Subject};
use crate::trial::scenario::PluginName;
use crate::trial::spec::{TestSpec, toml_file};
use crate::{Loader, Request};

/// The most bytes in a file that a server is given.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// What a run without a verdict advises. `--bin` cannot test a server.
const FALLBACK: &str = "See the limits in the manual's chapter on servers";

/// The `[server]` table. Paths are relative to its file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerTable {
    /// The import path of a Go package, or a path that begins with `.` or `/`.
    package: String,
    client: PathBuf,
    #[serde(default)]
    args: Vec<String>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    /// For each path on a node, the file that it is a copy of.
    #[serde(default)]
    files: BTreeMap<String, PathBuf>,
    /// Flags of `host test`, which the command line can override.
    #[serde(default)]
    flags: String,
}

/// A TOML file with a `[server]` table.
#[derive(Debug)]
pub struct ServerSource {
    file: PathBuf,
    table: ServerTable,
    defaults: TestSpec,
}

impl ServerSource {
    /// Reads the file. Returns `None` if it describes no server.
    pub fn read(file: &Path) -> Result<Option<ServerSource>> {
        #[derive(Deserialize)]
        struct File {
            server: Option<ServerTable>,
        }
        let Some(table) = toml_file::read::<File>(file)?.server else { return Ok(None) };
        let place = |key: &str| format!("{}, `{key}` of [server]", file.display());
        let defaults = table.flags.parse().with_context(|| place("flags"))?;
        table.args.iter().try_for_each(|text| check_placeholders(text)).with_context(|| place("args"))?;
        table.env.values().try_for_each(|text| check_placeholders(text)).with_context(|| place("env"))?;
        Ok(Some(ServerSource { file: file.to_owned(), table, defaults }))
    }

    fn beside(&self, path: impl AsRef<Path>) -> PathBuf {
        let path: PathBuf = self.file.with_file_name(path.as_ref()).components().collect();
        if path.as_os_str().is_empty() { ".".into() } else { path }
    }

    fn read_files(&self) -> Result<Vec<(String, Vec<u8>)>> {
        let read = |(target, source): (&String, &PathBuf)| {
            let is_plain = |path: &str| path.split('/').all(|name| !matches!(name, "" | "." | ".."));
            ensure!(
                target.strip_prefix('/').is_some_and(is_plain),
                "{target:?} is no absolute path of a file; write, for example, \"/server.conf\" = \"server.conf\""
            );
            let source = self.beside(source);
            let cannot = || format!("cannot read {}", source.display());
            let metadata = fs::metadata(&source).with_context(cannot)?;
            ensure!(
                metadata.is_file() && metadata.len() <= MAX_FILE_BYTES,
                "{} must be a file of at most {} MiB",
                source.display(),
                MAX_FILE_BYTES >> 20
            );
            Ok((target.clone(), fs::read(&source).with_context(cannot)?))
        };
        let files = self.table.files.iter().map(read).collect::<Result<_>>();
        files.with_context(|| format!("{}, `files` of [server]", self.file.display()))
    }
}

/// Rejects a word in braces that is no placeholder. In an argument, that is almost certainly a mistake.
fn check_placeholders(text: &str) -> Result<()> {
    let expanded = Placeholders { nodes: &[String::new()], node: 0 }.expand(text);
    for (before, after) in expanded.split('{').zip(expanded.split('{').skip(1)) {
        let word = &after[..after.bytes().take_while(u8::is_ascii_lowercase).count()];
        let is_list = matches!(word, "nodes" | "peers");
        if !word.is_empty() && !before.ends_with('$') && (is_list || after[word.len()..].starts_with('}')) {
            bail!(
                "{text:?} has an invalid placeholder `{word}`; use {{node}}, {{ip}}, {{number}}, or a list such as \
                 {{nodes:FORMAT}} or {{peers:FORMAT}}"
            );
        }
    }
    Ok(())
}

impl Source for ServerSource {
    fn capabilities(&self) -> Capabilities {
        CAPABILITIES
    }

    fn flag(&self) -> (&'static str, &Path) {
        ("--program", &self.file)
    }

    fn defaults(&self) -> Option<&TestSpec> {
        Some(&self.defaults)
    }

    /// The first process model has no sockets, so a schedule that names none gets the second.
    fn complete(&self, spec: &mut TestSpec, is_replay: bool) {
        spec.process_model
            .get_or_insert(if is_replay { ProcessModel::V2 } else { ProcessModel::LATEST }.number());
    }

    fn load(
        &self,
        request: &Request,
        spec: &TestSpec,
        _: &mut Test,
        loader: &dyn Loader,
    ) -> Result<Arc<dyn Subject>> {
        let ServerTable { package, client, args, env, .. } = &self.table;
        let model = spec.process_model.and_then(ProcessModel::numbered).unwrap_or(ProcessModel::LATEST);
        ensure!(properties(model).has_sockets, "a server needs sockets; remove --process-model 1");
        let (files, advice) = (self.read_files()?, |_: &Native| FALLBACK.to_owned());
        let place = |key: &str| format!("{}, `{key}` of [server]", self.file.display());
        let client =
            loader.build_program(&self.beside(client), model, &advice).with_context(|| place("client"))?;
        let built = match package.starts_with(['.', '/']) {
            true => loader.build_program(&self.beside(package), model, &advice),
            false => loader.build_go_package(&self.beside("."), package, model, &advice),
        };
        let built = built.with_context(|| place("package"))?;
        for (key, program) in [("package", &built), ("client", &client)] {
            ensure!(
                program.executable.has_sockets(),
                "{}: it must be a Go program that uses sockets",
                place(key)
            );
        }
        let mut options = process_options(spec, &request.arguments);
        options.arguments.splice(1..1, args.iter().cloned());
        options.environment.splice(..0, env.clone());
        let identity = format!("{:?}", (&built.hash, &client.hash, args, env, &files));
        let name = PluginName {
            name: self.file.display().to_string(),
            hash: Some(blake3::hash(identity.as_bytes()).to_string()),
        };
        let program =
            |executable, options| SimulatedProgram { executable, options, fallback: FALLBACK.to_owned() };
        let server = Server { client: program(client.executable, process_options(spec, &[])), files };
        Ok(Arc::new(ProgramSubject {
            name,
            program: program(built.executable, options),
            server: Some(server),
        }))
    }
}
