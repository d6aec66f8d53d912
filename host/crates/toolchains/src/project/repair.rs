//! Repairs the path by which a plugin finds its SDK. That path is relative, and is stored in a manifest or a
//! symbolic link, so it breaks when the plugin moves.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use glomers_protocol::repository;

use super::adoption::relative;
use super::go_manifest::Manifest;
use super::sharing::{SHARED, own_copy, shared_sdk};
use super::write_directory;
use crate::files::{File, from_here, replace_file};
use crate::local_dependencies::workspace_of;
use crate::program::enclosing;
use crate::program::go::node_source::SDK;
use crate::vendored_sdk::SDK_DIR;
use crate::{Language, cargo};

/// A broken reference from a plugin to its SDK: the referenced directory does not exist.
pub(crate) struct LostSdk {
    /// The manifest or symbolic link that holds the broken path to the SDK.
    pub file: PathBuf,
    pub path: String,
}

impl LostSdk {
    pub fn of(project: &Path, language: &Language) -> Option<LostSdk> {
        let (file, path) = match language.name {
            "rust" => (project.join("Cargo.toml"), cargo::sdk_path(project)?),
            "go" => {
                let file = enclosing(project, "go.mod")?.join("go.mod");
                (file.clone(), Manifest::read(&file).ok()?.entry("replace", SDK)?)
            }
            _ => {
                let file = Some(project.join(SDK_DIR)).filter(|link| !link.is_dir())?;
                // With `core.symlinks=false`, Git checks out a symbolic link as a plain file that contains
                // the target path.
                let is_link = |text: &String| Path::new(text).parent().is_some_and(|it| it.ends_with(SHARED));
                let target = fs::read_link(&file).ok().map(|target| target.display().to_string());
                let path = target.or_else(|| fs::read_to_string(&file).ok().filter(is_link))?;
                return Some(LostSdk { file, path });
            }
        };
        (path.starts_with("../") && !file.with_file_name(&path).is_dir()).then_some(LostSdk { file, path })
    }

    /// Points the plugin's manifest or symbolic link at a copy of the SDK in an ancestor directory. If there
    /// is no such copy, creates one from the files `sdk`. Returns a message for the user.
    pub(super) fn repair(&self, language: &Language, sdk: &[File]) -> Result<String> {
        let (base, is_link) =
            (self.file.parent().context("a file lies in a directory")?, self.file.ends_with(SDK_DIR));
        if is_link {
            fs::remove_file(&self.file).with_context(|| format!("cannot remove {}", self.file.display()))?;
        }
        let repository = repository::root_of(base).unwrap_or_default();
        let above = base.ancestors().take_while(|dir| dir.starts_with(&repository));
        let mut former = above.map(|dir| dir.join(self.path.trim_start_matches("../")));
        let copy = former
            .find(|copy| copy.join(super::checksums::LIST).is_file() || copy.join("Cargo.toml").is_file());
        let copy = copy.or_else(|| shared_sdk(base, language.sdk_folders.last()?));
        let copy = copy.unwrap_or_else(|| base.join(own_copy(language)));
        if !copy.exists() {
            write_directory(&copy, sdk.to_vec())?;
        }
        if !is_link {
            let text = fs::read_to_string(&self.file)?.replace(&self.path, &relative(&copy, base));
            replace_file(&self.file, text.as_bytes())?;
        } else if copy != self.file {
            super::sharing::link(&copy, base, sdk.to_vec())?;
        }
        if let Some(root) = Some(workspace_of(base)).filter(|root| language.name == "rust" && *root != base) {
            cargo::add_member(root, relative(base, root).trim_start_matches("./"))?;
        }
        Ok(format!("{}: now leads to the SDK in {}", from_here(&self.file), from_here(&copy)))
    }
}
