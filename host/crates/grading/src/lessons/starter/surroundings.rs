//! The project around a new starter: its language, and the Go module or Cargo workspace that the starter must
//! fit into.

use std::fs;
use std::path::{Path, PathBuf};

use glomers_campaign::trial::spec::toml_file;
use glomers_toolchains::program::is_program;
use serde::Deserialize;

/// For each language, the files that mark a project and the extensions of its sources. Earlier entries win a
/// tie.
const SIGNS: [(&str, &[&str], &[&str]); 7] = [
    ("go", &["go.mod", "go.work"], &["go"]),
    ("rust", &["Cargo.toml"], &["rs"]),
    ("python", &["pyproject.toml", "requirements.txt"], &["py"]),
    ("js", &["package.json"], &["js", "mjs", "cjs", "ts"]),
    ("zig", &["build.zig"], &["zig"]),
    ("cpp", &[], &["cpp", "cc"]),
    ("c", &[], &["c"]),
];

/// The location of a starter's directory before it is created, used to detect the enclosing project.
pub struct Surroundings {
    /// The nearest existing ancestor of `dir`, with symbolic links resolved.
    parent: PathBuf,
    dir: PathBuf,
}

impl Surroundings {
    /// Resolves `dir`, which need not exist, against its nearest existing ancestor.
    pub fn of(dir: &Path) -> Surroundings {
        let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
        let resolved = dir.ancestors().skip(1).find_map(|ancestor| {
            let parent = dunce::canonicalize(ancestor).ok()?;
            Some(Surroundings { dir: parent.join(dir.strip_prefix(ancestor).ok()?), parent })
        });
        resolved.unwrap_or(Surroundings { parent: PathBuf::new(), dir })
    }

    /// The language of the nearest project. Outside a repository, only the parent and earlier starters in it
    /// count, so that unrelated projects in a home directory do not decide.
    pub fn language(&self) -> Option<&'static str> {
        let depth = self.parent.ancestors().position(|dir| dir.join(".git").exists());
        self.parent.ancestors().take(depth.unwrap_or(0) + 1).find_map(|dir| {
            let mut dirs = entries(dir);
            dirs.retain(|child| !is_hidden(child) && (depth.is_some() || child.join("host.toml").is_file()));
            dirs.push(dir.to_owned());
            declared_language(dir).or_else(|| commonest_language(&dirs))
        })
    }

    /// Whether a Go program here belongs to an existing module. A plugin's module does not count.
    pub(super) fn is_in_go_module(&self) -> bool {
        self.nearest_with("go.mod").is_some_and(is_program)
    }

    /// Whether Go refuses to build a new module here until it is added to a `go.work`.
    pub(super) fn is_in_go_workspace(&self) -> bool {
        self.nearest_with("go.work").is_some()
    }

    /// Whether a crate here is inside a Cargo workspace that does not list it. Cargo builds it only as a
    /// workspace of its own.
    pub(super) fn needs_own_cargo_workspace(&self) -> bool {
        let found = self.parent.ancestors().find_map(|root| {
            Some((root, toml_file::read::<Manifest>(&root.join("Cargo.toml")).ok()?.workspace?))
        });
        let Some((root, workspace)) = found else { return false };
        let path = self.dir.strip_prefix(root).unwrap_or(&self.dir);
        let options = glob::MatchOptions { require_literal_separator: true, ..glob::MatchOptions::new() };
        let mut patterns = workspace.members.iter().filter_map(|member| {
            glob::Pattern::new(member.trim_start_matches("./").trim_end_matches('/')).ok()
        });
        !patterns.any(|pattern| pattern.matches_path_with(path, options))
    }

    fn nearest_with(&self, file: &str) -> Option<&Path> {
        self.parent.ancestors().find(|dir| dir.join(file).is_file())
    }
}

#[derive(Deserialize)]
struct Manifest {
    workspace: Option<Workspace>,
}

#[derive(Deserialize)]
struct Workspace {
    #[serde(default)]
    members: Vec<String>,
}

fn declared_language(dir: &Path) -> Option<&'static str> {
    let found = SIGNS.iter().find(|(_, manifests, _)| manifests.iter().any(|name| dir.join(name).is_file()));
    found.map(|(language, ..)| *language)
}

/// The language with the most manifests and sources directly in these directories.
fn commonest_language(dirs: &[PathBuf]) -> Option<&'static str> {
    let files: Vec<_> = dirs.iter().flat_map(|dir| entries(dir)).collect();
    let counts = SIGNS.iter().rev().map(|(language, manifests, extensions)| {
        let is_sign = |file: &&PathBuf| {
            manifests.iter().any(|name| file.ends_with(name))
                || file.extension().is_some_and(|found| extensions.iter().any(|known| found == *known))
        };
        (*language, files.iter().filter(is_sign).count())
    });
    counts.filter(|(_, count)| *count > 0).max_by_key(|(_, count)| *count).map(|(language, _)| language)
}

fn is_hidden(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
}

fn entries(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}
