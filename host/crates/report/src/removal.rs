//! Deletes a stored run. Only the files that `host` generated are deleted, so files that a user has added to
//! the run's folder remain.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use super::recording::About;
use super::store::{self, HISTORY, JOURNAL, RESULTS, SCHEDULE, SPANS, TEST, TURNS, components, edn, elle};
use super::{page, why};

/// Deletes a run's files, and its folder if that leaves it empty. Returns whether the folder is gone.
pub fn remove_run(folder: &Path) -> io::Result<bool> {
    let about: About = serde_json::from_str(&store::file::read_json(&folder.join(TEST))?)?;
    let logs = folder.join(store::LOGS);
    if logs.symlink_metadata().is_ok_and(|logs| logs.is_dir()) {
        about.nodes.iter().try_for_each(|node| remove_file(&folder.join(store::log_name(node))))?;
        remove_if_empty(&logs)?;
    }
    let (cycles, timeline) = (folder.join(elle::DIRECTORY), folder.join(page::TIMELINE));
    if cycles.symlink_metadata().is_ok_and(|it| it.is_dir()) {
        let is_own = |name: &str| elle::is_anomaly(name) && name.ends_with(".txt");
        let entries =
            fs::read_dir(&cycles)?.flatten().filter(|it| it.file_name().to_str().is_some_and(is_own));
        entries.into_iter().try_for_each(|entry| remove_file(&entry.path()))?;
        remove_if_empty(&cycles)?;
    }
    if fs::read_link(&timeline).is_ok_and(|target| target == Path::new(page::NAME)) {
        fs::remove_file(timeline)?;
    }
    // Delete `test.json` (`TEST`) last. `remove_run` reads that file first, so the file must still exist if
    // the deletion fails partway and is retried.
    let data = [
        page::NAME,
        why::NAME,
        edn::HISTORY,
        edn::TEXT_HISTORY,
        edn::RESULTS,
        HISTORY,
        JOURNAL,
        RESULTS,
        SCHEDULE,
        SPANS,
        TURNS,
        TEST,
    ];
    for name in page::DRAWINGS.map(|(name, _)| name).into_iter().chain(components::LINKS).chain(data) {
        remove_file(&folder.join(name))?;
    }
    remove_if_empty(folder)
}

fn remove_file(path: &Path) -> io::Result<()> {
    let forms = [path.to_owned(), store::file::compressed(path)];
    forms
        .iter()
        .filter(|path| path.symlink_metadata().is_ok_and(|file| file.is_file()))
        .try_for_each(fs::remove_file)
}

fn remove_if_empty(folder: &Path) -> io::Result<bool> {
    match fs::remove_dir(folder) {
        Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => Ok(false),
        result => result.map(|()| true),
    }
}
