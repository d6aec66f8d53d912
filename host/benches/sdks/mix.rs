//! The mix: 80% broadcasts, each of which causes one call, and 20% reads of 100 integers. This module acts as the client and as
//! the only neighbour. A flooding plugin never forgets a value, so the reads go to a second node, whose values do not grow.

use std::mem;
use std::process::Command;
use std::time::{Duration, Instant};

use glomers_test_support::process::Process;
use serde_json::{Value, json};

const ROUNDS: usize = 101;

/// The requests of one round.
const BROADCASTS: usize = 100;
const READS: usize = 25;

/// The time per request in the median round. The command starts a node with a flooding plugin.
pub fn seconds_per_request(command: &mut Command) -> f64 {
    let [mut writer, mut reader] = [(); 2].map(|()| Node::start(command));
    reader.broadcast(0);
    let reads = vec![json!({"type": "read"}); READS];
    let mut rounds: Vec<_> =
        (0..ROUNDS).map(|round| writer.broadcast(round * BROADCASTS) + reader.exchange(&reads, 0)).collect();
    rounds.select_nth_unstable(ROUNDS / 2).1.as_secs_f64() / (BROADCASTS + READS) as f64
}

struct Node {
    process: Process,
    /// The neighbour's replies, which are sent with the next requests.
    acknowledgements: String,
}

impl Node {
    fn start(command: &mut Command) -> Node {
        let mut node = Node { process: Process::start(command), acknowledgements: String::new() };
        node.exchange(&[json!({"type": "init", "node_id": "n1", "node_ids": ["n1", "n2"]})], 0);
        node.exchange(&[json!({"type": "topology", "topology": {"n1": ["n2"], "n2": ["n1"]}})], 0);
        node
    }

    fn broadcast(&mut self, first: usize) -> Duration {
        let requests: Vec<_> =
            (first..first + BROADCASTS).map(|value| json!({"type": "broadcast", "message": value})).collect();
        self.exchange(&requests, BROADCASTS)
    }

    /// The time until the node has answered the requests and made this many calls. It excludes the benchmark's own JSON work.
    fn exchange(&mut self, requests: &[Value], call_count: usize) -> Duration {
        let mut input = mem::take(&mut self.acknowledgements);
        for (id, mut body) in (1..).zip(requests.iter().cloned()) {
            body["msg_id"] = json!(id);
            input += &line("c1", &body);
        }

        let (mut replies, mut calls, began) = (Vec::new(), Vec::new(), Instant::now());
        self.process.write(input.as_bytes());
        while replies.len() < requests.len() || calls.len() < call_count {
            let output = self.process.hear();
            if output.contains(r#""dest":"n2""#) { calls.push(output) } else { replies.push(output) }
        }
        let elapsed = began.elapsed();

        for reply in replies {
            assert!(reply.contains("_ok"), "{reply}\n{}", self.process.logged());
        }
        for call in calls {
            let call: Value = serde_json::from_str(&call).expect("a node writes JSON");
            let body = json!({"type": "broadcast_ok", "in_reply_to": call["body"]["msg_id"]});
            self.acknowledgements += &line("n2", &body);
        }
        elapsed
    }
}

fn line(src: &str, body: &Value) -> String {
    format!("{{\"src\":\"{src}\",\"dest\":\"n1\",\"body\":{body}}}\n")
}
