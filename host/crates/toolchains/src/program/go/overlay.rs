//! Assembles the [parts](super::parts) of the simulator's patch to Go's standard library, and writes the
//! patched files for `go build -overlay`. An optional part that does not apply to the user's version of Go is
//! left out, and the other parts still apply.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::parts::{self, Part};
use super::patch::Patch;
use super::port;
use crate::files::update;

/// The simulator's patch to the standard library of one Go installation.
pub(super) struct Overlay {
    library: PathBuf,
    /// The optional groups of edits that are in use, each with the standard library files that it changes.
    parts: Vec<(&'static Part, Vec<String>)>,
    /// For each part of the patch that could not be applied, a description of the lost behaviour.
    pub losses: Vec<&'static str>,
}

impl Overlay {
    pub fn new(goroot: &Path) -> Overlay {
        let parts = parts::OPTIONAL.iter().map(|part| (part, Vec::new())).collect();
        Overlay { library: goroot.join("src"), parts, losses: Vec::new() }
    }

    /// Writes the patched standard library files to `cache`, and returns the path of the JSON file for
    /// `go build -overlay`. `ported` holds additional file replacements to list in that file. Returns `None`
    /// if a mandatory edit does not apply to this version of Go.
    pub fn write(&mut self, cache: &Path, ported: &BTreeMap<PathBuf, PathBuf>) -> Result<Option<PathBuf>> {
        let Some(files) = self.assemble(ported) else { return Ok(None) };
        let mut replacements = ported.clone();
        for (file, text) in files {
            let copy = cache.join("overlay").join(&file);
            update(&copy, text.as_bytes())?;
            replacements.insert(self.library.join(file), copy);
        }
        let index = cache.join("overlay.json");
        update(&index, &serde_json::to_vec(&BTreeMap::from([("Replace", replacements)]))?)?;
        Ok(Some(index))
    }

    /// Drops each optional group of edits that changes a file for which the compiler's `messages` report an
    /// error. Returns whether any group was dropped.
    pub fn remove_rejected(&mut self, messages: &str) -> bool {
        let messages = messages.replace('\\', "/");
        let is_named = |file: &String| {
            ["src", "overlay"].iter().any(|directory| messages.contains(&format!("{directory}/{file}:")))
        };
        let known = self.losses.len();
        let rejected = self.parts.extract_if(.., |(_, files)| files.iter().any(is_named));
        self.losses.extend(rejected.map(|(part, _)| part.loss));
        self.losses.len() > known
    }

    /// Applies the patch. Returns the changed and added files by their paths in the standard library, or
    /// `None` if a required edit fails.
    fn assemble(&mut self, ported: &BTreeMap<PathBuf, PathBuf>) -> Option<BTreeMap<String, String>> {
        let mut patch = Patch::new(&self.library);
        if !ported.is_empty() {
            port::add_hooks(&mut patch)?;
        }
        // If the build uses the file that emulates Linux system calls, add that file to the patch. The edits
        // below can then change it.
        if let Some(copy) = ported.get(&self.library.join(port::FACADE_CALLS)) {
            patch.add(port::FACADE_CALLS, &fs::read_to_string(copy).ok()?);
        }
        parts::required(&mut patch)?;
        self.parts.retain_mut(|(part, files)| {
            let mut extended = patch.clone();
            if (part.apply)(&mut extended).is_none() {
                self.losses.push(part.loss);
                return false;
            }
            let changed = extended.files.iter().filter(|(file, text)| patch.files.get(*file) != Some(text));
            *files = changed.map(|(file, _)| file.clone()).collect();
            patch = extended;
            true
        });
        Some(patch.files)
    }
}
