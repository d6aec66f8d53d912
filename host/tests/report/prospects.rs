//! The failure probabilities that `host why` of an earlier release has stored with a run.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::runs::test;
use serde_json::json;

use super::browser::{no_complaints, opened, pixels};

#[test]
#[ignore = "suite: browser"]
fn a_stored_curve_is_drawn_and_a_file_without_one_has_no_pane() {
    let run = test("-w echo --plugin echo --time-limit 2 --seed 1");
    let point = |time_ns: u64| json!({"time-ns": time_ns, "futures": 8, "wrong": 4, "share": 0.5, "between": [0.2, 0.8]});
    let curve = json!({"problem": "node-died", "futures": 16, "points": [point(0), point(1_500_000_000)], "jumps": []});
    for (why, panes) in [(json!({"problem": "node-died"}), 0), (curve, 1)] {
        let folder = run.store.path().join("latest");
        std::fs::write(folder.join("why.json"), why.to_string()).unwrap();
        assert!(Command::new(host_executable()).arg("report").arg(folder).output().unwrap().status.success());
        let mut browser = opened(&run);
        assert_eq!(browser.count("#pane-prospects"), panes);
        assert!(panes == 0 || pixels(&mut browser, "prospects", "bad") > 100, "the curve is drawn");
        no_complaints(&browser);
    }
}
