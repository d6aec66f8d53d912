//! Upgrades of large states, which have a rehearsal.

use glomers_test_support::nats_client::Client;
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use glomers_test_support::unstable::version_of;
use serde_json::json;

use super::{Cluster, NODES};
use crate::rehearsal::LARGE;

#[test]
#[ignore = "suite: nats"]
fn a_check_ends_in_the_rehearsal() {
    tools::with_nats(|program| {
        let data = tempfile::tempdir().unwrap();
        let flags = ["--event-timeout=1m", "--data", data.path().to_str().unwrap()];
        let cluster = Cluster::start(Servers::start(program, 1), &version_of("ledger", 'A'), &flags);
        let client = Client::connect(&cluster.servers);
        NODES.iter().for_each(|node| _ = client.call(node, json!({"type": "grow", "count": LARGE})));
        cluster.distribute(&version_of("ledger", 'B'));
        let check = cluster.upgrade("--check", 0);
        assert!(check.matches(": checked: ").count() == 3 && !check.contains("paused"), "{check}");
        cluster.upgrade("--watch-for 0s", 0);
        assert_eq!(cluster.runs(&version_of("ledger", 'B')), [true; 3]);
    });
}
