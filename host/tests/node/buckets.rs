//! The services work with the buckets, accounts and servers that an operator has, and after JetStream is restored.

use std::fs;

use glomers_nats::services::{Consistency, Service};
use glomers_test_support::nats_client::Client;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{PATIENCE, eventually};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::cluster::Hosts;
use super::health::free_address;
use super::recovery::{copy_directory, reconnecting_client, stop};

/// One node's view of a service.
struct Store<'c> {
    client: &'c Client,
    service: Service,
    warnings: mpsc::Receiver<String>,
}

impl<'c> Store<'c> {
    fn new(client: &'c Client, name: &str) -> Store<'c> {
        let consistency = if name == "seq-kv" { Consistency::Sequential } else { Consistency::Linearizable };
        let (warn, warnings) = mpsc::channel(64);
        Store {
            client,
            service: Service::new(client.nats.clone(), "glomers", name, consistency, warn),
            warnings,
        }
    }

    fn try_once(&self, request: &Value) -> Value {
        let reply = async { tokio::time::timeout(PATIENCE, self.service.handle(&request.to_string())).await };
        serde_json::from_str(&self.client.runtime.block_on(reply).unwrap().unwrap()).unwrap()
    }

    /// Repeats a request while the service is unavailable.
    #[track_caller]
    fn call(&self, request: Value) -> Value {
        let mut reply = Value::Null;
        eventually(&request.to_string(), || {
            reply = self.try_once(&request);
            reply["code"] != 11 && reply["code"] != 13
        });
        reply
    }

    fn read(&self) -> Value {
        self.call(json!({"type": "read", "key": "k"}))["value"].take()
    }

    /// Leaves the value 2 in the key.
    #[track_caller]
    fn assert_works(&self) {
        self.call(json!({"type": "write", "key": "k", "value": 1}));
        self.call(json!({"type": "cas", "key": "k", "from": 1, "to": 2}));
        assert_eq!(self.read(), 2);
    }

    /// Waits for the refusal of a call, and checks that no earlier attempt has succeeded.
    #[track_caller]
    fn assert_lost(&self, request: &Value) {
        eventually("the refusal", || {
            let reply = self.try_once(request);
            assert_eq!(reply["type"], "error", "{reply}");
            reply["code"] == 11 && reply.to_string().contains("to accept the loss")
        });
    }

    fn logged(&mut self) -> String {
        std::iter::from_fn(|| self.warnings.try_recv().ok()).collect()
    }
}

/// Creates a service's bucket as another client would, with these settings.
pub fn create_bucket(client: &Client, service: &str, settings: &Value) {
    let mut config = json!({
        "name": format!("KV_glomers_{service}"), "subjects": [format!("$KV.glomers_{service}.>")],
        "max_msgs_per_subject": 1, "discard": "new", "allow_direct": true, "deny_delete": true,
    });
    config.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
    let reply = client.request(&format!("$JS.API.STREAM.CREATE.KV_glomers_{service}"), &config);
    assert!(reply["config"].is_object(), "{reply}");
}

pub fn delete_bucket(client: &Client, service: &str) {
    let subject = format!("$JS.API.STREAM.DELETE.KV_glomers_{service}");
    eventually("the deletion", || client.request(&subject, &json!({}))["error"]["code"] == 404);
}

#[test]
#[ignore = "suite: nats"]
fn an_existing_bucket_is_used_or_its_defect_is_named() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let client = Client::connect(&server);
        for (settings, is_usable, warning) in [
            (json!({"max_msgs_per_subject": 5}), true, ""),
            (json!({"allow_direct": false}), true, "enabled allow_direct"),
            (json!({"max_age": 3_600_000_000_000_u64}), true, "its keys expire"),
            (json!({"storage": "memory"}), false, "its storage is memory"),
            (json!({"discard": "old", "max_bytes": 100_000}), false, "discards old keys"),
            (json!({"discard": "old"}), true, ""),
            (json!({"persist_mode": "async"}), false, "persist_mode is async"),
            (json!({"subjects": ["other"]}), false, "do not include $KV.glomers_lin-kv.>"),
            (json!({"retention": "interest"}), false, "retention"),
            (json!({"no_ack": true}), false, "no_ack"),
            (json!({"discard_new_per_subject": true}), false, "discard_new_per_subject"),
        ] {
            create_bucket(&client, "lin-kv", &settings);
            let mut store = Store::new(&client, "lin-kv");
            if is_usable {
                store.assert_works();
            } else {
                let reply = store.try_once(&json!({"type": "read", "key": "k"}));
                assert!(reply["code"] == 11 && reply.to_string().contains(warning), "{reply}");
            }
            let logged = store.logged();
            assert!(
                logged.contains(warning) && logged.is_empty() == warning.is_empty(),
                "{settings}: {logged}"
            );
            delete_bucket(&client, "lin-kv");
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn all_buckets_fit_an_account_that_requires_max_bytes() {
    tools::with_nats(|program| {
        for limit in ["", "max_file: 2M", "disk_max_stream_bytes: 100K"] {
            let config = format!(
                "jetstream {{ max_file_store: 20M }}\naccounts {{ a {{ users: [{{user: glomers, password: secret}}]\n\
             jetstream {{ max_bytes_required: true\n{limit}\n}} }} }}"
            );
            let server = Servers::with_config(program.clone(), 1, &config);
            let client = Client::connect(&server);
            create_bucket(&client, "lin-kv", &json!({"max_bytes": 50_000}));
            for name in ["lin-kv", "seq-kv", "lww-kv"] {
                let mut store = Store::new(&client, name);
                store.assert_works();
                assert_eq!(store.logged().contains("raise max_bytes"), name != "lin-kv");
            }
            assert_eq!(Store::new(&client, "lin-tso").call(json!({"type": "ts"}))["type"], "ts_ok");
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_bucket_has_a_replica_on_each_of_two_or_three_servers() {
    tools::with_nats(|program| {
        for count in [2, 3] {
            let servers = Servers::start(program.clone(), count);
            let client = Client::connect(&servers);
            let mut store = Store::new(&client, "lin-kv");
            store.assert_works();
            let info = client.request("$JS.API.STREAM.INFO.KV_glomers_lin-kv", &json!({}));
            assert_eq!(info["config"]["num_replicas"], count);
            assert!(count == 2 || !store.logged().contains("two replicas"));
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_on_a_leaf_uses_the_domain_of_the_hub() {
    tools::with_nats(|program| {
        let (address, file) = (free_address(), plugin("g-counter"));
        let config = format!("jetstream {{ domain: hub }}\nleafnodes {{ listen: {address:?} }}");
        let hub = Servers::with_config(program.clone(), 1, &config);
        let leaf = Servers::with_config(
            program,
            1,
            &format!("leafnodes {{ remotes: [{{ url: \"nats://{address}\" }}] }}"),
        );
        let add = json!({"type": "add", "delta": 5});
        let client = Client::connect(&leaf);
        let _writer = leaf.node("n1", &file, &["--js-domain", "hub"]);
        let _reader = hub.node("n2", &file, &[]);
        eventually("the hub", || client.call("n1", json!({"type": "read"}))["value"] == 0);
        client.call("n1", add.clone());
        eventually("the sum", || client.call("n2", json!({"type": "read"}))["value"] == 5);
        let misplaced = leaf.node("n3", &file, &["--js-domain", "other"]);
        eventually("the warning", || {
            client.publish("glomers.n3", &add);
            misplaced.logged().contains("has the JetStream domain other; check --js-domain")
        });
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_full_server_refuses_writes_and_serves_reads() {
    tools::with_nats(|program| {
        let server = Servers::with_config(program, 1, "jetstream { max_file_store: 100K }");
        let client = Client::connect(&server);
        let store = Store::new(&client, "lin-kv");
        store.assert_works();
        for size in [10_000, 100, 0] {
            let write = |key| {
                store.try_once(&json!({"type": "write", "key": [size, key], "value": "x".repeat(size)}))
            };
            let refusal = (0..200).map(write).find(|reply| reply["type"] == "error").unwrap();
            assert!(refusal.to_string().contains("check the storage limits"), "{refusal}");
        }
        assert_eq!([store.read(), Store::new(&client, "lin-kv").read()], [2, 2]);
    });
}

#[test]
#[ignore = "suite: nats"]
fn services_refuse_a_restored_bucket_and_repeat_no_timestamp() {
    tools::with_nats(|program| {
        for count in [1, 3] {
            let (mut servers, backup) =
                (Servers::start(program.clone(), count), tempfile::tempdir().unwrap());
            let (client, copy) =
                (reconnecting_client(&servers), |number: usize| backup.path().join(number.to_string()));
            let [lin, seq, tso] = ["lin-kv", "seq-kv", "lin-tso"].map(|name| Store::new(&client, name));
            let timestamp = || tso.call(json!({"type": "ts"}))["ts"].as_u64().unwrap();
            lin.assert_works();
            seq.assert_works();
            let mut latest = timestamp();
            let idle = Store::new(&client, "lin-kv");
            assert_eq!(idle.read(), 2);
            stop((0..count).map(|number| servers.take(number)));
            for number in 0..count {
                copy_directory(&servers.folder(number), &copy(number));
                servers.run(number);
            }
            for value in 10..40 {
                for store in [&lin, &seq] {
                    store.call(json!({"type": "write", "key": "k", "value": value}));
                    assert_eq!(store.read(), value);
                }
                latest = timestamp();
            }

            stop((0..count).map(|number| servers.take(number)));
            for number in 0..count {
                servers.wipe(number);
                fs::rename(copy(number), servers.folder(number)).unwrap();
                servers.run(number);
            }
            let (read, ts) = (json!({"type": "read", "key": "k"}), json!({"type": "ts"}));
            // The idle node has seen none of the lost writes, and learns of them from the first.
            for (store, request) in [(&lin, &read), (&idle, &read), (&seq, &read), (&tso, &ts)] {
                store.assert_lost(request);
            }
            assert_eq!(["lin-kv", "seq-kv"].map(|name| Store::new(&client, name).read()), [2, 2]);
            assert!(Store::new(&client, "lin-tso").call(ts)["ts"].as_u64().unwrap() > latest);
            lin.assert_lost(&read);
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_bucket_that_was_deleted_replaced_or_purged_is_refused() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let client = Client::connect(&server);
        let damages: [&dyn Fn(&str); 4] = [
            &|name| delete_bucket(&client, name),
            &|name| {
                delete_bucket(&client, name);
                create_bucket(&client, name, &json!({}));
            },
            &|name| {
                delete_bucket(&client, name);
                let other = Store::new(&client, name);
                (0..10).for_each(|_| other.assert_works());
            },
            &|name| drop(client.request(&format!("$JS.API.STREAM.PURGE.KV_glomers_{name}"), &json!({}))),
        ];
        for name in ["lin-kv", "seq-kv"] {
            for damage in damages {
                let store = Store::new(&client, name);
                store.assert_works();
                damage(name);
                store.assert_lost(&json!({"type": "read", "key": "k"}));
                store.assert_lost(&json!({"type": "write", "key": "k", "value": 3}));
            }
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn keys_that_expire_are_no_loss_and_an_earlier_release_s_bucket_opens() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let client = Client::connect(&server);
        create_bucket(&client, "seq-kv", &json!({"max_age": 1_000_000_000}));
        let stores = [(); 2].map(|()| Store::new(&client, "seq-kv"));
        for store in stores.iter().cycle().take(3) {
            store.call(json!({"type": "write", "key": "k", "value": 1}));
            eventually("the expiry", || store.read().is_null());
        }
        // This bucket has no room for an ID.
        create_bucket(&client, "lin-kv", &json!({"max_msgs": 2}));
        client.request("$KV.glomers_lin-kv._mark", &json!(""));
        client.request("$KV.glomers_lin-kv.=22k=22", &json!(7));
        let full = Store::new(&client, "lin-kv");
        assert_eq!([full.read(), full.call(json!({"type": "read", "key": 0}))["code"].take()], [7, 20]);
    });
}
