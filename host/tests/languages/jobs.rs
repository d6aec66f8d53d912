//! `uninterrupted` in each language, in virtual time.
//!
//! Three workers run overlapping jobs without a break. A job reports its `begin`, sleeps, calls a silent peer in
//! a nested job, reports its `end`, and then fails if the language has exceptions. The handler of `work` needs a
//! job for its reply, and that of `stick` begins a job that takes an hour.

use std::fs;

use glomers_runtime::guest::Plugin;
use glomers_runtime::node::{Otherwise, SwapOptions, check_swap_invariants};
use glomers_test_support::driver::Driver;
use glomers_toolchains::Language;
use serde_json::json;

use super::support::{guest, load_source, read_source};

fn count(node: &Driver, kind: &str) -> usize {
    node.sent_to("n2").iter().filter(|body| body["type"] == kind).count()
}

fn busy(plugin: &Plugin, time_ms: u64) -> Driver {
    let mut node = Driver::started(plugin, &[]);
    node.pass_ms(time_ms);
    node
}

fn a_swap_waits_for_open_jobs_and_begins_none(plugin: &Plugin) {
    for time_ms in [150, 1300, 2000, 2600] {
        let mut node = busy(plugin, time_ms);
        let begun = count(&node, "begin");
        assert!(count(&node, "end") < begun);
        node.try_swap(plugin, false).unwrap();
        assert_eq!([count(&node, "begin"), count(&node, "end")], [begun; 2]);
        assert!(node.now_ms() <= time_ms + 1800);
        assert_eq!(node.take_warnings(), "");
    }
}

fn handlers_are_served_and_the_workers_continue_after_a_check(plugin: &Plugin) {
    let mut node = busy(plugin, 2000);
    let before = node.request(json!({"type": "work"}));
    let check = SwapOptions::default().check(true);
    node.drive(|node, now_ns| node.swap_with(now_ns, plugin, Otherwise::Refuse, check)).unwrap();
    let during = node.request(json!({"type": "work"}));
    node.pass_ms(200);
    assert_eq!([before, during].map(|request| node.reply_to(request)["type"].clone()), ["work_ok"; 2]);
    node.wait_for(2000, |node| node.node.take_swap_event()).unwrap();
    node.pass_ms(1);
    assert_eq!(count(&node, "begin"), count(&node, "end") + 3);
}

fn only_force_ends_a_job_that_stays_open(plugin: &Plugin, place: &str) {
    let mut node = busy(plugin, 2000);
    node.ask("stick");
    node.swap(plugin, Otherwise::Refuse);
    node.pass_ms(4000);
    let refusal = node.node.take_swap().unwrap().unwrap_err();
    assert!(refusal.contains("has not finished the job") && refusal.contains(place), "{place}: {refusal}");
    let ended = count(&node, "end");
    node.pass_ms(18_000);
    assert_eq!((count(&node, "end") - ended, node.node.take_swap()), (30, None));
    node.try_swap(plugin, true).unwrap();
    assert_eq!(count(&node, "begin"), count(&node, "end"));
    node.try_swap(plugin, false).unwrap();
    check_swap_invariants(&mut node.node).unwrap();
}

fn check(language: &Language) {
    let plugin = load_source("jobs", language);
    a_swap_waits_for_open_jobs_and_begins_none(&plugin);
    handlers_are_served_and_the_workers_continue_after_a_check(&plugin);
    let line =
        1 + read_source("jobs", language).lines().position(|line| line.contains("stays open")).unwrap();
    let place = if language.name == "zig" { "`sleepLong`".to_owned() } else { format!(":{line};") };
    only_force_ends_a_job_that_stays_open(&plugin, &place);

    // Older hosts reject the import, so a plugin without jobs must not have it.
    let echo =
        if language.name == "rust" { "echo".to_owned() } else { format!("lang/echo-{}", language.name) };
    let wasm = fs::read(guest(&echo)).unwrap();
    let mentions =
        |name: &str| memchr::memmem::find(&wasm, format!("glomers:node/{name}@").as_bytes()).is_some();
    assert!(mentions("host") && !mentions("jobs"));
}

crate::each_language!(
    #[ignore = "suite: rust"]
    check
);
