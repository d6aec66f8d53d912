//! A declared state with functions, locks, constants and values that cannot be saved. A running node can always be
//! swapped to a corrected version.

use std::fs;

use glomers_test_support::driver::Driver;
use glomers_toolchains::Language;

use super::support::{host, load_text, new_project, read_source};

fn check(language: &Language) {
    let source = read_source("unsavable_state", language);
    let [first, corrected] =
        ["first", "corrected"].map(|it| load_text(language, &source.replace("EDITION", it)));
    let started = |requests: &[&str]| {
        let mut node: Driver = Driver::started(&first, &[]);
        requests.iter().for_each(|kind| assert_eq!(node.ask(kind)["type"], format!("{kind}_ok")));
        node
    };
    let second_step = started(&["step"]).ask("step")["text"].clone();

    // The new version has its own functions and locks, and they work on the loaded data.
    let mut node = started(&["step"]);
    node.try_swap(&first, false).unwrap();
    assert_eq!(node.ask("step")["text"], second_step);
    assert_eq!(node.take_warnings(), "");

    for (request, refusal) in [("timer", "state.timer is a"), ("closure", "state.compare is a function")] {
        let mut node = started(&["step", request]);
        node.expect_refusal(&first, refusal);
        for _ in 0..2 {
            node.try_swap(&corrected, false).unwrap();
        }
        assert_eq!(node.ask("step")["text"], second_step);
    }

    let mut node = started(&["step", "opaque"]);
    node.expect_refusal(&corrected, "state.opaque is an instance of");
    node.try_swap(&corrected, true).unwrap();
    assert_eq!(node.ask("step")["text"], second_step);

    let mut node = started(&["step", "replace"]);
    node.expect_refusal(&first, "the swap would reset `state`");

    let place = tempfile::tempdir().unwrap();
    let project = new_project(place.path(), "loaded", language.name);
    for (edition, is_named) in [("first", true), ("corrected", false)] {
        let file = if language.name == "js" { "plugin.js" } else { "plugin.py" };
        fs::write(project.join(file), source.replace("EDITION", edition)).unwrap();
        let output = host(&project, &["test", "-w", "echo", "--plugin", ".", "--time-limit", "1"]);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success() && text.contains("state.compare") == is_named, "{text}");
    }
}

crate::each_language!(@suites check js "suite: js" python "suite: python");
