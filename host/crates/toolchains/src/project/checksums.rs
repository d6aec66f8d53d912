//! Checksums of the SDK's files, which distinguish a user's edits from the differences between releases.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use crate::files::File;

/// The name of the file that lists the checksums in a project's copy of the SDK.
pub(super) const LIST: &str = "checksums.txt";

/// The checksums of one version of an SDK, by path.
pub(super) type Version = BTreeMap<PathBuf, String>;

/// Hashes a file's text. Line endings are normalized first, because Git may convert them.
pub(super) fn checksum(text: &str) -> String {
    blake3::hash(text.replace("\r\n", "\n").as_bytes()).to_hex()[..12].to_owned()
}

/// The `.gitattributes` of an SDK copy. It makes Git hosts exclude the SDK from language statistics and
/// collapse its diffs.
const ATTRIBUTES: &str = "* linguist-vendored linguist-generated\n";

/// Adds the checksum list and a `.gitattributes` file to the files of an SDK.
pub(crate) fn with_checksums(mut files: Vec<File>) -> Vec<File> {
    files.push(File { path: ".gitattributes".into(), text: ATTRIBUTES.to_owned() });
    let mut text =
        "# An update of the SDK uses this list to find the files that you have edited.\n".to_owned();
    for file in &files {
        text += &format!("{} {}\n", checksum(&file.text), file.path.to_string_lossy().replace('\\', "/"));
    }
    files.push(File { path: LIST.into(), text });
    files
}

/// Parses a checksum list. Ignores paths that point outside the SDK's directory.
pub(super) fn parse(list: &str) -> Version {
    let rows = list.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(' '));
    rows.filter(|(_, path)| Path::new(path).components().all(|part| matches!(part, Component::Normal(_))))
        .map(|(checksum, path)| (path.into(), checksum.to_owned()))
        .collect()
}
