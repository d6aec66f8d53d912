//! Converts a history from outside `host test` into a recording, from which a report can be generated.

use std::path::Path;

use anyhow::{Context, Result};
use glomers_checker::checker::Checked;
use glomers_checker::history::{Recorded, Value};
use glomers_protocol::HOST;
use glomers_report::imported::Imported;
use glomers_report::recording::Recording;

use super::maelstrom::MaelstromRun;
use super::{Input, Judge};
use crate::trial::spec::shell;

impl Input<'_> {
    /// Checks every history in the file, and returns a recording of the first history with the worst verdict.
    ///
    /// `judge` is the workload or checker that `-w` names. `flags` holds the arguments for the `host check`
    /// command that the report displays.
    pub fn recording(&self, judge: Option<Judge>, flags: &[String]) -> Result<Recording> {
        let (mut worst, mut count): (Option<(Recorded, Imported)>, usize) = (None, 0);
        self.check_each(judge, |recorded, judge, checked| {
            count += 1;
            if worst.as_ref().is_none_or(|(_, before)| checked.valid > before.checked.valid) {
                let imported = describe(self, flags, &recorded, judge, checked);
                worst = Some((recorded, imported));
            }
            Ok(())
        })?;
        let (recorded, imported) = worst.context("there is no history")?;
        if count > 1 {
            self.loader.note(&format!(
                "the file holds {count} histories; the report shows the first with the worst verdict"
            ));
        }
        imported.into_recording(recorded.history)
    }
}

fn describe(
    input: &Input<'_>,
    flags: &[String],
    recorded: &Recorded,
    judge: &Judge,
    checked: Checked,
) -> Imported {
    let run = input.maelstrom.as_ref();
    let program = run.and_then(|run| run.options.get("bin")?.as_str()).map(Path::new);
    let file_name = program.unwrap_or(&input.file).file_name().unwrap_or_default().to_string_lossy();
    let mut settings = run.map(settings_of).unwrap_or_default();
    if let Some(models) = &input.options.consistency_models {
        settings.insert("consistency-models".to_owned(), models.as_str().into());
    }
    let words = [HOST.as_str(), "check", &input.file.to_string_lossy()].map(str::to_owned);
    let words: Vec<String> =
        words.into_iter().chain(flags.iter().cloned()).map(|word| shell::quoted(&word)).collect();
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

/// Returns the options of a Maelstrom run that the report displays.
fn settings_of(run: &MaelstromRun) -> serde_json::Map<String, serde_json::Value> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let given =
        |name: &'static str| Some((name, text(run.options.get(name).filter(|value| !value.is_null())?)));
    let models = run.consistency_models().filter(|_| run.has_transactions());
    let settings = ["rate", "time-limit", "availability"].into_iter().filter_map(given);
    let settings = settings.chain(models.map(|models| ("consistency-models", models)));
    settings.map(|(name, text)| (name.to_owned(), text.into())).collect()
}
