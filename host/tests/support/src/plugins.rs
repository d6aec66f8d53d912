//! The Rust plugins that tests run: the bundled ones in `plugins`, and those in `host/tests/plugins`.
//!
//! They are drafts, like the plugins of `cargo demo`, so those and their dependencies are not compiled again.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use glomers_toolchains::{Profile, build_crates, is_plugin};

use crate::{once, root, scratch};

/// Builds all plugins, and returns the directory with those of the tests. The host finds the bundled ones by itself.
pub fn plugins() -> &'static Path {
    static DIRECTORY: LazyLock<PathBuf> = LazyLock::new(|| once::per_run("plugins", build_all).into());
    &DIRECTORY
}

/// The component of a bundled plugin or a test plugin.
pub fn plugin(name: &str) -> PathBuf {
    let files =
        [plugins().to_owned(), root().join("plugins")].map(|place| place.join(format!("{name}.wasm")));
    files.into_iter().find(|file| file.is_file()).unwrap_or_else(|| panic!("there is no plugin {name}"))
}

/// The contents of [`plugin`].
pub fn component(name: &str) -> Vec<u8> {
    fs::read(plugin(name)).expect("the component is readable")
}

fn build_all() -> String {
    let (bundled, of_tests) = (root().join("plugins"), scratch().join("plugins"));
    let sources = [&bundled, &root().join("host/tests/plugins")].map(|parent| fs::read_dir(parent).unwrap());
    let sources = sources.into_iter().flatten().map(|entry| entry.unwrap().path());
    // Cargo unifies features within one call, so each set of the SDK's features needs its own.
    let mut groups: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    // The guide's nodes take long to compile, and only one test of the second tier runs them.
    for source in sources.filter(|source| is_plugin(source) && !source.ends_with("guide")) {
        groups.entry(sdk_features(&source)).or_default().push(source);
    }
    let place = |source: &Path| Some(if source.starts_with(&bundled) { &bundled } else { &of_tests }.clone());
    for group in groups.into_values() {
        build_crates(root(), group, Profile::Draft, &place).unwrap_or_else(|error| panic!("{error:#}"));
    }
    of_tests.display().to_string()
}

/// A key that is equal for crates that enable the same features of the SDK.
fn sdk_features(source: &Path) -> String {
    let manifest: toml::Table =
        toml::from_str(&fs::read_to_string(source.join("Cargo.toml")).unwrap()).unwrap();
    let setting = |key: &str| manifest["dependencies"].get("guest-sdk")?.get(key);
    format!("{:?}", ["default-features", "features"].map(setting))
}
