//! The versions of the plugin `tests/plugins/unstable`, which its source describes.

/// The plugin as the version with this letter.
pub fn version(letter: char) -> Vec<u8> {
    with_version(crate::plugins::component("unstable"), letter)
}

/// Changes the version of a build of the plugin.
pub fn with_version(mut wasm: Vec<u8>, letter: char) -> Vec<u8> {
    const MARKER: &[u8] = b"unstable-version=";
    let position = memchr::memmem::find(&wasm, MARKER).expect("the plugin has the marker") + MARKER.len();
    wasm[position] = letter as u8;
    wasm
}
