//! Reports which source code the search skipped, and why. If no solution was found, this list becomes the
//! command's error message.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};

use glomers_toolchains::from_here;
use glomers_toolchains::program::Variant;

use super::tree::{self, Skip, Source, Tree};
use super::{foreign, is_node, scripts};

/// Extensions of source code that the search does not read.
const OTHER_SOURCES: &str = "h hpp kts tsx jsx pyw ipynb lisp scm rkt hy fnl janet d v odin pony roc elm purs res re sml pas adb \
    f90 r m mm vb ps1 tcl raku wat sol mojo c3 ha jai nix";

/// Extensions of documents and data files, which may quote protocol messages but are never nodes.
const DOCUMENTS: &str = "md txt rst org adoc html json jsonl edn log out svg xml yml yaml toml lock";

/// The most entries of a skipped directory that are examined.
const MAX_ENTRIES: usize = 2_000;

/// A file or directory that is not graded.
#[derive(Clone)]
pub(crate) struct Omission {
    path: PathBuf,
    reason: String,
}

impl Omission {
    pub(super) fn new(path: &Path, reason: impl Into<String>) -> Omission {
        Omission { path: path.to_owned(), reason: reason.into() }
    }

    /// Whether `program` is at or below the omitted path.
    pub fn contains(&self, program: &Path) -> bool {
        Variant::find(program).is_ok_and(|variant| variant.source.starts_with(&self.path))
    }

    pub(super) fn of_demos(directory: &Path) -> Omission {
        Omission::new(
            directory,
            "it holds Maelstrom's own demos; if a program there is yours, pass it to --program",
        )
    }
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", from_here(&self.path), self.reason)
    }
}

/// Extends `known` with all remaining source code of a tree that has no solution. Files that share a
/// directory and a reason are listed once.
pub(super) fn complete(mut known: Vec<Omission>, tree: &Tree) -> Vec<Omission> {
    let sources =
        tree.sources.iter().filter_map(|source| Some(Omission::new(&source.path, reason_of(source, tree)?)));
    let others =
        tree.other_files.iter().filter_map(|file| Some(Omission::new(file, reason_of_unread(file)?)));
    let explained = known.len();
    for omission in sources.chain(others) {
        let is_explained = known[..explained]
            .iter()
            .any(|other| omission.path.parent() == Some(&other.path) || omission.path == other.path);
        let is_repeated = |other: &Omission| {
            other.path.parent() == omission.path.parent() && other.reason == omission.reason
        };
        if !is_explained && !known[explained..].iter().any(is_repeated) {
            known.push(omission);
        }
    }
    let directories = tree.skipped.iter().filter_map(|(directory, skip)| {
        let (reason, is_relevant): (_, fn(&Source) -> bool) = match skip {
            Skip::Name => ("a directory of this name usually holds dependencies or build output", is_code),
            Skip::Link => ("links to directories are not followed", is_code),
            Skip::Maelstrom => ("it is a part of Maelstrom", is_code),
            // Editors and other tools keep scripts in hidden directories. Report such a directory, or an
            // apparent run store, only if it contains a node.
            Skip::Hidden => ("it is hidden", |source| is_code(source) && is_node(&[source])),
            Skip::Store => ("it has an entry `latest`, like a store of runs", |source| {
                is_code(source) && is_node(&[source])
            }),
            Skip::Unreadable => return Some(Omission::new(directory, "it cannot be read")),
            Skip::Demos | Skip::Tool => return None,
        };
        contains(directory, is_relevant).then(|| Omission::new(directory, reason))
    });
    known.extend(directories);
    known
}

fn is_code(source: &Source) -> bool {
    !["mod", "toml"].contains(&source.extension()) && (!source.extension().is_empty() || is_node(&[source]))
}

fn reason_of(source: &Source, tree: &Tree) -> Option<String> {
    let reason = match source.extension() {
        "go" if source.name().ends_with("_test.go") => "it is a test",
        "go" => "it is not part of a `package main` with a `func main()` that Go would build",
        "rs" => "it is not a Cargo binary or example with a `fn main`",
        _ if scripts::is_script(source) && scripts::is_auxiliary(source, &tree.root) => {
            "it is named like a test or a configuration file"
        }
        _ if scripts::is_script(source) => "it is a module, or it starts other programs",
        extension => match foreign::language_of(extension) {
            Some(language) => {
                return Some(format!("it is in {language}, and does not mention Maelstrom's protocol"));
            }
            None if is_code(source) => "the host cannot run its language; pass --bin",
            None => return None,
        },
    };
    Some(reason.to_owned())
}

fn reason_of_unread(file: &Path) -> Option<&'static str> {
    let extension = file.extension()?.to_str()?.to_ascii_lowercase();
    let is_among = |list: &str| list.split_whitespace().any(|known| known == extension);
    let is_small = file.metadata().is_ok_and(|file| file.is_file() && file.len() <= tree::MAX_FILE_BYTES);
    let has_reply = || is_small && fs::read_to_string(file).is_ok_and(|text| text.contains("init_ok"));
    if is_among(DOCUMENTS) {
        None
    } else if tree::is_source_extension(&extension) {
        Some("it is too large, or cannot be read")
    } else {
        (is_among(OTHER_SOURCES) || has_reply()).then_some("the host cannot run its language; pass --bin")
    }
}

/// Whether some source file below a directory is relevant. Tools' directories are not entered.
fn contains(directory: &Path, is_relevant: fn(&Source) -> bool) -> bool {
    let (mut pending, mut count) = (vec![directory.to_owned()], 0);
    while let Some(directory) = pending.pop() {
        for entry in
            fs::read_dir(directory).into_iter().flatten().flatten().take(MAX_ENTRIES.saturating_sub(count))
        {
            count += 1;
            let path = entry.path();
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                pending.extend((!tree::belongs_to_tool(&path)).then_some(path));
            } else if !glomers_toolchains::is_editor_file(&path)
                && Source::read(&path).is_some_and(|source| is_relevant(&source))
            {
                return true;
            }
        }
    }
    false
}
