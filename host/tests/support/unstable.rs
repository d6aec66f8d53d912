//! The versions of the plugin `tests/plugins/unstable`, which its source describes.

use std::path::Path;
use std::sync::LazyLock;

/// The built plugin, as the version with this letter.
pub fn version(letter: char) -> Vec<u8> {
    const MARKER: &[u8] = b"unstable-version=";
    static BUILT: LazyLock<Vec<u8>> = LazyLock::new(|| {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/plugins/unstable");
        let place = tempfile::tempdir().unwrap();
        let built = glomers_toolchains::one(&source, Some(place.path()));
        std::fs::read(built.unwrap_or_else(|error| panic!("{error:#}")).wasm).unwrap()
    });
    let mut wasm = BUILT.clone();
    let position = memchr::memmem::find(&wasm, MARKER).expect("the plugin has the marker") + MARKER.len();
    wasm[position] = letter as u8;
    wasm
}
