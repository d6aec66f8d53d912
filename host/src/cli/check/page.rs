//! `host report` for a history that `host test` did not write: checks it and writes an HTML report.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use glomers_campaign::history_check::{Input, Judge};
use glomers_report::page;
use glomers_report::recording::Recording;

use super::{CheckLoader, CheckOptions};
use crate::cli::output_file::{Format, Inputs, OutputFile};

const FORMAT: Format = Format {
    flag: "--output",
    name: "an HTML page",
    extensions: &["html", "htm"],
    // An existing report is recognized by its content security policy and the end of its title.
    matches: |head| {
        head.starts_with("<!doctype html")
            && head.contains("content=\"default-src 'none';")
            && head.contains(": report</title>")
    },
};

/// Writes the report of the history at `path`, and returns the report's path. `judge` is the checker that
/// `-w` names.
pub(in crate::cli) fn write(
    path: &Path,
    options: &CheckOptions,
    judge: Option<Judge>,
    output: Option<&Path>,
) -> Result<PathBuf> {
    ensure!(output.is_some() || path != Path::new("-"), "a report of standard input needs --output");
    let resolved = options.resolve();
    let input = Input::find(path, &resolved, &CheckLoader)?;
    let recording = input.recording(judge, &options.words())?;
    let default_file =
        || if path.is_dir() { path.join(page::NAME) } else { path.with_added_extension("html") };
    let file = output.map_or_else(default_file, Path::to_owned);
    write_page(&recording, &file, &|| vec![input.file.clone()])
}

/// Writes a recording as one HTML file, and returns its absolute path.
pub(in crate::cli) fn write_page(recording: &Recording, file: &Path, inputs: Inputs<'_>) -> Result<PathBuf> {
    let (output, mut page) = (OutputFile::open(file, &FORMAT)?, Vec::new());
    page::write_to(recording, &mut page)?;
    output.write(&page, inputs)?;
    Ok(std::path::absolute(file)?)
}
