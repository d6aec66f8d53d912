//! Recognizes nodes in languages that the simulator cannot run, so that the user gets a command for `host.toml`.

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_toolchains::from_here;
use toml_edit::InlineTable;

use super::tree::{Source, Tree};
use super::{Program, build_files, is_node, mentions_reply, repository_of};

/// A language that runs only natively.
struct Language {
    name: &'static str,
    extensions: &'static [&'static str],
    /// The interpreter, if a program can be a single script with a `#!` line.
    interpreter: Option<&'static str>,
    /// The commands for a source `{file}` without a build file. The second one builds it, or is empty.
    commands: (&'static str, &'static str),
}

const fn compiled(name: &'static str, extensions: &'static [&'static str], build: &'static str) -> Language {
    Language { name, extensions, interpreter: None, commands: ("./node", build) }
}

const fn interpreted(
    name: &'static str,
    extensions: &'static [&'static str],
    interpreter: &'static str,
    command: &'static str,
) -> Language {
    Language { name, extensions, interpreter: Some(interpreter), commands: (command, "") }
}

const LANGUAGES: &[Language] = &[
    Language { commands: ("java {file}", ""), ..compiled("Java", &["java"], "") },
    Language {
        commands: ("java -jar node.jar", "kotlinc {file} -include-runtime -d node.jar"),
        ..compiled("Kotlin", &["kt"], "")
    },
    compiled("Scala", &["scala"], "scala-cli --power package {file} -f -o node --assembly"),
    Language { commands: ("dotnet run {file}", ""), ..compiled(".NET", &["cs", "fs"], "") },
    compiled("C", &["c"], "cc -O2 -o node {file}"),
    compiled("C++", &["cc", "cpp", "cxx"], "c++ -O2 -o node {file}"),
    compiled("Zig", &["zig"], "zig build-exe --name node {file}"),
    compiled("Haskell", &["hs"], "ghc -o node {file}"),
    compiled("OCaml", &["ml"], "ocamlopt -o node {file}"),
    compiled("Swift", &["swift"], "swiftc -o node {file}"),
    Language { commands: ("gleam run", ""), ..compiled("Gleam", &["gleam"], "") },
    compiled("Crystal", &["cr"], "crystal build -o node {file}"),
    compiled("Nim", &["nim"], "nim c -o:node {file}"),
    compiled("Dart", &["dart"], "dart compile exe -o node {file}"),
    interpreted("Elixir", &["ex", "exs"], "elixir", "elixir {file}"),
    interpreted("Erlang", &["erl", "escript"], "escript", "escript {file}"),
    interpreted("Clojure", &["clj", "bb"], "bb", "bb {file}"),
    interpreted("Groovy", &["groovy"], "groovy", "groovy {file}"),
    interpreted("Ruby", &["rb"], "ruby", "ruby {file}"),
    interpreted("PHP", &["php"], "php", "php {file}"),
    interpreted("Perl", &["pl"], "perl", "perl {file}"),
    interpreted("Lua", &["lua"], "lua", "lua {file}"),
    interpreted("Julia", &["jl"], "julia", "julia {file}"),
];

/// Source code of a node that has no obvious command.
pub(crate) struct Project {
    pub language: &'static str,
    /// A file that speaks the protocol.
    pub file: String,
    /// A likely value for `host.toml`.
    pub example: String,
}

/// The extensions of source files in these languages.
pub fn extensions() -> impl Iterator<Item = &'static str> {
    LANGUAGES.iter().flat_map(|language| language.extensions).copied()
}

/// The name of the language that has this extension.
pub(super) fn language_of(extension: &str) -> Option<&'static str> {
    LANGUAGES.iter().find(|language| language.extensions.contains(&extension)).map(|language| language.name)
}

/// The scripts that name their interpreter and handle a workload's requests.
pub(super) fn scripts(tree: &Tree) -> Vec<Program<'_>> {
    let program = |source| {
        let runs = |language: &Language| {
            language.interpreter.filter(|interpreter| Source::is_run_by(source, interpreter))
        };
        let (name, interpreter) =
            LANGUAGES.iter().find_map(|language| Some((language.name, runs(language)?)))?;
        let native = Some((name, format!("{interpreter} {}", quoted_path(from_here(&source.path)))));
        Some(Program { native, ..Program::new(source.path.clone(), vec![source]) })
    };
    tree.sources.iter().filter(|source| mentions_reply(&[source])).filter_map(program).collect()
}

/// A node in a language of which `programs` has none.
pub(super) fn project(tree: &Tree, programs: &[Program<'_>]) -> Option<Project> {
    let has_script =
        |name: &str| programs.iter().flat_map(|program| &program.native).any(|(known, _)| *known == name);
    LANGUAGES.iter().filter(|language| !has_script(language.name)).find_map(|language| {
        let nodes = || tree.with_extension(language.extensions).filter(|source| is_node(&[source]));
        let source = nodes().find(|source| mentions_reply(&[source])).or_else(|| nodes().next())?;
        let file = from_here(&source.path);
        let root = repository_of(&tree.root).unwrap_or(&tree.root);
        let (command, build) = build_files::commands(&source.path, root).unwrap_or_else(|| {
            let filled = |line: &str| line.replace("{file}", &quoted_path(&file));
            (filled(language.commands.0), filled(language.commands.1))
        });
        let entries =
            [("command", command), ("build", build)].into_iter().filter(|(_, line)| !line.is_empty());
        Some(Project { language: language.name, file, example: InlineTable::from_iter(entries).to_string() })
    })
}
