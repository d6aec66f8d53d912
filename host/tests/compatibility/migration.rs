//! Released sources of a plugin with `migrate` build on today's SDKs, and keep their state in a swap.

use std::fs;

use glomers_test_support::tools::with_language;

use super::fixtures::Fixtures;

const TEST: &str = "test -w broadcast --node-count 3 --time-limit 6 --rate 20 --latency 20 --nemesis-interval 1 \
    --seed 1 --no-report";

/// `source` is the path of the plugin's only file in a new project.
fn assert_swaps(language: &str, source: &str) {
    with_language(language, |_| {
        let fixtures = Fixtures::of("e0fd5571");
        fixtures.run(&format!("new mine --lang {language}"), 0);
        let released = fixtures.read(&format!("migrating/{}", source.trim_start_matches("src/")));
        fs::write(fixtures.path("mine").join(source), released).unwrap();
        fixtures.run("build --draft mine", 0);
        let built = glomers_toolchains::component_of(&fixtures.path("mine")).unwrap();
        fs::copy(built, fixtures.path("plugins/mine.wasm")).unwrap();
        // The released binary `flood` has the same form of state.
        for (from, to) in [("mine", "mine"), ("flood", "mine"), ("mine", "flood")] {
            let swap = format!("{TEST} --plugin {from} --nemesis swap={to}");
            fixtures.run(&format!("{swap},partition"), 0);
            fixtures.run(&swap, 0);
            let swaps = fixtures.json("store/latest/results.json")["nodes"]["swaps"].take();
            let is_done = |swap: &serde_json::Value| swap["done"] == true;
            assert!(swaps.as_array().is_some_and(|all| all.len() >= 3 && all.iter().all(is_done)), "{swaps}");
        }
    });
}

#[test]
#[ignore = "suite: rust"]
fn a_rust_plugin_keeps_its_state() {
    assert_swaps("rust", "src/lib.rs");
}

#[test]
#[ignore = "suite: go"]
fn a_go_plugin_keeps_its_state() {
    assert_swaps("go", "plugin.go");
}

#[test]
#[ignore = "suite: js"]
fn a_javascript_plugin_keeps_its_state() {
    assert_swaps("js", "plugin.js");
}
