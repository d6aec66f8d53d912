//! Checks the lessons against the challenges, workloads and services that they describe.

use std::collections::BTreeSet;

use glomers_checker::history;
use glomers_services::{Choices, LinKv, SeqKv, Service};
use glomers_simulator::random::Seed;
use glomers_simulator::workload::{Definition, Step};
use serde_json::{Value, json};

use super::explain;
use super::messages::{Field, Request, SERVICE_REQUESTS, Shape};
use super::tasks::Lesson;
use crate::list::{CHALLENGES, Challenge};

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// Whether a starter could decode the value as this shape.
fn has_shape(value: &Value, shape: Shape) -> bool {
    fn is<T: serde::de::DeserializeOwned>(value: &Value) -> bool {
        T::deserialize(value).is_ok()
    }
    type Map<T> = std::collections::BTreeMap<String, T>;
    match shape {
        Shape::Integer => is::<i64>(value),
        Shape::Text => is::<String>(value),
        Shape::Integers => is::<Vec<i64>>(value),
        Shape::Texts => is::<Vec<String>>(value),
        Shape::Transaction => is::<Vec<(String, i64, Option<i64>)>>(value),
        Shape::Topology => is::<Map<Vec<String>>>(value),
        Shape::Offsets => is::<Map<i64>>(value),
        Shape::Logs => is::<Map<Vec<(i64, i64)>>>(value),
    }
}

fn assert_fields(body: &str, fields: &[Field]) {
    let body = parse(body);
    assert_eq!(body.as_object().unwrap().len(), 1 + fields.len(), "{body}");
    assert!(fields.iter().all(|field| has_shape(&body[field.name], field.shape)), "{body}");
}

/// Checks a real request against the lesson's description of it, and returns the description.
fn described(lesson: &Lesson, body: &str) -> &'static Request {
    let request = lesson.requests.iter().find(|request| parse(body)["type"] == request.kind);
    let request = request.unwrap_or_else(|| panic!("challenge {} does not describe {body}", lesson.id));
    assert_fields(body, request.fields);
    assert_fields(&request.example().request, request.fields);
    assert_fields(&request.example().reply, request.result.as_slice());
    request
}

/// Replies to a workload's requests with the examples. Returns the types of the requests.
fn serve_examples(challenge: &Challenge) -> BTreeSet<&'static str> {
    let (spec, lesson) = (challenge.spec(), Lesson::of(challenge));
    let test = spec.test(Definition::named(&spec.workload).unwrap(), Seed(1)).unwrap();
    let mut workload = test.workload.begin(&test.options).unwrap();
    let mut kinds = BTreeSet::new();
    let mut reply_to = |body: &str| {
        let request = described(lesson, body);
        kinds.insert(request.kind);
        let mut reply = parse(&request.example().reply);
        reply["in_reply_to"] = json!(1);
        history::Value::from_json(&reply.to_string()).unwrap()
    };
    if let Some(body) = workload.setup("n0") {
        workload.set_up("n0", &reply_to(&body)).unwrap();
    }
    let mut draws = Seed(1).stream("lessons", 0);
    for elapsed_ms in 0..500 {
        let Some(invocation) = workload.next(0, elapsed_ms, &mut draws) else { continue };
        let mut step = workload.begin(0, &invocation);
        while let Step::Request(body) = step {
            step = workload.reply(0, &invocation, reply_to(&body)).unwrap();
        }
    }
    kinds
}

#[test]
fn the_examples_are_what_the_workloads_send_and_accept() {
    for challenge in CHALLENGES {
        let described: BTreeSet<_> =
            Lesson::of(challenge).requests.iter().map(|request| request.kind).collect();
        assert_eq!(serve_examples(challenge), described, "challenge {}", challenge.id);
    }
}

#[test]
fn the_services_give_the_replies_of_the_examples() {
    struct Oldest;
    impl Choices for Oldest {
        fn version(&mut self, versions: std::ops::RangeInclusive<u64>) -> u64 {
            *versions.start()
        }

        fn replica(&mut self, _: usize) -> usize {
            0
        }
    }
    let services: [Box<dyn Service>; 2] = [Box::<SeqKv>::default(), Box::<LinKv>::default()];
    for mut service in services {
        for example in SERVICE_REQUESTS {
            let mut reply = parse(&service.handle("n0", example.request, &mut Oldest).unwrap());
            reply.as_object_mut().unwrap().remove("in_reply_to");
            assert_eq!(reply, parse(example.reply));
        }
    }
}

#[test]
fn each_hint_flag_reveals_one_more_hint() {
    let unwrapped = |text: String| text.split_whitespace().collect::<Vec<_>>().join(" ");
    for challenge in CHALLENGES {
        let hints = Lesson::of(challenge).hints;
        for count in 0..hints.len() + 2 {
            let text = unwrapped(explain(challenge, count));
            for (index, hint) in hints.iter().enumerate() {
                assert_eq!(text.contains(hint), index < count, "{text}");
            }
            let next = format!("--explain {}{}", challenge.id, " --hint".repeat(count + 1));
            assert_eq!(text.ends_with(&next), count < hints.len(), "{text}");
        }
    }
}

#[test]
fn an_explanation_has_the_load_faults_and_targets_of_its_challenge() {
    for (id, facts) in [
        ("1", &["1 node and 1 client,", "for 10 s", "No faults", "host new --challenge 1 "][..]),
        ("3c", &["5 nodes", "Network partitions split", "no target", "host dev 3c "]),
        (
            "3d",
            &["takes 100 ms.", "fewer than 30 messages", "below 400 ms", "below 600 ms", "without faults"],
        ),
        ("4", &["The seq-kv service", r#""type": "cas""#]),
        ("5c", &["2 nodes and 4 clients", "The lin-kv service", "No faults", "no target"]),
        ("6b", &["every operation succeeds", "Network partitions split"]),
    ] {
        let text = explain(CHALLENGES.iter().find(|challenge| challenge.id == id).unwrap(), 0);
        assert!(facts.iter().all(|fact| text.contains(fact)), "{facts:?}\n{text}");
    }
}

#[test]
fn every_explanation_fits_in_100_columns() {
    for challenge in CHALLENGES {
        let text = explain(challenge, usize::MAX);
        assert!(text.lines().all(|line| line.len() <= 100), "{text}");
    }
}
