//! Checks every Markdown page of the repository: its links, their anchors, and the flags in its commands.
//! External links are not followed. `simulator/guide.rs` runs the commands whose output a page quotes.

#[path = "docs/unsafe_code.rs"]
mod unsafe_code;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use glomers_test_support::host_executable;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

glomers_test_support::prepare_process!();

/// Directories of build output and installed packages.
const GENERATED: [&str; 4] = ["target", "build", "store", "node_modules"];

#[derive(Default)]
struct Page {
    anchors: BTreeSet<String>,
    links: Vec<String>,
    /// Inline code and code blocks.
    code: Vec<String>,
}

impl Page {
    fn parse(markdown: &str) -> Page {
        let mut page = Page::default();
        // The text since the start of the current heading or code block.
        let mut text = String::new();
        for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
            match event {
                Event::Start(Tag::Heading { .. } | Tag::CodeBlock(_)) => text.clear(),
                Event::End(TagEnd::Heading(_)) => page.add_anchor(&text),
                Event::End(TagEnd::CodeBlock) => page.code.push(text.clone()),
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    page.links.push(dest_url.to_string());
                }
                Event::Html(html) | Event::InlineHtml(html) => {
                    let sources = html.split("src=\"").skip(1).filter_map(|rest| rest.split('"').next());
                    page.links.extend(sources.map(str::to_owned));
                }
                Event::Code(code) => {
                    text.push_str(&code);
                    page.code.push(code.to_string());
                }
                Event::Text(more) => text.push_str(&more),
                _ => {}
            }
        }
        page
    }

    /// Adds a heading's anchor as GitHub and mdBook derive it. A repeated heading gets a number.
    fn add_anchor(&mut self, heading: &str) {
        let mut slug = heading.to_lowercase().replace(' ', "-");
        slug.retain(|letter| letter.is_alphanumeric() || matches!(letter, '-' | '_'));
        let mut anchor = slug.clone();
        let mut repeats = 0;
        while !self.anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }

    /// The arguments of each `host` command, without those for the node program or the shell.
    fn commands(&self) -> Vec<Vec<String>> {
        let code = self.code.join("\n").replace("\\\n", " ");
        let lines =
            code.lines().filter_map(|line| line.trim().trim_start_matches("$ ").strip_prefix("host "));
        let is_argument = |word: &String| !matches!(word.as_str(), "--" | "&&" | "|" | ">");
        lines
            .filter_map(shlex::split)
            .map(|words| words.into_iter().take_while(is_argument).collect())
            .collect()
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").canonicalize().unwrap()
}

/// The files with this extension, except for hidden and generated ones.
fn files_below(directory: &Path, extension: &str) -> Vec<PathBuf> {
    // A Rust module may have the name of a generated directory, such as `store`.
    let is_source = directory.strip_prefix(root()).is_ok_and(|path| path.iter().any(|part| part == "src"));
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') || (!is_source && GENERATED.contains(&name.as_str())) {
            continue;
        }
        if entry.file_type().unwrap().is_dir() {
            files.extend(files_below(&entry.path(), extension));
        } else if entry.path().extension().is_some_and(|found| found == extension) {
            files.push(entry.path());
        }
    }
    files
}

fn pages_below(directory: &Path) -> BTreeMap<PathBuf, Page> {
    let read = |path: &PathBuf| (path.clone(), Page::parse(&fs::read_to_string(path).unwrap()));
    files_below(directory, "md").iter().map(read).collect()
}

fn broken_links(pages: &BTreeMap<PathBuf, Page>) -> Vec<String> {
    let mut broken = Vec::new();
    for (path, page) in pages {
        for link in page.links.iter().filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link.as_str(), ""));
            let target = if file.is_empty() { path.clone() } else { path.parent().unwrap().join(file) };
            let exists = target.canonicalize().is_ok_and(|target| {
                anchor.is_empty() || pages.get(&target).is_some_and(|page| page.anchors.contains(anchor))
            });
            if !exists {
                broken.push(format!("{}: {link}", path.display()));
            }
        }
    }
    broken
}

/// The words in the help of a command, which include its flags.
fn help_words(command: &[String]) -> BTreeSet<String> {
    let output = Command::new(host_executable()).args(command).arg("--help").output().unwrap();
    let help = String::from_utf8(output.stdout).unwrap();
    help.split(|letter: char| !letter.is_alphanumeric() && letter != '-').map(str::to_owned).collect()
}

#[test]
fn every_link_and_anchor_exists() {
    let broken = broken_links(&pages_below(&root()));
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn missing_files_and_anchors_are_reported() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().canonicalize().unwrap().join("a.md");
    let markdown =
        "# The `--data` flag\n\n[a](#the---data-flag) [b](a.md#gone) [c](gone.md) `[d](code.md)`\n";
    fs::write(&path, markdown).unwrap();
    let expected = ["a.md#gone", "gone.md"].map(|link| format!("{}: {link}", path.display()));
    assert_eq!(broken_links(&pages_below(path.parent().unwrap())), expected);
}

#[test]
fn the_table_of_contents_lists_every_page() {
    let pages = pages_below(&root().join("host").join("docs"));
    let contents = &pages[&root().join("host").join("docs").join("README.md")];
    for name in pages.keys().map(|path| path.file_name().unwrap().to_string_lossy().into_owned()) {
        assert!(name == "README.md" || contents.links.contains(&name), "host/docs/README.md omits {name}");
    }
}

#[test]
fn the_help_opens_with_the_first_sentence_of_the_readme() {
    let readme = fs::read_to_string(root().join("README.md")).unwrap();
    let (sentence, _) = readme.lines().nth(2).unwrap().split_once(". ").unwrap();
    for flag in [Some("--help"), Some("-h"), None] {
        let output = Command::new(host_executable()).args(flag).output().unwrap();
        let help = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(help.starts_with(sentence), "{help}");
    }
}

#[test]
fn documented_commands_use_flags_that_exist() {
    let mut helps = BTreeMap::new();
    let mut unknown = Vec::new();
    for (path, page) in pages_below(&root()) {
        for words in page.commands() {
            let command: Vec<String> =
                words.iter().take_while(|word| !word.starts_with('-')).cloned().collect();
            for word in words.iter().filter(|word| word.starts_with("--")) {
                let help = helps.entry(command.clone()).or_insert_with(|| help_words(&command));
                if !help.contains(word.split('=').next().unwrap()) {
                    unknown.push(format!("{}: {word} in `host {}`", path.display(), words.join(" ")));
                }
            }
        }
    }
    assert!(!helps.is_empty(), "no commands were found");
    assert!(unknown.is_empty(), "unknown flags:\n{}", unknown.join("\n"));
}
