//! Follows the README, the manual's first page and the guide's chapter on hot swap on a terminal, as a reader
//! does, and runs the examples of `swapping.md`.
//!
//! | block | meaning |
//! |---|---|
//! | `rust` | the new contents of `src/lib.rs` |
//! | `diff` | an edit of that file, which a running node builds; a line with `…` separates its parts |
//! | `sh` | commands, which must succeed unless their comment says `exits with 1`; `maelstrom` is `host` |
//! | `text` | requests and `> ` commands to type, and output of the last command; `…` matches any characters |

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use glomers_test_support::driver::Driver;
use glomers_test_support::plugins::plugin;
use glomers_test_support::terminal::{CTRL_C, CTRL_D, Terminal};
use glomers_test_support::tools::with_language;
use glomers_test_support::{cargo_directory, host_executable, root};
use glomers_toolchains::Language;
use serde_json::json;

use crate::support::{PATIENCE, build_source, load_text, new_project};

const EXAMPLES: &str = "host/docs/swapping.md";
const REFERENCE: &str = "host/docs/swap-reference.md";

fn read(page: &str) -> String {
    fs::read_to_string(root().join(page)).unwrap()
}

/// The language and the text of each fenced block.
pub fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("\n```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap())
}

fn first_block<'a>(page: &'a str, name: &str) -> &'a str {
    blocks(page).find(|(language, _)| *language == name).expect(name).1
}

/// Whether a line has the parts of `shown`, in order.
pub fn matches(shown: &str, line: &str) -> bool {
    shown.split('…').try_fold(line, |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

fn apply(diff: &str, source: String) -> String {
    diff.split("\n…\n").fold(source, |source, hunk| {
        let without = |sign: char| -> String {
            hunk.lines().filter(|line| !line.starts_with(sign)).flat_map(|line| ["\n", &line[1..]]).collect()
        };
        assert_eq!(source.matches(&without('+')).count(), 1, "cannot apply\n{hunk}\nto\n{source}");
        source.replace(&without('+'), &without('-'))
    })
}

fn terminal_in(dir: &Path) -> Terminal {
    let mut terminal = Terminal::open(dir).with_patience(PATIENCE);
    terminal.export("CARGO_TARGET_DIR", cargo_directory::of_test());
    terminal
}

/// The state of someone who follows a page.
struct Reader {
    terminal: Terminal,
    dir: PathBuf,
    /// The key that stops the running command, if there is one. It is empty if the command ends by itself.
    stop_key: Option<&'static str>,
    /// The number of lines of the last command's output that the page has passed.
    read_lines: usize,
}

impl Reader {
    fn new(dir: &Path) -> Reader {
        Reader { terminal: terminal_in(dir), dir: dir.to_owned(), stop_key: None, read_lines: 0 }
    }

    /// Follows the text of a page. Returns the number of lines of `text` blocks that it followed.
    fn follow(&mut self, page: &str) -> usize {
        let mut followed = 0;
        for (language, text) in blocks(page) {
            let source = self.dir.join("src/lib.rs");
            match language {
                "rust" => fs::write(source, text).unwrap(),
                "diff" => fs::write(&source, apply(text, fs::read_to_string(&source).unwrap())).unwrap(),
                "sh" => text.replace("\\\n", "").lines().for_each(|line| self.run(line)),
                // A diagram.
                "text" if text.contains('│') => {}
                "text" => {
                    text.lines().for_each(|shown| self.type_or_read(shown));
                    followed += text.lines().count();
                }
                _ => panic!("this test cannot follow a `{language}` block"),
            }
        }
        followed
    }

    fn run(&mut self, line: &str) {
        if let Some(key) = self.stop_key.take() {
            self.terminal.press(key);
            self.terminal.finish().assert_status(0);
        }
        self.read_lines = 0;
        self.terminal.start(line);
        if line.starts_with("maelstrom test") && line.contains("--watch") {
            // An edit must wait until every node runs the old version.
            let count = line.split_whitespace().skip_while(|word| *word != "--node-count").nth(1);
            let count: usize = count.expect("a node count").parse().unwrap();
            self.terminal.wait_until("all nodes", |text| text.matches("loaded the plugin").count() >= count);
            self.stop_key = Some("");
        } else if line.contains("--watch") {
            self.terminal.wait_for("Ctrl-D stops it");
            self.stop_key = Some(CTRL_D);
        } else if line.starts_with("host shell") {
            self.terminal.wait_for("no faults]");
            self.stop_key = Some(CTRL_D);
        } else if line.starts_with("host dev") {
            self.stop_key = Some(CTRL_C);
        } else {
            self.terminal.finish().assert_status(line.contains("exits with 1").into());
        }
        if let Some(path) = line.strip_prefix("cd ") {
            self.dir = self.dir.join(path).canonicalize().unwrap();
        }
    }

    fn type_or_read(&mut self, shown: &str) {
        if let Some(typed) = shown.strip_prefix("> ").or(shown.starts_with('{').then_some(shown)) {
            return self.terminal.press(&format!("{typed}\n"));
        }
        let position = |text: &str| text.lines().skip(self.read_lines).position(|line| matches(shown, line));
        let screen = self.terminal.wait_until(shown, |text| position(text).is_some());
        self.read_lines += position(&screen.all).unwrap() + 1;
    }
}

/// The README without its section for Go, and that section.
fn readme() -> (String, String) {
    let page = read("README.md");
    let section = page.split("\n## ").find(|section| section.starts_with("Solve a challenge in Go")).unwrap();
    (page.replace(section, ""), section.to_owned())
}

#[test]
#[ignore = "suite: guide"]
fn the_readme_can_be_followed() {
    with_language("rust", |_| {
        // This directory has what `cargo demo` leaves in a checkout.
        let place = tempfile::tempdir().unwrap();
        let checkout = place.path().join("checkout");
        for (link, target) in
            [("target/debug/host", host_executable().into()), ("plugins/broadcast.wasm", plugin("broadcast"))]
        {
            fs::create_dir_all(checkout.join(link).parent().unwrap()).unwrap();
            symlink(target, checkout.join(link)).unwrap();
        }
        let mut reader = Reader::new(&checkout);
        // The README must put `host` on the `PATH` itself.
        reader.terminal.export("PATH", std::env::var_os("PATH").unwrap());
        reader.run("alias maelstrom=host");
        assert!(reader.follow(&readme().0) > 0);
        let turns = reader.terminal.run("host report store/latest --file turns.jsonl");
        turns.assert_status(0).assert_shows(&["count"]);
    });
}

/// Edits that fill in the Go starter of challenge 3b.
const BROADCAST_EDITS: [(&str, &str); 4] = [
    ("\"log\"", "\"log\"; \"sync\""),
    ("// TODO: Add the node's state.", "mu sync.Mutex; values []int //"),
    (
        "// TODO: Make sure that later reads",
        "s.mu.Lock(); s.values = append(s.values, body.Message); s.mu.Unlock()
        if msg.Src[0] == 'c' { for _, peer := range s.node.Peers() { s.node.Send(peer, msg.Body) } } //",
    ),
    ("\"messages\": []int{}", "\"messages\": s.read()"),
];

const BROADCAST_READ: &str =
    "func (s *server) read() []int { s.mu.Lock(); defer s.mu.Unlock(); return append([]int{}, s.values...) }";

#[test]
#[ignore = "suite: go guide"]
fn the_readme_leads_to_a_solution_in_go() {
    with_language("go", |_| {
        let (place, (_, section)) = (tempfile::tempdir().unwrap(), readme());
        let checkout = place.path().join("checkout");
        fs::create_dir(&checkout).unwrap();
        let mut reader = Reader::new(&checkout);
        let (before, after) = section.split_once("Fill in the TODOs in `main.go`").unwrap();
        reader.follow(before);
        reader.terminal.wait_for("INVALID");

        let file = reader.dir.join("main.go");
        let source = BROADCAST_EDITS.iter().fold(fs::read_to_string(&file).unwrap(), |source, (old, new)| {
            assert!(source.contains(old), "the starter lacks `{old}`:\n{source}");
            source.replace(old, new)
        });
        fs::write(file, source + BROADCAST_READ).unwrap();
        assert!(reader.follow(after) > 0);
    });
}

/// The page's first version never gossips, so its test passes only if the swap happens and keeps the state.
#[test]
#[ignore = "suite: guide"]
fn the_first_page_of_the_manual_can_be_followed() {
    with_language("rust", |_| {
        let place = tempfile::tempdir().unwrap();
        let mut reader = Reader::new(place.path());
        // Another test could lock the shared directory until the nodes miss their deadline for `init`.
        reader.terminal.export("CARGO_TARGET_DIR", place.path().join("target"));
        reader.run("alias maelstrom=host");
        assert!(reader.follow(&read("host/docs/maelstrom.md")) > 0);
    });
}

#[test]
#[ignore = "suite: guide"]
fn the_last_screen_of_the_demo_has_the_grades_and_the_swap() {
    let settings: toml::Table = toml::from_str(&read(".cargo/config.toml")).unwrap();
    let (_, arguments) = settings["alias"]["demo"].as_str().unwrap().split_once(" -- ").unwrap();
    let screen = Terminal::open(root()).with_patience(PATIENCE).run(&format!("host {arguments}"));
    screen.assert_status(0).assert_shows(&["challenges: 14 of 14 pass", "hot swap: valid"]);
}

#[test]
#[ignore = "suite: guide"]
fn the_chapter_can_be_followed() {
    let place = tempfile::tempdir().unwrap();
    let mut reader = Reader::new(&new_project(place.path(), "mine", "rust"));
    assert!(reader.follow(&read("guest-sdk/src/guide/hot_swap.md")) > 0);
}

/// The source of the page's example in a language.
fn example(page: &str, language: &Language) -> String {
    let (_, link) = page.split_once(&format!("[{}](", language.title)).expect("a link to the example");
    read(&format!("host/docs/{}", link.split_once(')').unwrap().0))
}

/// A run in which no swap succeeds has an unknown verdict, so the command fails unless the example swaps.
fn the_example_swaps(language: &Language) {
    let (page, place) = (read(EXAMPLES), tempfile::tempdir().unwrap());
    build_source(place.path(), "mine", language, &example(&page, language));
    let mut reader = Reader::new(&place.path().join("mine"));
    first_block(&page, "sh").lines().for_each(|line| reader.run(line));
}

crate::each_language!(@test the_example_swaps rust #[ignore = "suite: guide"]);
crate::each_language!(@test the_example_swaps go #[ignore = "suite: go guide"]);
crate::each_language!(@test the_example_swaps js #[ignore = "suite: js guide"]);
crate::each_language!(@test the_example_swaps python #[ignore = "suite: python guide"]);

fn the_conversion_renames_a_field(language: &Language) {
    let page = read(EXAMPLES);
    let conversion = first_block(page.split_once("## Converting the state").unwrap().1, language.name);
    let edits: &[(&str, &str)] = match language.name {
        "rust" => &[
            ("Set {\n    values", "Set {\n    elements"),
            ("state().values", "state().elements"),
            ("impl Migrate for Set {\n    const VERSION: u32 = 1;\n}", conversion),
        ],
        "go" => &[
            ("Values []int `json:\"values\"`", "Elements []int `json:\"elements\"`"),
            ("set{Values", "set{Elements"),
            ("state.Values", "state.Elements"),
            ("Migrate(1", "Migrate(2"),
            ("\"log\"", "\"encoding/json\"; \"log\""),
            ("func main", &format!("{conversion}\nfunc main")),
        ],
        "js" => &[
            ("state.values", "state.elements"),
            ("const state = node.state({ values: new Set() });", conversion),
        ],
        _ => &[
            ("state.values", "state.elements"),
            ("values: set", "elements: set"),
            ("state = node.state(State())", conversion),
        ],
    };
    let source = example(&page, language);
    let renamed = edits.iter().fold(source.clone(), |source, (old, new)| {
        assert!(source.contains(old), "the example lacks `{old}`");
        source.replace(old, new)
    });
    let [old, new] = [source, renamed].map(|source| load_text(language, &source));
    let mut node: Driver = Driver::started(&old, &[]);
    node.receive("c1", &json!({"type": "add", "element": 7, "msg_id": 2}));
    assert_eq!(node.try_swap(&new, false), Ok(()));
    assert!(node.try_swap(&old, false).is_err(), "the old version cannot read the new state");
    assert_eq!(node.ask("read")["value"], json!([7]));
}

mod conversions {
    use super::*;

    crate::each_language!(@test the_conversion_renames_a_field rust #[ignore = "suite: guide"]);
    crate::each_language!(@test the_conversion_renames_a_field go #[ignore = "suite: go guide"]);
    crate::each_language!(@test the_conversion_renames_a_field js #[ignore = "suite: js guide"]);
    crate::each_language!(@test the_conversion_renames_a_field python #[ignore = "suite: python guide"]);
}

#[test]
fn the_page_shows_the_tested_example() {
    let source = read("host/examples/swap/set.js");
    let (_comment, code) = source.split_once("\n\n").unwrap();
    assert_eq!(first_block(&read(EXAMPLES), "js"), code.trim_end());
}

#[test]
fn the_listed_refusals_are_messages_of_the_host() {
    let node = root().join("host/core/runtime/src/node");
    let files = ["swap", "runner"].into_iter().flat_map(|name| fs::read_dir(node.join(name)).unwrap());
    let paths = files.map(|file| file.unwrap().path()).filter(|path| !path.ends_with("compat"));
    let paths = paths.flat_map(|path| {
        fs::read_dir(&path).into_iter().flatten().map(|file| file.unwrap().path()).chain([path])
    });
    let sources: String = paths.filter_map(|path| fs::read_to_string(path).ok()).collect();
    let page = read(REFERENCE);
    let section = page.split("\n## ").find(|section| section.starts_with("Refusals")).unwrap();
    let cells = section.lines().filter_map(|row| row.split('|').nth(1));
    let messages: Vec<_> = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();
    assert!(!messages.is_empty());
    for message in messages {
        assert!(sources.contains(message), "{REFERENCE} quotes `{message}`, which the host does not log");
    }
}
