//! Names the code that a command has run, for its verdict. A name alone could mean another plugin.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Mutex;

use glomers_protocol::printable;
use glomers_toolchains::from_here;

use super::bundled;
use super::terminal::{lock, note_details};

static TESTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Notes the directory or file of a plugin, a workload or a program.
pub(super) fn add(path: &Path) {
    add_command(path, "");
}

/// Notes an executable with its arguments, which may name the code that it interprets.
pub(super) fn add_command(path: &Path, arguments: &str) {
    let real = dunce::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let name = match from_here(&real) {
        _ if bundled::is_at(path) => {
            format!("{} (bundled)", real.file_stem().unwrap_or_default().display())
        }
        here if here == "." => real.display().to_string(),
        relative => Path::new(".").join(relative).display().to_string(),
    };
    lock(&TESTED).insert(name + arguments);
}

/// Notes that the command runs the component that a stored run has kept.
pub(super) fn add_recorded(name: &str) {
    lock(&TESTED).insert(format!("{name} (the build that the run recorded)"));
}

/// The line for a verdict, without its line break.
pub(super) fn line() -> String {
    format!("  tested: {}", printable(&Vec::from_iter(lock(&TESTED).clone()).join(", ")))
}

/// Prints the line to standard error, for a command whose output has no place for it.
pub(super) fn note() {
    note_details(line().trim_start());
}
