//! Finds the executable that CMake builds from a source file.

use std::path::Path;

use glomers_campaign::trial::spec::shell::quoted;

use super::{BuildFile, Commands, EntryPoint, literal};

/// CMake settings that move or rename an executable, so that its path cannot be predicted.
const RELOCATIONS: [&str; 4] =
    ["RUNTIME_OUTPUT_DIRECTORY", "EXECUTABLE_OUTPUT_PATH", "OUTPUT_NAME", "SUFFIX"];

pub(super) fn commands(entry: &EntryPoint<'_>) -> Option<Commands> {
    let files: Vec<_> = entry.files(&["CMakeLists.txt"]).collect();
    if files.iter().any(|file| file.mentions(&RELOCATIONS)) {
        return None;
    }
    let (at, name) = files.iter().enumerate().find_map(|(at, file)| Some((at, target(file, entry.path)?)))?;
    // The build starts at the outermost `CMakeLists.txt` that includes the target's directory.
    let top = files[at + 1..].iter().fold(&files[at], |inner, outer| {
        let is_inner =
            |call: &Vec<&str>| matches!(call[..], [path] if resolves(outer, path, inner.directory));
        if calls(outer, "add_subdirectory").iter().any(is_inner) { outer } else { inner }
    });
    project(top)?;
    let executable =
        Path::new("build").join(files[at].directory.strip_prefix(top.directory).ok()?).join(name);
    let build = format!("cmake -B build && cmake --build build --target {name}");
    Some(Commands::in_directory(top.directory, &quoted(executable.to_str()?), &build))
}

/// The name of the only executable that lists `source`.
fn target<'f>(file: &'f BuildFile<'_>, source: &Path) -> Option<&'f str> {
    let mut targets = calls(file, "add_executable");
    targets.retain(|call| call.iter().skip(1).any(|path| resolves(file, path, source)));
    let [call] = &targets[..] else { return None };
    literal(if call[0] == "${PROJECT_NAME}" { project(file)? } else { call[0] })
}

fn project<'f>(file: &'f BuildFile<'_>) -> Option<&'f str> {
    calls(file, "project").first()?.first().copied()
}

/// Whether an argument in `file` refers to `path`.
fn resolves(file: &BuildFile<'_>, argument: &str, path: &Path) -> bool {
    file.directory.join(argument.trim_start_matches("${CMAKE_CURRENT_SOURCE_DIR}/")) == path
}

/// The arguments of each unconditional call of a command.
fn calls<'f>(file: &'f BuildFile<'_>, command: &str) -> Vec<Vec<&'f str>> {
    let (mut found, mut depth) = (Vec::new(), 0);
    for (before, arguments) in file.text.split(')').filter_map(|call| call.split_once('(')) {
        match &*before.split_whitespace().next_back().unwrap_or_default().to_lowercase() {
            "if" | "foreach" | "function" | "macro" => depth += 1,
            "endif" | "endforeach" | "endfunction" | "endmacro" => depth -= 1,
            name if name == command && depth == 0 => {
                found.push(arguments.split_whitespace().map(|word| word.trim_matches('"')).collect());
            }
            _ => {}
        }
    }
    found
}
