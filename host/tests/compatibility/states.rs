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
    load::plugin(file, &fs::read(file).unwrap()).unwrap()
}

/// A node whose plugin saves exactly this text.
fn node_with_state(saved: &str) -> Driver {
    let mut node = Driver::started(&load_plugin(&plugin("puppet")), &[]);
    node.receive("c1", &json!({"type": "do", "script": [{"do": "keep", "version": 1, "state": saved}]}));
    node
}

fn assert_loads_state(fixtures: &Fixtures, directory: &str, current: &Plugin) {
    let [saved, shown] =
        ["saved.json", "shown.txt"].map(|file| fixtures.read(&format!("{directory}/{file}")));

    // The second swap shows that the loaded state can be saved again.
    let mut node = node_with_state(&saved);
    for _ in 0..2 {
        node.try_swap(current, false).unwrap();
        assert_eq!(node.ask("show")["text"], shown, "{directory}");
        assert_eq!(node.take_warnings(), "", "{directory}");
    }

    // The types are in the whitespace behind the JSON.
    let mut node = node_with_state(saved.trim_end());
    let is_whole = node.try_swap(current, false).is_ok() && node.ask("show")["text"] == shown;
    assert!(!is_whole, "{directory} does not depend on its saved types");
}

fn assert_loads(language: &str, source: &str) {
    with_language(language, |_| {
        for fixtures in Fixtures::with("states") {
            let text = fixtures.read(&format!("states/{language}/{source}"));
            fixtures.run(&format!("new current --lang {language}"), 0);
            fs::write(fixtures.path("current").join(source), text).unwrap();
            fixtures.run("build --draft current", 0);
            let current = load_plugin(&glomers_toolchains::component_of(&fixtures.path("current")).unwrap());
            assert_loads_state(&fixtures, &format!("states/{language}"), &current);
            // Format 1 has no extended state.
            if fixtures.path(&format!("states/{language}/extended")).exists() {
                assert_loads_state(&fixtures, &format!("states/{language}/extended"), &current);
            }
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

/// The released SDK takes the state back with all data.
fn assert_returns(language: &str, source: &str, text: &str) {
    with_language(language, |_| {
        for fixtures in Fixtures::with("projects") {
            fixtures.extract(&format!("projects/{language}.tar"));
            fixtures.run(&format!("new current --lang {language}"), 0);
            let [released, current] = ["released", "current"].map(|project| {
                fs::write(fixtures.path(project).join(source), text).unwrap();
                fixtures.run(&format!("build --draft {project}"), 0);
                load_plugin(&glomers_toolchains::component_of(&fixtures.path(project)).unwrap())
            });
            for request in ["fill", "mix"] {
                let mut node: Driver = Driver::started(&released, &[]);
                node.try_swap(&current, false).unwrap();
                assert_eq!(node.ask(request)["type"], "ok");
                let shown = node.ask("show")["text"].clone();
                node.try_swap(&released, false).unwrap();
                assert_eq!(node.ask("show")["text"], shown);
            }
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_javascript_state_returns_to_the_released_sdk() {
    assert_returns("js", "plugin.js", include_str!("../languages/declared_state/plugin.js"));
}

#[test]
#[ignore = "suite: python"]
fn a_python_state_returns_to_the_released_sdk() {
    assert_returns("python", "plugin.py", include_str!("../languages/declared_state/plugin.py"));
}
