//! `handover` in the SDKs for Rust, C, C++ and Zig, in virtual time.
//!
//! Each language has one plugin. `init` sets `limit` to 1 and adds the cluster's size to `members`, which is not saved. Only
//! version `B` saves `limit`. `spend` replies with `[count, limit, members]` and clears `limit`; `wait` does so after a minute.

use std::fs;
use std::path::Path;

use glomers_campaign::trial::load;
use glomers_runtime::guest::Plugin;
use glomers_test_support::driver::Driver;
use glomers_test_support::root;
use glomers_toolchains::Language;
use serde_json::{Value, json};

use super::support::build_source;

const MARKER: &[u8] = b"native-version=";

fn source(language: &Language) -> String {
    fs::read_to_string(root().join(format!("host/tests/languages/idioms/native/{}.txt", language.name)))
        .unwrap()
}

/// Versions `A` and `B`, from one build.
fn versions(language: &Language, source: &str) -> [Plugin; 2] {
    let place = tempfile::tempdir().unwrap();
    let mut wasm = fs::read(build_source(place.path(), "native", language, source)).unwrap();
    let marker = wasm.windows(MARKER.len()).position(|bytes| bytes == MARKER).expect("it has the marker");
    b"AB".map(|letter| {
        wasm[marker + MARKER.len()] = letter;
        load::plugin(Path::new("native"), &wasm).unwrap()
    })
}

fn spend(node: &mut Driver) -> Value {
    node.ask("spend")["values"].take()
}

/// The request comes from a peer, so it does not expire.
fn force_past_a_busy_handler(node: &mut Driver, plugin: &Plugin, language: &Language) {
    let line = 1 + source(language).lines().position(|line| line.contains("60000")).unwrap();
    let name = match language.name {
        "rust" => format!("a handler at src/lib.rs:{line}"),
        "zig" => "the timer for `finish`".to_owned(),
        extension => format!("the timer at plugin.{extension}:{line}"),
    };
    node.sent.clear();
    node.receive("n2", &json!({"type": "wait", "msg_id": 1}));
    node.expect_refusal(plugin, &name);
    assert_eq!(node.sent, []);
    assert_eq!(node.try_swap(plugin, true), Ok(()));
    assert_eq!(node.sent.back().expect("the request fails").body["code"], 0, "a peer gets error 0");
}

mod with_init {
    use super::*;

    crate::each_language!(
        @suites new_variables_get_initial_values_and_a_busy_handler_needs_force
        rust "suite: rust" c "suite: c" cpp "suite: cpp" zig "suite: zig"
    );

    fn new_variables_get_initial_values_and_a_busy_handler_needs_force(language: &'static Language) {
        let [old, new] = versions(language, &source(language));
        let mut node = Driver::started(&old, &[]);
        assert_eq!([spend(&mut node), spend(&mut node)], [json!([1, 1, 2]), json!([2, 0, 2])]);
        assert_eq!(node.try_swap(&new, false), Ok(()));
        assert_eq!(spend(&mut node), json!([3, 1, 2]));
        force_past_a_busy_handler(&mut node, &new, language);
        assert_eq!(spend(&mut node), json!([4, 0, 2]), "a saved zero is not a new field");
    }
}

mod in_place_of_init {
    use super::*;

    crate::each_language!(
        @suites a_released_load_sets_up_once_and_its_save_has_no_veto c "suite: c" cpp "suite: cpp" zig "suite: zig"
    );

    fn a_released_load_sets_up_once_and_its_save_has_no_veto(language: &'static Language) {
        let released = source(language)
            .replace("// in place of init: ", "")
            .replace("GLOMERS_HANDOVER", "GLOMERS_MIGRATION")
            .replace("fn restore", "fn load");
        let [_, plugin] = versions(language, &released);
        let mut node = Driver::started(&plugin, &[]);
        assert_eq!(spend(&mut node), json!([1, 1, 2]));
        assert_eq!(node.try_swap(&plugin, false), Ok(()));
        assert_eq!(spend(&mut node), json!([2, 0, 2]));
        force_past_a_busy_handler(&mut node, &plugin, language);
        assert_eq!(spend(&mut node), json!([3, 0, 2]));
    }
}
