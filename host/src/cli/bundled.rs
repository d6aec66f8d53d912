//! The bundled plugins and workloads. A release executable carries their components, and uses one only if the
//! search path has no plugin of that name. `checkout` builds them from source.

mod checkout;

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, Result};
use glomers_runtime::sandbox::{Cache, cache};
use glomers_toolchains::Profile;

pub(super) use self::checkout::{first_use, is_own_checkout, is_source};

/// The names of the plugins that this executable carries.
pub(super) fn names() -> Vec<String> {
    bundled_plugins::names().map(str::to_owned).collect()
}

/// The profile for a build of a project that a command starts by itself. The bundled plugins share the dependencies
/// that `cargo demo` has compiled.
pub(super) fn profile_of(source: &Path) -> Profile {
    if is_source(source) { Profile::Draft } else { Profile::Test }
}

/// Unpacks a plugin into the cache and returns its path, if this executable carries it.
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

/// Whether `path` is the source or the unpacked component of a bundled plugin.
pub(super) fn is_at(path: &Path) -> bool {
    is_source(path) || path.is_file() && fs::read(path).is_ok_and(|wasm| is_unpacked(path, &wasm))
}

/// Whether this file is one that [`find`] unpacks, and so overwrites after any change.
pub(super) fn is_unpacked(path: &Path, wasm: &[u8]) -> bool {
    path.parent().is_some_and(|dir| dir.ends_with(directory_name(wasm)))
}

fn directory_name(wasm: &[u8]) -> String {
    format!("plugin-{}", blake3::hash(wasm).to_hex())
}

/// Writes a component to a subdirectory that is named after its hash, unless an intact copy is there.
fn unpack(parent: &Path, name: &str, wasm: &[u8]) -> io::Result<PathBuf> {
    let dir = parent.join(directory_name(wasm));
    let path = dir.join(format!("{name}.wasm"));
    cache::hold(&dir);
    if fs::read(&path).is_ok_and(|existing| existing == wasm) {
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
        assert!(is_unpacked(&path, b"one") && !is_unpacked(&place.path().join("echo.wasm"), b"one"));
        fs::write(&path, "on").unwrap();
        assert_eq!((unpack(b"one"), fs::read(&path).unwrap()), (path.clone(), b"one".to_vec()));
        assert_ne!(unpack(b"two"), path, "an older host has other plugins");
    }
}
