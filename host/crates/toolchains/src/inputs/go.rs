//! The inputs of a Go build, from `go list`: the sources and embedded files of the packages in local modules.

use std::process::Command;

use anyhow::{Result, anyhow};

use super::Inputs;
use crate::go_list::{self, Module, Package};
use crate::subprocess::run;

/// Lists the input files of the Go packages in `selection`. `go` must be a `go list` command with the same
/// settings as the build.
pub(crate) fn of(go: &mut Command, selection: &[String]) -> Result<Inputs> {
    let mut inputs = Inputs::default();
    go.args(["-e", "-deps", "-json=Dir,Standard,GoFiles,SFiles,EmbedFiles,EmbedPatterns,Module"]);
    let list = run(go.args(selection))?.map_err(|messages| anyhow!(messages))?;
    for package in go_list::parse(&list)? {
        let Package { dir, standard, go_files, s_files, embed_files, embed_patterns, module, .. } = package;
        if standard || !dir.is_dir() || module.as_ref().is_some_and(Module::is_downloaded) {
            continue;
        }
        [go_files, s_files, embed_files].iter().flatten().for_each(|file| inputs.add(&dir.join(file)));
        inputs.add_scan(&dir, &[".go"]);
        for pattern in embed_patterns.iter().map(|pattern| pattern.trim_start_matches("all:")) {
            match pattern.rsplit_once('*') {
                Some((start, suffix)) => {
                    inputs.add_scan(&dir.join(start.rsplit_once('/').unzip().0.unwrap_or(".")), &[suffix])
                }
                None => inputs.add_tree(&dir.join(pattern)),
            }
        }
        if let Some(root) = module.and_then(|module| module.dir) {
            inputs.add(&root.join("go.mod"));
        }
    }
    Ok(inputs)
}
