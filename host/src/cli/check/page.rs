//! `host report` for a history that `host test` did not write: checks it, and draws what there is.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use glomers_campaign::trial::spec::shell;
use glomers_checker::checker::Checked;
use glomers_checker::history::{Recorded, Value};
use glomers_protocol::HOST;
use glomers_report::imported::Imported;
use glomers_report::page;
use glomers_report::recording::Recording;

use super::CheckOptions;
use super::input::Input;
use super::judge::Judge;
use super::maelstrom::MaelstromRun;
use crate::cli::output_file::{Format, Inputs, OutputFile};
use crate::cli::terminal::note;

const FORMAT: Format = Format {
    flag: "--output",
    name: "an HTML page",
    extensions: &["html", "htm"],
    matches: |head| head.starts_with("<!doctype html"),
};

/// Writes the report of the history at `path`, and returns where it is. `judge` is the one that `-w` names.
pub(in crate::cli) fn write(
    path: &Path,
    options: &CheckOptions,
    judge: Option<Judge>,
    output: Option<&Path>,
) -> Result<PathBuf> {
    ensure!(output.is_some() || path != Path::new("-"), "a report of standard input needs --output");
    let input = Input::find(path, options)?;
    let (mut worst, mut count): (Option<(Recorded, Imported)>, usize) = (None, 0);
    input.check_each(judge, |recorded, judge, checked| {
        count += 1;
        if worst.as_ref().is_none_or(|(_, before)| checked.valid > before.checked.valid) {
            let imported = describe(&input, options, &recorded, judge, checked);
            worst = Some((recorded, imported));
        }
        Ok(())
    })?;
    let (recorded, imported) = worst.context("there is no history")?;
    if count > 1 {
        note(format_args!(
            "the file holds {count} histories; the report shows the first with the worst verdict"
        ));
    }
    let recording = imported.into_recording(recorded.history)?;
    let beside = || if path.is_dir() { path.join(page::NAME) } else { path.with_added_extension("html") };
    let file = output.map_or_else(beside, Path::to_owned);
    write_page(&recording, &file, &|| vec![input.file.clone()])
}

/// Writes only the page of a recording, and returns its full path.
pub(in crate::cli) fn write_page(recording: &Recording, file: &Path, inputs: Inputs<'_>) -> Result<PathBuf> {
    let (output, mut page) = (OutputFile::open(file, &FORMAT)?, Vec::new());
    page::write_to(recording, &mut page)?;
    output.write(&page, inputs)?;
    Ok(std::path::absolute(file)?)
}

fn describe(
    input: &Input<'_>,
    options: &CheckOptions,
    recorded: &Recorded,
    judge: &Judge,
    checked: Checked,
) -> Imported {
    let run = input.maelstrom.as_ref();
    let program = run.and_then(|run| run.options.get("bin")?.as_str()).map(Path::new);
    let file_name = program.unwrap_or(&input.file).file_name().unwrap_or_default().to_string_lossy();
    let mut settings = run.map(settings_of).unwrap_or_default();
    if let Some(models) = &options.consistency_models {
        settings.insert("consistency-models".to_owned(), models.as_str().into());
    }
    let words = [HOST.as_str(), "check", &input.file.to_string_lossy()].map(str::to_owned);
    let words: Vec<String> =
        words.into_iter().chain(options.words()).map(|word| shell::quoted(&word)).collect();
    let (stats, availability) = judge.success(&recorded.history);
    Imported {
        workload: judge.name.clone(),
        subject: recorded.id.clone().unwrap_or_else(|| file_name.into_owned()),
        command: words.join(" "),
        options: settings,
        contacts: input.contacts(),
        folder: run.map(|run| run.folder.clone()),
        net: run.and_then(|run| run.results.get("net").cloned()),
        requires_success: judge.has_run(),
        stats,
        availability,
        checked,
    }
}

/// The options of a run that the page lists.
fn settings_of(run: &MaelstromRun) -> serde_json::Map<String, serde_json::Value> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let given =
        |name: &'static str| Some((name, text(run.options.get(name).filter(|value| !value.is_null())?)));
    let models = run.consistency_models().filter(|_| run.has_transactions());
    let settings = ["rate", "time-limit", "availability"].into_iter().filter_map(given);
    let settings = settings.chain(models.map(|models| ("consistency-models", models)));
    settings.map(|(name, text)| (name.to_owned(), text.into())).collect()
}
