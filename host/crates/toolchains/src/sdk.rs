//! Embeds `guest-sdk/` in the executable, so that `host new` and `host build` need neither a network nor a
//! checkout. Each language has its SDK in a subdirectory, and its project template in `template` below that.
//! The Rust SDK is `guest-sdk/` itself.

use anyhow::{Context, Result};
use glomers_protocol::with_command_name;
use include_dir::{Dir, DirEntry, include_dir};

use super::files::File;

static SDK: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../../guest-sdk");

/// Returns all embedded files below `guest-sdk/<path>`, with paths relative to that directory.
pub(super) fn folder(path: &str) -> Result<Vec<File>> {
    let dir =
        SDK.get_dir(path).with_context(|| format!("guest-sdk/{path} is not embedded in this executable"))?;
    let mut files = Vec::new();
    collect(dir, path, &mut files)?;
    Ok(files)
}

/// Returns the contents of one embedded file of `guest-sdk`.
pub(super) fn text(path: &str) -> Result<String> {
    let file =
        SDK.get_file(path).with_context(|| format!("guest-sdk/{path} is not embedded in this executable"))?;
    Ok(file.contents_utf8().context("the SDK is text")?.to_owned())
}

/// Returns the files of the project template in `guest-sdk/<path>`, with each `{{name}}` replaced by `name`.
pub(super) fn template(path: &str, name: &str) -> Result<Vec<File>> {
    let mut files = folder(path)?;
    for file in &mut files {
        file.text = with_command_name(&file.text).replace("{{name}}", name);
        // The template stores its manifest as `Cargo.toml.in`. Cargo parses every `Cargo.toml` in a Git
        // dependency, and would reject the `{{name}}` placeholder.
        if file.path.ends_with("Cargo.toml.in") {
            file.path.set_extension("");
        }
    }
    Ok(files)
}

fn collect(dir: &Dir<'_>, root: &str, files: &mut Vec<File>) -> Result<()> {
    for entry in dir.entries() {
        match entry {
            DirEntry::Dir(dir) => collect(dir, root, files)?,
            DirEntry::File(file) => {
                let path = file.path().strip_prefix(root)?.to_owned();
                let text = file.contents_utf8().context("the SDK is text")?;
                files.push(File { path, text: text.to_owned() });
            }
        }
    }
    Ok(())
}
