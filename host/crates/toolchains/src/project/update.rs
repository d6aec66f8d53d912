//! Updates a project's copy of the SDK to the version embedded in this host, and repairs the path to it.
//!
//! If the user has edited a file and the new SDK does not change that file, the edits stay. If the new SDK
//! does change it, the edited file is backed up and replaced. Each file is replaced atomically, so running
//! the update again completes an interrupted one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::checksums::{self, LIST, Version, checksum, with_checksums};
use super::go_manifest::Manifest;
use super::{LostSdk, early_sdk};
use crate::files::{File, from_here, replace_file};
use crate::language::{Language, Packaging};
use crate::program::enclosing;
use crate::program::go::node_source::SDK;
use crate::vendored_sdk::{self, SDK_DIR};
use crate::{cargo, rust};

/// The result of [`update_sdk`].
pub struct Update {
    /// The directory of the project's copy of the SDK.
    pub dir: PathBuf,
    /// Whether the update changed any file.
    pub is_changed: bool,
    /// Messages for the user about the update, one line each.
    pub notes: Vec<String>,
}

/// Updates the SDK of the project in `project`. Returns `None` if it has no copy of the SDK.
pub fn update_sdk(project: &Path, language: &Language) -> Result<Option<Update>> {
    let project = crate::canonical(project)?;
    let files = with_checksums(match language.packaging {
        Packaging::Crate => rust::sdk_files()?,
        Packaging::Directory => vendored_sdk::embedded(language.sdk_folders)?,
    });
    let repair = LostSdk::of(&project, language).map(|lost| lost.repair(language, &files)).transpose()?;
    let Some(dir) = locate(&project, language) else {
        return Ok(repair.map(|note| Update { dir: project, is_changed: true, notes: vec![note] }));
    };
    if fs::read_dir(&dir).with_context(|| format!("cannot read {}", dir.display()))?.next().is_some() {
        early_sdk::refuse(&dir)?;
    }
    let copy = SdkCopy::read(&dir, &files)?;
    let mut update = Update { dir, is_changed: repair.is_some(), notes: Vec::from_iter(repair) };
    for path in copy.texts.keys().filter(|path| files.iter().all(|file| file.path != **path)) {
        update.back_up(&copy, path)?;
        let file = update.dir.join(path);
        fs::remove_file(&file).with_context(|| format!("cannot remove {}", file.display()))?;
        update.is_changed = true;
    }
    files.iter().try_for_each(|file| update.merge(&copy, file))?;
    let is_vendored = project.ancestors().any(|above| above.join("vendor").join(SDK).is_dir());
    if update.is_changed && language.name == "go" && is_vendored {
        update
            .notes
            .push("run `go mod vendor` or `go work vendor`, because vendor/ has the old SDK".to_owned());
    }
    Ok(Some(update))
}

/// Fails with the upgrade step if the project's copy of the SDK is too old to build with.
pub(crate) fn refuse_early_sdk(project: &Path, language: &Language) -> Result<()> {
    locate(project, language).map_or(Ok(()), |dir| early_sdk::refuse(&dir))
}

/// Returns the directory of the SDK that the project builds with. Returns `None` if that SDK is part of the
/// host's own source tree, which an update must not overwrite.
fn locate(project: &Path, language: &Language) -> Option<PathBuf> {
    let is_in_checkout = |dir: &Path| dir.ancestors().take(2).any(|sdk| sdk.join("abi/contract.h").is_file());
    sdk_of(project, language).filter(|dir| !is_in_checkout(dir))
}

/// The directory in which a project's build finds the SDK.
pub(crate) fn sdk_of(project: &Path, language: &Language) -> Option<PathBuf> {
    let dir = match language.name {
        "rust" if cargo::sdk_path(project).is_some() => project.join(cargo::sdk_path(project)?),
        "rust" => {
            let uses_sdk = fs::read_to_string(project.join("Cargo.toml")).ok()?.contains("guest-sdk");
            enclosing(project, "guest-sdk/Cargo.toml")
                .filter(|root| uses_sdk || *root == project)?
                .join("guest-sdk")
        }
        "go" => {
            let root = enclosing(project, "go.mod")?;
            root.join(Manifest::read(&root.join("go.mod")).ok()?.entry("replace", SDK)?)
        }
        _ => project.join(SDK_DIR),
    };
    dunce::canonicalize(dir).ok()
}

/// A project's copy of the SDK before the update.
struct SdkCopy {
    /// The text of each file in the project's SDK directory, by relative path. Files that belong to
    /// neither its version of the SDK nor the new one are omitted.
    texts: BTreeMap<PathBuf, String>,
    /// The checksums of the version that this copy came from.
    origin: Version,
}

impl SdkCopy {
    fn read(dir: &Path, new: &[File]) -> Result<SdkCopy> {
        let origin = checksums::parse(&fs::read_to_string(dir.join(LIST)).unwrap_or_default());
        let paths: BTreeSet<_> = origin.keys().chain(new.iter().map(|file| &file.path)).collect();
        let mut texts = BTreeMap::new();
        for path in paths.into_iter().filter(|path| dir.join(path).is_file()) {
            let file = dir.join(path);
            let bytes = fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
            texts.insert(path.clone(), String::from_utf8_lossy(&bytes).into_owned());
        }
        Ok(SdkCopy { texts, origin })
    }

    fn is_edited(&self, path: &Path) -> bool {
        let differs = |text: &String| self.origin.get(path) != Some(&checksum(text));
        path != Path::new(LIST) && self.texts.get(path).is_some_and(differs)
    }

    fn has_crlf(&self) -> bool {
        2 * self.texts.values().filter(|text| text.contains("\r\n")).count() > self.texts.len()
    }
}

impl Update {
    fn merge(&mut self, copy: &SdkCopy, file: &File) -> Result<()> {
        let (path, sum) = (&file.path, checksum(&file.text));
        if copy.texts.get(path).is_some_and(|old| checksum(old) == sum) {
            return Ok(());
        }
        if copy.is_edited(path) && copy.origin.get(path) == Some(&sum) {
            self.notes.push(format!("{}: kept your edits", from_here(&self.dir.join(path))));
            return Ok(());
        }
        self.write(copy, file)
    }

    fn write(&mut self, copy: &SdkCopy, File { path, text }: &File) -> Result<()> {
        self.back_up(copy, path)?;
        let file = self.dir.join(path);
        let parent = file.parent().unwrap_or(&self.dir);
        fs::create_dir_all(parent).with_context(|| format!("cannot create {}", parent.display()))?;
        let line_end = if copy.has_crlf() { "\r\n" } else { "\n" };
        self.is_changed = true;
        replace_file(&file, text.replace("\r\n", "\n").replace('\n', line_end).as_bytes())
    }

    /// Backs up a file if the user has edited it. The backup gets an unused name ending in `.orig`, which
    /// compilers ignore.
    fn back_up(&mut self, copy: &SdkCopy, path: &Path) -> Result<()> {
        if !copy.is_edited(path) {
            return Ok(());
        }
        let file = self.dir.join(path);
        let mut backup = file.clone();
        while backup.symlink_metadata().is_ok() {
            backup.as_mut_os_string().push(".orig");
        }
        fs::copy(&file, &backup).with_context(|| format!("cannot write {}", backup.display()))?;
        self.notes.push(format!(
            "{}: your edited version is now {}; make those edits again if you still need them",
            from_here(&file),
            from_here(&backup)
        ));
        Ok(())
    }
}
