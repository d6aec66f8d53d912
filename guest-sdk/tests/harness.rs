//! A test cluster hides no failure, and its services behave as those of the host.

use std::collections::BTreeMap;
use std::panic::catch_unwind;
use std::process::Command;
use std::time::Duration;
use std::{env, thread};

use guest_sdk::testing::Cluster;
use guest_sdk::{Context, ErrorCode, Handler, Json, Migrate, Node, Origin, Result, assert};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Serialize, Deserialize)]
struct Probe {
    ratio: f64,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Forward { dest: String, text: String },
    Increment,
    Assert { holds: bool },
    Spawn { catches: bool },
    Spin,
    Divide { by: f64 },
}

impl Handler for Probe {
    type Request = Request;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(Probe { ratio: 0.0 })
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Value> {
        match request {
            Request::Forward { dest, text } => {
                let body: BTreeMap<String, Json> = serde_json::from_str(&text).unwrap();
                return node.call(&dest, &body).await;
            }
            Request::Increment => {
                let sum: Option<u64> = node.lin_kv().read_optional("sum").await?;
                node.lin_kv().write("sum", sum.unwrap_or(0) + 1).await?;
            }
            Request::Assert { holds } => drop(catch_unwind(|| assert::always!(holds, "order"))),
            Request::Spawn { catches: true } => node.spawn(async { drop(catch_unwind(|| panic!("dead"))) }),
            Request::Spawn { catches: false } => node.spawn(async { panic!("dead") }),
            Request::Spin => loop {
                thread::yield_now();
            },
            Request::Divide { by } => node.state().ratio = 1.0 / by,
        }
        Ok(json!({"type": "ok"}))
    }
}

impl Migrate for Probe {
    const VERSION: u32 = 1;
}

guest_sdk::export!(Probe, migrate);

fn forward(cluster: &mut Cluster<Probe>, dest: &str, text: &str) -> Value {
    match cluster.request("n1", json!({"type": "forward", "dest": dest, "text": text})) {
        Ok(reply) => reply,
        Err(error) if error.code == ErrorCode::Timeout => Value::Null,
        Err(error) => json!({"type": "error", "code": error.code.number(), "text": error.text}),
    }
}

#[test]
fn the_services_follow_the_vectors() {
    let vectors = include_str!("../../host/tests/languages/ordinary/unit_tests/services.txt");
    let mut cluster = Cluster::new(1);
    for line in vectors.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (call, reply) = line.split_once(" -> ").unwrap();
        let (service, request) = call.split_once(' ').unwrap();
        assert_eq!(forward(&mut cluster, service, request), reply.parse::<Value>().unwrap(), "{line}");
    }
}

#[test]
fn a_latency_exposes_a_lost_update() {
    for (latency_ms, sum) in [(0, 2), (5, 1)] {
        let mut cluster = Cluster::new(1);
        cluster.set_latency(Duration::from_millis(latency_ms));
        for pause_ms in [1, 20] {
            cluster.send("n1", json!({"type": "increment"}));
            cluster.advance(Duration::from_millis(pause_ms));
        }
        assert_eq!(forward(&mut cluster, "lin-kv", r#"{"type":"read","key":"sum"}"#)["value"], sum);
    }
}

#[test]
fn a_failure_counts_even_if_the_plugin_catches_it() {
    let failure = |body| catch_unwind(|| Cluster::<Probe>::new(1).request("n1", body).unwrap()).err();
    let text = |body| failure(body).unwrap().downcast::<String>().unwrap();
    assert!(text(json!({"type": "assert", "holds": false})).contains("broken assertion, always: order"));
    assert!(text(json!({"type": "spawn", "catches": true})).contains("dead"));
    assert!(failure(json!({"type": "spawn", "catches": false})).is_some());
    assert!(failure(json!({"type": "assert", "holds": true})).is_none());
}

/// Runs the requests in a new process of the current test. Returns whether that passes, and its stderr.
fn in_child(requests: &[Value], spin_limit: &str) -> (bool, String) {
    if let Ok(requests) = env::var("PROBE_REQUESTS") {
        let mut cluster = Cluster::<Probe>::new(1);
        for request in serde_json::from_str::<Vec<Value>>(&requests).unwrap() {
            cluster.request("n1", request).unwrap();
        }
        drop(cluster);
        std::process::exit(0);
    }
    let output = Command::new(env::current_exe().unwrap())
        .args(["--exact", thread::current().name().unwrap()])
        .env("PROBE_REQUESTS", json!(requests).to_string())
        .env("GLOMERS_SPIN_LIMIT", spin_limit)
        .output()
        .unwrap();
    (output.status.success(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn a_spinning_handler_fails_the_test() {
    let (passes, printed) = in_child(&[json!({"type": "spin"})], "0.1");
    assert!(!passes && printed.contains("endless loop"), "{printed}");
}

#[test]
fn an_unsavable_state_causes_one_warning() {
    let late = [[1; 20].as_slice(), &[0]].concat();
    for (divisors, warnings) in [(vec![1], 0), (vec![0, 0, 1], 1), (late, 1)] {
        let requests: Vec<_> = divisors.iter().map(|by| json!({"type": "divide", "by": by})).collect();
        let (passes, printed) = in_child(&requests, "");
        assert!(passes, "{printed}");
        assert_eq!(printed.lines().filter(|line| line.contains("ratio")).count(), warnings, "{printed}");
    }
}
