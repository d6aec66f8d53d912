//! Runs the commands in the `console` blocks of the guide, the README and the manual, and compares their output.
//! Each complete node in the guide becomes the plugin `mine` for the commands after it; `console faults_1` selects the first node of
//! `faults.md`. Other code in the guide must be an excerpt from a plugin.
//!
//! In quoted output, `…` on its own line matches any lines, and within a line any characters.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use tempfile::TempDir;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace")
}

/// The chapters' names and texts, in the order in which they are read: that of the links at the end of the first page.
fn chapters() -> Vec<(String, String)> {
    let guide = root().join("guest-sdk/src/guide");
    let first = fs::read_to_string(guide.join("README.md")).expect("the guide has a first page");
    let names =
        first.lines().filter_map(|line| line.strip_suffix(".md")?.rsplit_once("]: ")).map(|(_, name)| name);
    let read = |name: &str| fs::read_to_string(guide.join(name).with_extension("md")).expect("it is linked");
    names.map(|name| (name.to_owned(), read(name))).collect()
}

/// The names and texts of the README and the manual's pages.
fn manual() -> Vec<(String, String)> {
    let entries = fs::read_dir(root().join("host/docs")).expect("the manual is there");
    let files = entries.map(|entry| entry.expect("it can be read").path()).chain([root().join("README.md")]);
    let pages = files.filter(|file| file.extension().is_some_and(|extension| extension == "md"));
    pages.map(|page| (page.display().to_string(), fs::read_to_string(&page).expect("it is text"))).collect()
}

/// The language and the text of each block of code.
fn blocks(chapter: &str) -> impl Iterator<Item = (&str, &str)> {
    let blocks = chapter.split("\n```").skip(1).step_by(2);
    blocks.map(|block| block.split_once('\n').expect("a block has lines"))
}

fn is_node(code: &str) -> bool {
    code.contains("guest_sdk::export!(")
}

#[test]
#[ignore = "suite: guide"]
fn commands_do_what_the_guide_shows() {
    glomers_toolchains::one(&root().join("host/tests/plugins/guide"), Some(plugins())).expect("it compiles");
    fs::copy(plugins().join("guide.wasm"), plugins().join("mine.wasm")).expect("it is there");
    let mut wrong = Vec::new();
    let mut mine = String::new();
    for (name, text) in chapters().into_iter().chain(manual()) {
        let place = tempfile::tempdir().expect("a directory");
        let mut nodes = 0;
        for (language, code) in blocks(&text) {
            if language == "rust" && is_node(code) {
                nodes += 1;
                mine = format!("node={name}_{nodes}");
            }
            if let Some(node) = language.strip_prefix("console") {
                let node = if node.is_empty() { mine.clone() } else { format!("node={}", node.trim()) };
                wrong.extend(code.split("$ ").skip(1).filter_map(|run| misread(run, &node, &place)));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Runs a command. Returns what it says if that is not what is shown.
fn misread(run: &str, mine: &str, place: &TempDir) -> Option<String> {
    let mut shown = run.lines();
    let command = shown.next()?;
    if command == "host build" {
        return None;
    }
    // The command runs in an empty directory, so a path into the repository must be made absolute.
    let argument =
        |word: &str| if word.starts_with("host/") { root().join(word) } else { PathBuf::from(word) };
    let mut words: Vec<PathBuf> = command.split(' ').skip(1).map(argument).collect();
    if command.split(' ').any(|word| word == "mine") {
        words.extend(["--set", mine].map(PathBuf::from));
    }
    let shown: Vec<_> = shown.collect();
    let typed = shown.iter().filter_map(|line| line.strip_prefix("> "));
    let typed: String = typed.map(|line| format!("{line}\n")).collect();
    let mut host = Command::new(host_executable())
        .args(words)
        .env("GLOMERS_PLUGINS", plugins())
        .current_dir(place)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the host runs");
    // Few words, which the pipe holds; who reads none of them has ended before.
    let _ = host.stdin.take().expect("it is piped").write_all(typed.as_bytes());
    let output = host.wait_with_output().expect("the host ends");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let lines: Vec<_> = said.trim_end().lines().collect();
    (!is_shown(&shown, &lines)).then(|| format!("$ {command} ({mine})\n{said}"))
}

fn is_shown(shown: &[&str], said: &[&str]) -> bool {
    match (shown, said) {
        ([], said) => said.is_empty(),
        (["…", rest @ ..], said) => (0..=said.len()).any(|skipped| is_shown(rest, &said[skipped..])),
        ([line, rest @ ..], [first, more @ ..]) => {
            is_abridged(line, first.trim_end()) && is_shown(rest, more)
        }
        _ => false,
    }
}

/// Whether a line is what is left of another one when `…` stands for some of it.
fn is_abridged(shown: &str, said: &str) -> bool {
    match shown.split_once('…') {
        None => shown == said,
        Some((begin, rest)) => said.strip_prefix(begin).is_some_and(|said| {
            said.char_indices().map(|(at, _)| at).chain([said.len()]).any(|at| is_abridged(rest, &said[at..]))
        }),
    }
}

#[test]
fn excerpts_are_from_files_that_are_there() {
    let sources = ["plugins", "host/examples"].map(|dir| sources_below(&root().join(dir))).concat();
    for (name, text) in chapters() {
        let languages = ["rust", "c", "go", "js", "python", "zig"];
        for (_, code) in
            blocks(&text).filter(|(language, code)| languages.contains(language) && !is_node(code))
        {
            assert!(
                sources.iter().any(|source| source.contains(code)),
                "{name} shows what is in no plugin:\n{code}"
            );
        }
    }
}

/// The documentation of the macros is compiled.
#[test]
fn assertions_are_shown_as_the_sdk_documents_them() {
    let read = |path: &str| fs::read_to_string(root().join(path)).expect("it is there");
    let sdk = read("guest-sdk/src/assert.rs").replace("//! ", "");
    let page = read("host/docs/inspection.md");
    let shown: Vec<_> = blocks(&page).filter(|(language, _)| *language == "rust").collect();
    assert!(!shown.is_empty() && shown.iter().all(|(_, code)| sdk.contains(code)), "{shown:?}");
}

fn sources_below(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).expect("a directory").map(|entry| entry.expect("it can be read").path());
    let (dirs, files): (Vec<PathBuf>, Vec<PathBuf>) = entries.partition(|path| path.is_dir());
    let below = dirs.iter().flat_map(|dir| sources_below(dir));
    files.iter().filter_map(|file| fs::read_to_string(file).ok()).chain(below).collect()
}
