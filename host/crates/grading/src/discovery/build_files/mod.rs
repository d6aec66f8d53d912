//! Reads from a project's build files how one of its programs is built and started.
//!
//! Many build files are programs themselves. Each reader understands only literal declarations, and returns
//! `None` for anything else, because a wrong command costs the user more time than a placeholder.

mod cmake;
mod jvm;
mod manifests;

use std::fs;
use std::path::{Path, PathBuf};

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_toolchains::from_here;

/// The source file with a program's `main`.
pub(super) struct EntryPoint<'a> {
    pub path: &'a Path,
    /// The outermost directory that may belong to the program's project.
    pub root: &'a Path,
    /// The entry points of all programs in the same language.
    pub all: &'a [&'a Path],
}

/// Shell commands that run in the working directory.
pub(super) struct Commands {
    pub start: String,
    pub build: String,
}

struct BuildFile<'a> {
    directory: &'a Path,
    path: PathBuf,
    /// The file's contents, without comment lines.
    text: String,
}

impl Commands {
    fn in_directory(directory: &Path, start: &str, build: &str) -> Commands {
        let place = from_here(directory);
        let prefix = if place == "." { String::new() } else { format!("cd {} && ", quoted_path(&place)) };
        Commands { start: format!("{prefix}{start}"), build: format!("{prefix}{build}") }
    }
}

impl<'a> EntryPoint<'a> {
    /// The commands of this program, if a build file declares it.
    pub fn commands(&self) -> Option<Commands> {
        let declared = match self.path.extension()?.to_str()? {
            "java" | "kt" | "scala" | "groovy" => return jvm::gradle(self).or_else(|| jvm::maven(self)),
            "c" | "cc" | "cpp" | "cxx" => cmake::commands(self),
            "cs" | "fs" => manifests::dotnet(self),
            "ex" => manifests::mix(self),
            "hs" => manifests::cabal(self),
            "ml" => manifests::dune(self),
            "zig" => manifests::zig(self),
            _ => None,
        };
        declared.or_else(|| manifests::make(self))
    }

    /// Whether an ancestor directory of the entry point contains a file with one of these names.
    pub fn is_below(&self, names: &[&str]) -> bool {
        self.files(names).next().is_some()
    }

    /// The files with these names in the directories above the entry point, nearest first. `*.x` matches an
    /// extension.
    fn files(&self, names: &[&str]) -> impl Iterator<Item = BuildFile<'a>> {
        let directories = self.path.ancestors().skip(1).take_while(|above| above.starts_with(self.root));
        directories.filter_map(move |directory| {
            let is_wanted = |path: &PathBuf| {
                names.iter().any(|name| match name.strip_prefix("*.") {
                    Some(extension) => path.extension() == Some(extension.as_ref()),
                    None => path.ends_with(name),
                })
            };
            let paths = fs::read_dir(directory).ok()?.flatten().map(|entry| entry.path());
            let path = paths
                .filter(is_wanted)
                .filter(|path| path.is_file() && !glomers_toolchains::is_editor_file(path))
                .min()?;
            let is_code =
                |line: &&str| !["#", "//", "--", ";"].iter().any(|mark| line.trim().starts_with(mark));
            let text = fs::read_to_string(&path).ok()?.split_inclusive('\n').filter(is_code).collect();
            Some(BuildFile { directory, path, text })
        })
    }

    /// Whether this entry point is the only one below `directory`.
    fn is_alone_in(&self, directory: &Path) -> bool {
        self.all.iter().all(|other| *other == self.path || !other.starts_with(directory))
    }
}

impl BuildFile<'_> {
    fn mentions(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.text.contains(word))
    }
}

/// The text between the first `start` and the next `end`.
fn between<'t>(text: &'t str, start: &str, end: &str) -> Option<&'t str> {
    Some(text.split_once(start)?.1.split_once(end)?.0.trim())
}

/// Returns `name` if it contains no variable and is safe in a shell command.
fn literal(name: &str) -> Option<&str> {
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || "-_./".contains(c));
    (is_plain && name.starts_with(char::is_alphanumeric)).then_some(name)
}
