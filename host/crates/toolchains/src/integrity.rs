//! Detects damage to the files that a compiler left in the cache. Go and Cargo trust their earlier output
//! without reading it, so a file that a power failure cut short would break every later build.

use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::compiler::is_final;
use crate::files::entries;
use crate::subprocess::Interrupted;

/// A suffix that marks a stored checksum as untrusted: the build reused existing files without checking them,
/// so the checksum may describe damaged files.
const UNVERIFIED: &str = " unverified";

/// Runs `build`, which updates the files and directories in `products`, and then stores their checksum in the
/// file `record`. If `products` no longer match the checksum from the previous call, they are deleted before
/// the build. The caller must hold a lock on all of these paths.
pub(crate) fn guard<T>(
    record: &Path,
    products: &[PathBuf],
    mut build: impl FnMut() -> Result<T>,
) -> Result<T> {
    let files = files_of(products);
    let mut is_verified = match fs::read(record) {
        Ok(recorded) => match recorded.strip_prefix(checksum(&files).as_bytes()) {
            Some(rest) => rest.is_empty(),
            None => {
                remove(products);
                true
            }
        },
        // There is no checksum, so the last build was interrupted or was made by an older release of the
        // host. Remove its `.wasm` files, but keep the intermediate files, which are probably intact.
        Err(_) => {
            files.iter().filter(|(file, _)| is_module(file)).for_each(|(file, _)| _ = fs::remove_file(file));
            files.iter().all(|(file, _)| is_module(file))
        }
    };
    let _ = fs::remove_file(record);
    let mut result = build();
    if result.as_ref().is_err_and(|error| !is_final(error)) && !is_verified {
        remove(products);
        (result, is_verified) = (build(), true);
    }
    // A killed compiler may have left an incomplete file, which must not get a checksum.
    if result.as_ref().is_err_and(|error| error.is::<Interrupted>()) {
        return result;
    }
    let _ = fs::write(record, checksum(&files_of(products)) + if is_verified { "" } else { UNVERIFIED });
    result
}

fn remove(products: &[PathBuf]) {
    for path in products {
        let _ = fs::remove_file(path).or_else(|_| fs::remove_dir_all(path));
    }
}

fn is_module(file: &Path) -> bool {
    file.extension() == Some("wasm".as_ref())
}

/// Lists the regular files among the paths in `products`, and searches the directories among them
/// recursively. The result is sorted by path. Symbolic links are not followed.
fn files_of(products: &[PathBuf]) -> Vec<(PathBuf, Metadata)> {
    let (mut pending, mut files) = (products.to_vec(), Vec::new());
    while let Some(path) = pending.pop() {
        match path.symlink_metadata() {
            Ok(metadata) if metadata.is_dir() => pending.extend(entries(&path)),
            Ok(metadata) if metadata.is_file() => files.push((path, metadata)),
            _ => {}
        }
    }
    files.sort_by(|a, b| a.0.as_os_str().cmp(b.0.as_os_str()));
    files
}

/// Hashes the path, size and modification time of each file. The contents are hashed only for `.wasm` files,
/// because the compiler's other output can total hundreds of megabytes.
fn checksum(files: &[(PathBuf, Metadata)]) -> String {
    let mut hasher = blake3::Hasher::new();
    for (file, metadata) in files {
        hasher.update(format!("{file:?} {} {:?}\n", metadata.len(), metadata.modified().ok()).as_bytes());
        if is_module(file) {
            hasher.update(&fs::read(file).unwrap_or_default());
        }
    }
    hasher.finalize().to_string()
}

#[cfg(test)]
mod tests {
    use anyhow::ensure;

    use super::*;
    use crate::files::write;

    /// Simulates an incremental build that writes only the missing output files. Returns the number of files
    /// written.
    fn build(place: &Path) -> Result<usize> {
        guard(&place.join("record"), &[place.join("target")], || {
            let files = ["target/library", "target/node.wasm"].map(|name| place.join(name));
            let missing: Vec<_> = files.iter().filter(|file| !file.exists()).collect();
            missing.iter().try_for_each(|file| write(file, b"good"))?;
            ensure!(fs::read(&files[0])? == b"good", "the library is damaged");
            Ok(missing.len())
        })
    }

    #[test]
    fn an_interrupted_build_is_not_repeated_and_its_module_is_not_trusted() {
        let place = tempfile::tempdir().unwrap();
        let (place, mut builds) = (place.path(), 0);
        write(&place.join("target/library"), b"good").unwrap();
        let result: Result<()> = guard(&place.join("record"), &[place.join("target")], || {
            builds += 1;
            write(&place.join("target/node.wasm"), b"go")?;
            Err(Interrupted(String::new()).into())
        });
        assert!(result.is_err());
        assert_eq!((builds, build(place).unwrap()), (1, 1));
    }

    #[test]
    fn intact_products_are_kept_and_damaged_ones_are_rebuilt() {
        let place = tempfile::tempdir().unwrap();
        let place = place.path();
        assert_eq!([build(place).unwrap(), build(place).unwrap()], [2, 0]);
        for (file, damage) in [("target/library", ""), ("target/node.wasm", "evil"), ("record", "")] {
            fs::write(place.join(file), damage).unwrap();
            assert_eq!([build(place).unwrap(), build(place).unwrap()], [2, 0], "{file}");
        }
    }

    #[test]
    fn the_work_of_an_interrupted_build_is_kept_until_it_causes_a_failure() {
        let place = tempfile::tempdir().unwrap();
        let place = place.path();
        write(&place.join("target/library"), b"good").unwrap();
        write(&place.join("target/node.wasm"), b"go").unwrap();
        assert_eq!(build(place).unwrap(), 1);
        fs::remove_file(place.join("record")).unwrap();
        fs::write(place.join("target/library"), "go").unwrap();
        assert_eq!(build(place).unwrap(), 2);
    }
}
