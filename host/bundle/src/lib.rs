//! The plugins of this repository as components, for a host that is installed somewhere without them. Only a build for release
//! has them, as `cargo install` makes it: in a checkout they lie in `plugins`, and nobody there wants to wait for them twice.

use std::io;

/// The name of each plugin, and its component, compressed with zstd.
static PLUGINS: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/plugins.rs"));

/// The names of the plugins.
pub fn names() -> impl Iterator<Item = &'static str> {
    PLUGINS.iter().map(|(name, _)| *name)
}

/// The component of a plugin, if it is bundled. Decompressing it takes about a millisecond.
pub fn component(name: &str) -> io::Result<Option<Vec<u8>>> {
    let found = PLUGINS.iter().find(|(known, _)| *known == name);
    found.map(|(_, compressed)| zstd::decode_all(*compressed)).transpose()
}
