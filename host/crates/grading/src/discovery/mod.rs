//! Finds the node programs and plugins below a directory. It reads source text only, so it needs no toolchain and runs nothing.

mod foreign;
mod scripts;
mod tree;

use std::path::{Path, PathBuf};

use anyhow::Result;
use glomers_toolchains::from_here;

pub use self::foreign::extensions as foreign_extensions;
use self::tree::{Source, Tree};
use super::names::Hint;
use super::solution::Solution;

/// Text that shows that code speaks Maelstrom's protocol, in lower case and without underscores.
const PROTOCOL: [&str; 4] = ["initok", "inreplyto", "maelstrom", "nodeids"];

/// The reply that only one workload has, likewise, by the workload's number.
const REPLIES: [(u8, &str); 6] =
    [(1, "echook"), (2, "generateok"), (3, "broadcastok"), (4, "addok"), (5, "sendok"), (6, "txnok")];

/// Something that may solve a challenge.
pub(super) struct Candidate {
    pub solution: Solution,
    pub hint: Hint,
    /// The workloads whose replies appear in its own source.
    pub mentions: Vec<u8>,
    /// Its language, if the simulator cannot run that. Such a program runs only once `host.toml` names it.
    pub foreign: Option<&'static str>,
}

/// What is below a directory.
#[derive(Default)]
pub(super) struct Discovery {
    pub candidates: Vec<Candidate>,
    /// The `host.toml` files, outermost first.
    pub project_files: Vec<PathBuf>,
    /// A node in a language for which no command can be guessed.
    pub unknown: Option<foreign::Project>,
}

impl Candidate {
    /// A solution of which only the path is known.
    pub fn of(solution: Solution) -> Candidate {
        let hint = solution.path().map(hint_of).unwrap_or_default();
        Candidate { solution, hint, mentions: Vec::new(), foreign: None }
    }

    /// The program at `path`, whose own code is in `sources`.
    fn program(path: &Path, sources: &[&Source]) -> Candidate {
        let is_mentioned = |reply: &str| sources.iter().any(|source| source.mentions(reply));
        let mentions = REPLIES.iter().filter(|(_, reply)| is_mentioned(reply)).map(|(number, _)| *number);
        Candidate { mentions: mentions.collect(), ..Candidate::of(Solution::program(from_here(path))) }
    }
}

impl Discovery {
    /// Searches `root`.
    pub fn of(root: &Path) -> Result<Discovery> {
        let tree = Tree::read(root)?;
        let mut programs =
            [go(&tree), rust(&tree), scripts::entry_points(&tree), foreign::scripts(&tree)].concat();
        // A program that is too broken to mention the protocol still has its name.
        let has_nodes = programs.iter().any(|program| program.speaks_protocol);
        let is_named = |program: &Program<'_>| {
            let hint = hint_of(&program.path);
            hint.has_word || !hint.parts.is_empty()
        };
        programs.retain(|program| if has_nodes { program.speaks_protocol } else { is_named(program) });
        programs.sort_by(|a, b| a.path.cmp(&b.path));
        let plugins = tree.plugins.iter().map(|directory| Candidate::of(Solution::plugin_in(directory)));
        let candidates: Vec<_> = programs.iter().map(Program::candidate).chain(plugins).collect();
        let unknown = foreign::project(&tree, &programs);
        Ok(Discovery { candidates, unknown, project_files: tree.project_files })
    }

    pub fn is_empty(&self) -> bool {
        self.candidates.is_empty() && self.unknown.is_none()
    }
}

/// An entry point.
#[derive(Clone)]
struct Program<'t> {
    /// The path for `--program`.
    path: PathBuf,
    /// The code that no other program shares.
    sources: Vec<&'t Source>,
    speaks_protocol: bool,
    /// Its language and the command that runs it, if the simulator cannot.
    native: Option<(&'static str, String)>,
}

impl Program<'_> {
    fn candidate(&self) -> Candidate {
        let candidate = Candidate::program(&self.path, &self.sources);
        let Some((language, line)) = self.native.clone() else { return candidate };
        let directory = dunce::canonicalize(".").unwrap_or_default();
        Candidate {
            solution: Solution::Command { line, build: None, directory },
            foreign: Some(language),
            ..candidate
        }
    }
}

/// The nearest directory, from `path` upwards, that is the root of a repository.
pub(super) fn repository_of(path: &Path) -> Option<&Path> {
    path.ancestors().find(|directory| [".git", ".hg", ".jj"].iter().any(|name| directory.join(name).exists()))
}

/// What the path says. Directories above the project say nothing about it, and the project's own name counts last.
fn hint_of(path: &Path) -> Hint {
    let here = dunce::canonicalize(".").unwrap_or_default();
    let Ok(path) = dunce::canonicalize(path) else { return Hint::of(path) };
    let inside = Some(&*here).filter(|here| path.starts_with(here));
    let project = repository_of(&path).or(inside).or(path.parent()).unwrap_or(&path);
    let below = |base: &Path| Hint::of(path.strip_prefix(base).unwrap_or(&path));
    let (own, with_project) = (below(project), below(project.parent().unwrap_or(project)));
    let is_better = own == Hint::default() && (with_project.has_word || !with_project.parts.is_empty());
    if is_better { with_project } else { own }
}

/// Whether the repository of a compiled program has code in its language that speaks the protocol. That code is often in a
/// library.
fn has_protocol(tree: &Tree, file: &Path, extensions: &[&str]) -> bool {
    let scope = repository_of(file).unwrap_or(&tree.root);
    let is_relevant =
        |source: &&Source| source.path.starts_with(scope) && extensions.contains(&source.extension());
    tree.sources.iter().filter(is_relevant).any(Source::speaks_protocol)
}

/// Go's `main` packages. Some repositories keep several single-file programs in one directory.
fn go(tree: &Tree) -> Vec<Program<'_>> {
    let files: Vec<_> =
        tree.with_extension(&["go"]).filter(|file| !file.name().ends_with("_test.go")).collect();
    let has_main = |file: &Source| file.has_line(&["package main"]) && file.has_line(&["func main()"]);
    let mut programs = Vec::new();
    for main in files.iter().copied().filter(|file| has_main(file)) {
        let package: Vec<_> =
            files.iter().copied().filter(|file| file.directory() == main.directory()).collect();
        let (path, sources) = match package.iter().filter(|file| has_main(file)).count() {
            1 => (main.directory().to_owned(), package),
            _ => (main.path.clone(), vec![main]),
        };
        let speaks_protocol = has_protocol(tree, &path, &["go", "mod"]) || mentions_reply(&sources);
        programs.push(Program { path, sources, speaks_protocol, native: None });
    }
    programs
}

/// Cargo's binaries and examples, and lone Rust files.
fn rust(tree: &Tree) -> Vec<Program<'_>> {
    let is_target = |file: &Source| {
        let manifests = tree.sources.iter().filter(|source| source.name() == "Cargo.toml");
        let enclosing = manifests.filter(|manifest| file.path.starts_with(manifest.directory()));
        let Some(manifest) = enclosing.max_by_key(|manifest| manifest.path.as_os_str().len()) else {
            return file.name() != "build.rs";
        };
        let inner = file.path.strip_prefix(manifest.directory()).unwrap_or(&file.path);
        let inner: Vec<_> = inner.iter().filter_map(|part| part.to_str()).collect();
        matches!(
            inner[..],
            ["src", "main.rs"]
                | ["src", "bin", _]
                | ["src", "bin", _, "main.rs"]
                | ["examples", _]
                | ["examples", _, "main.rs"]
        ) || file.name() != "build.rs" && manifest.text.contains(&format!("{}\"", inner.join("/")))
    };
    let mains = tree.with_extension(&["rs"]).filter(|file| file.text.contains("fn main(") && is_target(file));
    mains
        .map(|main| {
            // The modules beside a `main.rs` are its own, unless other targets share them.
            let is_shared = ["lib.rs", "bin"].iter().any(|name| main.directory().join(name).exists());
            let has_modules = main.name() == "main.rs" && !is_shared;
            let is_own = |file: &&Source| {
                file.path == main.path || has_modules && file.path.starts_with(main.directory())
            };
            let sources: Vec<_> = tree.with_extension(&["rs"]).filter(is_own).collect();
            let speaks_protocol = has_protocol(tree, &main.path, &["rs", "toml"]) || mentions_reply(&sources);
            Program { path: main.path.clone(), sources, speaks_protocol, native: None }
        })
        .collect()
}

fn mentions_reply(sources: &[&Source]) -> bool {
    sources.iter().any(|source| REPLIES.iter().any(|(_, reply)| source.mentions(reply)))
}

#[cfg(test)]
mod tests;
