//! The subject for a server and its client program, which the `[server]` table of a TOML file describes.

mod client;

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use glomers_protocol::HOST;
use glomers_simulator::Test;
use glomers_simulator::programs::{FirstNode, Placeholders, Server, SimulatedProgram, Startup};
use glomers_simulator::workload::Definition;
use glomers_toolchains::program::Native;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use self::client::ClientTable;
use super::program::{CAPABILITIES, ProgramSubject, command_line, process_options};
use super::{Capabilities, Optimizer, Source, Subject};
use crate::trial::scenario::PluginName;
use crate::trial::spec::{TestSpec, stored, toml_file};
use crate::{Loader, Request};

/// The maximum size of a file that is copied onto a server's nodes.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// The advice to show when a server's run has no verdict. It points to the manual, because `--bin` cannot
/// test a server natively.
const FALLBACK: &str = "See the limits in the manual's chapter on servers";

/// The `[server]` table. Its paths are relative to the TOML file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerTable {
    /// The import path of a Go package, or a path that begins with `.` or `/`.
    package: String,
    client: Client,
    #[serde(default)]
    args: Vec<String>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    /// Maps each path on a node to the local file that is copied there.
    #[serde(default)]
    files: BTreeMap<String, PathBuf>,
    /// Flags of `host test`, which the command line can override.
    #[serde(default)]
    flags: String,
    first: Option<FirstTable>,
    start: Option<Start>,
}

/// The `[server.first]` table: arguments, environment variables and files that apply only to the first node.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct FirstTable {
    args: Option<Vec<String>>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    #[serde(default)]
    files: BTreeMap<String, PathBuf>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Start {
    Together,
    InTurn,
}

#[derive(Debug)]
enum Client {
    /// The path of the user's Go package.
    Program(PathBuf),
    BuiltIn(Box<ClientTable>),
}

// Implemented by hand, because the error of a serde untagged enum would not name the invalid key.
impl<'de> Deserialize<'de> for Client {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Client, D::Error> {
        deserializer.deserialize_any(ClientVisitor)
    }
}

struct ClientVisitor;

impl<'de> Visitor<'de> for ClientVisitor {
    type Value = Client;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the path of a client program, or a table with `protocol` and `port`")
    }

    fn visit_str<E: de::Error>(self, path: &str) -> Result<Client, E> {
        Ok(Client::Program(path.into()))
    }

    fn visit_map<A: MapAccess<'de>>(self, table: A) -> Result<Client, A::Error> {
        Deserialize::deserialize(MapAccessDeserializer::new(table)).map(Client::BuiltIn)
    }
}

impl ServerTable {
    fn startup(&self) -> Startup {
        match (self.start, &self.client) {
            (Some(Start::Together), _) => Startup::Together,
            (Some(Start::InTurn), _) => Startup::InTurn,
            (None, Client::BuiltIn(client)) if client.join.is_some() => Startup::InTurn,
            _ if self.first.is_some() => Startup::InTurn,
            _ => Startup::Together,
        }
    }
}

/// Whether the `package` key holds a path instead of an import path.
pub fn is_package_path(package: &str) -> bool {
    package.starts_with(['.', '/'])
}

/// Resolves `path` relative to the directory of the TOML `file`. The result is normalized, because builds are
/// reused only if their paths are spelled identically.
pub fn beside(file: &Path, path: impl AsRef<Path>) -> PathBuf {
    let path: PathBuf = file.with_file_name(path.as_ref()).components().collect();
    if path.as_os_str().is_empty() { ".".into() } else { path }
}

/// A TOML file with a `[server]` table.
#[derive(Debug)]
pub struct ServerSource {
    file: PathBuf,
    table: ServerTable,
    defaults: TestSpec,
    /// The arguments for the built-in client. Empty if the user supplies a client program.
    client_arguments: Vec<String>,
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
        let defaults: TestSpec =
            stored::without_retired(&table.flags).parse().with_context(|| place("flags"))?;
        let none = FirstTable::default();
        let first = table.first.as_ref().unwrap_or(&none);
        for (key, args) in
            [("args", &table.args[..]), ("first.args", first.args.as_deref().unwrap_or_default())]
        {
            args.iter().try_for_each(|text| check_argument(text)).with_context(|| place(key))?;
        }
        for (key, env) in [("env", &table.env), ("first.env", &first.env)] {
            env.values().try_for_each(|text| check_placeholders(text)).with_context(|| place(key))?;
        }
        let mut client_arguments = Vec::new();
        if let Client::BuiltIn(client) = &table.client {
            client_arguments =
                client.arguments().with_context(|| format!("{}, [server.client]", file.display()))?;
        }
        Ok(Some(ServerSource { file: file.to_owned(), table, defaults, client_arguments }))
    }

    /// Rejects a `package` path that is not Go source code. Otherwise another language's toolchain would fail
    /// with advice that applies only to Maelstrom programs.
    fn check_language(&self) -> Result<()> {
        let path = self.beside(&self.table.package);
        let is_go = |file: &Path| {
            file.extension().is_some_and(|extension| extension == "go" || extension == "wasm")
                || file.ends_with("go.mod")
                || file.ends_with("go.work")
        };
        let mut entries = fs::read_dir(&path).into_iter().flatten().flatten();
        let is_path = is_package_path(&self.table.package) || path.is_file();
        ensure!(
            !is_path || !path.exists() || is_go(&path) || entries.any(|entry| is_go(&entry.path())),
            "{} is not the source of a Go package, and only Go servers can be simulated. To check a server in another language, \
             record the history of its clients, and pass that to `{HOST} check`",
            path.display()
        );
        Ok(())
    }

    fn beside(&self, path: impl AsRef<Path>) -> PathBuf {
        beside(&self.file, path)
    }

    fn read_files(&self, key: &str, files: &BTreeMap<String, PathBuf>) -> Result<Vec<(String, Vec<u8>)>> {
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
        let files = files.iter().map(read).collect::<Result<_>>();
        files.with_context(|| format!("{}, `{key}` of [server]", self.file.display()))
    }
}

/// Rejects a word in braces that is not a known placeholder. In an argument, such a word is almost certainly
/// a typo.
fn check_placeholders(text: &str) -> Result<()> {
    check_expansion(
        text,
        &Placeholders { nodes: &[String::new(), String::new()], node: 0 }.expand(&without_literals(text)),
    )
}

/// Like `check_placeholders`, for a command-line argument, which may expand to several arguments.
fn check_argument(text: &str) -> Result<()> {
    let words = Placeholders { nodes: &[String::new(), String::new()], node: 0 }
        .expand_argument(&without_literals(text));
    words.iter().try_for_each(|word| check_expansion(text, word))
}

/// Rewrites each `{literal:word}` so that the placeholder checks ignore it.
fn without_literals(text: &str) -> String {
    text.replace("{literal:", "{ ")
}

/// Warns if a server's file contains `{index}`, `{count}` or `{first}`. The host replaces these placeholders,
/// but they may be part of the server's own syntax. The other placeholder names are unlikely to clash.
fn warn_of_ambiguity(files: &[(String, Vec<u8>)], loader: &dyn Loader) {
    for (path, text) in files.iter().filter_map(|(path, bytes)| Some((path, str::from_utf8(bytes).ok()?))) {
        let is_used = |name: &&str| {
            text.match_indices(&format!("{{{name}}}")).any(|(at, _)| !text[..at].ends_with('$'))
        };
        for name in ["index", "count", "first"].into_iter().filter(is_used) {
            loader.note(&format!(
                "warning: the host replaces {{{name}}} in the server's file {path}; write {{literal:{name}}} to keep it as text, or \
                 {{host:{name}}} to replace it without this warning"
            ));
        }
    }
}

fn check_expansion(text: &str, expanded: &str) -> Result<()> {
    for (before, after) in expanded.split('{').zip(expanded.split('{').skip(1)) {
        let word = &after[..after.bytes().take_while(u8::is_ascii_lowercase).count()];
        let is_list = matches!(word, "nodes" | "peers");
        if !word.is_empty() && !before.ends_with('$') && (is_list || after[word.len()..].starts_with('}')) {
            bail!(
                "{text:?} has an invalid placeholder `{word}`; use {{node}}, {{ip}}, {{index}}, {{number}}, {{count}}, {{first}}, \
                 or a list such as {{nodes:FORMAT}} or {{peers(;):FORMAT}}. {{nodes...:FORMAT}} must be a whole argument"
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

    fn load(
        &self,
        request: &Request,
        spec: &TestSpec,
        _: &mut Test,
        loader: &dyn Loader,
    ) -> Result<Arc<dyn Subject>> {
        let ServerTable { package, client, args, env, files, first, .. } = &self.table;
        let command_line = |args: &[String]| {
            let mut arguments = command_line(&request.arguments);
            arguments.splice(1..1, args.iter().cloned());
            arguments
        };
        let (files, advice) = (self.read_files("files", files)?, |_: &Native| FALLBACK.to_owned());
        let first = match first {
            Some(FirstTable { args, env, files }) => FirstNode {
                arguments: args.as_ref().map(|args| command_line(args)),
                // Leave out the variables that `--env` sets, because that flag overrides the table.
                environment: env
                    .clone()
                    .into_iter()
                    .filter(|(name, _)| spec.env.iter().all(|(given, _)| given != name))
                    .collect(),
                files: self.read_files("first.files", files)?,
            },
            None => FirstNode::default(),
        };
        [&files, &first.files].into_iter().for_each(|files| warn_of_ambiguity(files, loader));
        let place = |key: &str| format!("{}, `{key}` of [server]", self.file.display());
        self.check_language().with_context(|| place("package"))?;
        let has_built_in_client = matches!(client, Client::BuiltIn(_));
        ensure!(
            !has_built_in_client || Definition::named(&spec.workload).is_err() || spec.workload == "lin-kv",
            "{}: the built-in client serves lin-kv, not {}; remove --workload, or write a client program",
            self.file.display(),
            spec.workload
        );
        let client = match client {
            Client::Program(path) => self.beside(path),
            Client::BuiltIn(_) => client::unpack()?,
        };
        let client = loader.build_program(&client, &advice).with_context(|| place("client"))?;
        let built = match is_package_path(package) {
            true => loader.build_program(&self.beside(package), &advice),
            false => loader.build_go_package(&self.beside("."), package, &advice),
        };
        let built = built.with_context(|| place("package"))?;
        for (key, program) in [("package", &built), ("client", &client)] {
            ensure!(
                program.executable.has_sockets(),
                "{}: it must be a Go program that uses sockets",
                place(key)
            );
        }
        let mut options = process_options(spec, &[]);
        let mut client_options = options.clone();
        client_options.arguments.extend_from_slice(&self.client_arguments);
        options.arguments = command_line(args);
        options.environment.splice(..0, env.clone());
        let mut identity = format!("{:?}", (&built.hash, &client.hash, args, env, &files));
        // Add the built-in client, `first` and `start` to the hash only if the table uses one of them. A
        // table without them must keep the hash that its stored schedules record.
        if has_built_in_client || self.table.first.is_some() || self.table.start.is_some() {
            let ServerTable { first: table, start, .. } = &self.table;
            identity += &format!("{:?}", (&self.client_arguments, table, &first.files, start));
        }
        let name = PluginName {
            name: self.file.display().to_string(),
            hash: Some(blake3::hash(identity.as_bytes()).to_string()),
        };
        let program =
            |executable, options| SimulatedProgram { executable, options, fallback: FALLBACK.to_owned() };
        Ok(Arc::new(ProgramSubject {
            name,
            optimizer: Optimizer::new(&built.executable, Some(&client.executable)),
            program: program(built.executable, options),
            server: Some(Server {
                client: program(client.executable, client_options),
                files,
                has_built_in_client,
                first,
                startup: self.table.startup(),
            }),
        }))
    }
}
