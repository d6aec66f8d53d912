//! Tells the entry points among Python and JavaScript files from the modules that they import.

use std::path::{Component, Path, PathBuf};

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_toolchains::from_here;

use super::tree::{Source, Tree};
use super::{Program, mentions_reply};

pub(super) const EXTENSIONS: &[&str] = &["py", "js", "mjs", "cjs", "ts", "mts", "cts"];

/// A script, and the places of the scripts that it imports.
struct Script<'t> {
    source: &'t Source,
    imports: Vec<usize>,
}

pub(super) fn entry_points(tree: &Tree) -> Vec<Program<'_>> {
    let is_script = |source: &&Source| match source.extension() {
        "" => ["python", "node", "deno", "bun"].iter().any(|interpreter| source.is_run_by(interpreter)),
        extension => EXTENSIONS.contains(&extension),
    };
    let sources: Vec<_> =
        tree.sources.iter().filter(is_script).filter(|source| !is_auxiliary(source, &tree.root)).collect();
    let scripts: Vec<_> =
        sources.iter().map(|source| Script { source, imports: imports(source, &sources) }).collect();
    let importers = |at: usize| scripts.iter().filter(move |script| script.imports.contains(&at));
    let mut programs = Vec::new();
    for (at, Script { source, .. }) in scripts.iter().enumerate() {
        // A solution may extend an earlier one, which is then both a module and a program.
        let is_runnable = !source.shebang().is_empty()
            || source.text.contains("__main__")
            || source.text.contains("require.main");
        let is_entry = importers(at).next().is_none() || is_runnable && mentions_reply(&[source]);
        if !is_entry || source.name() == "__init__.py" {
            continue;
        }
        let reached = reachable(&scripts, at);
        let is_own = |other: &&usize| **other == at || importers(**other).count() == 1;
        let own: Vec<_> = reached.iter().filter(is_own).map(|other| scripts[*other].source).collect();
        let all: Vec<_> = reached.iter().map(|other| scripts[*other].source).collect();
        if !source.mentions("subprocess") && !source.mentions("childprocess") || mentions_reply(&own) {
            let speaks_protocol = mentions_reply(&all) || all.iter().any(|source| is_node(source));
            programs.push(Program {
                path: source.path.clone(),
                sources: own,
                speaks_protocol,
                native: runtime(source, &all),
            });
        }
    }
    programs
}

/// Whether a script handles messages itself, or imports a library for that. A plotting script may mention Maelstrom too.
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

/// The places in `all` of the scripts that `source` imports.
fn imports(source: &Source, all: &[&Source]) -> Vec<usize> {
    let modules: Vec<PathBuf> = match is_python(source) {
        true => import_lines(source).flat_map(python_modules).collect(),
        false => {
            let relative = import_lines(source)
                .flat_map(|line| line.split(['\'', '"']))
                .filter(|text| text.starts_with('.'));
            relative.map(|text| normalized(&source.directory().join(text))).collect()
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

/// A path without `.` and `..`. The file need not exist, because imports omit extensions.
fn normalized(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::new(), |mut normal, part| {
        match part {
            Component::ParentDir => _ = normal.pop(),
            part => normal.push(part),
        }
        normal
    })
}

/// A script and all that it imports, directly or not.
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
