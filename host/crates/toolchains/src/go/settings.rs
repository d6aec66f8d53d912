//! The user's Go settings that apply to a plugin: those that say where modules come from, and where Go caches
//! its work.

use std::path::PathBuf;
use std::{env, fs};

const APPLICABLE: &str = "GOAUTH GOCACHE GOINSECURE GOMODCACHE GONOPROXY GONOSUMDB GOPATH GOPRIVATE GOPROXY GOSUMDB GOTMPDIR GOVCS";

/// The applicable settings of `go env -w` that no environment variable overrides. Reading Go's file saves a
/// call of `go env`.
pub(super) fn stored() -> Vec<(String, String)> {
    let variable = |name: &str| env::var_os(name).filter(|value| !value.is_empty());
    let file = match variable("GOENV") {
        Some(file) if file == "off" => None,
        Some(file) => Some(PathBuf::from(file)),
        None => dirs::config_dir().map(|directory| directory.join("go/env")),
    };
    let text = file.and_then(|file| fs::read_to_string(file).ok()).unwrap_or_default();
    let settings = text.lines().filter_map(|line| line.split_once('='));
    settings
        .filter(|(name, _)| APPLICABLE.split(' ').any(|known| known == *name) && variable(name).is_none())
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}
