//! The language that `host new` uses without `--lang`. It avoids a language that is not installed.

use std::path::Path;

use glomers_grading::lessons::starter::Surroundings;
use glomers_toolchains::{Language, has_program};

/// The languages whose ordinary programs can be simulated, each with the command that shows it is installed.
/// Python is last, because most systems have it regardless of their user.
pub(super) const PROGRAM_LANGUAGES: [(&str, &str); 4] =
    [("go", "go"), ("rust", "rustc"), ("js", "node"), ("python", "python3")];

pub(super) fn for_plugin(path: &Path) -> &'static str {
    if is_installed("rust") {
        return "rust";
    }
    Surroundings::of(path).language().or_else(any_installed).unwrap_or("rust")
}

pub(super) fn for_starter(path: &Path) -> &'static str {
    let installed = || if is_installed("go") { None } else { any_installed() };
    Surroundings::of(path).language().or_else(installed).unwrap_or("go")
}

pub(super) fn for_workload() -> &'static str {
    ["rust", "python"].into_iter().find(|name| is_installed(name)).unwrap_or("rust")
}

fn is_installed(language: &str) -> bool {
    PROGRAM_LANGUAGES.iter().any(|(name, command)| *name == language && has_program(command))
}

/// Picks an installed language, preferring one that needs no `host toolchains --install`.
fn any_installed() -> Option<&'static str> {
    let installed: Vec<_> =
        PROGRAM_LANGUAGES.iter().map(|(name, _)| *name).filter(|name| is_installed(name)).collect();
    let has_tools = |name: &&&str| {
        Language::named(name).is_some_and(|language| language.tools.iter().all(|tool| tool.find().is_some()))
    };
    installed.iter().find(has_tools).or(installed.first()).copied()
}
