//! The pane that tells from when on a run was bound to go wrong.

use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::Finished;
use serde_json::json;

use super::browser::{no_complaints, opened, pixels};

/// `host why` of a scenario, in a store of its own.
fn explained(scenario: &str) -> Finished {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios").join(scenario);
    let store = tempfile::tempdir().expect("a directory");
    let output = Command::new(host_executable())
        .args(["why", "--branches", "300", "--budget", "600s", "--store"])
        .arg(store.path())
        .arg(file)
        .env("GLOMERS_PLUGINS", plugins())
        .output()
        .expect("the host runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Finished { store, output }
}

#[test]
#[ignore = "suite: browser"]
fn the_curve_lies_above_the_messages_and_leads_to_the_decisive_event() {
    let run = explained("g-set-untold.json");
    let mut browser = opened(&run);
    let order = "[...document.querySelectorAll('.pane')].map(pane => pane.id).slice(0, 2)";
    assert_eq!(browser.eval(order), json!(["pane-prospects", "pane-messages"]));
    assert!(browser.text("#pane-prospects .status").contains("hit this anomaly"));
    assert!(browser.text("#pane-prospects .legend").contains("lost-element"));
    browser.press("Escape");
    browser.press("0");
    assert!(pixels(&mut browser, "prospects", "bad") > 100, "the curve is drawn");

    let place = browser.eval(
        "(() => { const pane = panes.find(pane => pane.name === 'prospects'), box = pane.canvas.getBoundingClientRect(), \
         jump = run.prospects.jumps.find(({ time }) => clockAt(time) === 1500); \
         return [box.x + pane.area.x(jump.time), box.y + run.prospects.y(jump.shares[1])]; })()",
    );
    browser.click_at(place[0].as_f64().expect("x"), place[1].as_f64().expect("y"));
    assert_eq!(browser.eval("clockAt(run.turns.time[selection.turn])"), 1500);
    let detail = browser.text("#detail");
    assert!(detail.contains("n1 at 1.500 s") && detail.contains("crash, disk wiped"), "{detail}");
    no_complaints(&browser);
}

#[test]
fn a_report_made_again_has_the_curve_again() {
    let run = explained("g-set-untold.json");
    let before = run.file("report.html");
    let folder = run.store.path().join("latest");
    let report = Command::new(host_executable()).arg("report").arg(&folder).output().unwrap();
    assert!(report.status.success(), "{}", String::from_utf8_lossy(&report.stderr));
    assert!(before == run.file("report.html"));

    std::fs::write(folder.join("why.json"), "{}").unwrap();
    let report = Command::new(host_executable()).arg("report").arg(&folder).output().unwrap();
    let stderr = String::from_utf8_lossy(&report.stderr).into_owned();
    assert_eq!(report.status.code(), Some(255));
    assert!(stderr.lines().count() == 1 && stderr.contains("why.json"), "{stderr}");
}

#[test]
#[ignore = "suite: browser"]
fn a_report_is_as_narrow_as_its_window() {
    let mut browser = opened(&explained("g-set-untold.json"));
    for width in [800, 420, 320] {
        let screen = json!({"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false});
        browser.call("Emulation.setDeviceMetricsOverride", screen);
        browser.settle();
        let all = "document.documentElement.scrollWidth - document.documentElement.clientWidth";
        assert_eq!(browser.eval(all), 0, "{width}");
    }
}
