//! Reads hand-written TOML files, with line numbers in error messages.

use std::path::Path;

use anyhow::{Context, Result, anyhow};
use glomers_checker::input::read_text;
use serde::de::DeserializeOwned;

/// Reads and deserializes a TOML file. If the content is invalid, the error gives the line number.
pub fn read<T: DeserializeOwned>(file: &Path) -> Result<T> {
    let text = read_text(file).with_context(|| format!("cannot read {}", file.display()))?;
    toml::from_str(&text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        let line = 1 + before.matches('\n').count();
        anyhow!("{}, line {line}: {}", file.display(), error.message())
    })
}
