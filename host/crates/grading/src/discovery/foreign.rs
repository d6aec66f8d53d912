//! Recognizes nodes in languages that the simulator cannot run, so that the user learns how to grade them.

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_toolchains::from_here;

use super::tree::{Source, Tree};
use super::{Program, is_node, mentions_reply};

/// A language that runs only natively.
struct Language {
    name: &'static str,
    extensions: &'static [&'static str],
    /// The interpreter's command, if a program can be a single script with a `#!` line.
    interpreter: Option<&'static str>,
}

const fn compiled(name: &'static str, extensions: &'static [&'static str]) -> Language {
    Language { name, extensions, interpreter: None }
}

const fn interpreted(
    name: &'static str,
    extensions: &'static [&'static str],
    interpreter: &'static str,
) -> Language {
    Language { name, extensions, interpreter: Some(interpreter) }
}

const LANGUAGES: &[Language] = &[
    compiled("Java", &["java"]),
    compiled("Kotlin", &["kt"]),
    compiled("Scala", &["scala"]),
    compiled(".NET", &["cs", "fs"]),
    compiled("C", &["c"]),
    compiled("C++", &["cc", "cpp", "cxx"]),
    compiled("Zig", &["zig"]),
    compiled("Haskell", &["hs"]),
    compiled("OCaml", &["ml"]),
    compiled("Swift", &["swift"]),
    compiled("Gleam", &["gleam"]),
    compiled("Crystal", &["cr"]),
    compiled("Nim", &["nim"]),
    compiled("Dart", &["dart"]),
    interpreted("Elixir", &["ex", "exs"], "elixir"),
    interpreted("Erlang", &["erl", "escript"], "escript"),
    interpreted("Clojure", &["clj", "bb"], "bb"),
    interpreted("Groovy", &["groovy"], "groovy"),
    interpreted("Ruby", &["rb"], "ruby"),
    interpreted("PHP", &["php"], "php"),
    interpreted("Perl", &["pl"], "perl"),
    interpreted("Lua", &["lua"], "lua"),
    interpreted("Julia", &["jl"], "julia"),
];

/// Source code of a node that needs commands in `host.toml`.
pub(crate) struct Project {
    pub language: &'static str,
    /// A source file that mentions Maelstrom's protocol.
    pub file: String,
}

/// The source file extensions of the languages that run only natively.
pub fn extensions() -> impl Iterator<Item = &'static str> {
    LANGUAGES.iter().flat_map(|language| language.extensions).copied()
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

/// Finds a node in a native-only language for which `programs` contains no script.
pub(super) fn project(tree: &Tree, programs: &[Program<'_>]) -> Option<Project> {
    let has_script =
        |name: &str| programs.iter().flat_map(|program| &program.native).any(|(known, _)| *known == name);
    LANGUAGES.iter().filter(|language| !has_script(language.name)).find_map(|language| {
        let nodes = || tree.with_extension(language.extensions).filter(|source| is_node(&[source]));
        let source = nodes().find(|source| mentions_reply(&[source])).or_else(|| nodes().next())?;
        Some(Project { language: language.name, file: from_here(&source.path) })
    })
}
