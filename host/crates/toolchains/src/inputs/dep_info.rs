//! Dependency files in Makefile syntax, as Cargo, rustc and Clang write them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, anyhow};

use super::Inputs;
use crate::files::with_extension;
use crate::subprocess::run;

/// The prerequisites of all rules. Cargo and rustc escape only spaces.
pub(crate) fn prerequisites(rules: &str) -> Vec<PathBuf> {
    let rules = rules.replace("\\ ", "\0");
    // Each prerequisite also has an empty rule. If rustc writes no other output, it prints only those.
    let lines = rules.lines().filter(|line| !line.starts_with("# "));
    let lists =
        lines.filter_map(|line| line.split_once(": ").map(|(_, list)| list).or(line.strip_suffix(':')));
    let mut seen = BTreeSet::new();
    let words = lists.flat_map(|list| list.split(' ')).filter(|word| !word.is_empty() && seen.insert(*word));
    words.map(|word| word.replace('\0', " ").into()).collect()
}

/// The inputs of a C or C++ plugin, whose sources are the files with this extension in `directory`. `compiler` has the flags of the build.
pub(crate) fn of_clang(
    compiler: &mut Command,
    directory: &Path,
    sdk: &Path,
    extension: &str,
) -> Result<Inputs> {
    // In this mode zig does not provide the system headers. `-MG` lists them without reading them.
    compiler.args(["-MM", "-MG", "-I"]).arg(sdk).args(with_extension(directory, extension)?);
    let rules = run(compiler.current_dir(directory))?.map_err(|messages| anyhow!(messages))?;
    let rules = rules.replace("\\\r\n", "").replace("\\\n", "").replace("\\#", "#").replace("$$", "$");
    let mut inputs = Inputs::default();
    let files = prerequisites(&rules).into_iter().map(|file| directory.join(file));
    files.filter(|file| file.is_file()).for_each(|file| inputs.add(&file));
    inputs.add_scan(directory, &format!(".{extension}"));
    inputs.add_tree(sdk);
    Ok(inputs)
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
