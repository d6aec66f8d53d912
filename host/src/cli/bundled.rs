//! The plugins that an installed host carries, for those who have no others yet. They come last: what lies in a project goes
//! before.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, Result};
use glomers_runtime::sandbox::{Cache, cache};

use super::terminal::note;

/// Their names.
pub(super) fn names() -> Vec<String> {
    bundled_plugins::names().map(str::to_owned).collect()
}

/// The plugin of this name as a file, if this host carries it.
pub(super) fn find(name: &str) -> Result<Option<PathBuf>> {
    let wasm = bundled_plugins::component(name).context("this executable is damaged; reinstall it")?;
    let Some(wasm) = &wasm else { return Ok(None) };
    let cache = Cache::for_user().directory().map(Path::to_owned);
    let unpacked = cache.and_then(|cache| unpack(&cache, name, wasm).ok());
    let unpacked = unpacked.map_or_else(|| unpack(&env::temp_dir(), name, wasm), Ok);
    unpacked.map(Some).with_context(|| {
        format!("cannot unpack the bundled plugin {name}; set GLOMERS_CACHE to a writable directory")
    })
}

/// The component of the plugin in `source`, if that is a bundled plugin in the checkout that this executable was built from.
/// `cargo demo` builds only a few of them, and a debug build carries none, so the others are built on first use.
pub(super) fn from_checkout(source: &Path) -> Result<Option<PathBuf>> {
    let plugins = dunce::canonicalize(Path::new(env!("CARGO_MANIFEST_DIR")).join("../plugins"));
    let (Ok(plugins), Ok(source)) = (plugins, dunce::canonicalize(source)) else { return Ok(None) };
    if source.parent() != Some(&plugins) || !source.join("Cargo.toml").is_file() {
        return Ok(None);
    }
    let name = source.file_name().unwrap_or_default().to_string_lossy();
    if let Some(carried) = find(&name)? {
        return Ok(Some(carried));
    }
    note(format_args!("building the plugin {name} for its first use"));
    Ok(Some(glomers_toolchains::draft(&source)?.wasm))
}

/// Writes a component below a directory, unless it is there.
fn unpack(place: &Path, name: &str, wasm: &[u8]) -> io::Result<PathBuf> {
    let dir = place.join(format!("plugin-{}", blake3::hash(wasm).to_hex()));
    let path = dir.join(format!("{name}.wasm"));
    cache::hold(&dir);
    if fs::read(&path).is_ok_and(|there| there == wasm) {
        return Ok(path);
    }
    fs::create_dir_all(&dir)?;
    let mut file = tempfile::NamedTempFile::new_in(&dir)?;
    file.write_all(wasm)?;
    file.persist(&path)?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_component_is_unpacked_once_and_again_if_it_is_damaged() {
        let place = tempfile::tempdir().unwrap();
        let unpack = |wasm: &[u8]| unpack(place.path(), "echo", wasm).unwrap();
        let path = unpack(b"one");
        assert!(path.ends_with("echo.wasm"));
        fs::write(&path, "on").unwrap();
        assert_eq!((unpack(b"one"), fs::read(&path).unwrap()), (path.clone(), b"one".to_vec()));
        assert_ne!(unpack(b"two"), path, "an older host has other plugins");
    }
}
