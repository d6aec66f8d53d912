//! The disk, in every language: a node that gives out each number once, whatever crashes, and keeps notes.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_toolchains::Language;

use super::support::{assert_known, host_ok, new_project};
use super::values;

super::each_language!(@other_than_rust what_was_answered_is_on_the_disk);

/// The Rust SDK has tests of its own.
#[test]
fn no_language_is_forgotten() {
    assert_known(&[&["rust"], OTHER_LANGUAGES].concat());
}

const CONVERSATION: &str = include_str!("remembering/conversation.txt");

/// Nodes that answer before the disk is done, or whose last number a crash can cut off, give out a number twice here.
const KILLS: &str = "test -w unique-ids --plugin remembering --nemesis kill --nemesis-interval 0.5 \
    --rate 200 --time-limit 10 --seeds 4";

fn what_was_answered_is_on_the_disk(language: &'static Language) {
    let source = if language.name == "go" { "plugin.go" } else { language.markers[0] };
    let place = tempfile::tempdir().unwrap();
    let project = new_project(place.path(), "remembering", language.name);
    let remembering = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/languages/remembering");
    fs::copy(remembering.join(source), project.join(source)).unwrap();
    fs::write(project.join("conversation.txt"), CONVERSATION).unwrap();
    host_ok(&project, &["build"]);
    host_ok(&project, &["converse", "conversation.txt", "--plugin", "remembering"]);
    host_ok(&project, &KILLS.split(' ').collect::<Vec<_>>());
    a_small_disk_says_why_it_does_not_write(&project);
    stored_values_are_unchanged(&project, language);
}

fn stored_values_are_unchanged(project: &Path, language: &Language) {
    let mut host = Command::new(host_executable());
    let mut node = values::start(host.args(["--plugin", "remembering"]).current_dir(project));
    values::assert_round_trips(|value| {
        // In Go only a `json.RawMessage` can hold a lone surrogate, and this plugin uses `any`.
        if language.name == "go" && value.contains(r"\ud800") {
            return None;
        }
        values::ask(&mut node, &format!(r#""type":"keep","key":"a","note":{value}"#))?;
        let notes = values::field(&values::ask(&mut node, r#""type":"tell","prefix":"a""#).unwrap(), "notes")
            .unwrap();
        Some(notes[r#"[["a","#.len()..notes.len() - "]]".len()].to_owned())
    });
}

fn a_small_disk_says_why_it_does_not_write(project: &Path) {
    let mut host = Command::new(host_executable());
    host.args(["--plugin", "remembering", "--max-disk", "100B", "--max-value", "50B"]).current_dir(project);
    let mut node = Process::start(&mut host);
    let mut ask = |body: &str| {
        node.say(&format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":1,{body}}}}}"#));
        node.hear()
    };
    ask(r#""type":"init","node_id":"n1","node_ids":["n1"]"#);
    for (key, length, expected) in [
        ("a", 60, r#""code":13,"#),
        ("b", 40, r#""type":"keep_ok""#),
        ("c", 40, r#""type":"keep_ok""#),
        ("d", 40, r#""code":11,"#),
        ("e", 1, r#""type":"keep_ok""#),
    ] {
        let answer = ask(&format!(r#""type":"keep","key":"{key}","note":"{}""#, "x".repeat(length)));
        assert!(answer.contains(expected), "{key}: {answer}");
    }
}
