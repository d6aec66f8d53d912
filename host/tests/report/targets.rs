//! Missed targets and the message counts, in a real browser.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::runs::test;
use serde_json::json;

use super::browser::{no_complaints, opened};

const FLOOD: &str = "-w broadcast --plugin broadcast-flood --topology line --node-count 5 --rate 40 --time-limit 3 --latency 100 --seed 1";

#[test]
#[ignore = "suite: browser"]
fn a_missed_target_is_the_headline_and_the_messages_are_counted() {
    let run = test(&format!("{FLOOD} --target stable-max-ms=200,msgs-per-op=9"));
    let before = run.file("report.html");
    let report = Command::new(host_executable()).arg("report").arg(run.store.path().join("latest")).output();
    assert!(report.unwrap().status.success() && before == run.file("report.html"), "it is regenerated alike");

    let mut browser = opened(&run);
    assert_eq!(browser.text("#verdict"), "TARGET MISSED");
    let headline = browser.text("#headline");
    assert!(headline.contains("stable-max-ms is ") && !headline.contains("msgs-per-op"), "{headline}");
    assert_eq!((browser.count("#targets .invalid"), browser.count("#targets .valid")), (1, 1));
    assert_eq!(browser.eval("document.querySelector('.pane').id"), "pane-links");

    let counts =
        browser.eval("[...document.querySelectorAll('.matrix td[title]')].map(cell => +cell.innerText)");
    let counts: Vec<u64> = serde_json::from_value(counts).unwrap();
    assert_eq!(
        (counts.len(), json!(counts.iter().sum::<u64>())),
        (8, run.results()["net"]["servers"]["msg-count"].clone())
    );
    let text = browser.text("#pane-links");
    assert!(text.contains("broadcast_ok"), "{text}");

    browser.call(
        "Emulation.setDeviceMetricsOverride",
        json!({"width": 360, "height": 800, "deviceScaleFactor": 1, "mobile": false}),
    );
    browser.settle();
    assert_eq!(
        browser.eval("document.documentElement.scrollWidth - document.documentElement.clientWidth"),
        0
    );
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_run_that_meets_its_targets_is_valid_and_still_shows_the_counts() {
    let instant = FLOOD.replace("--latency 100", "--latency 0 --sync-latency 0");
    let mut browser = opened(&test(&format!("{instant} --target msgs-per-op=9")));
    assert_eq!(browser.text("#verdict"), "VALID");
    assert_eq!(browser.eval("document.querySelector('.pane').id"), "pane-messages");
    assert_eq!((browser.count(".matrix td[title]"), browser.count("#targets .valid")), (8, 1));
    no_complaints(&browser);
}
