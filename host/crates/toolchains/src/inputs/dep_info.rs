//! Dependency files in Makefile syntax, as Cargo, rustc and Clang write them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use super::Inputs;
use crate::backdating::Backdating;
use crate::files::with_extension;
use crate::language::Source;
use crate::subprocess::capture;

/// Parses the prerequisites of all rules in a dependency file. Spaces are the only characters that Cargo and
/// rustc escape.
pub(crate) fn prerequisites(rules: &str) -> Vec<PathBuf> {
    let rules = rules.replace("\\ ", "\0");
    // Also treat the target of a rule without prerequisites (`file:`) as an input. rustc writes such a rule
    // for each source file, and with `--emit=dep-info` alone it writes no other rules.
    let lines = rules.lines().filter(|line| !line.starts_with("# "));
    let lists =
        lines.filter_map(|line| line.split_once(": ").map(|(_, list)| list).or(line.strip_suffix(':')));
    let mut seen = BTreeSet::new();
    let words = lists.flat_map(|list| list.split(' ')).filter(|word| !word.is_empty() && seen.insert(*word));
    words.map(|word| word.replace('\0', " ").into()).collect()
}

/// Lists the inputs of a C or C++ plugin whose source files end in `extension`. The `compiler` command must
/// already have the build's flags.
///
/// Also returns a `-D` flag that invalidates zig's cache. The flag's value changes when the set of headers
/// changes, or when a file changes without getting a newer modification time.
pub(crate) fn of_clang(
    compiler: &mut Command,
    source: &Source,
    sdk: &Path,
    extension: &str,
) -> Result<(Inputs, String)> {
    let directory = &source.dir;
    // `-MM` prints the headers that each source file includes, even after an `#error`. `-MG` tolerates
    // missing headers, so the caller can leave large libraries off the include path.
    compiler.args(["-MM", "-MG", "-I"]).arg(sdk).args(with_extension(directory, extension)?);
    let rules = capture(compiler.current_dir(directory), |_| {})?.output;
    let rules = rules.replace("\\\r\n", "").replace("\\\n", "").replace("\\#", "#").replace("$$", "$");
    let files = prerequisites(&rules).into_iter().map(|file| directory.join(file));
    let mut inputs =
        Inputs::from_iter(files.filter(|file| file.is_file()).chain(with_extension(directory, extension)?));
    inputs.add_scan(directory, &[&format!(".{extension}")]);
    inputs.add_tree(sdk);
    let generation = Backdating::check(source.scratch()?.join("sources.json")).finish(&inputs);
    let headers = Vec::from_iter(inputs.files().filter(|file| file.extension() != Some(extension.as_ref())));
    let key = blake3::hash(format!("{generation:?} {headers:?}").as_bytes());
    Ok((inputs, format!("-DGLOMERS_CACHE_KEY=_{key}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_keep_their_spaces_and_comments_are_skipped() {
        let rules = "/a:\\ b/out: /é\\ #1/main.rs C:\\lib.rs\n\n/é\\ #1/main.rs:\n\n# env-dep:A=b: c\n";
        assert_eq!(prerequisites(rules), ["/é #1/main.rs", "C:\\lib.rs"].map(PathBuf::from));
        assert_eq!(prerequisites("a\\ b.rs:\nc.rs:\n"), ["a b.rs", "c.rs"].map(PathBuf::from));
    }
}
