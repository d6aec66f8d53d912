//! Upgrades of large states, which have a rehearsal and an audit.

use glomers_test_support::nats_client::Client;
use glomers_test_support::process::Process;
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use glomers_test_support::unstable::version_of;
use glomers_toolchains::Found;
use serde_json::json;
use tempfile::TempDir;

use super::{Cluster, NODES, assert_fails};
use crate::cluster::Hosts;
use crate::rehearsal::{LARGE, await_copy};

fn large_cluster(program: Found, data: &TempDir) -> (Cluster, Client) {
    let flags = ["--log-level=debug", "--event-timeout=1m", "--data", data.path().to_str().unwrap()];
    let cluster = Cluster::start(Servers::start(program, 1), &version_of("ledger", 'A'), &flags);
    let client = Client::connect(&cluster.servers);
    NODES.iter().for_each(|node| _ = client.call(node, json!({"type": "grow", "count": LARGE})));
    (cluster, client)
}

#[test]
#[ignore = "suite: nats"]
fn a_check_ends_in_the_rehearsal_and_an_upgrade_waits_for_each_audit() {
    tools::with_nats(|program| {
        let data = tempfile::tempdir().unwrap();
        let (mut cluster, _) = large_cluster(program, &data);
        cluster.distribute(&version_of("ledger", 'B'));
        let check = cluster.upgrade("--check", 0);
        assert!(check.matches(": checked: ").count() == 3 && !check.contains("paused"), "{check}");
        cluster.upgrade("--watch-for 0s", 0);
        assert_eq!(cluster.runs(&version_of("ledger", 'B')), [true; 3]);
        cluster.nodes.iter_mut().for_each(|node| node.expect_logged("has passed its audit"));
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_failed_audit_stops_the_upgrade_and_shows_in_the_status() {
    tools::with_nats(|program| {
        // The note must arrive during the rehearsal of n1. If the swap comes first, try another cluster.
        let attempt = |_| {
            let data = tempfile::tempdir().unwrap();
            let (cluster, client) = large_cluster(program.clone(), &data);
            cluster.distribute(&version_of("ledger", 'N'));
            let upgrade =
                Process::start(&mut cluster.servers.host(&["cluster", "upgrade", "--watch-for", "0s"]));
            await_copy(&cluster.nodes[0], "swapped the plugin")?;
            let reply = client.call("n1", json!({"type": "note", "value": 77}));
            (reply["version"] == "A").then_some((cluster, upgrade, data))
        };
        let (cluster, upgrade, _data) = (0..20).find_map(attempt).unwrap();
        assert_fails(upgrade, "failed-audit: the new plugin would lose state: `notes");
        assert_eq!(cluster.runs(&version_of("ledger", 'N')), [true, false, false]);
        let last_swap = &cluster.statuses()[0]["last_swap"];
        assert_eq!(last_swap["outcome"], "failed-audit");
        assert!(last_swap["text"].as_str().unwrap().contains("state-of-n1-version-1-"), "{last_swap}");
    });
}
