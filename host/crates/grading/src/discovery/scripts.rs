//! Distinguishes the entry points among Python and JavaScript files from the modules that they import.

use std::path::{Path, PathBuf};

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_toolchains::from_here;

use super::tree::{Source, Tree};
use super::{Program, Standing, hint_of, mentions_reply};

pub(super) const EXTENSIONS: &[&str] = &["py", "js", "mjs", "cjs", "ts", "mts", "cts"];

/// The first words of statements that only declare something.
const DECLARATIONS: &str = "import from export const let var function class def type interface enum declare abstract namespace \
    async if else elif try except finally catch";

/// A script, with the indices of the scripts that it imports.
struct Script<'t> {
    source: &'t Source,
    imports: Vec<usize>,
    /// The subset of `imports` that is loaded at run time, which excludes type-only imports.
    loads: Vec<usize>,
}

fn is_script(source: &Source) -> bool {
    match source.extension() {
        "" => ["python", "node", "deno", "bun"].iter().any(|interpreter| source.is_run_by(interpreter)),
        extension => EXTENSIONS.contains(&extension),
    }
}

pub(super) fn entry_points(tree: &Tree) -> Vec<Program<'_>> {
    let sources: Vec<_> =
        tree.sources.iter().filter(|source| is_script(source) && !is_auxiliary(source, &tree.root)).collect();
    let script = |source| Script {
        source,
        imports: imports(source, import_lines(source), &sources),
        loads: imports(source, import_lines(source).filter(|line| !is_type_import(line)), &sources),
    };
    let scripts: Vec<_> = sources.iter().copied().map(script).collect();
    let importers = |at: usize| {
        scripts
            .iter()
            .zip(0..)
            .filter_map(move |(script, place)| script.imports.contains(&at).then_some(place))
    };
    let reach: Vec<_> = (0..scripts.len()).map(|at| reachable(&scripts, at)).collect();
    let mut programs = Vec::new();
    for (at, Script { source, .. }) in scripts.iter().enumerate() {
        let Some(standing) = standing(at, &scripts, &reach) else { continue };
        let reached = &reach[at];
        let is_own =
            |other: &&usize| **other == at || importers(**other).all(|importer| reached.contains(&importer));
        let own: Vec<_> = reached.iter().filter(is_own).map(|other| scripts[*other].source).collect();
        let all: Vec<_> = reached.iter().map(|other| scripts[*other].source).collect();
        if !source.mentions("subprocess") && !source.mentions("childprocess") || mentions_reply(&own) {
            let speaks_protocol = mentions_reply(&all) || all.iter().any(|source| is_node(source));
            let native = runtime(source, &all);
            programs.push(Program {
                speaks_protocol,
                standing,
                native,
                ..Program::new(source.path.clone(), own)
            });
        }
    }
    programs
}

/// Classifies the script at index `at`, or returns `None` if it is only a module. `reach` holds each script's
/// transitive imports.
fn standing(at: usize, scripts: &[Script<'_>], reach: &[Vec<usize>]) -> Option<Standing> {
    let source = scripts[at].source;
    if source.name() == "__init__.py" {
        return None;
    }
    let importers: Vec<_> =
        (0..scripts.len()).filter(|other| *other != at && reach[*other].contains(&at)).collect();
    // An import cycle that no other file imports must contain a program. Choose its likeliest member.
    if importers.iter().all(|other| reach[at].contains(other)) {
        let rank = |at: usize| {
            let source = scripts[at].source;
            let is_main = source
                .path
                .file_stem()
                .is_some_and(|stem| ["main", "__main__"].iter().any(|name| stem == *name));
            (is_main || has_main_guard(source), has_top_level_call(source))
        };
        if importers.iter().all(|other| rank(*other) <= rank(at)) {
            return Some(Standing::Node);
        }
    }
    // A solution may extend an earlier one, which is then both a module and a program.
    let is_runnable = !source.shebang().is_empty() || has_main_guard(source);
    let is_loaded = scripts.iter().any(|script| script.loads.contains(&at));
    if is_runnable && mentions_reply(&[source]) {
        return Some(Standing::Node);
    }
    let is_solution = mentions_reply(&[source]) || hint_of(&source.path).is_definite();
    let starts = has_main_guard(source) || has_top_level_call(source);
    (is_solution && starts).then_some(if is_loaded { Standing::Fallback } else { Standing::Node })
}

fn has_main_guard(source: &Source) -> bool {
    ["__main__", "require.main", "import.meta.main"].iter().any(|text| source.text.contains(text))
}

/// Whether a statement at the top level does more than declare or assign.
fn has_top_level_call(source: &Source) -> bool {
    source
        .text
        .lines()
        .filter(|line| line.starts_with(|first: char| first.is_alphabetic() || "_(".contains(first)))
        .any(|line| {
            let word = line
                .split(|letter: char| !letter.is_alphanumeric() && letter != '_')
                .next()
                .unwrap_or_default();
            let is_call = line.find(['(', '=']).is_some_and(|at| line[at..].starts_with('('));
            ["for", "while"].contains(&word)
                || is_call && !DECLARATIONS.split_whitespace().any(|known| known == word)
        })
}

fn is_type_import(line: &str) -> bool {
    line.starts_with("import type ") || line.starts_with("export type ")
}

/// Whether a script handles protocol messages itself, or imports a Maelstrom library. Merely mentioning
/// Maelstrom is not enough, because plotting scripts do too.
fn is_node(source: &Source) -> bool {
    source.mentions("initok")
        || source.mentions("inreplyto")
        || import_lines(source).any(|line| line.to_ascii_lowercase().contains("maelstrom"))
}

/// Whether a file is a test, a configuration, a declaration, or compiled from the TypeScript file beside it.
fn is_auxiliary(source: &Source, root: &Path) -> bool {
    let stem = source.path.file_stem().unwrap_or_default().to_string_lossy();
    let is_test_directory =
        |name: &std::ffi::OsStr| ["test", "tests", "__tests__"].iter().any(|known| name == *known);
    ["setup", "conftest"].contains(&&*stem)
        || [".", "test_"].iter().any(|prefix| stem.starts_with(prefix))
        || [".config", ".d", ".test", ".spec", "_test", ".min"].iter().any(|suffix| stem.ends_with(suffix))
        || source.directory().strip_prefix(root).is_ok_and(|inner| inner.iter().any(is_test_directory))
        || source.extension() == "js" && source.path.with_extension("ts").is_file()
}

fn is_python(source: &Source) -> bool {
    source.extension() == "py" || source.is_run_by("python")
}

fn import_lines(source: &Source) -> impl Iterator<Item = &str> {
    let is_import = |line: &&str| {
        ["import ", "from "].iter().any(|start| line.starts_with(start))
            || !is_python(source)
                && ["require(", "import(", " from '", " from \""].iter().any(|text| line.contains(text))
    };
    source.text.lines().map(str::trim_start).filter(is_import)
}

/// The indices in `all` of the scripts that these lines of `source` import.
fn imports<'s>(source: &Source, lines: impl Iterator<Item = &'s str>, all: &[&Source]) -> Vec<usize> {
    let modules: Vec<PathBuf> = match is_python(source) {
        true => lines.flat_map(python_modules).collect(),
        false => {
            let relative =
                lines.flat_map(|line| line.split(['\'', '"'])).filter(|text| text.starts_with('.'));
            relative.map(|text| path_clean::clean(source.directory().join(text))).collect()
        }
    };
    let is_imported = |other: &Source| {
        let is_index = other.path.file_stem().is_some_and(|stem| stem == "index" || stem == "__init__");
        let module = if is_index { other.directory().to_owned() } else { other.path.with_extension("") };
        let is_meant = |name: &PathBuf| match is_python(source) {
            true => is_python(other) && module.ends_with(name),
            false => {
                *name == module
                    || name.with_extension("") == other.path.with_extension("")
                    || *name == other.path.with_extension("")
            }
        };
        other.path != source.path && modules.iter().any(is_meant)
    };
    (0..all.len()).filter(|at| is_imported(all[*at])).collect()
}

/// The modules that a line may import, as relative paths: `from a.b import c` gives `a/b` and `a/b/c`.
fn python_modules(line: &str) -> Vec<PathBuf> {
    let path = |name: &str| name.split('.').filter(|part| !part.is_empty()).collect::<PathBuf>();
    let (package, names) = line.split_once("import ").unwrap_or_default();
    let package = path(package.trim_start_matches("from ").trim());
    let names =
        names.split(',').filter_map(|name| name.trim_start_matches([' ', '(']).split([' ', ')']).next());
    let mut modules: Vec<_> = names.map(|name| package.join(path(name))).collect();
    modules.push(package);
    modules.retain(|module| !module.as_os_str().is_empty());
    modules
}

/// The indices of the script `start` and of its transitive imports.
fn reachable(scripts: &[Script<'_>], start: usize) -> Vec<usize> {
    let (mut found, mut next) = (vec![start], 0);
    while let Some(at) = found.get(next) {
        let new: Vec<_> =
            scripts[*at].imports.iter().filter(|other| !found.contains(other)).copied().collect();
        found.extend(new);
        next += 1;
    }
    found
}

/// The runtime and the command of a script that needs Deno or Bun.
fn runtime(entry: &Source, all: &[&Source]) -> Option<(&'static str, String)> {
    let runtimes = [("Deno", "deno", "deno run --allow-all"), ("Bun", "bun", "bun run")];
    let (name, _, command) = runtimes.into_iter().find(|(name, interpreter, _)| {
        let global = format!("{name}.stdin");
        entry.is_run_by(interpreter) || all.iter().any(|source| source.text.contains(&global))
    })?;
    Some((name, format!("{command} {}", quoted_path(from_here(&entry.path)))))
}
