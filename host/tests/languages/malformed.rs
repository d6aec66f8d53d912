//! Under `host serve`, a request that crashes its handler fails alone. Each plugin has changed its state by then.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::nats_client::Client;
use glomers_test_support::process::Process;
use glomers_test_support::servers::Servers;
use glomers_test_support::tools::with_nats;
use glomers_toolchains::Language;
use serde_json::json;

use super::support::{build_source, read_source};

fn malformed_requests_change_nothing(language: &Language) {
    with_nats(|program| {
        let (place, servers) = (tempfile::tempdir().unwrap(), Servers::start(program, 1));
        let file = build_source(place.path(), "tally", language, &read_source("malformed", language));
        let mut command = Command::new(host_executable());
        servers.introduce(command.args(["serve", "--node", "n1", "--nodes", "n1", "--plugin"]).arg(file));
        let (mut node, client) = (Process::start(&mut command), Client::connect(&servers));
        node.expect_logged("serving");
        // The first has the shape of a good request.
        let amounts = [json!(-1), json!("seven"), json!(null), json!([7]), json!({"n": 7})];
        for count in 1..=1000 {
            let good = client.call("n1", json!({"type": "add", "n": 2}));
            let state = (good["count"].as_u64(), good["total"].as_u64());
            assert_eq!(state, (Some(count), Some(2 * count)), "{good}: {}", node.logged());
            let bad = match amounts.get((count as usize - 1) % (amounts.len() + 1)) {
                Some(amount) => json!({"type": "add", "n": amount}),
                None => json!({"type": "add"}),
            };
            let reply = client.call("n1", bad);
            assert!(reply["code"] == 13 || count > 1 && reply["code"] == 12, "{reply}: {}", node.logged());
        }
        assert!(!node.logged().contains("restarted"));
    });
}

crate::each_language!(
    #[ignore = "suite: rust"]
    malformed_requests_change_nothing
);
