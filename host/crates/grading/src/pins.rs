//! Reads and writes the `[challenges]` table of `host.toml`, which pins solutions to challenges.

use std::ffi::OsString;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use glomers_campaign::project_file::{Pin, ProjectFile};
use glomers_campaign::subject::plugin::is_bare_name;
use glomers_campaign::trial::spec::shell::{quoted, quoted_path};
use glomers_checker::input::text_of;
use glomers_toolchains::program::Variant;
use glomers_toolchains::{from_here, replace_file};
use toml_edit::{Array, DocumentMut, InlineTable, Value};

use super::list::{self, Challenge};
use super::solution::Solution;
use super::toml_update;

/// The prefix of a placeholder that the user must replace in a suggested command. A `>` closes it.
pub(super) const PLACEHOLDER: &str = "<TODO:";

/// A challenge and its pinned solutions. An empty list marks the challenge as not started.
pub(super) type Pinned = (&'static Challenge, Vec<Solution>);

/// Reads the pins of a `host.toml`. A part such as `3d` takes precedence over `3`.
pub(super) fn read(file: &Path) -> Result<Vec<Pinned>> {
    let directory = dunce::canonicalize(file.parent().unwrap_or(file))?;
    let mut pinned: Vec<Pinned> = Vec::new();
    for (name, pins) in ProjectFile::read(file)?.challenges {
        let place = || format!("{}, challenge {name}", from_here(file));
        let names = list::names();
        ensure!(
            names.contains(&&*name),
            "{}: there is no such challenge; use one of {}",
            place(),
            names.join(", ")
        );
        let solutions = pins.0.into_iter().map(|pin| solution(pin, &directory)).collect::<Result<Vec<_>>>();
        let solutions = solutions.with_context(place)?;
        for challenge in list::named(&name) {
            pinned.retain(|(other, _)| other.id != challenge.id);
            pinned.push((challenge, solutions.clone()));
        }
    }
    Ok(pinned)
}

fn solution(pin: Pin, directory: &Path) -> Result<Solution> {
    let Pin { program, plugin, command, build, args, env, set } = pin;
    ensure!(program.is_some() || args.is_empty() && env.is_empty(), "`args` and `env` need `program`");
    ensure!(plugin.is_some() || set.is_empty(), "`set` needs `plugin`");
    ensure!(command.is_some() || build.is_none(), "`build` needs `command`");
    if let Some(line) = command.iter().chain(&build).find(|line| line.contains(PLACEHOLDER)) {
        bail!("replace the placeholder in `{line}`");
    }
    // Keep a missing path, so that only its own challenge fails, at build time.
    let resolved = |path: &str| {
        let path = directory.join(path);
        dunce::canonicalize(&path).unwrap_or(path)
    };
    Ok(match (program, plugin, command) {
        (Some(path), None, None) => Solution::Program {
            path: {
                let Variant { source, features } = Variant::of(&directory.join(path));
                let source = dunce::canonicalize(&source).unwrap_or(source);
                Variant { source: from_here(&source).into(), features }.path()
            },
            arguments: args.into_iter().map(OsString::from).collect(),
            env: env.into_iter().collect(),
        },
        (None, Some(name), None) => {
            let is_name = is_bare_name(&name) && !directory.join(&name).exists();
            let name = if is_name { name } else { Solution::plugin_in(&resolved(&name)).to_string() };
            Solution::Plugin { name, settings: set.into_iter().collect() }
        }
        (None, None, Some(line)) => Solution::Command { line, build, directory: directory.to_owned() },
        _ => bail!("give exactly one of `program`, `plugin` and `command`"),
    })
}

/// Pins these challenges in `file`, which is in the working directory. Unchanged pins, all comments, the line
/// ends and a byte-order mark stay.
pub(super) fn write(file: &Path, pinned: &[Pinned]) -> Result<()> {
    // Validate the file first, so that a malformed one is reported with a line number and left unchanged.
    ProjectFile::read(file)?;
    let before = std::path::absolute(file).ok().and_then(|file| read(&file).ok()).unwrap_or_default();
    let is_unchanged = |(challenge, solutions): &Pinned| {
        let is_same = |old: &[Solution]| value_of_all(old).to_string() == value_of_all(solutions).to_string();
        before.iter().any(|(other, old)| other.id == challenge.id && is_same(old))
    };
    let changed: Vec<_> = pinned.iter().filter(|pin| !is_unchanged(pin)).collect();
    if changed.is_empty() {
        return Ok(());
    }
    let original = if file.exists() { fs::read(file)? } else { Vec::new() };
    let mut document: DocumentMut = text_of(&*original)?.parse()?;
    let table = document.entry("challenges").or_insert_with(toml_edit::table);
    for (challenge, solutions) in changed {
        toml_update::replace(table, challenge.id, value_of_all(solutions));
    }
    replace_file(file, &toml_update::encode_like(&original, &document.to_string()))
}

fn value_of_all(solutions: &[Solution]) -> Value {
    match solutions {
        [only] => value(only),
        several => Value::Array(several.iter().map(value).collect()),
    }
}

fn value(solution: &Solution) -> Value {
    let pairs = |pairs: &[(String, String)]| {
        Value::InlineTable(pairs.iter().map(|(key, value)| (key, value)).collect())
    };
    let words =
        |words: &[OsString]| words.iter().map(|word| word.to_string_lossy().into_owned()).collect::<Vec<_>>();
    let mut table = InlineTable::new();
    let mut add = |key: &str, value: Value| {
        let is_empty = value.as_array().is_some_and(Array::is_empty)
            || value.as_inline_table().is_some_and(InlineTable::is_empty);
        if !is_empty {
            table.insert(key, value);
        }
    };
    match solution {
        Solution::Program { path, arguments, env } if arguments.is_empty() && env.is_empty() => {
            return from_here(path).into();
        }
        Solution::Program { path, arguments, env } => {
            add("program", from_here(path).into());
            add("args", Value::Array(words(arguments).into_iter().collect()));
            add("env", pairs(env));
        }
        Solution::Plugin { name, settings } => {
            add("plugin", name.into());
            add("set", pairs(settings));
        }
        Solution::Executable { path, arguments } => {
            // A shell would look for a bare name in PATH.
            let path = from_here(path);
            let path = if path.contains('/') { quoted_path(path) } else { quoted(&format!("./{path}")) };
            let words: Vec<_> =
                [path].into_iter().chain(words(arguments).iter().map(|word| quoted(word))).collect();
            add("command", words.join(" ").into());
        }
        Solution::Command { line, build, .. } => {
            add("command", line.into());
            if let Some(build) = build {
                add("build", build.into());
            }
        }
    }
    table.into()
}
