//! The inputs of a Go build, from `go list`: the sources and embedded files of the packages in local modules.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow};

use super::Inputs;
use crate::build_directory::BuildDirectory;
use crate::files::with_extension;
use crate::go::COMPILER;
use crate::go_list::{self, Module, Package};
use crate::subprocess::run;
use crate::tool::Tool;

/// Lists the inputs of the packages in `selection`. `go` is set up as for the build.
pub(crate) fn of(go: &mut Command, selection: &[PathBuf]) -> Result<Inputs> {
    extended(Inputs::default(), go, selection)
}

fn extended(mut inputs: Inputs, go: &mut Command, selection: &[PathBuf]) -> Result<Inputs> {
    go.args(["list", "-e", "-deps", "-json=Dir,Standard,GoFiles,SFiles,EmbedFiles,EmbedPatterns,Module"]);
    let list = run(go.args(selection))?.map_err(|messages| anyhow!(messages))?;
    for package in go_list::parse(&list)? {
        let Package { dir, standard, go_files, s_files, embed_files, embed_patterns, module, .. } = package;
        if standard || !dir.is_dir() || module.as_ref().is_some_and(Module::is_downloaded) {
            continue;
        }
        [go_files, s_files, embed_files].iter().flatten().for_each(|file| inputs.add(&dir.join(file)));
        inputs.add_scan(&dir, ".go");
        for pattern in embed_patterns.iter().map(|pattern| pattern.trim_start_matches("all:")) {
            match pattern.rsplit_once('*') {
                Some((start, suffix)) => {
                    inputs.add_scan(&dir.join(start.rsplit_once('/').unzip().0.unwrap_or(".")), suffix)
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

/// Lists the inputs of the program at `source`, which is in `directory` and has been built. Ported packages use their files for Linux.
pub(crate) fn of_program(source: &Path, directory: &Path, has_ported_packages: bool) -> Result<Inputs> {
    list(source, directory, None, has_ported_packages)
}

/// The same for the package with this import path, as seen from `directory`, which is canonical.
pub fn inputs_of_go_package(directory: &Path, package: &str) -> Result<Inputs> {
    let source = BuildDirectory::source_of_package(directory, package);
    list(&source, directory, Some(package), true)
}

fn list(source: &Path, directory: &Path, package: Option<&str>, has_ported_packages: bool) -> Result<Inputs> {
    let compiler = Tool { oldest: None, ..COMPILER }.find().context("Go is not installed")?;
    // The build uses the installed toolchain if Go cannot get the one that the module names.
    let has_toolchain = run(compiler.command().arg("version").current_dir(directory))?.is_ok();
    let command = || {
        let mut go = compiler.command();
        go.envs((!has_toolchain).then_some(("GOTOOLCHAIN", "local")));
        go.current_dir(directory).env("PWD", directory).envs([("GOOS", "wasip1"), ("GOARCH", "wasm")]);
        go
    };
    let settings =
        run(command().args(["env", "GOMOD", "GOWORK", "GOFLAGS"]))?.map_err(|error| anyhow!(error))?;
    let mut settings = settings.lines();
    let [module, workspace, flags] = [(); 3].map(|()| settings.next().unwrap_or_default());
    // Go must not update `go.mod` or `go.work.sum` in the project. The build has left a copy of the workspace in the cache.
    let (workspace, copy) = (Path::new(workspace), BuildDirectory::path_of(source)?.join("go.work"));
    let isolated = || {
        let mut go = command();
        go.env("GOFLAGS", flags.replace("-mod=mod", "-mod=readonly"));
        if workspace.is_file() && copy.is_file() {
            go.env("GOWORK", &copy);
        }
        go
    };
    let files = with_extension(directory, "go")?;
    let selection = match (Path::new(module).is_file(), files.is_empty()) {
        _ if let Some(package) = package => vec![package.into()],
        (true, true) => vec!["./...".into()],
        (true, false) => vec![".".into()],
        (false, true) => vec!["work".into()],
        (false, false) => files,
    };
    let mut inputs = of(&mut isolated(), &selection)?;
    if has_ported_packages {
        let linux = [("GOOS", "linux"), ("GOARCH", "amd64"), ("CGO_ENABLED", "0")];
        inputs = extended(inputs, isolated().envs(linux), &selection)?;
    }
    if workspace.is_file() {
        inputs.add(workspace);
    }
    Ok(inputs)
}
