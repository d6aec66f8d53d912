//! `store/<workload>/<time>/`: everything about a run, on disk (spec §14).

pub mod edn;
pub mod file;

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::ensure;
use glomers_checker::history::History;
use glomers_protocol::file_name;
use glomers_protocol::repository::create_ignored;
use glomers_simulator::Run;
use glomers_simulator::results::Results;
use serde::Serialize;

use self::file::Writer;
use super::spans::SpansFile;

/// What was tested. It is written after the other data, so a run without it is incomplete.
pub const TEST: &str = "test.json";
/// The verdict.
pub const RESULTS: &str = "results.json";
/// What the clients saw, one operation a line.
pub const HISTORY: &str = "history.jsonl";
/// What was sent, one event of a message a line.
pub const JOURNAL: &str = "journal.jsonl";
/// What belongs together: `{"faults": […], "exchanges": {"messages": […], "operations": […]}}`. A fault has its
/// `family`, `from` and `to` in nanoseconds since the load began, the `nodes` it hit, the `effect` that the history tells, as
/// JSON, and `losses`: what it cost their disks, if it did. Exchanges are pairs of a message in the journal and the index of an operation's invocation, each
/// number written as the difference from the one before. Runs of older versions lack this file.
pub const SPANS: &str = "spans.json";

/// What nodes did and held, one event of a node a line; see [`Turn`](glomers_simulator::inspection::turns::Turn). Only runs that
/// somebody has looked into have it.
pub const TURNS: &str = "turns.jsonl";

/// The run's decisions, for replay.
pub const SCHEDULE: &str = "schedule.json";

/// The folder of the nodes' logs.
pub(super) const LOGS: &str = "node-logs";

/// A run's folder is named after the time of the run.
const FOLDER_FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";

/// Whether a run's folder still has the name that the host gave it.
pub fn has_generated_name(folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let (time, attempt) = name.split_once('-').unwrap_or((&name, "0"));
    attempt.parse::<u32>().is_ok() && jiff::civil::DateTime::strptime(FOLDER_FORMAT, time).is_ok()
}

/// Where a node's log is in the folder of a run.
pub fn log_name(node: &str) -> String {
    format!("{LOGS}/{}.log", file_name(node))
}

/// Makes a folder for a run, has it filled, and returns it. If that fails, there is no folder.
pub fn keep<E: From<io::Error>>(
    store: &Path,
    workload: &str,
    fill: impl FnOnce(&Path) -> Result<(), E>,
) -> Result<PathBuf, E> {
    let folder = create_folder(&store.join(workload))?;
    fill(&folder).inspect_err(|_| drop(fs::remove_dir_all(&folder))).map(|()| folder)
}

/// Writes what happened in a run into its folder.
///
/// `results.json`, `history.jsonl` (one operation a line), `journal.jsonl` (one event of a message a line),
/// `spans.json`, `turns.jsonl`, `node-logs/<node>.log`; long ones [compressed](mod@file). Also the [`edn`] files.
pub fn write(folder: &Path, nodes: &[String], run: &Run, results: &Results) -> io::Result<()> {
    write_serialized(folder, nodes, run, &serde_json::to_string_pretty(results)?)
}

/// Like [`write()`], given the results as JSON.
#[doc(hidden)]
pub fn write_serialized(folder: &Path, nodes: &[String], run: &Run, results: &str) -> io::Result<()> {
    let results = format!("{results}\n");
    fs::write(folder.join(RESULTS), &results)?;
    edn::write_results(folder, &results)?;
    let (history, journal) = rayon::join(
        || {
            write_file(folder, HISTORY, |out| write_history(&run.history, out))?;
            edn::write_short_history(folder, &run.history)
        },
        || {
            write_file(folder, JOURNAL, |out| run.journal.write(out))?;
            write_file(folder, SPANS, |out| write_line(out, &SpansFile::from(run)))
        },
    );
    history.and(journal)?;
    if !run.turns.is_empty() {
        write_file(folder, TURNS, |out| run.turns.iter().try_for_each(|turn| write_line(out, turn)))?;
    }
    fs::create_dir(folder.join(LOGS))?;
    for (node, log) in nodes.iter().zip(&run.logs) {
        write_file(folder, &log_name(node), |out| write!(out, "{log}"))?;
    }
    Ok(())
}

/// Fails if a file holds more or less of some things than `results.json` counts.
pub fn check_whole(file: &str, things: &str, counted: usize, found: usize) -> anyhow::Result<()> {
    ensure!(
        counted == found,
        "{file} has {found} {things}, but {RESULTS} counts {counted}: the file is truncated or belongs to another run"
    );
    Ok(())
}

/// Makes sure that runs can be kept in a store, before one takes long.
pub fn prepare(store: &Path) -> io::Result<()> {
    create_ignored(store, "*")?;
    tempfile::tempfile_in(store).map(drop)
}

/// Points `latest` at the folder of a run whose files are all there, in the store and in the workload's folder.
pub fn make_latest(store: &Path, workload: &str, folder: &Path) -> io::Result<()> {
    link(&store.join("latest"), folder)?;
    link(&store.join(workload).join("latest"), folder)
}

/// A folder named for this moment, which nobody else has.
fn create_folder(parent: &Path) -> io::Result<PathBuf> {
    parent.parent().map_or(Ok(()), |store| create_ignored(store, "*"))?;
    fs::create_dir_all(parent)?;
    let now = jiff::Timestamp::now().strftime(FOLDER_FORMAT).to_string();
    let mut name = now.clone();
    for attempt in 1.. {
        match fs::create_dir(parent.join(&name)) {
            Ok(()) => break,
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => name = format!("{now}-{attempt}"),
            Err(error) => return Err(error),
        }
    }
    dunce::canonicalize(parent.join(name))
}

fn write_file(
    folder: &Path,
    name: &str,
    write: impl FnOnce(&mut Writer) -> io::Result<()>,
) -> io::Result<()> {
    let mut out = Writer::create(folder, name);
    write(&mut out)?;
    out.finish()
}

fn write_history(history: &History, out: &mut impl Write) -> io::Result<()> {
    let mut line = Vec::new();
    history.each().try_for_each(|op| {
        line.clear();
        op.write(&mut line);
        line.push(b'\n');
        out.write_all(&line)
    })
}

fn write_line(out: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *out, value)?;
    out.write_all(b"\n")
}

/// Points a symbolic link at a folder, replacing the old one in one step.
#[cfg(unix)]
fn link(link: &Path, target: &Path) -> io::Result<()> {
    if link.symlink_metadata().is_ok_and(|existing| !existing.is_symlink()) {
        return Err(io::Error::other(format!(
            "{} exists and is not a link; rename or remove it",
            link.display()
        )));
    }
    let folder = link.parent().expect("the link is in the store");
    // A relative link still works after the project is renamed.
    let target = target.strip_prefix(dunce::canonicalize(folder)?).unwrap_or(target);
    let new = tempfile::Builder::new().make_in(folder, |path| std::os::unix::fs::symlink(target, path))?;
    Ok(new.persist(link)?)
}

/// The same with a junction, which needs no special rights, in two steps. Where the file system has none there is no `latest`.
#[cfg(windows)]
fn link(link: &Path, target: &Path) -> io::Result<()> {
    let _ = fs::remove_dir(link);
    if junction::create(target, link).is_err() {
        let _ = fs::remove_dir(link);
    }
    Ok(())
}
