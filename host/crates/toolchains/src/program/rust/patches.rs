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
    /// The file's path in each version of the crate.
    files: &'static [&'static str],
    /// The text that identifies the code to patch. The patch applies only if the file contains this text.
    marker: &'static str,
    edit: Edit,
    /// A description of the failure that the patch prevents. The host refuses the program with it if the patch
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
        files: &["src/thread_parker/wasm.rs"],
        marker: "Parking not supported",
        edit: Edit::ReplaceFile(include_str!("parker.rs.txt")),
        loss: "a thread that waits for a lock may panic",
    },
    // On WebAssembly, an unpatched tokio runtime without an I/O driver sleeps until its next timer fires,
    // even if input arrives earlier.
    Patch {
        package: "tokio",
        files: &["src/runtime/park.rs"],
        loss: "input may not wake a runtime that waits for a timer",
        marker: IS_WASM,
        edit: Edit::ReplaceMarker(NEVER),
    },
    // On WebAssembly, the unpatched `blocking` crate (smol's thread pool) panics instead of starting a
    // thread.
    Patch {
        package: "blocking",
        files: &["src/lib.rs"],
        loss: "its thread pool may panic",
        marker: IS_WASM,
        edit: Edit::ReplaceMarker(NEVER),
    },
    // fastrand's seed is a hash of the monotonic clock, so nodes that start at the same virtual time would
    // draw the same numbers.
    Patch {
        package: "fastrand",
        files: &["src/global_rng.rs", "src/lib.rs"],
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
    /// The name of each crate to which its patch could not be applied, and the consequence.
    pub misfits: Vec<(&'static str, String)>,
}

impl Patched {
    /// Why `wasm` cannot be simulated, if it has a function of a crate that lacks its patch.
    pub fn obstacle_in(&self, wasm: &[u8]) -> Option<&String> {
        // A symbol has each name after its length, or else before `::`.
        let is_linked = |name: &str| {
            [format!("{}{name}", name.len()), format!("{name}::")]
                .iter()
                .any(|it| memchr::memmem::find(wasm, it.as_bytes()).is_some())
        };
        self.misfits.iter().find(|(name, _)| is_linked(name)).map(|(_, cause)| cause)
    }
}

/// Writes a patched copy of each package in `packages` that needs a patch to the directory `cache`.
pub(super) fn apply(packages: &[Package], cache: &Path) -> Result<Patched> {
    let mut patched = Patched::default();
    for patch in &PATCHES {
        let Patch { package: name, loss, .. } = *patch;
        for package in packages.iter().filter(|package| package.name == name) {
            let original = package.manifest_path.with_file_name("");
            let is_published = package.source.as_deref() == Some(CRATES_IO);
            let Some((file, text)) = patch.edited_file(&original).filter(|_| is_published) else {
                let origin = if is_published { "" } else { ", which is not from crates.io" };
                let cause =
                    format!("the simulator's patch does not fit {name} {}{origin}: {loss}", package.version);
                patched.misfits.push((name, cause));
                continue;
            };
            let key = format!("{name}-{}", package.version.replace(['.', '+'], "-"));
            let copy = cache.join("patches").join(&key);
            copy_except(&original, &copy, Path::new(file))?;
            update(&copy.join(file), text.as_bytes())?;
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
    /// Returns the first of `self.files` in the crate at `directory` that contains `self.marker`, with its
    /// patched contents.
    fn edited_file(&self, directory: &Path) -> Option<(&'static str, String)> {
        self.files.iter().find_map(|file| {
            let text = fs::read_to_string(directory.join(file)).ok()?;
            text.contains(self.marker).then(|| match self.edit {
                Edit::ReplaceFile(contents) => (*file, contents.to_owned()),
                Edit::ReplaceMarker(replacement) => (*file, text.replace(self.marker, replacement)),
            })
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
    fn a_crate_gets_either_its_patch_or_refuses_the_programs_that_link_it() {
        for patch in &PATCHES {
            for (file, text, source, fits) in [
                (patch.files[0], patch.marker, Some(CRATES_IO), true),
                (patch.files[0], &patch.marker.to_uppercase(), Some(CRATES_IO), false),
                ("src/moved.rs", patch.marker, Some(CRATES_IO), false),
                (patch.files[0], patch.marker, None, false),
            ] {
                let dir = tempfile::tempdir().unwrap();
                update(&dir.path().join("crate").join(file), text.as_bytes()).unwrap();
                let package = json!({
                    "name": patch.package, "version": "9.0.0", "source": source, "targets": [],
                    "manifest_path": dir.path().join("crate/Cargo.toml"),
                });
                let packages = [serde_json::from_value(package).unwrap()];
                let patched = apply(&packages, dir.path()).unwrap();
                let symbol = format!("_ZN{}{}3new", patch.package.len(), patch.package);
                let is_refused =
                    patched.obstacle_in(symbol.as_bytes()).is_some_and(|it| it.contains(patch.loss));
                assert_eq!((patched.settings.is_empty(), is_refused), (!fits, !fits), "{file}: {text}");
                assert_eq!(patched.obstacle_in(b"_ZN4node4main"), None);
            }
        }
    }
}
