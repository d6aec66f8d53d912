//! Checks every Markdown page of the repository: its length, links, anchors and paths, and the flags in its commands.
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

/// The most words that the manual, one of its pages, and all Markdown may have.
const MANUAL_WORDS: usize = 26_000;
const PAGE_WORDS: usize = 2_500;
const TOTAL_WORDS: usize = 86_000;

/// The starts of paths that lie in the repository, whatever they name.
const TOP_DIRECTORIES: [&str; 7] = ["host/", "guest-sdk/", "plugins/", "wit/", ".ci/", ".cargo/", ".github/"];

const SOURCE_EXTENSIONS: [&str; 9] = ["rs", "go", "js", "py", "sh", "toml", "txt", "wit", "md"];

/// The starts of paths that exist only in a reader's project.
const READERS_PATHS: [&str; 5] = ["./", "glomers/", "plugins/.test", "payments/", "sales-workload/"];

#[derive(Default)]
struct Page {
    /// As `wc -w` counts them.
    words: usize,
    anchors: BTreeSet<String>,
    links: Vec<String>,
    /// Inline code and code blocks.
    code: Vec<String>,
    /// Inline code alone.
    spans: Vec<String>,
    /// The text in italics, which marks a term's definition.
    terms: Vec<String>,
}

impl Page {
    fn parse(markdown: &str) -> Page {
        let mut page = Page { words: markdown.split_whitespace().count(), ..Page::default() };
        // The text since the start of the current heading or code block.
        let mut text = String::new();
        let mut term_start = 0;
        for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
            match event {
                Event::Start(Tag::Heading { .. } | Tag::CodeBlock(_)) => text.clear(),
                Event::End(TagEnd::Heading(_)) => page.add_anchor(&text),
                Event::End(TagEnd::CodeBlock) => page.code.push(text.clone()),
                Event::Start(Tag::Emphasis) => term_start = text.len(),
                Event::End(TagEnd::Emphasis) => page.terms.push(text[term_start..].to_lowercase()),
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
                    page.spans.push(code.to_string());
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

fn manual() -> PathBuf {
    root().join("host").join("docs")
}

/// Whether inline code names a file or a directory of the repository. Capitals mark a placeholder, as in `plugins/NAME`.
fn is_repository_path(span: &str) -> bool {
    let is_plain = span.chars().all(|letter| letter.is_ascii_alphanumeric() || "/._-".contains(letter));
    let has_placeholder = span.split('/').any(|part| part.starts_with("NAME") || part == "DIR");
    let extension = Path::new(span).extension().and_then(|extension| extension.to_str()).unwrap_or("");
    let is_source = extension == "rs" || (span.contains('/') && SOURCE_EXTENSIONS.contains(&extension));
    is_plain
        && !has_placeholder
        && extension != "wasm"
        && !READERS_PATHS.iter().any(|start| span.starts_with(start))
        && (is_source || TOP_DIRECTORIES.iter().any(|start| span.starts_with(start)))
}

/// The paths in inline code that do not exist. A page may omit the leading directories of a source file.
fn missing_paths(pages: &BTreeMap<PathBuf, Page>) -> Vec<String> {
    let sources = SOURCE_EXTENSIONS.map(|extension| files_below(&root(), extension)).concat();
    let exists = |span: &str| root().join(span).exists() || sources.iter().any(|file| file.ends_with(span));
    let mut missing = Vec::new();
    for (path, page) in pages {
        for span in page.spans.iter().filter(|span| is_repository_path(span) && !exists(span)) {
            missing.push(format!("{}: {span}", path.display()));
        }
    }
    missing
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
fn every_path_in_inline_code_exists() {
    let mut pages = pages_below(&root());
    // This page names the files of other projects.
    pages.retain(|path, _| !path.ends_with("third-party/diagnoses.md"));
    let missing = missing_paths(&pages);
    assert!(missing.is_empty(), "missing paths:\n{}", missing.join("\n"));
}

#[test]
fn missing_paths_are_reported() {
    let markdown =
        "`tests/docs.rs` `host/docs` `.ci/run` `net/http` `plugins/NAME` `old/docs.rs` `host/gone` `gone.rs`";
    let pages = BTreeMap::from([(PathBuf::from("a.md"), Page::parse(markdown))]);
    assert_eq!(missing_paths(&pages), ["a.md: old/docs.rs", "a.md: host/gone", "a.md: gone.rs"]);
}

#[test]
fn the_pages_stay_within_their_budgets() {
    let advice = "delete sentences, as CONTRIBUTING.md describes";
    let words = |pages: &BTreeMap<PathBuf, Page>| pages.values().map(|page| page.words).sum::<usize>();
    let pages = pages_below(&manual());
    for (path, page) in &pages {
        assert!(page.words <= PAGE_WORDS, "{} has {} words; {advice}", path.display(), page.words);
    }
    let (in_manual, total) = (words(&pages), words(&pages_below(&root())));
    assert!(in_manual <= MANUAL_WORDS, "the manual has {in_manual} words; {advice}");
    assert!(total <= TOTAL_WORDS, "all Markdown has {total} words; {advice}");
}

#[test]
fn the_manual_defines_each_term_once() {
    let mut places = BTreeMap::new();
    for (path, page) in pages_below(&manual()) {
        for term in page.terms {
            if let Some(first) = places.insert(term.clone(), path.clone()) {
                panic!("*{term}* is defined in {} and in {}", first.display(), path.display());
            }
        }
    }
    assert!(places.contains_key("finding"), "{places:?}");
}

#[test]
fn the_table_of_faults_has_the_faults_of_the_host() {
    let output = Command::new(host_executable()).args(["test", "--nemesis", "nonsense"]).output().unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    let (_, list) = error.split_once("expected one of: ").expect(&error);
    let name = |fault: &str| fault.split('=').next().unwrap().to_owned();
    let known: BTreeSet<_> = list.lines().next().unwrap().split(", ").map(name).collect();

    let page = fs::read_to_string(manual().join("faults.md")).unwrap();
    let rows = page.lines().take_while(|line| !line.starts_with("## "));
    let cells = rows.filter(|row| row.starts_with("| `")).filter_map(|row| row.split('|').nth(1));
    let listed: BTreeSet<_> = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).map(name).collect();
    assert_eq!(listed, known);
}

#[test]
fn the_table_of_contents_lists_every_page() {
    let pages = pages_below(&manual());
    let contents = &pages[&manual().join("README.md")];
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
