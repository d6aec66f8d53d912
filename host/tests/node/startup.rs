//! Which plugin and which data a node starts with, and what it logs about them.

use std::fs;

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::output;

use super::conversation::{Conversation, Node, host};

#[test]
fn under_maelstrom_the_users_plugin_is_loaded_and_logged() {
    let project = tempfile::tempdir().unwrap();
    let (own, wasm) = (project.path().join("plugins/broadcast.wasm"), fs::read(plugin("echo")).unwrap());
    fs::create_dir(own.parent().unwrap()).unwrap();
    fs::write(&own, &wasm).unwrap();
    let expected = format!("loaded the plugin {} (BLAKE3 {})", own.display(), blake3::hash(&wasm));
    for (shell_dir, name) in [
        ("", "broadcast"),
        ("", "./plugins/broadcast.wasm"),
        ("plugins", "broadcast"),
        ("plugins", "broadcast.wasm"),
    ] {
        let node = output(host().args(["--plugin", name]).env("PWD", project.path().join(shell_dir)));
        assert!(String::from_utf8_lossy(&node.stderr).contains(&expected), "{name}: {node:?}");
    }
}

#[test]
fn a_plugin_that_is_not_built_is_not_replaced_by_ours() {
    assert!(plugin("broadcast").exists());
    let place = tempfile::tempdir().unwrap();
    assert!(output(host().args(["new", "broadcast", "--lang", "c"]).current_dir(&place)).status.success());
    let node = output(host().args(["--plugin", "broadcast"]).env("PWD", place.path().join("broadcast")));
    assert!(String::from_utf8_lossy(&node.stderr).contains("is not built yet"), "{node:?}");
}

#[test]
fn the_log_says_whether_the_data_directory_held_data() {
    let data = tempfile::tempdir().unwrap();
    for state in ["is new and empty", "holds data from an earlier run"] {
        let mut node = Node::initialised("lin-kv", &["--data", data.path().to_str().unwrap()]);
        node.expect_logged(&format!("the data directory {} {state}", data.path().join("n1").display()));
    }
}
