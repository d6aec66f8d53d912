//! Stores the plugin builds of a shell run next to its schedule, as `plugin-builds/HASH/NAME.wasm`. The
//! schedule refers to them by paths relative to itself, so that the run can be replayed from any directory,
//! even after it is moved.

use std::path::Path;
use std::{fs, io};

use super::scenario::PluginName;
use super::spec::shell::quoted;

/// The name of the directory that holds the builds.
pub(crate) const DIRECTORY: &str = "plugin-builds";

/// Converts the relative build paths in the header of `schedule` to absolute paths.
pub(super) fn resolve(
    plugin: &mut Option<PluginName>,
    flags: &mut String,
    schedule: &Path,
) -> io::Result<()> {
    replace_paths(plugin, flags, |path, _| {
        Ok(dunce::canonicalize(schedule)?.with_file_name(path).display().to_string())
    })
}

/// Copies the builds that a schedule's header names into `directory`, and rewrites their paths relative to
/// that directory.
pub(crate) fn copy(plugin: &mut Option<PluginName>, flags: &mut String, directory: &Path) -> io::Result<()> {
    replace_paths(plugin, flags, |path, relative| {
        let target = directory.join(relative);
        if !target.exists() {
            target.parent().map_or(Ok(()), fs::create_dir_all)?;
            fs::hard_link(path, &target).or_else(|_| fs::copy(path, &target).map(drop))?;
        }
        Ok(relative.display().to_string())
    })
}

/// Replaces each build path in `plugin` and `flags` with the result of `replace`. The callback receives the
/// whole path, and the suffix of the path that starts at [`DIRECTORY`].
fn replace_paths(
    plugin: &mut Option<PluginName>,
    flags: &mut String,
    replace: impl Fn(&Path, &Path) -> io::Result<String>,
) -> io::Result<()> {
    let mut words = shlex::split(flags).unwrap_or_default();
    if !words.iter().any(|word| word == "--shell") {
        return Ok(());
    }
    for word in words.iter_mut().chain(plugin.as_mut().map(|plugin| &mut plugin.name)) {
        let path = Path::new(word.as_str());
        let relative = path.ancestors().nth(3).and_then(|base| path.strip_prefix(base).ok());
        if let Some(relative) = relative.filter(|relative| relative.starts_with(DIRECTORY)) {
            *word = replace(path, relative)?;
        }
    }
    *flags = words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
    Ok(())
}
