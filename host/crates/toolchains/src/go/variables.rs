//! Generates Go files that register a plugin's top-level variables with the SDK's `WatchVariable`. The build
//! adds these files through `go build -overlay`, so they never appear among the user's sources.

use std::path::{Path, PathBuf};

use serde_json::json;

use crate::program::enclosing;
use crate::program::go::node_source::{NodeSource, SDK, SourceFile};
use crate::variables::is_cache;

/// Returns the path and text of each generated Go file for the plugin in `directory`. Returns no files if the
/// project's copy of the SDK is too old to have `WatchVariable`.
pub(super) fn files(directory: &Path) -> Vec<(PathBuf, String)> {
    let Some(module) = enclosing(directory, "go.mod") else { return Vec::new() };
    if !super::sdk_in_use(directory).is_some_and(|sdk| sdk.join("variables.go").is_file()) {
        return Vec::new();
    }
    // Skip the files of other Go modules, because those modules may be unable to import the SDK.
    let is_own =
        |file: &&SourceFile| file.path.parent().and_then(|dir| enclosing(dir, "go.mod")) == Some(module);
    let generate = |file: &SourceFile| {
        let shown = file.path.strip_prefix(directory).or(file.path.strip_prefix(module)).ok()?;
        // End the generated file's name with the source file's name. A suffix such as `_linux.go` is a build
        // constraint, and must apply to both files.
        let name = format!("zz-glomers-{}", file.path.file_name()?.to_str()?);
        Some((file.path.with_file_name(name), registration(file, shown.to_str()?)?))
    };
    NodeSource::read(directory).files.iter().filter(is_own).filter_map(generate).collect()
}

fn registration(SourceFile { text, outline, .. }: &SourceFile, file: &str) -> Option<String> {
    let calls = outline.variables.iter().filter_map(|(name, offset)| {
        let line = 1 + text[..*offset].matches('\n').count();
        (!is_cache(text, line))
            .then(|| format!("\t_glomers.WatchVariable(\"{name}\", {}, {line}, &{name})\n", json!(file)))
    });
    let (calls, package): (String, _) = (calls.collect(), &outline.package);
    let (text, ..) = encoding_rs::UTF_8.decode(text.as_bytes());
    let mut header = text.lines().take_while(|line| !line.starts_with("package "));
    let constraint = header
        .find(|line| line.starts_with("//go:build") || line.starts_with("// +build"))
        .unwrap_or_default();
    (!calls.is_empty() && !package.is_empty() && !outline.imports.iter().any(|path| path == "C")).then(|| {
        format!(
            "{constraint}\n\npackage {package}\n\nimport _glomers \"{SDK}\"\n\nfunc init() {{\n{calls}}}\n"
        )
    })
}
