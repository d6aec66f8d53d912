//! Follows the README and the guide's chapter on hot swap as a reader does, and runs the examples of
//! `swapping.md`.
//!
//! | block | meaning |
//! |---|---|
//! | `rust` | the new contents of `src/lib.rs` |
//! | `diff` | an edit of that file, followed by `host build`; a line with `…` separates its parts |
//! | `sh` | commands, which must succeed unless their comment says `exits with 1` |
//! | `text` | requests to type, and output of the last command; `…` matches any characters |

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use glomers_test_support::process::{Process, eventually};
use glomers_test_support::{host_executable, root};
use glomers_toolchains::Language;
use serde_json::{Value, json};

use crate::support::{build_source, call, host, host_ok, new_project};

const REFERENCE: &str = "host/docs/swapping.md";

fn read(page: &str) -> String {
    fs::read_to_string(root().join(page)).unwrap()
}

/// The language and the text of each fenced block.
fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("\n```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap())
}

/// Whether a line has the parts of `shown`, in order.
fn matches(shown: &str, line: &str) -> bool {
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

/// A running node, and the output that the page has not quoted yet.
struct Terminal {
    node: Process,
    requests: u64,
    replies: Vec<String>,
    quoted_log_lines: usize,
}

impl Terminal {
    fn start(dir: &Path, arguments: &[&str]) -> Terminal {
        let mut command = Command::new(host_executable());
        let node = Process::start(command.args(arguments).current_dir(dir).env("PWD", dir));
        let mut terminal = Terminal { node, requests: 0, replies: Vec::new(), quoted_log_lines: 0 };
        terminal.request(json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]}));
        terminal
    }

    /// Adds the envelope, which the host adds only on a real terminal. `node/terminal.rs` tests that.
    fn request(&mut self, mut body: Value) {
        self.requests += 1;
        body["msg_id"] = self.requests.into();
        self.node.say(&json!({"src": "c1", "dest": "n1", "body": body}).to_string());
        self.replies.push(self.node.hear());
    }

    fn follow(&mut self, shown: &str) {
        if let Ok(body) = serde_json::from_str(shown) {
            self.request(body);
        } else if shown.starts_with("…\"") {
            let index = self.replies.iter().position(|reply| matches(shown, reply));
            self.replies.drain(..=index.unwrap_or_else(|| panic!("{shown} is not in {:?}", self.replies)));
        } else {
            eventually(shown, || {
                let log = self.node.logged();
                let index = log.lines().skip(self.quoted_log_lines).position(|line| matches(shown, line));
                index.inspect(|index| self.quoted_log_lines += index + 1).is_some()
            });
        }
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // The test harness shows this only after a failure.
        println!("{}", self.node.logged());
    }
}

/// Follows a page, starting in `dir`. Returns the number of lines of `text` blocks that it followed.
fn follow(page: &str, mut dir: PathBuf) -> usize {
    let (mut terminal, mut printed, mut followed) = (None::<Terminal>, String::new(), 0);
    for (language, text) in blocks(&read(page)) {
        let source = dir.join("src/lib.rs");
        match language {
            "rust" => fs::write(source, text).unwrap(),
            "diff" => {
                fs::write(&source, apply(text, fs::read_to_string(&source).unwrap())).unwrap();
                host_ok(&dir, &["build"]);
            }
            "sh" => text.lines().for_each(|line| (terminal, printed) = run(line, &mut dir)),
            // A diagram.
            "text" if text.contains('│') => {}
            "text" => {
                for shown in text.lines() {
                    match &mut terminal {
                        Some(terminal) => terminal.follow(shown),
                        None => {
                            assert!(printed.lines().any(|line| matches(shown, line)), "{shown}\n{printed}")
                        }
                    }
                    followed += 1;
                }
            }
            _ => panic!("{page} has a `{language}` block, which this test cannot follow"),
        }
    }
    followed
}

/// Runs one command. Returns the node if it starts one, and otherwise its output.
fn run(line: &str, dir: &mut PathBuf) -> (Option<Terminal>, String) {
    let (command, comment) = line.split_once('#').unwrap_or((line, ""));
    let words: Vec<_> = command.split_whitespace().collect();
    let output = match words[..] {
        ["export", _] => return (None, String::new()),
        ["cd", path] => {
            *dir = dir.join(path).canonicalize().unwrap();
            return (None, String::new());
        }
        ["host", .., "--watch"] => return (Some(Terminal::start(dir, &words[1..])), String::new()),
        ["host", ..] => host(dir, &words[1..]),
        _ => call(words[0], dir, &words[1..]),
    };
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(comment.contains("exits with 1").into()), "{line}\n{printed}");
    (None, printed)
}

#[test]
#[ignore = "suite: guide"]
fn the_readme_can_be_followed() {
    let place = tempfile::tempdir().unwrap();
    let start = place.path().join("checkout");
    fs::create_dir(&start).unwrap();
    assert!(follow("README.md", start) > 0);
}

#[test]
#[ignore = "suite: guide"]
fn the_chapter_can_be_followed() {
    let place = tempfile::tempdir().unwrap();
    assert!(follow("guest-sdk/src/guide/hot_swap.md", new_project(place.path(), "mine", "rust")) > 0);
}

/// A run in which no swap succeeds has an unknown verdict, so the command fails unless the example swaps.
fn the_example_swaps(language: &Language) {
    let (page, place) = (read(REFERENCE), tempfile::tempdir().unwrap());
    let block = |name: &str| blocks(&page).find(|(language, _)| *language == name).expect(name).1;
    // Rust projects share a target directory, so this one must not have the name of the chapter's project.
    build_source(place.path(), "swappable-set", language, block(language.name));
    for line in block("sh").replace("mine", "swappable-set").lines() {
        run(line, &mut place.path().join("swappable-set"));
    }
}

crate::each_language!(@test the_example_swaps rust #[ignore = "suite: guide"]);
crate::each_language!(@test the_example_swaps go #[ignore = "suite: go guide"]);
crate::each_language!(@test the_example_swaps js #[ignore = "suite: js guide"]);
crate::each_language!(@test the_example_swaps python #[ignore = "suite: python guide"]);

#[test]
fn the_listed_refusals_are_messages_of_the_host() {
    let files = fs::read_dir(root().join("host/crates/runtime/src/node/swap")).unwrap();
    let sources: String = files.filter_map(|file| fs::read_to_string(file.unwrap().path()).ok()).collect();
    let page = read(REFERENCE);
    let section = page.split("\n## ").find(|section| section.starts_with("Refusals")).unwrap();
    let cells = section.lines().filter_map(|row| row.split('|').nth(1));
    let messages: Vec<_> = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();
    assert!(!messages.is_empty());
    for message in messages {
        assert!(sources.contains(message), "{REFERENCE} quotes `{message}`, which the host does not log");
    }
}
