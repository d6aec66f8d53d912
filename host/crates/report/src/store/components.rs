//! Keeps the plugins and programs that stored runs have run, once for each store. A failing run holds a hard link to its
//! build, so that lasts for as long as the run. Of the others, the store keeps the newest few.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// The directory in a store.
const DIRECTORY: &str = ".components";

/// The link in the directory of a failing run, for a plugin and for a program.
pub(crate) const LINKS: [&str; 2] = ["plugin.wasm", "program.image"];

/// How many components a store keeps besides those of its failing runs.
const MAX_UNLINKED: usize = 4;

/// Stores a component under its hash, and links it into the directory of a failing run if there is one.
pub fn keep(
    store: &Path,
    hash: &str,
    wasm: &[u8],
    is_program: bool,
    failing_run: Option<&Path>,
) -> io::Result<()> {
    let directory = store.join(DIRECTORY);
    let file = directory.join(format!("{hash}.wasm"));
    if !file.is_file() {
        fs::create_dir_all(&directory)?;
        prune(store, MAX_UNLINKED - 1);
        let new = tempfile::NamedTempFile::new_in(&directory)?;
        fs::write(&new, wasm)?;
        new.persist(&file)?;
    }
    // Without hard links, the run has only the store's copy.
    failing_run
        .into_iter()
        .for_each(|folder| drop(fs::hard_link(&file, folder.join(LINKS[usize::from(is_program)]))));
    Ok(())
}

/// The files that may hold the component of the run in `folder`.
pub fn candidates(folder: &Path, hash: &str) -> impl Iterator<Item = PathBuf> + use<> {
    let shared = folder.ancestors().nth(2).map(|store| store.join(DIRECTORY).join(format!("{hash}.wasm")));
    LINKS.map(|link| folder.join(link)).into_iter().chain(shared)
}

/// Removes the components that no run links to, except the `count` newest.
pub fn prune(store: &Path, count: usize) {
    let entries = fs::read_dir(store.join(DIRECTORY)).into_iter().flatten().flatten();
    let files = entries.filter(|entry| entry.path().extension().is_some_and(|it| it == "wasm"));
    let unlinked = |entry: fs::DirEntry| {
        let metadata = entry.metadata().ok()?;
        #[cfg(unix)]
        (std::os::unix::fs::MetadataExt::nlink(&metadata) == 1).then_some(())?;
        Some((metadata.modified().ok()?, entry.path()))
    };
    let mut files = Vec::from_iter(files.filter_map(unlinked));
    files.sort();
    files.iter().rev().skip(count).for_each(|(_, file)| drop(fs::remove_file(file)));
}
