//! Manages the copy of the SDK in a project's `glomers/` directory. All languages except Rust use this
//! layout. A project without a copy is built with the SDK embedded in the host.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::files::{self, File};
use super::language::{Place, Source};
use super::project::with_checksums;
use super::sdk;

/// The name of the directory that holds a project's copy of the SDK.
pub(super) const SDK_DIR: &str = "glomers";

/// The command that tests a new project against the requests and expected replies in `conversation.txt`. It
/// runs the built component, so it works for every language.
pub(super) const CONVERSATION: &str = "host converse conversation.txt --plugin .";

/// Returns the directory of the SDK to build with. If the project has no copy of the SDK, this writes the SDK
/// embedded in the host to the project's scratch directory, and returns that copy.
pub(super) fn locate(source: &Source, folders: &[&str]) -> Result<PathBuf> {
    let own = source.dir.join(SDK_DIR);
    if own.is_dir() {
        return Ok(own);
    }
    let place = source.scratch()?.join(SDK_DIR);
    for file in embedded(folders)? {
        files::update(&place.join(file.path), file.text.as_bytes())?;
    }
    Ok(place)
}

/// Returns the embedded SDK files from these directories of `guest-sdk`, excluding the project templates.
pub(super) fn embedded(folders: &[&str]) -> Result<Vec<File>> {
    let mut found = Vec::new();
    for folder in folders {
        found.extend(sdk::folder(folder)?.into_iter().filter(|file| !file.path.starts_with("template")));
    }
    Ok(found)
}

/// Returns the files of a new project: a template and a copy of the SDK. `folders` are subdirectories of
/// `guest-sdk`, and the last one contains the template. If the enclosing workspace already has the SDK, the
/// project refers to that SDK and gets no copy.
pub(super) fn project(place: &Place, folders: &[&str]) -> Result<Vec<File>> {
    let language = folders.last().context("a template has a language")?;
    let mut files = sdk::template(&format!("{language}/template"), &place.name)?;
    for file in &mut files {
        file.text = file.text.replace("./glomers/", &format!("{}/", sdk_dir(place, language)));
    }
    files.push(File { path: ".gitignore".into(), text: "/build\n/store\n/plugins/*.wasm\n".to_owned() });
    if place.workspace.is_none() {
        let sdk = with_checksums(embedded(folders)?).into_iter();
        files.extend(sdk.map(|file| File { path: Path::new(SDK_DIR).join(file.path), ..file }));
    }
    Ok(files)
}

/// Returns the path by which the files of a new project refer to the SDK.
fn sdk_dir(place: &Place, language: &str) -> String {
    match &place.workspace {
        None => "./glomers".to_owned(),
        Some(root) if place.dir.parent() == Some(&*root.join("plugins/lang")) => {
            format!("../../../guest-sdk/{language}")
        }
        Some(root) => root.join("guest-sdk").join(language).display().to_string(),
    }
}

/// Appends a line to the `.gitignore` of a new project.
pub(super) fn ignore(files: &mut [File], line: &str) {
    for file in files.iter_mut().filter(|file| file.path == Path::new(".gitignore")) {
        file.text += line;
        file.text += "\n";
    }
}
