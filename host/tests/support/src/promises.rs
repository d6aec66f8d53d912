//! What our plugins promise, `tests/promises.toml`, for whoever holds them to it.

use serde::Deserialize;

/// A plugin's promise for a workload.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Promise {
    /// The plugin.
    pub plugin: String,
    /// What is asked of it.
    pub workload: String,
    /// What it survives, as for `--nemesis`.
    pub faults: String,
    /// Flags of `host test` under which it does.
    #[serde(default)]
    pub flags: String,
}

impl Promise {
    /// All of them.
    pub fn all() -> Vec<Promise> {
        #[derive(Deserialize)]
        struct File {
            promise: Vec<Promise>,
        }
        let file: File =
            toml::from_str(include_str!("../../promises.toml")).expect("it is a list of promises");
        file.promise
    }
}
