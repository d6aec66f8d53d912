//! The versions of its inputs that a build read. Comparing times with the component's would miss a save during the build, and an
//! older file that has replaced a newer one.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::Inputs;

/// The inputs of a build, as it found them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InputState {
    inputs: Inputs,
    /// A file that was saved during the build has no version.
    versions: BTreeMap<PathBuf, Version>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Version {
    modified: SystemTime,
    hash: Option<String>,
}

impl Version {
    fn is_at(&self, file: &Path) -> bool {
        modified(file)
            .is_some_and(|now| now == self.modified || now < self.modified && hash(file) == self.hash)
    }
}

impl InputState {
    /// The state after a build that started at `began`.
    pub(crate) fn after_build(inputs: Inputs, began: SystemTime) -> InputState {
        let version = |file: &Path| {
            let (hash, modified) = (hash(file), modified(file)?);
            (!is_saved_since(file, began)).then(|| (file.to_owned(), Version { modified, hash }))
        };
        InputState { versions: inputs.files().filter_map(version).collect(), inputs }
    }

    /// The paths of the inputs.
    pub fn inputs(&self) -> &Inputs {
        &self.inputs
    }

    /// An input that has been modified, deleted or added since the build read it.
    pub fn changed(&self) -> Option<PathBuf> {
        let is_changed = |file: &&Path| self.versions.get(*file).is_none_or(|version| !version.is_at(file));
        self.inputs.files().find(is_changed).map(Path::to_owned).or_else(|| self.inputs.added())
    }
}

/// Whether a file was saved after a build started at `began`. Cargo writes its lock file itself.
pub fn is_saved_since(file: &Path, began: SystemTime) -> bool {
    !file.ends_with("Cargo.lock")
        && modified(file).is_some_and(|time| (began..SystemTime::now()).contains(&time))
}

pub(crate) fn modified(file: &Path) -> Option<SystemTime> {
    file.metadata().and_then(|file| file.modified()).ok()
}

fn hash(file: &Path) -> Option<String> {
    // A compiler's message can name a device or a pipe.
    let contents = file.is_file().then(|| fs::read(file).ok())??;
    Some(blake3::hash(&contents).to_string())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_change_is_found_whatever_its_time() {
        let place = tempfile::tempdir().unwrap();
        let file = dunce::canonicalize(place.path()).unwrap().join("plugin.js");
        let at = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        let save = |text: &str, time| {
            fs::write(&file, text).unwrap();
            fs::File::options().write(true).open(&file).unwrap().set_modified(time).unwrap();
        };
        let build = |began| {
            let mut inputs = Inputs::default();
            inputs.add(&file);
            InputState::after_build(inputs, began)
        };
        save("one", at(100));
        assert_eq!(build(at(99)).changed(), Some(file.clone()), "it was saved during the build");
        let state = build(at(101));
        for (text, time, is_changed) in
            [("one", 100, false), ("one", 50, false), ("two", 50, true), ("one", 102, true)]
        {
            save(text, at(time));
            assert_eq!(state.changed().is_some(), is_changed, "{text} at {time}");
        }
        save("one", SystemTime::now() + Duration::from_secs(3600));
        let state = build(at(101));
        assert_eq!(state.changed(), None, "a time in the future must not start one build after another");
        fs::remove_file(&file).unwrap();
        assert_eq!(state.changed(), Some(file));
    }
}
