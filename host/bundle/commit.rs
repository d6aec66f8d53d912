//! Finds the commit that the host is built from. This is a module of the build script.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The Git pathspecs of the files that every executable is built from.
const SOURCES: [&str; 10] = [
    "Cargo.lock",
    "Cargo.toml",
    "guest-sdk",
    "host/Cargo.toml",
    "host/bundle",
    "host/core",
    "host/crates",
    "host/src",
    "wit",
    ":!guest-sdk/src/guide",
];

/// The commit of a checkout.
pub struct Commit {
    /// The abbreviated hash, followed by `-dirty` if the sources differ from the commit.
    pub name: String,
    /// The files whose change must make Cargo look for the commit again.
    pub inputs: Vec<PathBuf>,
}

/// Returns `None` if Git is missing or `root` is not a repository.
///
/// A debug build depends only on the sources, so a commit alone does not rebuild the host and its tests. The
/// executable then keeps the name that its sources had when it was built. A release build also follows `HEAD`.
pub fn find(root: &Path, is_release: bool) -> Option<Commit> {
    // An unpacked archive may be inside another project's repository.
    root.join(".git").metadata().ok()?;
    let git = |arguments: &[&str], paths: &[&str]| {
        let mut git = Command::new("git");
        git.current_dir(root).args(["--git-dir=.git", "--no-optional-locks"]).args(arguments).args(paths);
        let output = git.output().ok().filter(|output| output.status.success())?;
        Some(String::from_utf8(output.stdout).ok()?.trim_end().to_owned())
    };
    let sources: Vec<_> = SOURCES.into_iter().chain(is_release.then_some("plugins")).collect();
    let mut name = git(&["rev-parse", "--short=8", "HEAD"], &[])?;
    if !git(&["status", "--porcelain", "--untracked-files=no", "--"], &sources)?.is_empty() {
        name += "-dirty";
    }
    let mut lists = vec![git(&["ls-files", "--"], &sources)?];
    if is_release {
        // A commit on a branch leaves the file `HEAD` unchanged, but extends its log.
        lists.extend(git(&["rev-parse", "--git-path", "HEAD", "--git-path", "logs/HEAD"], &[]));
    }
    let files = lists.iter().flat_map(|list| list.lines()).map(|file| root.join(file));
    // Cargo reruns a build script every time if one of its inputs is missing.
    Some(Commit { name, inputs: files.filter(|file| file.exists()).collect() })
}
