//! Finds the node programs and plugins below a directory. It reads source text only, so it needs no toolchain
//! and runs nothing.

mod foreign;
mod go;
mod maelstrom;
mod omissions;
mod rust;
mod scripts;
mod tree;

use std::path::{Path, PathBuf};

use anyhow::Result;
use glomers_toolchains::from_here;
use glomers_toolchains::program::Variant;

pub use self::foreign::extensions as foreign_extensions;
pub(super) use self::omissions::Omission;
use self::tree::{Source, Tree};
use super::names::Hint;
use super::solution::Solution;

/// Text that shows that code speaks Maelstrom's protocol, in lower case and without underscores.
const PROTOCOL: [&str; 4] = ["initok", "inreplyto", "maelstrom", "nodeids"];

/// Each workload's number, and a reply type that only this workload uses, in lower case and without
/// underscores.
const REPLIES: [(u8, &str); 6] =
    [(1, "echook"), (2, "generateok"), (3, "broadcastok"), (4, "addok"), (5, "sendok"), (6, "txnok")];

/// A program or plugin that may solve a challenge.
pub(super) struct Candidate {
    pub solution: Solution,
    pub hint: Hint,
    /// The numbers of the workloads whose reply types appear in the candidate's own source.
    pub mentions: Vec<u8>,
    /// The candidate's language, if the simulator cannot run it. Such a program runs only once `host.toml`
    /// names it.
    pub foreign: Option<&'static str>,
    pub standing: Standing,
}

/// How certain it is that a candidate is a node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// The candidate's own code, or code that it imports, mentions Maelstrom's protocol.
    Node,
    /// Only other code in the repository mentions the protocol, so the candidate may be a tool.
    Uncertain,
    /// The candidate may be only a module that other programs import or extend with a feature. It is graded
    /// only if a probe shows that it runs as a node.
    Fallback,
}

/// The result of searching a directory for solutions.
#[derive(Default)]
pub(super) struct Discovery {
    pub candidates: Vec<Candidate>,
    /// The `host.toml` files, outermost first.
    pub project_files: Vec<PathBuf>,
    /// A node in a language that needs a command.
    pub unknown: Option<foreign::Project>,
    /// The skipped programs.
    pub omissions: Vec<Omission>,
}

impl Candidate {
    /// Creates a candidate from a solution's path alone, without reading its source.
    pub fn of(solution: Solution) -> Candidate {
        let hint = solution.path().map(hint_of).unwrap_or_default();
        Candidate { solution, hint, mentions: Vec::new(), foreign: None, standing: Standing::Node }
    }
}

impl Discovery {
    /// Searches `root` and its subdirectories for solutions.
    pub fn of(root: &Path) -> Result<Discovery> {
        let tree = Tree::read(root)?;
        let (go, mut omissions) = go::programs(&tree);
        let mut programs =
            [go, rust::programs(&tree), scripts::entry_points(&tree), foreign::scripts(&tree)].concat();
        programs.sort_by(|a, b| (&a.path, &a.features).cmp(&(&b.path, &b.features)));
        // If no program mentions the protocol, keep those named after a challenge: they may be unfinished.
        let has_nodes = programs.iter().any(|program| program.speaks_protocol);
        let (programs, others): (Vec<_>, Vec<_>) = programs.into_iter().partition(|program| {
            if has_nodes { program.speaks_protocol } else { program.hint.is_definite() }
        });
        let plugins = tree.plugins.iter().map(|directory| Candidate::of(Solution::plugin_in(directory)));
        let candidates: Vec<_> = programs.iter().map(Program::candidate).chain(plugins).collect();
        let unknown = foreign::project(&tree, &programs);
        let is_empty = candidates.is_empty() && unknown.is_none();

        // A tool such as `plot_broadcast.py` is worth a note only if it may be the missing solution.
        let is_missed = |other: &&Program<'_>| {
            let is_taken = candidates.iter().any(|candidate| {
                candidate.hint.number == other.hint.number
                    || other.hint.number.is_some_and(|number| candidate.mentions.contains(&number))
            });
            is_empty || other.hint.is_definite() && other.standing != Standing::Fallback && !is_taken
        };
        let silent =
            |other: &Program<'_>| Omission::new(&other.path, "it does not mention Maelstrom's protocol");
        omissions.extend(others.iter().filter(is_missed).map(silent));
        omissions.extend(tree.omissions);
        Ok(Discovery { candidates, unknown, omissions, project_files: tree.project_files })
    }

    /// Like [`Discovery::of`], for a directory that the user has not chosen. It finds nothing in Maelstrom's
    /// `demo` directory, or in a direct subdirectory of it.
    pub fn of_own(root: &Path) -> Result<Discovery> {
        let found = Discovery::of(root)?;
        Ok(match root.ancestors().take(2).find(|directory| maelstrom::is_demos(directory)) {
            Some(_) => Discovery {
                omissions: vec![Omission::of_demos(root)],
                project_files: found.project_files,
                ..Discovery::default()
            },
            None => found,
        })
    }

    pub fn is_empty(&self) -> bool {
        self.candidates.is_empty() && self.unknown.is_none()
    }
}

/// The directories of the plugins that grading finds below `root`. There are none if `root` is itself a
/// plugin, or is too large to search.
pub fn plugins_below(root: &Path) -> Vec<PathBuf> {
    let tree = (!tree::is_plugin(root)).then(|| Tree::read(root).ok()).flatten();
    tree.map(|tree| tree.plugins).unwrap_or_default()
}

/// The variants of the program at `path`, if Cargo features or Go build tags select its challenges.
pub(super) fn variants_of(path: &Path) -> Option<Vec<Candidate>> {
    let path = dunce::canonicalize(path).ok()?;
    let text_of = |file: &Path| std::fs::read_to_string(file).unwrap_or_default();
    let package = path.ancestors().find(|directory| directory.join("Cargo.toml").is_file());
    let has_tags = || {
        let mut files = std::fs::read_dir(&path).into_iter().flatten().flatten().map(|entry| entry.path());
        files.any(|file| file.extension() == Some("go".as_ref()) && text_of(&file).contains("//go:build"))
    };
    let has_features = |package: &&Path| text_of(&package.join("Cargo.toml")).contains("[features]");
    let root = has_tags().then_some(&*path).or(package.filter(has_features))?;
    let variant = |candidate: &Candidate| Variant::find(candidate.solution.path()?).ok();
    let mut found = Discovery::of(root).ok()?.candidates;
    let scope = if path.ends_with("Cargo.toml") { root } else { &path };
    found.retain(|candidate| variant(candidate).is_some_and(|variant| variant.source.starts_with(scope)));
    let variants: Vec<_> = found.iter().filter_map(variant).collect();
    let is_one_program = variants.windows(2).all(|pair| pair[0].source == pair[1].source);
    (is_one_program && variants.iter().any(|variant| variant.features.is_some())).then_some(found)
}

/// A program's entry point, with the source files that belong to it.
#[derive(Clone)]
struct Program<'t> {
    /// The file or directory for `--program`.
    path: PathBuf,
    /// The Cargo features or Go build tags that select this program.
    features: Option<Vec<String>>,
    /// The workloads that the program handles only if further features are enabled.
    disabled_workloads: Vec<u8>,
    hint: Hint,
    /// The code that no other program shares.
    sources: Vec<&'t Source>,
    speaks_protocol: bool,
    standing: Standing,
    /// The program's language and start command, if the simulator cannot run it.
    native: Option<(&'static str, String)>,
}

impl<'t> Program<'t> {
    /// Creates a program that is assumed to be a node and to run in the simulator.
    fn new(path: PathBuf, sources: Vec<&'t Source>) -> Program<'t> {
        Program {
            hint: hint_of(&path),
            path,
            features: None,
            disabled_workloads: Vec::new(),
            sources,
            speaks_protocol: true,
            standing: Standing::Node,
            native: None,
        }
    }

    fn candidate(&self) -> Candidate {
        // Feature variants share their source, so its reply types do not identify a variant's workload.
        let is_mentioned = |(number, reply): &&(u8, &str)| {
            self.features.is_none()
                && !self.disabled_workloads.contains(number)
                && self.sources.iter().any(|source| source.mentions(reply))
        };
        let solution = match self.native.clone() {
            Some((_, line)) => Solution::Command {
                line,
                build: None,
                directory: dunce::canonicalize(".").unwrap_or_default(),
            },
            None => Solution::program(
                Variant { source: from_here(&self.path).into(), features: self.features.clone() }.path(),
            ),
        };
        Candidate {
            solution,
            hint: self.hint.clone(),
            mentions: REPLIES.iter().filter(is_mentioned).map(|(number, _)| *number).collect(),
            foreign: self.native.as_ref().map(|(language, _)| *language),
            standing: self.standing,
        }
    }
}

/// The nearest directory, from `path` upwards, that is the root of a repository.
pub(super) fn repository_of(path: &Path) -> Option<&Path> {
    path.ancestors().find(|directory| [".git", ".hg", ".jj"].iter().any(|name| directory.join(name).exists()))
}

/// Infers a challenge from a path. Directories above the project are ignored, and the project's own name is
/// used only if the rest of the path gives no hint.
fn hint_of(path: &Path) -> Hint {
    let here = dunce::canonicalize(".").unwrap_or_default();
    let Ok(Variant { source: path, features }) = Variant::find(path) else { return Hint::of(path) };
    let mut selected = features.iter().flatten().map(|feature| Hint::of_feature(feature));
    if let Some(hint) = selected.rfind(|hint| hint.number.is_some()) {
        return hint;
    }
    let inside = Some(&*here).filter(|here| path.starts_with(here));
    let project = repository_of(&path).or(inside).or(path.parent()).unwrap_or(&path);
    let below = |base: &Path| Hint::of(path.strip_prefix(base).unwrap_or(&path));
    let (own, with_project) = (below(project), below(project.parent().unwrap_or(project)));
    let is_better = own == Hint::default() && with_project.is_definite();
    if is_better { with_project } else { own }
}

/// Whether the repository of a compiled program has code in its language that speaks the protocol. That code
/// is often in a library.
fn has_protocol(tree: &Tree, file: &Path, extensions: &[&str]) -> bool {
    let scope = repository_of(file).unwrap_or(&tree.root);
    let is_relevant =
        |source: &&Source| source.path.starts_with(scope) && extensions.contains(&source.extension());
    tree.sources.iter().filter(is_relevant).any(Source::speaks_protocol)
}

/// Whether these files mention Maelstrom's protocol or a workload's reply type.
fn is_node(sources: &[&Source]) -> bool {
    sources.iter().any(|source| source.speaks_protocol()) || mentions_reply(sources)
}

fn mentions_reply(sources: &[&Source]) -> bool {
    sources.iter().any(|source| REPLIES.iter().any(|(_, reply)| source.mentions(reply)))
}

#[cfg(test)]
mod tests;
