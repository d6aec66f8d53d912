//! Stores the files of each run in `store/<workload>/<time>/` (spec §14).

pub mod components;
pub mod edn;
pub mod elle;
pub mod file;
pub(crate) mod lifecycle;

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

/// The file with the run's configuration. It is written after the other data, so a run without it is
/// incomplete.
pub const TEST: &str = "test.json";
/// The file with the verdict and the checkers' results.
pub const RESULTS: &str = "results.json";
/// The file with the history of client operations, one record per line.
pub const HISTORY: &str = "history.jsonl";
/// The file with the message journal: one send, receipt or loss per line.
pub const JOURNAL: &str = "journal.jsonl";
/// The file with fault intervals and the mapping from messages to operations. It is absent from runs that
/// older versions of this tool stored.
///
/// Its format is `{"faults": […], "exchanges": {"messages": […], "operations": […]}}`.
///
/// Each fault has the fields `family` (the kind of fault), `from` and `to` (nanoseconds since the client load
/// began), `nodes` (the affected nodes), `effect` (the JSON value recorded for the fault in the history) and
/// `losses` (any disk data that was lost).
///
/// The two delta-encoded lists in `exchanges` are parallel. They map each message ID to the history index of
/// the invocation of the message's client operation.
///
/// The list `lifecycle` has a [`Change`](glomers_simulator::lifecycle::Change) for each crash, restart and
/// outcome of a swap.
pub const SPANS: &str = "spans.json";

/// The file with node events and state changes, one [`Turn`](glomers_simulator::inspection::turns::Turn) per
/// line. It exists only if the run captured node state.
pub const TURNS: &str = "turns.jsonl";

/// The file with the run's schedule: the decisions that the simulator needs to replay the run.
pub const SCHEDULE: &str = "schedule.json";

/// The folder of the nodes' logs.
pub(super) const LOGS: &str = "node-logs";

/// The `strftime` format of the name of a run's folder, which is the UTC time at which the folder was
/// created.
const FOLDER_FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";

/// Whether a run's folder still has its generated timestamp name, meaning that the user has not renamed it.
pub fn has_generated_name(folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let (time, attempt) = name.split_once('-').unwrap_or((&name, "0"));
    attempt.parse::<u32>().is_ok() && jiff::civil::DateTime::strptime(FOLDER_FORMAT, time).is_ok()
}

/// The path of a node's log, relative to the run's directory.
pub fn log_name(node: &str) -> String {
    format!("{LOGS}/{}.log", file_name(node))
}

/// Creates a directory for a run, calls `fill` to write its files, and returns its path. Removes the
/// directory if `fill` fails.
pub fn keep<E: From<io::Error>>(
    store: &Path,
    workload: &str,
    fill: impl FnOnce(&Path) -> Result<(), E>,
) -> Result<PathBuf, E> {
    let folder = create_folder(&store.join(workload))?;
    fill(&folder).inspect_err(|_| drop(fs::remove_dir_all(&folder))).map(|()| folder)
}

/// Writes a run's data files into `folder`.
///
/// These are `results.json`, `history.jsonl`, `journal.jsonl`, `spans.json`, `turns.jsonl`,
/// `node-logs/<node>.log` and the [`edn`] files. Large files are [compressed](mod@file).
pub fn write(folder: &Path, nodes: &[String], run: &Run, results: &Results) -> io::Result<()> {
    write_serialized(folder, nodes, run, &serde_json::to_string_pretty(results)?)
}

/// Writes a run's data files into `folder` like [`write()`], but takes `results` already serialized as JSON.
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
    for (node, log) in nodes.iter().chain(&run.fakes).zip(&run.logs) {
        write_file(folder, &log_name(node), |out| write!(out, "{log}"))?;
    }
    Ok(())
}

/// Detects a truncated or mismatched `file`. Fails if `found`, the number of records in that file, differs
/// from `counted`, the number that `results.json` states. `things` is the plural noun for the records in the
/// error message.
pub fn check_whole(file: &str, things: &str, counted: usize, found: usize) -> anyhow::Result<()> {
    ensure!(
        counted == found,
        "{file} has {found} {things}, but {RESULTS} counts {counted}: the file is truncated or belongs to another run"
    );
    Ok(())
}

/// Creates `store`, the directory of saved runs, and checks that it is writable. This reports a problem
/// before a long run starts, instead of when its results are saved.
pub fn prepare(store: &Path) -> io::Result<()> {
    create_ignored(store, "*")?;
    tempfile::tempfile_in(store).map(drop)
}

/// Points the links `<store>/latest`, `<store>/current` and `<store>/<workload>/latest` at the run in `folder`. Call this after
/// all of the run's files are written.
pub fn make_latest(store: &Path, workload: &str, folder: &Path) -> io::Result<()> {
    link(&store.join("latest"), folder)?;
    // Maelstrom has this link too. A user's file of that name stays.
    let _ = link(&store.join("current"), folder);
    link(&store.join(workload).join("latest"), folder)
}

/// Creates a directory named after the current time. Appends a number if that name is taken.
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

/// Points the symbolic link `link` at the folder `target`. An existing link is replaced atomically.
#[cfg(unix)]
fn link(link: &Path, target: &Path) -> io::Result<()> {
    if link.symlink_metadata().is_ok_and(|existing| !existing.is_symlink()) {
        return Err(io::Error::other(format!(
            "{} exists and is not a link; rename or remove it",
            link.display()
        )));
    }
    let folder = link.parent().expect("the link is in the store");
    // Make the link relative, so that it still works after the user moves or renames the project directory.
    let target = target.strip_prefix(dunce::canonicalize(folder)?).unwrap_or(target);
    let new = tempfile::Builder::new().make_in(folder, |path| std::os::unix::fs::symlink(target, path))?;
    Ok(new.persist(link)?)
}

/// Creates `link` as an NTFS junction to the directory `target`, replacing any existing junction
/// non-atomically. Junctions are used because symbolic links need privileges on Windows. Does nothing if the
/// file system does not support junctions.
#[cfg(windows)]
fn link(link: &Path, target: &Path) -> io::Result<()> {
    let _ = fs::remove_dir(link);
    if junction::create(target, link).is_err() {
        let _ = fs::remove_dir(link);
    }
    Ok(())
}
