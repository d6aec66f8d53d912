//! A node continues on the JetStream buckets, the stream and the data directory that a released node has written.

use glomers_test_support::nats_client::Client;
use glomers_test_support::process::{Process, eventually};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools::with_nats;
use glomers_toolchains::Found;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::fixtures::{Fixtures, unpack};

/// Starts a server and a node on the archive `name`, and checks all that was written.
fn assert_continues(program: &Found, fixtures: &Fixtures, name: &str, flags: &str) {
    fixtures.extract(&format!("{name}.tar"));
    let mut server = Servers::with_config(program.clone(), 1, "jetstream {}");
    let empty = server.take(0);
    empty.signal(Signal::TERM);
    empty.wait();
    unpack(&fixtures.path(&format!("{name}/nats")), &server.folder(0));
    server.run(0);

    let mut serve = fixtures.command(&format!(
        "serve --node n1 --nodes n1 --plugin plugins/keeper-A.wasm --data {name}/data{flags}"
    ));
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
    let written = fixtures.json(&format!("{name}/written.json"));
    for entry in written["entries"].as_array().unwrap() {
        let value = ask(json!({"type": "get", "place": entry["place"], "key": entry["key"]}));
        assert_eq!(value, entry["value"], "{}", entry["place"]);
    }
    let timestamp = ask(json!({"type": "timestamp"}));
    assert!(timestamp.as_u64().unwrap() > written["timestamp"].as_u64().unwrap());
}

#[test]
#[ignore = "suite: nats"]
fn every_entry_is_read_and_timestamps_keep_rising() {
    with_nats(|program| {
        Fixtures::with("cluster.tar.gz").for_each(|it| assert_continues(&program, &it, "cluster", ""))
    });
}

#[test]
#[ignore = "suite: replication"]
fn a_replicated_node_continues_on_its_stream() {
    with_nats(|program| {
        let fixtures = Fixtures::of("stream-1");
        unpack(&Fixtures::of("e0fd5571").path("plugins"), &fixtures.path("plugins"));
        assert_continues(&program, &fixtures, "replicated", " --replicated");
    });
}
