//! The key-value services on JetStream return what they acknowledged, whatever the value and despite a damaged follower.

use glomers_checker::history::Value;
use glomers_nats::services::{Consistency, Service};
use glomers_test_support::nats_client::Client;
use glomers_test_support::process::eventually;
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::process::Signal;
use serde_json::json;

/// Sends requests to a service, and repeats them while it is unavailable.
fn service(client: &Client, name: &str, consistency: Consistency) -> impl Fn(&str) -> Value {
    let service =
        Service::new(client.nats.clone(), "glomers", name, consistency, tokio::sync::mpsc::channel(1).0);
    move |fields| {
        let mut reply = Value::Null;
        eventually("the service", || {
            let body = format!(r#"{{"msg_id":1,{fields}}}"#);
            let answer = client.runtime.block_on(async {
                tokio::time::timeout(glomers_test_support::process::PATIENCE, service.handle(&body)).await
            });
            reply = Value::from_json(&answer.unwrap().unwrap()).unwrap();
            !matches!(reply.get("code"), Some(Value::Int(11 | 13)))
        });
        reply
    }
}

fn awkward(rng: &mut ChaCha8Rng) -> String {
    match rng.random_range(0..6) {
        0 => format!("{:e}", f64::from_bits(rng.random::<u64>() & !(1 << 52))),
        1 => rng.random::<i128>().to_string(),
        2 => json!((0..9).map(|_| rng.random::<char>()).chain("\0 .*>\\ud800".chars()).collect::<String>())
            .to_string(),
        // Around the longest key that fits a subject.
        3 => json!("k".repeat(rng.random_range(3990..4030))).to_string(),
        4 => format!(r#"{{"\ud83e\udd80":"{}"}}"#, "x".repeat(rng.random_range(0..1_000_000))),
        _ => format!("{}{}{}", "[".repeat(127), rng.random::<u64>(), "]".repeat(127)),
    }
}

#[test]
#[ignore = "suite: nats"]
fn keys_and_values_are_stored_exactly_or_refused() {
    tools::with_nats(|program| {
        let servers = Servers::start(program, 3);
        let (client, mut rng) = (Client::connect(&servers), ChaCha8Rng::seed_from_u64(1));
        for (name, consistency) in
            [("lin-kv", Consistency::Linearizable), ("seq-kv", Consistency::Sequential)]
        {
            let ask = service(&client, name, consistency);
            for case in 0..40 {
                let [key, from, to] = [(); 3].map(|()| awkward(&mut rng));
                ask(&format!(r#""type":"write","key":{key},"value":{from}"#));
                ask(&format!(r#""type":"cas","key":{key},"from":{from},"to":{to}"#));
                let read = ask(&format!(r#""type":"read","key":{key}"#));
                assert!(
                    read.get("value") == Some(&Value::from_json(&to).unwrap()),
                    "{name}, case {case}: {}",
                    read.told()
                );
            }
            let (large, deep) = (json!("x".repeat(2 << 20)).to_string(), "[".repeat(129) + &"]".repeat(129));
            for value in ["1e400", r#""\ud800""#, r#"["\ud83e","\udd80"]"#, &large, &deep] {
                assert_eq!(
                    ask(&format!(r#""type":"write","key":0,"value":{value}"#)).get("code"),
                    Some(&Value::Int(12))
                );
            }
            assert_eq!(ask(r#""type":"read","key":0"#).get("code"), Some(&Value::Int(20)));
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_long_key_from_an_earlier_release_can_be_read_and_replaced() {
    tools::with_nats(|program| {
        let server = Servers::with_config(program, 1, "max_control_line: 10000\njetstream {}");
        let (client, key) = (Client::connect(&server), "k".repeat(5000));
        let ask = service(&client, "lin-kv", Consistency::Linearizable);
        let read = || ask(&format!(r#""type":"read","key":"{key}""#)).get("value").cloned();
        assert_eq!(read(), None);
        client.request(&format!("$KV.glomers_lin-kv.=22{key}=22"), &json!(1));
        assert_eq!(read(), Some(Value::Int(1)));
        ask(&format!(r#""type":"cas","key":"{key}","from":1,"to":2"#));
        assert_eq!(read(), Some(Value::Int(2)));
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_damaged_follower_hides_no_acknowledged_key() {
    tools::with_nats(|program| {
        let mut servers = Servers::start(program, 3);
        let client = Client::connect(&servers);
        let ask = service(&client, "lin-kv", Consistency::Linearizable);
        (0..40).for_each(|key| drop(ask(&format!(r#""type":"write","key":{key},"value":{key}"#))));
        let cluster =
            || client.request("$JS.API.STREAM.INFO.KV_glomers_lin-kv", &json!({}))["cluster"].take();
        let follower = if cluster()["leader"] == "s2" { 2 } else { 1 };
        let process = servers.take(follower);
        process.signal(Signal::TERM);
        process.wait();
        let pattern = servers.folder(follower).join("jetstream/*/streams/*/msgs/*.blk");
        let block = glob::glob(pattern.to_str().unwrap()).unwrap().next().unwrap().unwrap();
        let block = std::fs::File::options().write(true).open(block).unwrap();
        block.set_len(block.metadata().unwrap().len() / 2).unwrap();
        servers.run(follower);
        // The follower starts to serve reads a few seconds after it rejoins.
        for key in (0..40).cycle().take(400) {
            assert_eq!(ask(&format!(r#""type":"read","key":{key}"#)).get("value"), Some(&Value::Int(key)));
            std::thread::sleep(std::time::Duration::from_millis(15));
        }
    });
}
