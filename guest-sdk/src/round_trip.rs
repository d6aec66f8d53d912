//! A property test for plugins that store clients' values: each value is either refused with a definite
//! error, or reads back unchanged on every node after replication, a swap and a restart.

use std::time::Duration;

use crate::testing::{Cluster, Config};
use crate::{ErrorCode, Inspect, Json, Migrate, Random};

const SETTLING_TIME: Duration = Duration::from_secs(3);

const EDGE_CASES: &str = r#"null true 0 -0.0 1.0 1E+2 1e400 -1e-400 5e-324 7.660278587973122e-10 0.1000000000000000000001
    9007199254740993 -9223372036854775809 18446744073709551616 18446744073709551617 "" "0" "é😀" "\u0000" "a/\"\\\n"
    "\ud800" "\udc00\ud83d\ude00" [] {} {"b":1,"a":2,"b":3} {"":{"\u0000":null}} {"$serde_json::private::RawValue":"1"}"#;

/// Distinct JSON texts that parsers tend to alter or reject: fixed edge cases, and random combinations of
/// them.
pub fn awkward_values(seed: u64) -> Vec<String> {
    let mut random = Random::new(seed);
    let mut values: Vec<String> = EDGE_CASES.split_whitespace().map(str::to_owned).collect();
    for _ in 0..8 {
        let float = f64::from_bits(random.below(f64::INFINITY.to_bits()));
        let inner = &values[random.below(values.len() as u64) as usize];
        let object = format!(r#"{{"z":[{inner},{float:e}],"a":1{}}}"#, random.draw());
        values.extend([format!("{float:e}"), object]);
    }
    values.extend(
        [125, Json::MAX_DEPTH - 1, Json::MAX_DEPTH + 1].map(|depth| "[".repeat(depth) + &"]".repeat(depth)),
    );
    values.push(format!(r#""{}""#, "€".repeat(1000 + random.below(1000) as usize)));
    values
}

/// Runs the test on three nodes, with [`awkward_values`] and with a backlog of several batches. `write` and
/// `read` make request bodies from a value's number and text; the reply to `read` must contain the text. Only
/// `null` and values deeper than [`Json::MAX_DEPTH`] may be refused.
///
/// # Panics
/// If the property does not hold, or if [`Cluster::swap`] refuses because a handler has left a task running.
pub fn check<S: Migrate + Inspect>(
    write: impl Fn(usize, &str) -> String,
    read: impl Fn(usize, &str) -> String,
) {
    let backlog = (0..5).map(|number| format!(r#""{number}{}""#, "x".repeat(300_000))).collect();
    for (seed, values) in (0..).zip([awkward_values(0), awkward_values(1), backlog]) {
        let config = Config { nodes: 3, latency: Duration::from_millis(5), seed, ..Config::default() };
        let mut cluster = Cluster::<S>::start(config).expect("the nodes start");
        cluster.advance(SETTLING_TIME);
        let submit = |(number, value): (usize, &String)| cluster.submit("n2", &write(number, value));
        let tickets: Vec<_> = values.iter().enumerate().map(submit).collect();
        cluster.advance(SETTLING_TIME);
        let mut reads = Vec::new();
        for (number, value) in values.iter().enumerate() {
            let may_refuse = !value.parse::<Json>().is_ok_and(|value| !value.is_null());
            match cluster.answer(tickets[number]).expect("every write gets a reply") {
                Ok(_) => reads.push((read(number, value), value.as_str())),
                Err(error) => {
                    assert!(may_refuse && error.code == ErrorCode::MalformedRequest, "{value:.80}: {error}")
                }
            }
        }
        assert_readable(&mut cluster, &reads, "replication");
        let names = cluster.names().to_vec();
        names.iter().for_each(|name| cluster.swap(name).expect("the state migrates"));
        assert_readable(&mut cluster, &reads, "a swap");
        names.iter().for_each(|name| cluster.restart(name));
        cluster.advance(SETTLING_TIME);
        assert_readable(&mut cluster, &reads, "a restart");
    }
}

fn assert_readable<S: Inspect>(cluster: &mut Cluster<S>, reads: &[(String, &str)], stage: &str) {
    for name in cluster.names().to_vec() {
        assert!(cluster.inspect(&name).is_object(), "{name} cannot be inspected after {stage}");
        for (request, value) in reads {
            let reply = cluster
                .request_raw(&name, request)
                .unwrap_or_else(|error| panic!("{name} after {stage}: {error}"));
            let is_whole = |(at, _)| {
                reply[..at].ends_with([':', ',', '['])
                    && reply[at + value.len()..].starts_with([',', ']', '}'])
            };
            assert!(
                reply.match_indices(value).any(is_whole),
                "{name} lacks {value:.80} after {stage}: {reply:.200}"
            );
        }
    }
}
