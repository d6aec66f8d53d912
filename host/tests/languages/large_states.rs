//! Each language swaps the state that `swap-reference.md` promises. The request `grow` adds 8,192 entries to
//! a map of strings, which take 1 MiB as JSON.

use std::fs;
use std::time::Duration;

use glomers_runtime::guest::{Limits, Plugin};
use glomers_runtime::node::{Node, Timeouts};
use glomers_test_support::driver::{Driver, World};
use glomers_test_support::root;
use glomers_toolchains::Language;

use super::support::load_source;

fn documented_mib(language: &Language) -> u64 {
    let page = fs::read_to_string(root().join("host/docs/swap-reference.md")).unwrap();
    let (_, section) = page.split_once("## Large states").unwrap();
    let (_, row) = section.split_once(&format!("| {} | ", language.title)).unwrap();
    row.split(' ').next().unwrap().parse().unwrap()
}

fn assert_swaps(plugin: &Plugin, size_mib: u64, memory_bytes: usize) {
    let limits = Limits { memory_bytes, event_timeout: Duration::from_secs(600) };
    let node = Node::new(plugin, World::default(), limits, Timeouts::default(), Vec::new());
    let mut node: Driver = Driver::from_node(node.unwrap());
    node.init(&["n1"]);
    (0..size_mib).for_each(|_| drop(node.ask("grow")));
    node.try_swap(plugin, false).unwrap();
    assert_eq!(node.ask("grow")["entries"], (size_mib + 1) * 8192);
}

fn check(language: &Language) {
    let plugin = load_source("large_states", language);
    assert_swaps(&plugin, documented_mib(language), Limits::default().memory_bytes);
    if language.name == "go" {
        // This exceeds the buffer through which the SDK receives other data.
        assert_swaps(&plugin, 70, 512 << 20);
    }
}

crate::each_language!(
    #[ignore = "suite: rust"]
    check
);
