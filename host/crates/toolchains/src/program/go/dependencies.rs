//! Lists the paths that a Go build depends on, for its [stamp](crate::program::stamp).

use std::fs;
use std::path::Path;
use std::process::Command;

use super::Environment;
use super::modules::local_modules;
use crate::go_list::{self, Package};
use crate::program::stamp::{Contents, Dependencies};
use crate::subprocess::run;

/// The files that decide to which module a directory belongs, and which versions it uses.
const MANIFESTS: [&str; 5] = ["go.mod", "go.sum", "go.work", "go.work.sum", "vendor/modules.txt"];

/// The flags in `GOFLAGS` that are known to read no further files.
const PLAIN_FLAGS: [&str; 7] = ["mod", "modcacherw", "tags", "buildvcs", "trimpath", "p", "v"];

/// `list` is a call of `go list` with the flags of a build in `directory`. Returns `None` if the list might be incomplete.
pub(super) fn of(
    list: &mut Command,
    targets: &[String],
    directory: &Path,
    environment: &Environment,
) -> Option<Dependencies> {
    let is_plain = |flag: &str| {
        flag.trim_start_matches('-').split('=').next().is_some_and(|name| PLAIN_FLAGS.contains(&name))
    };
    // In GOPATH mode, a new directory can take over an import.
    if environment.gomod.is_empty() || !environment.goflags.split_whitespace().all(is_plain) {
        return None;
    }
    let json = run(list.args(["-deps", "-json=Dir,Standard,EmbedPatterns"]).args(targets)).ok()?.ok()?;
    let mut dependencies = Dependencies::default();
    for Package { dir, standard, embed_patterns, .. } in go_list::parse(&json).ok()? {
        if standard || dir.starts_with(&environment.gomodcache) {
            dependencies.directories.insert(dir, Contents::Library);
            continue;
        }
        dependencies.add_sources(&dir);
        dependencies.add_above(&dir, &MANIFESTS);
        for pattern in embed_patterns.iter().map(|pattern| pattern.trim_start_matches("all:")) {
            if pattern.contains(['*', '?', '[', '\\']) {
                return None;
            }
            dependencies.add_tree(&dir.join(pattern));
        }
    }
    // A module's requirements count even if the program imports none of its packages.
    let workspace = Some(Path::new(&environment.gowork)).filter(|file| fs::metadata(file).is_ok());
    dependencies.files.extend(workspace.map(Path::to_owned));
    dependencies
        .files
        .extend(local_modules(directory, workspace).iter().map(|module| module.root.join("go.mod")));
    Some(dependencies)
}
