//! Today's SDKs load the bytes that a release's `node.state` saved, with every value and type.

use std::fs;
use std::path::Path;

use glomers_campaign::trial::load;
use glomers_runtime::guest::Plugin;
use glomers_test_support::driver::Driver;
use glomers_test_support::plugins::plugin;
use glomers_test_support::tools::with_language;
use serde_json::json;

use super::fixtures::Fixtures;

fn load_plugin(file: &Path) -> Plugin {
    load::plugin(file, &fs::read(file).unwrap(), 1).unwrap()
}

/// A node whose plugin saves exactly this text.
fn node_with_state(saved: &str) -> Driver {
    let mut node = Driver::started(&load_plugin(&plugin("puppet")), &[]);
    node.receive("c1", &json!({"type": "do", "script": [{"do": "keep", "version": 1, "state": saved}]}));
    node
}

fn assert_loads(language: &str, source: &str) {
    with_language(language, |_| {
        for fixtures in Fixtures::since("ac518f71") {
            let [text, saved, shown] = [source, "saved.json", "shown.txt"]
                .map(|file| fixtures.read(&format!("states/{language}/{file}")));
            fixtures.run(&format!("new current --lang {language}"), 0);
            fs::write(fixtures.path("current").join(source), text).unwrap();
            fixtures.run("build --draft current", 0);
            let current = load_plugin(&glomers_toolchains::component_of(&fixtures.path("current")).unwrap());

            // The second swap shows that the loaded state can be saved again.
            let mut node = node_with_state(&saved);
            for _ in 0..2 {
                node.try_swap(&current, false).unwrap();
                assert_eq!(node.ask("show")["text"], shown);
                assert_eq!(node.take_warnings(), "");
            }

            // The types are in the whitespace behind the JSON.
            let mut node = node_with_state(saved.trim_end());
            let is_whole = node.try_swap(&current, false).is_ok() && node.ask("show")["text"] == shown;
            assert!(!is_whole, "the state does not depend on its saved types");
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_javascript_state_loads_whole() {
    assert_loads("js", "plugin.js");
}

#[test]
#[ignore = "suite: python"]
fn a_python_state_loads_whole() {
    assert_loads("python", "plugin.py");
}
