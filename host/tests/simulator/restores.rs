//! The `restore` fault: nodes restart on older copies of their disks.

use glomers_test_support::runs::Finished;
use serde_json::{Value, json};

use super::service_failures::{completions, replay};

/// Two isolated nodes each add an element at 1 s, 2 s and 3 s, and are read after a restore at 4 s.
fn restore(mut fault: Value) -> Finished {
    (fault["at"], fault["until"], fault["fault"]) = (json!(4), json!(4.5), json!("restore"));
    let mut schedule = vec![json!({"at": 0, "fault": "partition", "isolated": ["n1"]}), fault];
    for (place, node) in (0..).zip(["n1", "n2"]) {
        schedule
            .extend((1..=3).map(|at| json!({"at": at, "node": node, "f": "add", "value": 10 * place + at})));
        schedule.push(json!({"at": 5 + place, "node": node, "f": "read"}));
    }
    replay("g-set", "-w g-set --nodes n1,n2 --time-limit 7", &schedule, &[])
}

#[test]
fn each_victim_returns_to_the_moment_of_its_copy() {
    for (fault, sizes) in [
        (json!({"nodes": ["n1"], "age-ms": 0}), [3, 3]),
        (json!({"nodes": ["n2"], "age-ms": 1500}), [3, 2]),
        (json!({"nodes": ["n1", "n2"], "age-ms": 1500}), [2, 2]),
        (json!({"nodes": ["n1", "n2"], "age-ms": 1500, "stagger-ms": 1000}), [2, 1]),
        (json!({"nodes": ["n1", "n2"], "age-ms": u64::MAX, "stagger-ms": u64::MAX}), [0, 0]),
    ] {
        let run = restore(fault.clone());
        let reads = completions(&run).into_iter().filter(|op| op["f"] == "read").take(2);
        let read: Vec<usize> = reads.map(|op| op["value"].as_array().unwrap().len()).collect();
        assert_eq!(read, sizes, "{fault}");
        assert_eq!(run.status() == 0, sizes == [3, 3], "{fault}: {}", run.stdout());
    }
}

#[test]
fn a_restore_needs_an_age() {
    let run = restore(json!({"nodes": ["n1"]}));
    assert!(run.status() == 254 && run.stderr().contains("`age-ms` is missing"), "{}", run.stderr());
}
