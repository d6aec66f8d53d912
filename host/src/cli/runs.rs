//! `host runs`: lists stored runs, or deletes old ones.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use clap::Args;
use glomers_protocol::HOST;
use glomers_report::findings::counted;
use glomers_report::recording::About;
use glomers_report::removal::remove_run;
use glomers_report::store;
use glomers_simulator::results::{StoredVerdict, Verdict};

use super::terminal::{Table, note, print_either_table, print_line};

/// List stored runs and their verdicts, or delete old runs.
///
/// The most recent run is listed last.
#[derive(Args)]
pub(super) struct Arguments {
    /// Directory of stored runs.
    #[arg(value_name = "DIR", default_value = "store")]
    store: PathBuf,

    /// Delete all but the N most recent runs.
    ///
    /// Always keeps the run that each `latest` link points to, runs that you renamed, and files that you
    /// added.
    #[arg(long, value_name = "N")]
    keep: Option<usize>,
}

/// A run in the store.
struct Stored {
    folder: PathBuf,
    about: About,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let store = &arguments.store;
    ensure!(
        store.is_dir(),
        "there are no runs in {}; run `{HOST} test` first, or pass another directory",
        store.display()
    );
    let runs = runs(store)?;
    match arguments.keep {
        Some(count) => prune(store, &runs, count)?,
        None => list(&runs)?,
    }
    Ok(ExitCode::SUCCESS)
}

/// All stored runs, oldest first. Their directory names sort by creation time.
fn runs(store: &Path) -> Result<Vec<Stored>> {
    let mut runs = Vec::new();
    for workload in folders(store)? {
        for folder in folders(&workload)? {
            // Skip a directory without a test description. It is not a run, or its files are incomplete.
            runs.extend(About::read(&folder).ok().map(|about| Stored { folder, about }));
        }
    }
    runs.sort_by(|a, b| a.folder.file_name().cmp(&b.folder.file_name()));
    Ok(runs)
}

/// The subdirectories of `folder`, excluding symbolic links.
fn folders(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))?;
    let is_folder = |entry: &fs::DirEntry| entry.file_type().is_ok_and(|kind| kind.is_dir());
    Ok(entries.flatten().filter(is_folder).map(|entry| entry.path()).collect())
}

fn list(runs: &[Stored]) -> Result<()> {
    let mut full = Table::new(&["run", "subject", "seed", "verdict"]);
    let mut brief = Table::new(&["run", "subject", "verdict"]);
    for Stored { folder, about } in runs {
        let text = store::file::read_json(&folder.join(store::RESULTS)).unwrap_or_default();
        let (path, stored) = (folder.display().to_string(), StoredVerdict::parse(&text));
        let subject = about.subject_on_nodes();
        full.add_row([&path, &subject, &about.seed.to_string(), &verdict(stored.as_ref(), |it| &it.reason)]);
        brief.add_row([&path, &about.subject, &verdict(stored.as_ref(), |it| &it.anomaly)]);
    }
    print_either_table(&full, &brief)?;
    print_line(&format!(
        "{}; `{HOST} report DIR --open` opens one, and `{HOST} runs --keep 10` deletes old ones",
        counted(runs.len(), "run")
    ))
}

/// The verdict in a word, followed by one of its details.
fn verdict(stored: Option<&StoredVerdict>, detail: fn(&StoredVerdict) -> &Option<String>) -> String {
    let Some(stored) = stored else { return "cannot read its results".to_owned() };
    match (stored.verdict, &stored.reason, detail(stored)) {
        (Verdict::Missed, Some(target), _) => format!("valid, but missed {target}"),
        (verdict, _, Some(detail)) => format!("{}: {detail}", verdict.word()),
        (verdict, ..) => verdict.word().to_owned(),
    }
}

fn prune(store: &Path, runs: &[Stored], count: usize) -> Result<()> {
    let workloads = folders(store)?;
    let links = workloads.iter().map(PathBuf::as_path).chain([store]);
    let latest: BTreeSet<PathBuf> =
        links.filter_map(|folder| dunce::canonicalize(folder.join("latest")).ok()).collect();
    let is_latest = |folder: &Path| dunce::canonicalize(folder).is_ok_and(|folder| latest.contains(&folder));
    let candidates: Vec<_> = runs.iter().filter(|run| store::has_generated_name(&run.folder)).collect();
    let old = &candidates[..candidates.len().saturating_sub(count)];
    let old: Vec<_> = old.iter().filter(|run| !is_latest(&run.folder)).collect();
    for Stored { folder, .. } in &old {
        if !remove_run(folder).with_context(|| format!("cannot delete {}", folder.display()))? {
            note(format_args!("kept the files in {} that are not part of the run", folder.display()));
        }
    }
    store::components::prune(store, runs.len() - old.len());
    print_line(&format!("{} deleted, {} left", counted(old.len(), "run"), runs.len() - old.len()))
}
