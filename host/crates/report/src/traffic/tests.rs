//! Tests the reconstruction of the paths of broadcast values, on synthetic message journals in which the true
//! paths are known.

use serde_json::{Value, json};

use super::*;

const MS: u64 = 1_000_000;
const NODES: [&str; 4] = ["n0", "n1", "n2", "n3"];

/// The number of broadcast values. It is large enough to include values that are easily confused, either with
/// each other (1, 11 and 111) or with the counters in messages.
const VALUES: i64 = 120;

/// A fake cluster that records its messages in a journal, one event at a time.
#[derive(Default)]
struct Cluster {
    journal: Journal,
    now_ms: u64,
    /// For each node, the broadcast values that a read of that node returns.
    sets: [Vec<i64>; 4],
}

impl Cluster {
    fn post(&mut self, src: &str, dest: &str, mut body: Value) -> u32 {
        body["msg_id"] = json!(self.journal.len() % 100);
        self.journal.send(self.now_ms * MS, src, dest, &body.to_string())
    }

    /// Sends and delivers a message, and returns its `msg_id`. Delivery takes 10 ms between servers, and no
    /// time to or from the client.
    fn send(&mut self, src: &str, dest: &str, body: Value) -> u32 {
        let message = self.post(src, dest, body);
        self.now_ms += if src == "c1" || dest == "c1" { 0 } else { 10 };
        self.journal.recv(self.now_ms * MS, message);
        message % 100
    }

    fn call(&mut self, src: &str, dest: &str, request: Value, mut reply: Value) {
        reply["in_reply_to"] = json!(self.send(src, dest, request));
        self.send(dest, src, reply);
    }

    fn broadcast(&mut self, node: usize, value: i64) {
        self.call(
            "c1",
            NODES[node],
            json!({"type": "broadcast", "message": value}),
            json!({"type": "broadcast_ok"}),
        );
        self.sets[node].push(value);
    }

    fn read(&mut self, node: usize) {
        self.now_ms += 1;
        self.call(
            "c1",
            NODES[node],
            json!({"type": "read"}),
            json!({"type": "read_ok", "messages": self.sets[node]}),
        );
    }

    fn traffic(mut self, checked: Value) -> Traffic {
        (0..NODES.len()).for_each(|node| self.read(node));
        Traffic::of(&self.journal, "broadcast", &NODES.map(str::to_owned), &checked.to_string())
    }
}

/// Simulates a line topology. Each value starts at n0, and `pass` forwards it by one hop. Value 11 is the
/// slowest, because it waits 500 ms at n1.
fn line(mut pass: impl FnMut(&mut Cluster, usize, usize, i64)) -> Traffic {
    let mut cluster = Cluster::default();
    for value in 0..VALUES {
        cluster.broadcast(0, value);
        for from in 0..3 {
            cluster.now_ms += if (value, from) == (11, 1) { 500 } else { 0 };
            pass(&mut cluster, from, from + 1, value);
            cluster.sets[from + 1].push(value);
        }
    }
    cluster.traffic(json!({}))
}

/// Simulates a chain of nodes, each of which forwards a broadcast value to the next in one message. `body`
/// builds that message from the new value and the list of all values that the sender knows.
fn pushed(body: impl Fn(i64, &[i64]) -> Value) -> Traffic {
    line(|cluster, from, to, value| {
        let mut body = body(value, &cluster.sets[from]);
        body["type"] = json!("gossip");
        cluster.send(NODES[from], NODES[to], body);
    })
}

#[track_caller]
fn spread(traffic: &Traffic, role: Role) -> &Spread {
    let trace = traffic.trace.as_ref().unwrap_or_else(|| panic!("{:?}", traffic.untraced));
    trace.spreads.iter().find(|spread| spread.role == role).expect("a value has this role")
}

/// Formats the slowest broadcast value and its path. Each hop shows the sender, the milliseconds that the
/// sender held the value, the message type, and the milliseconds in flight.
#[track_caller]
fn slowest(traffic: &Traffic) -> String {
    let spread = spread(traffic, Role::Slowest);
    let hop = |(from, to): (&Arrival, &Arrival)| {
        format!("{} {} {} {}", from.place, to.wait_ms, to.kind, to.flight_ms)
    };
    let hops: Vec<_> = spread.path().into_iter().map(hop).collect();
    format!("{}: {}, {}", spread.value, hops.join(", "), spread.arrivals[spread.last].place)
}

fn redundant(traffic: &Traffic) -> Vec<(&str, usize, Option<usize>)> {
    traffic.types.iter().map(|count| (&*count.name, count.sent, count.redundant)).collect()
}

#[test]
fn values_are_traced_in_any_json_shape() {
    let shapes: [fn(i64, &[i64]) -> Value; 12] = [
        |value, _| json!({"message": value}),
        |value, _| json!({"message": value as f64}),
        |value, _| json!({"message": value.to_string(), "note": "say \"111\" \\"}),
        |_, set| json!({"messages": set}),
        |_, set| json!({"messages": json!({"all": set}).to_string()}),
        |value, _| json!({"csv": format!("0,{value}")}),
        |value, _| json!({"payload": {"batch": [{"value": value, "ttl": 3, "previous": -1}]}}),
        |value, _| json!({"seen": {value.to_string(): 111}}),
        |_, set| json!({"by_origin": {"n0": set, "n1": []}}),
        |value, _| json!({"items": [[value + 7, "n0", value]]}),
        |value, set| json!({"message": value, "count": set.len(), "hops": 1, "clock": value * 3}),
        // Omit a zero, as Go's `omitempty` does.
        |value, _| if value == 0 { json!({}) } else { json!({"message": value}) },
    ];
    for shape in shapes {
        let (traffic, example) = (pushed(shape), shape(1, &[0, 1]));
        assert!(traffic.trace.is_some(), "{example}: {:?}", traffic.untraced);
        assert_eq!(
            slowest(&traffic),
            "11: n0 0 gossip 10, n1 500 gossip 10, n2 0 gossip 10, n3",
            "{example}"
        );
        assert!(traffic.trace.unwrap().redundant <= 3, "{example}");
    }
}

#[test]
fn an_opaque_encoding_gives_counts_and_no_path() {
    let shapes: [fn(i64, &[i64]) -> Value; 4] = [
        |value, _| json!({"bytes": format!("x{value:x}")}),
        |value, _| json!({"ranges": [[0, value + 1]]}),
        |value, _| json!({"message": value + 1000, "hops": 1}),
        // This encoding hides every tenth value in a bitmap.
        |value, _| if value % 10 == 5 { json!({"bitmap": "ff"}) } else { json!({"message": value}) },
    ];
    for shape in shapes {
        let traffic = pushed(shape);
        assert!(traffic.trace.is_none() && traffic.untraced.is_some(), "{}", shape(1, &[]));
        assert_eq!(redundant(&traffic), [("gossip", 360, None)]);
        assert_eq!(traffic.links.iter().map(|link| link.sent).collect::<Vec<_>>(), [120; 3]);
    }
}

#[test]
fn an_acknowledgement_that_repeats_the_value_is_redundant() {
    let traffic = line(|cluster, from, to, value| {
        cluster.call(
            NODES[from],
            NODES[to],
            json!({"type": "push", "v": value}),
            json!({"type": "ack", "v": value}),
        );
    });
    assert_eq!(redundant(&traffic), [("ack", 360, Some(360)), ("push", 360, Some(0))]);
    assert_eq!(slowest(&traffic), "11: n0 0 push 10, n1 510 push 10, n2 10 push 10, n3");
}

#[test]
fn pulled_values_travel_in_replies() {
    let traffic = line(|cluster, from, to, _| {
        let (mine, yours) = (cluster.sets[to].clone(), cluster.sets[from].clone());
        cluster.call(
            NODES[to],
            NODES[from],
            json!({"type": "pull", "have": mine}),
            json!({"type": "pull_ok", "all": yours}),
        );
    });
    assert_eq!(redundant(&traffic), [("pull", 360, Some(360)), ("pull_ok", 360, Some(0))]);
    assert_eq!(slowest(&traffic), "11: n0 10 pull_ok 10, n1 510 pull_ok 10, n2 10 pull_ok 10, n3");
}

#[test]
fn a_digest_that_only_announces_a_value_is_not_its_hop() {
    let traffic = line(|cluster, from, to, value| {
        cluster.send(NODES[from], NODES[to], json!({"type": "have", "id": value}));
        cluster.read(to);
        cluster.call(
            NODES[to],
            NODES[from],
            json!({"type": "want", "id": value}),
            json!({"type": "data", "v": value}),
        );
    });
    assert_eq!(slowest(&traffic), "11: n0 21 data 10, n1 521 data 10, n2 21 data 10, n3");
}

#[test]
fn a_counter_that_once_equals_a_value_in_transit_is_not_a_shortcut() {
    let traffic = line(|cluster, from, to, value| {
        if (value, from) == (11, 0) {
            cluster.send("n0", "n3", json!({"type": "heartbeat", "round": 11}));
        }
        cluster.send(NODES[from], NODES[to], json!({"type": "gossip", "message": value}));
    });
    assert_eq!(slowest(&traffic), "11: n0 10 gossip 10, n1 500 gossip 10, n2 0 gossip 10, n3");
}

#[test]
fn values_pass_through_the_keys_of_a_service_but_not_through_a_failed_write() {
    let traffic = line(|cluster, from, to, _| {
        let (key, set) = (NODES[from], cluster.sets[from].clone());
        let cas = json!({"type": "cas", "key": key, "from": [], "to": set});
        cluster.call(key, "lin-kv", cas.clone(), json!({"type": "error", "code": 22}));
        cluster.call(key, "lin-kv", cas, json!({"type": "cas_ok"}));
        cluster.call(
            key,
            "lin-kv",
            json!({"type": "cas", "key": "length", "to": set.len()}),
            json!({"type": "cas_ok"}),
        );
        cluster.call(
            NODES[to],
            "lin-kv",
            json!({"type": "read", "key": key}),
            json!({"type": "read_ok", "value": set}),
        );
    });
    assert_eq!(
        slowest(&traffic),
        "11: n0 20 cas 10, lin-kv[n0] 40 read_ok 10, n1 520 cas 10, lin-kv[n1] 40 read_ok 10, n2 20 cas 10, \
         lin-kv[n2] 40 read_ok 10, n3"
    );
    let trace = traffic.trace.unwrap();
    assert_eq!((trace.delivered, trace.redundant), (4 * 360, 3 * 360));
}

#[test]
fn a_lost_message_is_no_hop_and_a_duplicate_is_redundant() {
    let traffic = line(|cluster, from, to, value| {
        let body = json!({"type": "gossip", "message": value});
        let lost = cluster.post(NODES[from], NODES[to], body.clone());
        cluster.journal.drop(cluster.now_ms * MS, lost, "partition");
        cluster.now_ms += 100;
        cluster.send(NODES[from], NODES[to], body);
        cluster.journal.recv(cluster.now_ms * MS, lost + 1);
    });
    assert_eq!(slowest(&traffic), "11: n0 100 gossip 10, n1 600 gossip 10, n2 100 gossip 10, n3");
    assert!(spread(&traffic, Role::Slowest).path().iter().all(|(_, to)| to.lost == 1));
    assert_eq!((traffic.types[0].delivered, traffic.types[0].redundant), (720, Some(360)));
    assert!(traffic.links.iter().all(|link| (link.sent, link.lost) == (240, 120)));
}

#[test]
fn the_checker_chooses_the_values_and_a_lost_one_names_the_nodes_it_missed() {
    let mut cluster = Cluster::default();
    for (value, reach) in [(0, 3), (1, 1), (2, 3)] {
        cluster.broadcast(0, value);
        for (to, node) in NODES.iter().enumerate().skip(1).take(reach) {
            cluster.send("n0", node, json!({"type": "gossip", "message": value}));
            if (value, to) == (2, 3) {
                cluster.read(to);
            }
            cluster.sets[to].push(value);
        }
    }
    let traffic =
        cluster.traffic(json!({"lost": [1], "worst-stale": [{"element": 2, "stable-latency": 31}]}));
    assert_eq!(spread(&traffic, Role::Lost).unreached, ["n2", "n3"]);
    assert_eq!(slowest(&traffic), "2: n0 20 gossip 10, n3");
    let late = spread(&traffic, Role::Slowest).late_read.as_ref().expect("n3 did not return it at once");
    assert_eq!((&*late.node, late.at_ms), ("n3", 31.0));
}

#[test]
fn malformed_text_is_scanned_without_panicking() {
    let text = r#"{"é":[-,1e,[["[\"{1"]],{"7":-1.5e+3}]]},"a\"b":99999999999999999999,"ü\"#;
    let boundaries = || (0..=text.len()).filter(|at| text.is_char_boundary(*at));
    for (from, to) in boundaries().flat_map(|from| boundaries().map(move |to| (from, to.max(from)))) {
        fields::Fields::default().scan(&text[from..to], fields::ROOT, &mut Vec::new());
    }
}
