//! The liveness check resumes kafka's final polls until the messages appear.

use std::cell::RefCell;

use glomers_checker::checker::Anomaly;
use serde_json::{Map, Value, json};

use super::{Fake, MS, reply, test};
use crate::cluster::Delivery;
use crate::liveness::Scope;
use crate::results::Results;

thread_local! {
    /// The `send` requests so far. A request's index is its message's offset.
    static SENDS: RefCell<Vec<Value>> = RefCell::default();
}

/// A log whose polls are empty until the run has had `DELAY` messages.
fn lagging_log<const DELAY: u32>(_: usize, kind: &str, message: Delivery<'_>) -> Vec<(String, String)> {
    let request: Value = serde_json::from_str(message.body).unwrap();
    let fields = SENDS.with_borrow_mut(|sends| match kind {
        "send" => {
            sends.push(request);
            format!(r#","offset":{}"#, sends.len() - 1)
        }
        "poll" => {
            let log = |(key, from): (&String, &Value)| {
                let rest = sends.iter().enumerate().skip(from.as_u64().unwrap() as usize);
                let visible = rest.filter(|(_, send)| send["key"] == *key && message.id > DELAY);
                (key.clone(), visible.map(|(offset, send)| json!([offset, send["msg"]])).collect())
            };
            let logs: Map<_, _> = request["offsets"].as_object().unwrap().iter().map(log).collect();
            format!(r#","msgs":{}"#, Value::Object(logs))
        }
        "list_committed_offsets" => r#","offsets":{}"#.to_owned(),
        _ => String::new(),
    });
    reply(message, &format!(r#""type":"{kind}_ok"{fields}"#))
}

/// The violations and the warnings of a run.
fn findings<const DELAY: u32>(scope: Option<Scope>) -> [Vec<Anomaly>; 2] {
    SENDS.take();
    let mut test = test("kafka", 1);
    (test.rate, test.time_limit_ns) = (20.0, 2_000 * MS);
    (test.liveness.scope, test.liveness.recovery_time_ns) = (scope, 100_000 * MS);
    let mut workload = test.workload.begin(&test.options).unwrap();
    let run = crate::run(&test, &mut *workload, &mut Fake::new(&test, lagging_log::<DELAY>), &mut |_| {});
    let results = Results::of(&test, &*workload, &run);
    [results.violations, results.warnings].map(|all| all.iter().map(|finding| finding.kind).collect())
}

#[test]
fn messages_are_unseen_only_if_they_never_appear() {
    assert!(findings::<400>(None)[0].contains(&Anomaly::Unseen));
    assert_eq!(findings::<400>(Some(Scope::All)), [vec![], vec![Anomaly::Late]]);
    assert_eq!(findings::<1_000_000>(Some(Scope::All)), findings::<1_000_000>(None));
}
