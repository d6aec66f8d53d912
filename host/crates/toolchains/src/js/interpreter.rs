//! Builds a JavaScript plugin quickly: evaluates its bundle in a cached QuickJS interpreter, which
//! componentize-qjs builds only once, and takes a memory snapshot. At run time, QuickJS can evaluate scripts
//! but not ES modules, so the bundle is rewritten as a function with the same line numbers.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result};
use glomers_runtime::guest::Cache;

use super::{COMPONENTIZE, JS, engine, split_exports};
use crate::compiler::{TOP_LEVEL_LIMIT, run_top_level};
use crate::component::WHOLE_WORLD;
use crate::files;
use crate::snapshot::{self, Outcome};
use crate::tool::Found;

const LOADER: &str = include_str!("loader.js");

const FLAGS: [&str; 4] =
    ["--wit=loader.wit", "--world=loader", "--js=loader.js", "--output=interpreter.wasm"];

/// Returns a warning if `tool` is not the pinned version of componentize-qjs. Fast builds reuse a cached
/// interpreter whose exports are assigned at run time, and only the pinned version is known to allow that.
pub(super) fn loss(tool: &Found) -> Option<&'static str> {
    (tool.version != COMPONENTIZE.version)
        .then_some("every edit needs a full build, which compiles QuickJS again")
}

/// Runs the top-level code of `bundle` in the cached QuickJS interpreter, and takes a snapshot. Returns
/// `None` if the bundle needs a full build with componentize-qjs instead.
pub(super) fn load(tool: &Found, contract: &str, bundle: &str) -> Result<Option<Outcome>> {
    let Some(script) = Script::of(bundle).filter(|_| loss(tool).is_none()) else {
        return Ok(None);
    };
    let cache = Cache::for_user();
    let interpreter = interpreter(tool, &cache, contract, &script.imports)
        .context("cannot build the JavaScript interpreter")?;
    snapshot::load_text(&cache, &interpreter, &script.text, TOP_LEVEL_LIMIT).map(Some)
}

/// Returns a WebAssembly component that contains QuickJS and `loader.js`, and builds it if it is not cached.
/// `imports` names the host interfaces that `loader.js` makes available to the plugin.
fn interpreter(tool: &Found, cache: &Cache, contract: &str, imports: &BTreeSet<&str>) -> Result<Vec<u8>> {
    let contract =
        format!("{contract}\nworld loader {{ include {WHOLE_WORLD}; {} }}\n", snapshot::TEXT_EXPORTS);
    let mut loader = LOADER.to_owned();
    for (index, name) in imports.iter().enumerate() {
        loader += &format!("import import{index} from {name};\nimports[{name}] = import{index};\n");
    }
    let key = JS.cache_key([&tool.version, engine::REVISION, &contract, &loader].map(str::as_bytes));
    cache.component_once(&key, || {
        let work = tempfile::tempdir().context("cannot create a temporary directory")?;
        files::write(&work.path().join("loader.wit"), contract.as_bytes())?;
        files::write(&work.path().join("loader.js"), loader.as_bytes())?;
        let mut command = tool.command();
        command.arg(engine::flag(tool, work.path())?);
        run_top_level(command.args(FLAGS).current_dir(&work), "the loader", TOP_LEVEL_LIMIT, str::to_owned)?;
        fs::read(work.path().join("interpreter.wasm")).context("componentize-qjs wrote no component")
    })
}

/// A JavaScript bundle rewritten as a function expression, which takes the bundle's imports and returns its
/// exports.
struct Script<'a> {
    text: String,
    /// The names of the imported interfaces, in quotes.
    imports: BTreeSet<&'a str>,
}

impl Script<'_> {
    /// Wraps the ES module `bundle` in a function that takes an `__imports` object. Each default import of a
    /// host interface becomes a lookup in that object. Any other `import` statement is left unchanged, and
    /// causes a syntax error when the script is evaluated.
    fn of(bundle: &str) -> Option<Script<'_>> {
        let (body, exports, rest) = split_exports(bundle)?;
        let (mut text, mut imports) =
            (r#"(function (__imports) { "use strict"; "#.to_owned(), BTreeSet::new());
        for line in body.split('\n') {
            match default_import(line) {
                Some((variable, name)) => {
                    imports.insert(name);
                    text += &format!("var {variable} = __imports[{name}];");
                }
                None => text += line,
            }
            text.push('\n');
        }
        let property = |export: &str| match export.split_once(" as ") {
            Some((local, name)) => {
                let (variable, exported) = (local.trim_start(), name.trim_end());
                let (before, after) = (&local[..local.len() - variable.len()], &name[exported.len()..]);
                format!("{before}{exported}: {variable}{after}")
            }
            None => export.to_owned(),
        };
        let properties: Vec<_> = exports.split(',').map(property).collect();
        text += &format!("var __exports = {{{}}}{rest}\nreturn __exports; }})", properties.join(","));
        Some(Script { text, imports })
    }
}

/// Returns the variable name and the quoted interface name from a line such as
/// `import host from "glomers:node/host@0.1.1";`.
fn default_import(line: &str) -> Option<(&str, &str)> {
    let (variable, name) = line.strip_prefix("import ")?.strip_suffix(';')?.split_once(" from ")?;
    let is_variable = variable.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
    let interface = name.strip_prefix("\"glomers:node/")?.strip_suffix('"')?;
    let is_interface = interface.chars().all(|it| it.is_ascii_alphanumeric() || "@.-".contains(it));
    (is_variable && is_interface).then_some((variable, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_keeps_the_lines_of_its_bundle() {
        let bundle = "var a;\nimport host2 from \"glomers:node/host@0.1.1\";\nexport {\n  events,\n  a as node\n};\nlast();";
        let script = Script::of(bundle).unwrap();
        assert_eq!(Vec::from_iter(script.imports), ["\"glomers:node/host@0.1.1\""]);
        assert_eq!(
            script.text.lines().skip(1).collect::<Vec<_>>(),
            [
                "var host2 = __imports[\"glomers:node/host@0.1.1\"];",
                "var __exports = {",
                "  events,",
                "  node: a",
                "};",
                "last();",
                "return __exports; })"
            ]
        );
    }

    #[test]
    fn other_imports_are_left_alone() {
        for line in ["import { now } from \"glomers:node/host@0.1.1\";", "import x from \"other\";"] {
            let bundle = format!("\n{line}\nexport {{\n}};");
            let script = Script::of(&bundle).unwrap();
            assert!(script.imports.is_empty() && script.text.contains(line));
        }
    }
}
