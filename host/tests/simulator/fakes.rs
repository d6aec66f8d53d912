//! `--service`: a plugin plays a service. Here the nodes of `registers` forward each request to another instance.

use glomers_test_support::runs::test;
use serde_json::json;

use super::service_failures::{completions, hunt, replay};

const FLAGS: &str = "-w lin-kv --nodes n1,n2 --concurrency 2n --service store=registers --set store=store";

#[test]
fn each_failure_of_a_call_to_a_fake_has_its_effect() {
    for (failure, value) in
        [("lost-request", 1), ("lost-reply", 2), ("unavailable", 1), ("crash-before", 1), ("crash-after", 2)]
    {
        let schedule = [
            json!({"at": 0.1, "node": "n2", "f": "write", "value": [0, 1]}),
            json!({"at": 0.5, "node": "n1", "f": "write", "value": [0, 2]}),
            json!({"at": 3, "node": "n1", "f": "read", "value": [0, null]}),
            json!({"message": "n1 -> store", "nth": 1, "failure": failure}),
        ];
        let run = replay("registers", &format!("{FLAGS} --time-limit 4"), &schedule, &[]);
        let ops = completions(&run);
        assert!(ops[1]["type"] != "ok" && ops[2]["value"] == json!([0, value]), "{failure}: {ops:?}");
    }
}

#[test]
#[ignore = "suite: long-runs"]
fn a_retry_is_caught_and_a_correct_caller_passes() {
    for (more, status) in
        [("service,kill,duplicate --runs 20", 0), ("service --set retry=yes --runs 2000", 1)]
    {
        let run = hunt(&format!("--plugin registers {FLAGS} --seed 1 --no-report --nemesis {more}"));
        assert_eq!(run.status(), status, "{}{}", run.stdout(), run.stderr());
    }
}

#[test]
fn real_addresses_and_taken_names_are_refused() {
    for (service, reason) in [
        ("pay=https://example.invalid", "cannot call a real address"),
        ("pay=nats:pay.charge", "cannot call a real address"),
        ("n1=registers", "has this name"),
    ] {
        let run = test(&format!("--plugin registers {FLAGS} --service {service}"));
        assert!(run.status() != 0 && run.stderr().contains(reason), "{}", run.stderr());
    }
}
