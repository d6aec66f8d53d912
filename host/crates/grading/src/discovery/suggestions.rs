//! Drafts the `[challenges]` table for a project that runs only natively. Paths and reply types select the
//! challenges, and the [build files](super::build_files) supply the commands.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_toolchains::from_here;
use toml_edit::{InlineTable, Value};

use super::build_files::{Commands, EntryPoint};
use super::tree::Source;
use super::{REPLIES, hint_of, mentions_reply};
use crate::pins::PLACEHOLDER;

/// Text that defines a program's entry point in some language.
const MAINS: [&str; 11] = [
    " main(",
    " main (",
    "\nmain(",
    " Main(",
    "\nmain ::",
    "\nmain =",
    "@main",
    "defn -main",
    "[<EntryPoint>]",
    "\nlet () =",
    "extends App",
];

/// Project manifests. Below one of them, the sources of an interpreted language are modules, not scripts.
const PROJECT_FILES: [&str; 6] =
    ["mix.exs", "rebar.config", "project.clj", "deps.edn", "build.gradle", "pom.xml"];

/// A key of the `[challenges]` table: a workload's number, and optionally one of its parts.
type Key = (u8, Option<char>);

/// Drafts the `[challenges]` entries for the `sources` of one language. `root` is their repository.
pub(super) fn table(sources: &[&Source], interpreter: Option<&str>, root: &Path) -> String {
    let sources: Vec<_> = sources.iter().copied().filter(|source| !is_test(source, root)).collect();
    let interpreter_of = |source: &Source| {
        let entry = EntryPoint { path: &source.path, root, all: &[] };
        interpreter.filter(|_| mentions_reply(&[source]) && !entry.is_below(&PROJECT_FILES))
    };
    let (programs, modules): (Vec<_>, Vec<_>) =
        sources.into_iter().partition(|source| has_main(source) || interpreter_of(source).is_some());
    let all: Vec<_> = programs.iter().map(|source| &*source.path).collect();
    let module_keys: BTreeSet<_> = modules.iter().flat_map(|module| keys(module)).collect();
    let mut pins = BTreeMap::<Key, Vec<InlineTable>>::new();
    for program in &programs {
        let mut keys = keys(program);
        if programs.len() == 1 && hint_of(&program.path).number.is_none() {
            keys.extend(&module_keys);
            keys.extend(keys.is_empty().then_some((1, None)));
        }
        // A program for several workloads often selects one by an argument.
        let is_shared = keys.first().map(|key| key.0) != keys.last().map(|key| key.0);
        let pin =
            pin(&EntryPoint { path: &program.path, root, all: &all }, interpreter_of(program), is_shared);
        keys.into_iter().for_each(|key| pins.entry(key).or_default().push(pin.clone()));
    }
    // A shared library may mention every workload, so modules are used only if the programs' own challenges
    // are not all known.
    if pins.is_empty() || programs.iter().any(|program| keys(program).is_empty()) {
        let covered: Vec<_> = pins.keys().map(|key| key.0).collect();
        let open = module_keys.into_iter().filter(|key| !covered.contains(&key.0));
        pins.extend(open.map(|key| (key, vec![placeholder("the node")])));
    }
    if pins.is_empty() {
        pins.insert((1, None), vec![placeholder("the node")]);
    }
    let line = |((number, part), mut pins): (Key, Vec<InlineTable>)| {
        let value = if pins.len() == 1 { pins.remove(0).into() } else { Value::from_iter(pins) };
        format!("{number}{} = {value}", String::from_iter(part))
    };
    pins.into_iter().map(line).collect::<Vec<_>>().join("\n")
}

fn pin(entry: &EntryPoint<'_>, interpreter: Option<&str>, may_need_arguments: bool) -> InlineTable {
    let file = from_here(entry.path);
    let arguments =
        if may_need_arguments { format!(" {PLACEHOLDER} arguments, if any>") } else { String::new() };
    match (interpreter, entry.commands()) {
        (_, Some(Commands { start, build })) => {
            InlineTable::from_iter([("command", start + &arguments), ("build", build)])
        }
        (Some(interpreter), None) => {
            InlineTable::from_iter([("command", format!("{interpreter} {}{arguments}", quoted_path(&file)))])
        }
        (None, None) => placeholder(&file),
    }
}

fn placeholder(program: &str) -> InlineTable {
    InlineTable::from_iter([
        ("command", format!("{PLACEHOLDER} start {program}>")),
        ("build", format!("{PLACEHOLDER} build it>")),
    ])
}

/// The challenges that a file's path names, or else those whose replies it contains.
fn keys(source: &Source) -> BTreeSet<Key> {
    let hint = hint_of(&source.path);
    let replies = REPLIES.iter().filter(|(_, reply)| source.mentions(reply));
    let mentioned: BTreeSet<_> = replies.map(|(number, _)| (*number, None)).collect();
    match hint.number {
        _ if hint.is_tutorial => BTreeSet::new(),
        Some(number) if !hint.parts.is_empty() => {
            hint.parts.iter().map(|part| (number, Some(*part))).collect()
        }
        // A bare number in the path may be the author's own numbering, so the reply types must not contradict
        // it.
        Some(number) if hint.has_word || mentioned.is_empty() || mentioned.contains(&(number, None)) => {
            [(number, None)].into()
        }
        _ => mentioned,
    }
}

fn has_main(source: &Source) -> bool {
    let stem = source.path.file_stem().unwrap_or_default();
    stem.eq_ignore_ascii_case("main")
        || stem == "Program"
        || MAINS.iter().any(|text| source.text.contains(text))
}

/// Whether a file is a test of the project, or one that CMake generates to test the compiler.
fn is_test(source: &Source, root: &Path) -> bool {
    let path = source.path.strip_prefix(root).unwrap_or(&source.path).to_string_lossy();
    path.split(|c: char| !c.is_alphanumeric()).any(|word| {
        ["test", "tests", "spec", "CMakeFiles"].contains(&word)
            || word.ends_with("Test")
            || word.ends_with("Tests")
    })
}
