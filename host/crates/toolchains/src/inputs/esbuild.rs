//! The inputs of a JavaScript bundle, from esbuild's metafile.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::Inputs;
use crate::js::ESBUILD;
use crate::subprocess::run;

#[derive(Deserialize)]
struct Metafile {
    inputs: BTreeMap<PathBuf, IgnoredAny>,
}

/// Reads the metafile of a call of esbuild in `directory`.
pub(crate) fn of(metafile: &Path, directory: &Path) -> Result<Inputs> {
    let metafile: Metafile = serde_json::from_slice(&fs::read(metafile)?)?;
    let files: Vec<_> =
        metafile.inputs.keys().map(|file| directory.join(file)).filter(|file| file.is_file()).collect();
    // The metafile omits the settings that decide how imports resolve.
    let above: BTreeSet<_> = files.iter().flat_map(|file| file.ancestors().skip(1)).collect();
    let names = ["package.json", "tsconfig.json", "jsconfig.json"];
    let settings = above.iter().flat_map(|directory| names.map(|name| directory.join(name)));
    let mut inputs = Inputs::default();
    files.iter().cloned().chain(settings.filter(|file| file.is_file())).for_each(|file| inputs.add(&file));
    Ok(inputs)
}

/// Bundles a program for Node.js only to list its inputs.
pub(crate) fn of_program(entry: &Path) -> Result<Inputs> {
    let work = tempfile::tempdir()?;
    let (metafile, directory) = (work.path().join("inputs.json"), entry.parent().unwrap_or(entry));
    let mut esbuild = ESBUILD.find().context("esbuild is not installed")?.command();
    esbuild.arg(entry).args(["--bundle", "--platform=node", "--format=esm"]);
    esbuild.args(["*.node", "readline/promises"].map(|name| format!("--external:{name}")));
    esbuild
        .arg(format!("--outdir={}", work.path().display()))
        .arg(format!("--metafile={}", metafile.display()));
    run(esbuild.current_dir(directory))?.map_err(|messages| anyhow!(messages))?;
    of(&metafile, directory)
}
