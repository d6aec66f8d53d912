//! Keeps the components of a shell's run beside its schedule, as `plugin-builds/HASH/NAME.wasm`. In a file, such
//! a path is relative to that file, so a run replays from any directory and after a move.

use std::path::Path;
use std::{fs, io};

use super::scenario::PluginName;
use super::spec::shell::quoted;

/// The directory of the components.
pub(crate) const DIRECTORY: &str = "plugin-builds";

/// Makes the paths in the header of `schedule` usable from the working directory.
pub(super) fn resolve(
    plugin: &mut Option<PluginName>,
    flags: &mut String,
    schedule: &Path,
) -> io::Result<()> {
    replace_paths(plugin, flags, |path, _| {
        Ok(dunce::canonicalize(schedule)?.with_file_name(path).display().to_string())
    })
}

/// Copies the components that a header names into `directory`, and makes their paths relative to it.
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

/// Calls `replace` with the path of each kept component, and with the part of it from [`DIRECTORY`] on.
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
