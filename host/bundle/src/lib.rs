//! The data that the host embeds when it is built: its commit, and the components of the bundled plugins.
//! Only a release build has the components. A debug build runs in a checkout, and uses those in `plugins`.

use std::io;

/// The version, followed by the commit if it is known, as in `1.2.3 (0123abcd)` or `1.2.3 (0123abcd-dirty)`.
pub const LONG_VERSION: &str = env!("LONG_VERSION");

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
