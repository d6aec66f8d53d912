//! The versions of the plugin `tests/plugins/unstable`, which its source describes.

/// The plugin as the version with this letter.
pub fn version(letter: char) -> Vec<u8> {
    version_of("unstable", letter)
}

/// A test plugin whose source has the marker `NAME-version=A`, with another letter.
pub fn version_of(name: &str, letter: char) -> Vec<u8> {
    let (mut wasm, marker) = (crate::plugins::component(name), format!("{name}-version="));
    let position = memchr::memmem::find(&wasm, marker.as_bytes()).expect("the plugin has the marker");
    wasm[position + marker.len()] = letter as u8;
    wasm
}
