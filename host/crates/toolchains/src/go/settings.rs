//! Reads the user's Go settings that apply to a plugin build. These are the settings that control where Go
//! downloads modules from, where it keeps its caches, and which build tags it sets.

use std::path::PathBuf;
use std::{env, fs};

const APPLICABLE: &str = "GOAUTH GOCACHE GOINSECURE GOMODCACHE GONOPROXY GONOSUMDB GOPATH GOPRIVATE GOPROXY GOSUMDB GOTMPDIR GOVCS";

/// Returns the settings in `APPLICABLE` that the user has stored with `go env -w`, except those that an
/// environment variable overrides. It reads Go's settings file directly, to avoid running `go env`.
pub(super) fn stored() -> Vec<(String, String)> {
    stored_among(APPLICABLE)
}

/// The user's `GOFLAGS`. Only its build tags apply to a plugin.
pub(super) fn flags() -> String {
    stored_among("GOFLAGS").pop().map_or_else(|| env::var("GOFLAGS").unwrap_or_default(), |(_, flags)| flags)
}

fn stored_among(names: &str) -> Vec<(String, String)> {
    let variable = |name: &str| env::var_os(name).filter(|value| !value.is_empty());
    let file = match variable("GOENV") {
        Some(file) if file == "off" => None,
        Some(file) => Some(PathBuf::from(file)),
        None => dirs::config_dir().map(|directory| directory.join("go/env")),
    };
    let text = file.and_then(|file| fs::read_to_string(file).ok()).unwrap_or_default();
    let settings = text.lines().filter_map(|line| line.split_once('='));
    settings
        .filter(|(name, _)| names.split(' ').any(|known| known == *name) && variable(name).is_none())
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}
