//! Guesses which files to watch when the compiler has not listed its inputs, because the build failed or is
//! still running.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::{DIRECTORY, Inputs};
use crate::files::entries;
use crate::language::scratch_of;
use crate::program::enclosing;
use crate::sources::{MANIFESTS, SOURCES, concerns_sources, directories_below, source_dirs};

impl Inputs {
    /// Adds the files in these directories that look like sources or end in one of `suffixes`, and watches
    /// for new ones.
    pub fn add_sources(&mut self, directories: &[PathBuf], suffixes: &[&str]) {
        let suffixes = [&SOURCES[..], &MANIFESTS, &[DIRECTORY], suffixes].concat();
        for directory in directories {
            self.add_scan(directory, &suffixes);
            let found = entries(directory).filter(|path| self.scans[directory].matches(path));
            Vec::from_iter(found).iter().for_each(|file| self.add(file));
        }
    }

    /// The files that a compiler's messages mention. They may be missing, or outside `directory`.
    fn mentioned(messages: &str, directory: &Path) -> Inputs {
        let parts = messages.split(['`', '"', '\'', ':', '\n']);
        let parts = parts.map(|part| part.trim_start_matches([' ', '-', '>']));
        let paths = parts.filter(|part| Path::new(part).extension().is_some());
        paths.map(|part| directory.join(part)).filter(|path| !path.is_dir()).collect()
    }

    /// Returns the files that the user may edit to fix a failed build of `source`. These are the inputs of
    /// the last successful build, the files that the compiler's `messages` mention, and the source files in
    /// nearby directories.
    pub fn after_failure(source: &Path, messages: &str) -> Inputs {
        let scratch = scratch_of(source);
        let mut inputs = Inputs::mentioned(messages, source).without(&scratch);
        inputs.merge(&Inputs::recorded(source).unwrap_or_default().refreshed());
        let parents = inputs.files().filter(|file| concerns_sources(file)).filter_map(Path::parent);
        // Do not search ancestors of the project recursively, because they can be very large.
        let (above, mut beside): (Vec<_>, Vec<_>) = BTreeSet::from_iter(parents.map(Path::to_owned))
            .into_iter()
            .partition(|directory| source.starts_with(directory));
        beside.extend(enclosing(source, "go.mod").map(Path::to_owned));
        let own = source_dirs(source);
        let directories = [above, directories_below(beside, &concerns_sources), own.clone()].concat();
        inputs.add_sources(&directories, &[]);
        // Also watch for new JSON files, and for the npm packages that the compiler's messages name. Adding
        // one of them may fix the build.
        directories.iter().for_each(|directory| inputs.add_scan(directory, &[".json"]));
        for name in messages.split('"').skip(1).step_by(2).filter(|name| !name.starts_with(['.', '/'])) {
            let package = Path::new("node_modules").join(name.split('/').next().unwrap_or(name));
            source.ancestors().for_each(|above| inputs.add_scan(&above.join(&package), &[""]));
        }
        own.iter().for_each(|directory| inputs.add_scan(directory, &[""]));
        inputs.without(&scratch)
    }
}
