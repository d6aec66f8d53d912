//! Updates a project's copy of the SDK to this host's, and repairs the path to it. Nothing else changes.
//!
//! A file that the user has edited stays if the SDK has not changed it. Otherwise it gets a backup first. Each
//! file is replaced in one step, so another run completes an update that was interrupted.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::LostSdk;
use super::checksums::{self, LIST, Version, checksum, with_checksums};
use super::go_manifest::Manifest;
use crate::files::{File, from_here, replace_file};
use crate::language::{Language, Packaging};
use crate::program::enclosing;
use crate::program::go::node_source::SDK;
use crate::vendored_sdk::{self, SDK_DIR};
use crate::{cargo, rust};

/// The result of [`update_sdk`].
pub struct Update {
    /// The directory of the copy.
    pub dir: PathBuf,
    /// Whether the copy was out of date.
    pub is_changed: bool,
    /// One line for each thing that the user must know or do.
    pub notes: Vec<String>,
}

/// Updates the SDK of the project in `project`. Returns `None` if it has no copy of the SDK.
pub fn update_sdk(project: &Path, language: &Language) -> Result<Option<Update>> {
    let project = crate::canonical(project)?;
    let mut files = with_checksums(match language.packaging {
        Packaging::Crate => rust::sdk_files()?,
        Packaging::Directory => vendored_sdk::embedded(language.sdk_folders)?,
    });
    let repair = LostSdk::of(&project, language).map(|lost| lost.repair(language, &files)).transpose()?;
    let Some(dir) = locate(&project, language) else {
        return Ok(repair.map(|note| Update { dir: project, is_changed: true, notes: vec![note] }));
    };
    let copy = SdkCopy::read(&dir, language, &files)?;
    if !copy.is_sdk() {
        return Ok(None);
    }
    let mut update = Update { dir, is_changed: repair.is_some(), notes: Vec::from_iter(repair) };
    let is_obsolete =
        |path: &&PathBuf| files.iter().all(|file| file.path != **path) && copy.was_delivered(path);
    let obsolete: Vec<_> = copy.texts.keys().filter(is_obsolete).collect();
    // The options come first, because the other changes hide the age of the copy.
    for options in files.extract_if(.., |file| file.path.with_extension("").ends_with("options")) {
        update.set_options(&copy, options)?;
    }
    for path in obsolete {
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

/// The directory in which a project's build finds the SDK, unless that is part of the host's own sources.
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
    /// The files that have the name of a file in any version of the SDK.
    texts: BTreeMap<PathBuf, String>,
    /// All known versions.
    versions: Vec<Version>,
    /// The versions that it resembles most.
    origins: Vec<Version>,
}

impl SdkCopy {
    fn read(dir: &Path, language: &Language, new: &[File]) -> Result<SdkCopy> {
        let listed = fs::read_to_string(dir.join(LIST)).ok().map(|list| checksums::parse(&list));
        let mut versions = checksums::released(language.sdk_folders);
        versions.extend(listed.clone());
        let paths: BTreeSet<_> =
            versions.iter().flat_map(Version::keys).chain(new.iter().map(|file| &file.path)).collect();
        let mut texts = BTreeMap::new();
        for path in paths.into_iter().filter(|path| dir.join(path).is_file()) {
            let file = dir.join(path);
            let bytes = fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
            texts.insert(path.clone(), String::from_utf8_lossy(&bytes).into_owned());
        }
        let found: Version = texts.iter().map(|(path, text)| (path.clone(), checksum(text))).collect();
        let matches =
            |version: &Version| version.iter().filter(|(path, sum)| found.get(*path) == Some(sum)).count();
        let most = versions.iter().map(matches).max().unwrap_or_default();
        // The list is wrong if the files were since replaced with those of another release.
        let origins = match listed {
            Some(listed) if matches(&listed) == most => vec![listed],
            _ => versions.iter().filter(|version| matches(version) == most).cloned().collect(),
        };
        Ok(SdkCopy { texts, versions, origins })
    }

    /// The user's own package can have the SDK's name, but it does not have most of the SDK's files.
    fn is_sdk(&self) -> bool {
        let present =
            |version: &Version| version.keys().filter(|path| self.texts.contains_key(*path)).count();
        self.versions.iter().any(|version| 2 * present(version) > version.len())
    }

    fn is_edited(&self, path: &Path) -> bool {
        let is_known = |sum: String| self.versions.iter().any(|version| version.get(path) == Some(&sum));
        path != Path::new(LIST) && self.texts.get(path).is_some_and(|text| !is_known(checksum(text)))
    }

    /// Whether a file came with the SDK, and is not one that the user has added.
    fn was_delivered(&self, path: &Path) -> bool {
        !self.is_edited(path) || self.origins.iter().any(|origin| origin.contains_key(path))
    }

    /// Whether it has the parameter `with-init` of `handover`. Unlike a checksum, that survives a formatter.
    fn can_repeat_init(&self) -> bool {
        self.texts.values().any(|text| text.contains("with_init") || text.contains("withInit"))
    }

    fn has_crlf(&self) -> bool {
        2 * self.texts.values().filter(|text| text.contains("\r\n")).count() > self.texts.len()
    }
}

impl Update {
    /// Keeps the project's order of `init` and `load`. C, C++ and Zig have no options, because a plugin's source
    /// selects the order.
    fn set_options(&mut self, copy: &SdkCopy, mut options: File) -> Result<()> {
        let has_setting = |text: &String| text.contains("REPEAT_INIT") || text.contains("repeatInit");
        if !copy.can_repeat_init() {
            options.text = options.text.replace("= true", "= false").replace("= True", "= False");
            self.notes.push(format!(
                "{}: `{}` keeps this project's order, in which a hot swap loads the state in place of `init`",
                from_here(&self.dir.join(&options.path)),
                options.text.lines().find(|line| line.contains(" = ")).unwrap_or_default()
            ));
        } else if copy.texts.get(&options.path).is_some_and(has_setting) {
            return Ok(());
        }
        self.write(copy, &options)
    }

    fn merge(&mut self, copy: &SdkCopy, file: &File) -> Result<()> {
        let (path, sum) = (&file.path, checksum(&file.text));
        if copy.texts.get(path).is_some_and(|old| checksum(old) == sum) {
            return Ok(());
        }
        if copy.is_edited(path) && copy.origins.iter().all(|origin| origin.get(path) == Some(&sum)) {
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

    /// Copies an edited file to a name that is free, and that no compiler reads.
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
