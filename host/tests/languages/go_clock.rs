//! A swap defers a Go plugin's timers, and leaves its clocks and its contexts on time.

use std::time::Duration;

use glomers_runtime::guest::Plugin;
use glomers_runtime::node::Timeouts;
use glomers_test_support::driver::{Driver, Message, Network};
use glomers_test_support::tools::with_language;
use serde_json::{Value, json};

use super::support::load_source;

#[derive(Default)]
struct Peer;

impl Network for Peer {
    const ROUND_TRIP_MS: u64 = 70;

    fn serve(&mut self, _: &Message) -> Option<Value> {
        Some(json!({"type": "ok"}))
    }
}

/// Swaps a node while it holds its lease. Returns the time of its last write under that lease.
fn last_write_ms(plugin: &Plugin, clock: &str) -> u64 {
    let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
    let mut node: Driver<Peer> = Driver::new(plugin, timeouts, &[]);
    node.init(&["n1", "n2"]);
    node.ask(clock);
    node.pass_ms(100);
    node.try_swap(plugin, false).unwrap();
    assert_eq!(node.take_warnings(), "");
    node.sent.iter().rfind(|message| message.body["type"] == "write").unwrap().at_ns / 1_000_000
}

#[test]
#[ignore = "suite: go"]
fn a_lease_ends_on_time_while_a_swap_stops_overlapping_heartbeats() {
    with_language("go", |language| {
        let plugin = load_source("go_clock", language);
        for clock in ["since", "context"] {
            assert_eq!(last_write_ms(&plugin, clock), 770, "{clock}");
        }
    });
}
