//! Lets `parking_lot_core` park threads. On stable Rust for WebAssembly it panics instead, so the build uses a patched copy.
//! `parking_lot`, `dashmap` and tokio's feature `full` depend on it.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::Package;
use crate::files::update;

const NAME: &str = "parking_lot_core";

/// The file that is replaced, and the message of its panic.
const STUB: (&str, &str) = ("src/thread_parker/wasm.rs", "Parking not supported");

/// Copies each version among `packages` that cannot park into `cache`. Returns the Cargo settings that select the copies.
pub(super) fn patch(packages: &[Package], cache: &Path) -> Result<Vec<String>> {
    let mut settings = Vec::new();
    for package in packages.iter().filter(|package| package.name == NAME && package.source.is_some()) {
        let original = package.manifest_path.with_file_name("");
        if !fs::read_to_string(original.join(STUB.0)).is_ok_and(|text| text.contains(STUB.1)) {
            continue;
        }
        let key = format!("{NAME}-{}", package.version.replace(['.', '+'], "-"));
        let copy = cache.join("patches").join(&key);
        let mut pending = vec![PathBuf::new()];
        while let Some(path) = pending.pop() {
            if let Ok(entries) = fs::read_dir(original.join(&path)) {
                pending.extend(entries.flatten().map(|entry| path.join(entry.file_name())));
            } else if path != Path::new(STUB.0) {
                update(&copy.join(&path), &fs::read(original.join(&path))?)?;
            }
        }
        update(&copy.join(STUB.0), include_bytes!("parker.rs.txt"))?;
        let path = toml::Value::from(&*copy.to_string_lossy());
        settings.extend([
            format!("patch.crates-io.{key}.path={path}"),
            format!("patch.crates-io.{key}.package='{NAME}'"),
        ]);
    }
    Ok(settings)
}
