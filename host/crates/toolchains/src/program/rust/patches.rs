//! Patches third-party crates that compile for WebAssembly, but would not behave as they do natively. The
//! build uses patched copies in the host's cache.
//!
//! Most of these crates assume that WebAssembly has no threads, because stable Rust does not report the
//! target feature `atomics`. Setting that feature for the whole build would enable code that needs a nightly
//! compiler.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::Package;
use crate::files::update;

const CRATES_IO: &str = "registry+https://github.com/rust-lang/crates.io-index";

/// A change to one file of a crate.
struct Patch {
    package: &'static str,
    file: &'static str,
    /// The text that identifies the code to patch. The patch applies only if `file` contains this text.
    marker: &'static str,
    edit: Edit,
    /// A description of the failure that the patch prevents. The host shows it in a warning if the patch
    /// cannot be applied.
    loss: &'static str,
}

enum Edit {
    ReplaceFile(&'static str),
    ReplaceMarker(&'static str),
}

const IS_WASM: &str = r#"target_family = "wasm""#;

/// A `cfg` predicate that is always false.
const NEVER: &str = "any()";

const PATCHES: [Patch; 4] = [
    // `parking_lot_core` panics when a thread must wait. `parking_lot` and `dashmap` depend on it.
    Patch {
        package: "parking_lot_core",
        file: "src/thread_parker/wasm.rs",
        marker: "Parking not supported",
        edit: Edit::ReplaceFile(include_str!("parker.rs.txt")),
        loss: "a thread that waits for a lock may panic",
    },
    // On WebAssembly, an unpatched tokio runtime without an I/O driver sleeps until its next timer fires,
    // even if input arrives earlier.
    Patch {
        package: "tokio",
        file: "src/runtime/park.rs",
        loss: "input may not wake a runtime that waits for a timer",
        marker: IS_WASM,
        edit: Edit::ReplaceMarker(NEVER),
    },
    // On WebAssembly, the unpatched `blocking` crate (smol's thread pool) panics instead of starting a
    // thread.
    Patch {
        package: "blocking",
        file: "src/lib.rs",
        loss: "its thread pool may panic",
        marker: IS_WASM,
        edit: Edit::ReplaceMarker(NEVER),
    },
    // fastrand's seed is a hash of the monotonic clock, so nodes that start at the same virtual time would
    // draw the same numbers.
    Patch {
        package: "fastrand",
        file: "src/global_rng.rs",
        loss: "all nodes may draw the same random numbers",
        marker: "DefaultHasher::new()",
        edit: Edit::ReplaceMarker(
            "std::hash::BuildHasher::build_hasher(&std::collections::hash_map::RandomState::new())",
        ),
    },
];

/// The patched crates of one build.
#[derive(Default)]
pub(super) struct Patched {
    /// The Cargo `--config` values that replace the original crates with the patched copies.
    pub settings: Vec<String>,
    /// A warning for each crate to which the patch could not be applied.
    pub notes: Vec<String>,
}

/// Writes a patched copy of each package in `packages` that needs a patch to the directory `cache`.
pub(super) fn apply(packages: &[Package], cache: &Path) -> Result<Patched> {
    let mut patched = Patched::default();
    for patch in &PATCHES {
        let Patch { package: name, loss, .. } = *patch;
        for package in packages.iter().filter(|package| package.name == name) {
            let original = package.manifest_path.with_file_name("");
            let Some(text) = patch.edited_file(&original) else {
                patched.notes.push(format!(
                    "the simulator's patch does not fit {name} {}: {loss}; confirm a failure with --bin",
                    package.version
                ));
                continue;
            };
            if package.source.as_deref() != Some(CRATES_IO) {
                patched.notes.push(format!(
                    "{name} does not come from crates.io, so the host cannot patch it for the simulator: \
                     {loss}; confirm a failure with --bin"
                ));
                continue;
            }
            let key = format!("{name}-{}", package.version.replace(['.', '+'], "-"));
            let copy = cache.join("patches").join(&key);
            copy_except(&original, &copy, Path::new(patch.file))?;
            update(&copy.join(patch.file), text.as_bytes())?;
            let path = toml::Value::from(&*copy.to_string_lossy());
            patched.settings.extend([
                format!("patch.crates-io.{key}.path={path}"),
                format!("patch.crates-io.{key}.package='{name}'"),
            ]);
        }
    }
    Ok(patched)
}

impl Patch {
    /// Returns the patched contents of `self.file` in the crate at `directory`. Returns `None` if the file is
    /// unreadable or does not contain `self.marker`.
    fn edited_file(&self, directory: &Path) -> Option<String> {
        let text = fs::read_to_string(directory.join(self.file)).ok()?;
        text.contains(self.marker).then(|| match self.edit {
            Edit::ReplaceFile(contents) => contents.to_owned(),
            Edit::ReplaceMarker(replacement) => text.replace(self.marker, replacement),
        })
    }
}

/// Copies a directory, except for the file `excluded`. Unchanged files keep their modification times, so that
/// Cargo does not recompile them.
fn copy_except(original: &Path, copy: &Path, excluded: &Path) -> Result<()> {
    let mut pending = vec![PathBuf::new()];
    while let Some(path) = pending.pop() {
        if let Ok(entries) = fs::read_dir(original.join(&path)) {
            pending.extend(entries.flatten().map(|entry| path.join(entry.file_name())));
        } else if path != excluded {
            update(&copy.join(&path), &fs::read(original.join(&path))?)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_crate_gets_either_its_patch_or_a_note_with_the_loss() {
        for patch in &PATCHES {
            for (file, text, source, fits) in [
                (patch.file, patch.marker, Some(CRATES_IO), true),
                (patch.file, &patch.marker.to_uppercase(), Some(CRATES_IO), false),
                ("src/moved.rs", patch.marker, Some(CRATES_IO), false),
                (patch.file, patch.marker, None, false),
            ] {
                let dir = tempfile::tempdir().unwrap();
                update(&dir.path().join("crate").join(file), text.as_bytes()).unwrap();
                let package = json!({
                    "name": patch.package, "version": "9.0.0", "source": source, "targets": [],
                    "manifest_path": dir.path().join("crate/Cargo.toml"),
                });
                let packages = [serde_json::from_value(package).unwrap()];
                let Patched { settings, notes } = apply(&packages, dir.path()).unwrap();
                assert_eq!((settings.is_empty(), notes.len()), (!fits, usize::from(!fits)), "{file}: {text}");
                assert!(notes.iter().all(|note| note.contains(patch.loss)));
            }
        }
    }
}
