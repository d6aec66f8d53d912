//! Edits a `go.mod` or `go.work` file as text. This preserves its comments, order and line endings, and works
//! without Go installed.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

/// The text of a `go.mod` or `go.work` file.
#[derive(Default)]
pub(crate) struct Manifest(pub String);

impl Manifest {
    pub fn read(file: &Path) -> Result<Manifest> {
        fs::read_to_string(file).map(Manifest).with_context(|| format!("cannot read {}", file.display()))
    }

    /// The arguments of each directive with this keyword, including those in blocks.
    pub fn directives(&self, keyword: &str) -> Vec<Vec<String>> {
        let (mut block, mut found) = (None, Vec::new());
        for line in self.0.lines() {
            let line = line.split("//").next().unwrap_or_default().trim();
            if let Some(opened) = line.strip_suffix('(') {
                block = Some(opened.trim());
            } else if line == ")" {
                block = None;
            } else {
                let line =
                    format!("{} {line}", block.unwrap_or_default()).replace('\\', "/").replace('`', "\"");
                let words = shlex::split(&line).filter(|words| words.len() > 1 && words[0] == keyword);
                found.extend(words.map(|words| words[1..].to_vec()));
            }
        }
        found
    }

    /// The argument of a directive that occurs once, such as `module`.
    pub fn value(&self, keyword: &str) -> Option<String> {
        self.directives(keyword).pop()?.pop()
    }

    /// The last argument of the `require` or `replace` directive for a module: its version or its directory.
    pub fn entry(&self, keyword: &str, module: &str) -> Option<String> {
        self.directives(keyword).into_iter().find(|words| words[0] == module)?.pop()
    }

    /// Whether the `go` directive is missing or names an earlier release of the language.
    pub fn is_older_than(&self, version: &str) -> bool {
        let release = |version: &str| -> Vec<u32> {
            version.split(|letter: char| !letter.is_ascii_digit()).take(2).flat_map(str::parse).collect()
        };
        self.value("go").is_none_or(|own| release(&own) < release(version))
    }

    /// Raises the `go` directive to `version` if it is older or missing, and returns a description of the
    /// change.
    pub fn raise_go(&mut self, version: &str) -> Option<String> {
        if !self.is_older_than(version) {
            return None;
        }
        let Some(old) = self.value("go") else { return Some(self.add(&format!("go {version}"))) };
        let raise = |line: &str| match line.split_whitespace().next() {
            Some("go") => line.replacen(&old, version, 1),
            _ => line.to_owned(),
        };
        self.0 = self.0.split_inclusive('\n').map(raise).collect();
        Some(format!("raised `go {old}` to `go {version}`, which the SDK needs"))
    }

    /// Appends a directive after a blank line, and returns a description of the change.
    pub fn add(&mut self, directive: &str) -> String {
        append_lines(&mut self.0, &["", directive]);
        format!("added `{directive}`")
    }
}

/// Appends `lines` to `text`, using the line ending (LF or CRLF) that `text` already uses.
pub(super) fn append_lines(text: &mut String, lines: &[&str]) {
    let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    if !text.is_empty() && !text.ends_with('\n') {
        text.push_str(end);
    }
    text.extend(lines.iter().flat_map(|line| [*line, end]));
}
