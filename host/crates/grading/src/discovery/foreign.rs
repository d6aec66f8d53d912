//! Recognizes nodes in languages that the simulator cannot run, so that the user gets a command for `host.toml`.

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_toolchains::from_here;

use super::tree::{Source, Tree};
use super::{Program, mentions_reply};

/// A language that runs only natively.
struct Language {
    name: &'static str,
    extensions: &'static [&'static str],
    /// The interpreter, if a program can be a single script with a `#!` line.
    interpreter: Option<&'static str>,
    /// A typical value for `host.toml`.
    example: &'static str,
}

const GRADLE: &str = r#"{ command = "java -jar build/libs/node.jar", build = "./gradlew build" }"#;
const MAKE: &str = r#"{ command = "./node", build = "make" }"#;

const fn language(
    name: &'static str,
    extensions: &'static [&'static str],
    example: &'static str,
) -> Language {
    Language { name, extensions, interpreter: None, example }
}

const LANGUAGES: &[Language] = &[
    language("Java", &["java"], r#"{ command = "java -jar target/node.jar", build = "mvn -q package" }"#),
    language("Kotlin", &["kt"], GRADLE),
    language("Scala", &["scala"], r#"{ command = "java -jar target/node.jar", build = "sbt assembly" }"#),
    language(
        ".NET",
        &["cs", "fs"],
        r#"{ command = "dotnet out/Node.dll", build = "dotnet publish -o out" }"#,
    ),
    language("C or C++", &["c", "cc", "cpp"], MAKE),
    language("Zig", &["zig"], r#"{ command = "zig-out/bin/node", build = "zig build" }"#),
    language("Haskell", &["hs"], MAKE),
    language("OCaml", &["ml"], MAKE),
    language("Swift", &["swift"], MAKE),
    language("Gleam", &["gleam"], MAKE),
    Language {
        interpreter: Some("elixir"),
        ..language("Elixir", &["ex", "exs"], r#"{ command = "./node", build = "mix escript.build" }"#)
    },
    Language { interpreter: Some("escript"), ..language("Erlang", &["erl", "escript"], MAKE) },
    Language {
        interpreter: Some("bb"),
        ..language("Clojure", &["clj", "bb"], r#"{ command = "clojure -M -m node" }"#)
    },
    Language { interpreter: Some("ruby"), ..language("Ruby", &["rb"], r#"{ command = "ruby node.rb" }"#) },
    Language { interpreter: Some("php"), ..language("PHP", &["php"], r#"{ command = "php node.php" }"#) },
];

/// Source code of a node that has no obvious command.
pub(crate) struct Project {
    pub language: &'static str,
    /// A file that speaks the protocol.
    pub file: String,
    /// A typical value for `host.toml`.
    pub example: &'static str,
}

/// The extensions of source files in these languages.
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
        Some(Program { path: source.path.clone(), sources: vec![source], speaks_protocol: true, native })
    };
    tree.sources.iter().filter(|source| mentions_reply(&[source])).filter_map(program).collect()
}

/// A node in a language of which `programs` has none.
pub(super) fn project(tree: &Tree, programs: &[Program<'_>]) -> Option<Project> {
    let has_script =
        |name: &str| programs.iter().flat_map(|program| &program.native).any(|(known, _)| *known == name);
    LANGUAGES.iter().filter(|language| !has_script(language.name)).find_map(|language| {
        let is_node = |source: &&Source| source.speaks_protocol() || mentions_reply(&[source]);
        let file = from_here(&tree.with_extension(language.extensions).find(is_node)?.path);
        let example = if tree.root.join("gradlew").exists() { GRADLE } else { language.example };
        Some(Project { language: language.name, file, example })
    })
}
