//! A node continues on the JetStream buckets and the data directory that a released node has written.

use glomers_test_support::nats_client::Client;
use glomers_test_support::process::{Process, eventually};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools::with_nats;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::fixtures::{Fixtures, unpack};

#[test]
#[ignore = "suite: nats"]
fn every_entry_is_read_and_timestamps_keep_rising() {
    with_nats(|program| {
        for fixtures in Fixtures::with("cluster.tar.gz") {
            fixtures.extract("cluster.tar");
            let mut server = Servers::with_config(program.clone(), 1, "jetstream {}");
            let empty = server.take(0);
            empty.signal(Signal::TERM);
            empty.wait();
            unpack(&fixtures.path("cluster/nats"), &server.folder(0));
            server.run(0);

            let mut serve = fixtures
                .command("serve --node n1 --nodes n1 --plugin plugins/keeper-A.wasm --data cluster/data");
            server.introduce(&mut serve);
            let mut node = Process::start(&mut serve);
            node.expect_logged("serving");
            let client = Client::connect(&server);
            // A service is unavailable until its bucket has been opened.
            let ask = |request: Value| {
                let mut reply = Value::Null;
                eventually("an answer", || {
                    reply = client.call("n1", request.clone());
                    ![json!(0), json!(11), json!(13)].contains(&reply["code"])
                });
                reply["value"].take()
            };
            let written = fixtures.json("cluster/written.json");
            for entry in written["entries"].as_array().unwrap() {
                let value = ask(json!({"type": "get", "place": entry["place"], "key": entry["key"]}));
                assert_eq!(value, entry["value"], "{}", entry["place"]);
            }
            let timestamp = ask(json!({"type": "timestamp"}));
            assert!(timestamp.as_u64().unwrap() > written["timestamp"].as_u64().unwrap());
        }
    });
}
