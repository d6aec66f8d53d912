//! Compares the tables of unsafe code in `SECURITY.md` with the source, by counting the keyword in each file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use super::{files_below, root};

/// The directories that `SECURITY.md` covers. A user's own project elsewhere in the checkout is not checked.
const PRODUCT: [&str; 3] = ["host", "guest-sdk", "plugins"];

/// The parts of them that it leaves out.
const UNLISTED: [&str; 3] = ["host/tests", "host/benches", "guest-sdk/src/bindings"];

/// Counts the keyword `unsafe` in Rust source, outside comments and literals.
fn count_unsafe(mut source: &str) -> usize {
    let mut count = 0;
    while !source.is_empty() {
        let (token, rest) = source.split_at(token_length(source).unwrap_or(source.len()));
        count += usize::from(token == "unsafe");
        source = rest;
    }
    count
}

/// The length of the first comment, literal, word or other character, or `None` if it has no end.
fn token_length(source: &str) -> Option<usize> {
    let end_of = |closer: &str, start: usize| Some(start + source[start..].find(closer)? + closer.len());
    let word_length = source.find(|letter: char| !letter.is_alphanumeric() && letter != '_')?;
    let (word, rest) = source.split_at(word_length);
    if matches!(word, "r" | "br" | "cr") && rest.trim_start_matches('#').starts_with('"') {
        let hashes = &rest[..rest.find('"')?];
        return end_of(&format!("\"{hashes}"), word_length + hashes.len() + 1);
    }
    match source.as_bytes() {
        [b'/', b'/', ..] => end_of("\n", 2),
        [b'/', b'*', ..] => end_of("*/", 2),
        [b'"', ..] => string_length(source.as_bytes()),
        [b'\'', b'\\', ..] => end_of("'", 3),
        // Without a closing quote, this is a lifetime.
        [b'\'', ..] if source.chars().nth(2) == Some('\'') => end_of("'", 1),
        _ => Some(word_length.max(source.chars().next()?.len_utf8())),
    }
}

fn string_length(source: &[u8]) -> Option<usize> {
    let mut index = 1;
    loop {
        match source.get(index)? {
            b'"' => return Some(index + 1),
            b'\\' => index += 2,
            _ => index += 1,
        }
    }
}

/// Sums the table rows of the form `| [name](file) | count | …` by file.
fn listed_counts(page: &Path) -> BTreeMap<PathBuf, usize> {
    let mut counts = BTreeMap::new();
    for row in fs::read_to_string(page).unwrap().lines().filter(|line| line.starts_with("| [")) {
        let file = page.with_file_name(row.split(['(', ')']).nth(1).expect(row));
        let count: usize = row.split('|').nth(2).and_then(|cell| cell.trim().parse().ok()).expect(row);
        *counts.entry(file.canonicalize().unwrap_or(file)).or_default() += count;
    }
    counts
}

/// Describes each file of a repository whose count differs from that in `SECURITY.md`.
fn mismatches(root: &Path) -> Vec<String> {
    let listed = listed_counts(&root.join("host").join("SECURITY.md"));
    let mut files: BTreeSet<PathBuf> =
        PRODUCT.iter().flat_map(|directory| files_below(&root.join(directory), "rs")).collect();
    files.retain(|file| !UNLISTED.iter().any(|directory| file.starts_with(root.join(directory))));
    files.extend(listed.keys().cloned());
    let mismatch = |file: &PathBuf| {
        let found = if file.exists() { count_unsafe(&fs::read_to_string(file).unwrap()) } else { 0 };
        let listed = listed.get(file).copied().unwrap_or(0);
        let name = file.strip_prefix(root).unwrap().display();
        (found != listed).then(|| format!("{name}: {found} in the source, {listed} listed"))
    };
    files.iter().filter_map(mismatch).collect()
}

#[test]
fn the_security_page_lists_all_unsafe_code() {
    let mismatches = mismatches(&root());
    assert!(mismatches.is_empty(), "update the unsafe code in host/SECURITY.md:\n{}", mismatches.join("\n"));
}

#[test]
fn added_and_removed_unsafe_code_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().canonicalize().unwrap();
    let host = root.join("host");
    for directory in PRODUCT.iter().chain(&UNLISTED) {
        fs::create_dir_all(root.join(directory)).unwrap();
    }
    for (name, count) in [("same.rs", 2), ("more.rs", 2), ("new.rs", 1), ("safe.rs", 0), ("tests/a.rs", 1)] {
        fs::write(host.join(name), "unsafe { f() }\n".repeat(count)).unwrap();
    }
    let rows = ["same", "same", "more", "safe", "gone"].map(|name| format!("| [a]({name}.rs) | 1 | why |\n"));
    fs::write(host.join("SECURITY.md"), rows.concat()).unwrap();
    let expected = [
        "host/gone.rs: 0 in the source, 1 listed",
        "host/more.rs: 2 in the source, 1 listed",
        "host/new.rs: 1 in the source, 0 listed",
        "host/safe.rs: 0 in the source, 1 listed",
    ];
    assert_eq!(mismatches(&root), expected);
}

#[test]
fn comments_and_literals_neither_count_nor_hide_unsafe_code() {
    for safe in [
        "// an unsafe \" quote\n",
        "/* unsafe */",
        "#![forbid(unsafe_code)]",
        r#"f("http://a \" unsafe \\");"#,
        r##"f(r#"a " unsafe"#, br"\", r#type);"##,
        r#"f(['é','"', '\'', '\"']);"#,
        "fn f<'a>(text: &'a str) {}",
    ] {
        assert_eq!(count_unsafe(safe), 0, "{safe}");
        assert_eq!(count_unsafe(&format!("{safe} unsafe fn g() {{ unsafe{{}} }}")), 2, "{safe}");
    }
}
