//! `node.state` in JavaScript and Python. Each plugin fills its state on `fill`, and describes it with all types on `show`.

use glomers_runtime::guest::Plugin;
use glomers_test_support::driver::Driver;
use glomers_toolchains::Language;

use super::support::{load_text, read_source};

/// Builds a version, which is the source with this word in place of `EDITION`.
fn edition(language: &Language, word: &str) -> Plugin {
    load_text(language, &read_source("declared_state", language).replace("EDITION", word))
}

fn filled(plugin: &Plugin, requests: &[&str]) -> Driver {
    let mut node: Driver = Driver::started(plugin, &[]);
    requests.iter().for_each(|kind| assert_eq!(node.ask(kind)["type"], "ok"));
    node
}

fn shown(node: &mut Driver) -> String {
    node.ask("show")["text"].as_str().unwrap().to_owned()
}

fn check(language: &Language) {
    let [first, added, renamed, converted, explicit] =
        ["first", "added", "renamed", "converted", "explicit"].map(|word| edition(language, word));

    // After each swap, the node must equal one that has run the new version all along.
    for (old, new, requests) in [
        (&first, &first, &[][..]),
        (&first, &first, &["fill", "mix"]),
        (&first, &added, &["fill", "mix"]),
        (&first, &converted, &["fill", "mix"]),
        (&explicit, &first, &["fill"]),
        (&first, &explicit, &["fill"]),
    ] {
        let mut node = filled(old, requests);
        node.try_swap(new, false).unwrap();
        assert_eq!(shown(&mut node), shown(&mut filled(new, requests)));
        node.ask("fill");
        assert_eq!(shown(&mut node), shown(&mut filled(new, &[requests, &["fill"]].concat())));
        assert_eq!(node.take_warnings(), "");
    }

    let mut node = filled(&first, &["fill"]);
    assert!(node.node.inspect().unwrap().unwrap().contains(r#""values":[1]"#));
    node.expect_refusal(&renamed, "`count` is dropped");
    node.ask("spoil");
    node.expect_refusal(&first, "state.mixed[0][1] is an instance of");

    // Only `node.state` can rebuild a cycle.
    let mut node = filled(&first, &["fill", "loop"]);
    node.try_swap(&first, false).unwrap();
    node.expect_refusal(&explicit, "state.mixed[0] is an object that the state refers to twice");
}

crate::each_language!(@suites check js "suite: js" python "suite: python");
