//! Reads `services.txt`, and checks the host's services against it.

use glomers_services::{Choices, LWW_REPLICAS, Services};
use serde_json::Value;

/// The service, the text of the request, and the reply of each vector.
pub(super) fn all() -> Vec<(&'static str, &'static str, Value)> {
    let parse = |line: &'static str| {
        let (call, reply) = line.split_once(" -> ").unwrap();
        let (service, request) = call.split_once(' ').unwrap();
        (service, request, reply.parse().unwrap())
    };
    include_str!("services.txt")
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(parse)
        .collect()
}

struct Latest;

impl Choices for Latest {
    fn version(&mut self, versions: std::ops::RangeInclusive<u64>) -> u64 {
        *versions.end()
    }

    fn replica(&mut self, _: usize) -> usize {
        0
    }
}

#[test]
fn the_services_of_the_host_follow_the_vectors() {
    let mut services = Services::new(LWW_REPLICAS, false);
    for (service, request, expected) in all() {
        let reply = services.handle(service, "n1", request, &mut Latest).unwrap();
        let reply =
            reply.map_or(Value::Null, |text| text.replace(r#","in_reply_to":null"#, "").parse().unwrap());
        assert_eq!(reply, expected, "{service} {request}");
    }
}
