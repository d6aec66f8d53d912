//! Keeps a record in the host's cache of the latest successful build of each plugin or program. The record
//! shows whether a compiled component is older than its source files.

use std::path::{Path, PathBuf};

use glomers_protocol::watch::Stamp;
use serde::{Deserialize, Serialize};

use super::build_directory::BuildDirectory;
use super::files::{read_json, write_json};
use super::inputs::{Inputs, hash, modified};
use super::{source_of, sources};

const FILE: &str = "build.json";

#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    pub inputs: Inputs,
    /// The hash of the built WebAssembly component, or `None` if the build produced a standalone program
    /// instead of a plugin.
    pub component: Option<String>,
}

impl Record {
    pub fn read(source: &Path) -> Option<Record> {
        read_json(&BuildDirectory::path_of(source).ok()?.join(FILE))
    }

    pub fn write(&self, source: &Path) {
        let _ = BuildDirectory::path_of(source).map(|directory| write_json(&directory.join(FILE), self));
    }
}

impl Inputs {
    /// Records these inputs in the host's cache as the files that the latest build of `source` read.
    pub(super) fn record(&self, source: &Path) {
        Record { inputs: self.clone(), component: None }.write(source);
    }

    /// Returns the files that the latest successful build of `source` read. `source` must be a canonical
    /// path.
    pub fn recorded(source: &Path) -> Option<Inputs> {
        Record::read(source).map(|record| record.inputs)
    }
}

/// Whether a component is up to date, as far as can be determined without building it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// No recorded input has changed. A rebuild could still differ, for example because of other settings.
    Unchanged,
    /// The component file is not the output of the latest recorded build; for example, the user copied it
    /// from elsewhere. None of that build's inputs has changed since the component file was written.
    CopiedIn,
    /// These inputs have changed. The list is not empty.
    Stale(Vec<PathBuf>),
}

impl Freshness {
    /// Checks whether the file `component` is up to date with the plugin's source files. `source` is the
    /// canonical path of the plugin's directory.
    pub fn of(source: &Path, component: &Path) -> Freshness {
        let (time, stamp) = (modified(component), Stamp::of(component).unwrap_or_default());
        let is_newer = |file: &PathBuf| modified(file) > time;
        let (changed, otherwise): (Vec<_>, _) = match Record::read(source) {
            None => (sources::likely_sources(source).filter(is_newer).collect(), Freshness::Unchanged),
            Some(record) if record.component == hash(component) => {
                (record.inputs.edited().collect(), Freshness::Unchanged)
            }
            Some(Record { inputs, .. }) => {
                let is_later = |file: &PathBuf| Stamp::of(file).is_none_or(|it| it.changed > stamp.changed);
                let newer = inputs.files().map(Path::to_owned).filter(is_newer);
                (newer.chain(inputs.edited().filter(is_later)).collect(), Freshness::CopiedIn)
            }
        };
        if changed.is_empty() { otherwise } else { Freshness::Stale(changed) }
    }

    /// Returns the first changed input, if the component is stale.
    pub fn change(&self) -> Option<&Path> {
        if let Freshness::Stale(changed) = self { changed.first().map(PathBuf::as_path) } else { None }
    }
}

/// Returns a source file that has changed since the component was built. If the cache has no record of the
/// build, the sources are guessed from file names.
pub fn newer_source(wasm: &Path) -> Option<PathBuf> {
    let source = dunce::canonicalize(source_of(wasm).filter(|_| wasm.exists())?).ok()?;
    Freshness::of(&source, wasm).change().map(Path::to_owned)
}
