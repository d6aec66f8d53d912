//! Thousands of instances of a plugin share what is the same in their memories, and nobody notices.

use std::fs;

use glomers_runtime::guest::{Cache, Plugin, Sandbox};
use glomers_runtime::node::Timeouts;
use glomers_test_support::driver::Driver;
use glomers_test_support::plugins::plugin;

/// Nodes of a large cluster, each of which is told something else in the end; what they say and hold.
fn talk(sandbox: &Sandbox) -> (Vec<String>, usize) {
    let wasm = fs::read(plugin("witness")).expect("it can be read");
    let plugin = Plugin::load(sandbox, &Cache::for_user(), &wasm).expect("a plugin");
    let mut nodes: Vec<Driver> = (1..=9).map(|_| Driver::new(&plugin, Timeouts::default(), &[])).collect();
    let names = (1..=5000).map(|name| format!(r#""n{name}""#)).collect::<Vec<_>>().join(",");
    let mut heard = Vec::new();
    let mut say = |number: usize, node: &mut Driver, body: &str| {
        let line = format!(r#"{{"src":"c1","dest":"n{number}","body":{{"msg_id":1,{body}}}}}"#);
        node.say(&line);
        heard.extend(node.sent.drain(..).map(|message| message.line));
        heard.extend(node.node.inspect().expect("the node lives"));
    };
    for (number, node) in (1..).zip(&mut nodes) {
        say(number, node, &format!(r#""type":"init","node_id":"n{number}","node_ids":[{names}]"#));
    }
    for round in 1..3 {
        for (number, node) in (1..).zip(&mut nodes) {
            say(number, node, &format!(r#""type":"add","delta":{}"#, number * round));
        }
    }
    (heard, shared())
}

/// How many memories are shared at present; none where the system has no means for that.
fn shared() -> usize {
    let maps = fs::read_to_string("/proc/self/maps").unwrap_or_default();
    maps.lines().filter(|line| line.contains(" rw-p ") && line.contains("memfd:linear memory")).count()
}

#[test]
fn a_crowd_of_nodes_shares_memory_and_says_the_same() {
    let (alone, none) = talk(&Sandbox::new().expect("the engine starts"));
    let (crowd, shared) = talk(&Sandbox::for_crowd().expect("the engine starts"));
    assert_eq!((none, shared), (0, if cfg!(target_os = "linux") { 9 } else { 0 }));
    assert!(crowd.iter().any(|line| line.contains("27")), "the ninth node has 9 and 18: {crowd:?}");
    assert_eq!(alone, crowd);
}
