//! Reports of scenarios and shrunk runs: one set of findings, the event-order axis, lane marks, and message contents.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::chromium::Browser;
use glomers_test_support::host_executable;
use glomers_test_support::runs::{Finished, test, test_with};
use serde_json::{Value, json};

use super::browser::{no_complaints, opened, pixels};

/// n1 acknowledges 7, its only copy to n2 is lost, and then its disk is wiped.
const LOST_BROADCAST: &str = r#"{"plugin":{"name":"broadcast-flood"},"test":"-w broadcast --nodes n1,n2 --time-limit 2","schedule":[
    {"at":1,"node":"n1","f":"broadcast","value":7},
    {"message":"n1 -> n2","nth":1,"lost":true},
    {"at":1.05,"until":1.5,"fault":"wipe","nodes":["n1"]}]}"#;

/// The body of the lost message in that run.
const LOST_BODY: &str = r#"{"type":"broadcast","message":7,"msg_id":3}"#;

pub(super) fn replay(scenario: &str, flags: &[&str]) -> Finished {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("scenario.json");
    fs::write(&file, scenario).unwrap();
    let run = test_with(&[&["--schedule", file.to_str().unwrap()], flags].concat());
    assert!(run.status() <= 2, "{}{}", run.stdout(), run.stderr());
    run
}

/// Edits a stored file and generates the report again.
pub(super) fn edit(run: &Finished, name: &str, change: impl FnOnce(String) -> String) {
    let (folder, before) = (run.store.path().join("latest"), run.file(name));
    let after = change(before.clone());
    assert_ne!(before, after, "{name} is unchanged");
    fs::write(folder.join(name), after).unwrap();
    let report = Command::new(host_executable()).arg("report").arg(folder).output().unwrap();
    assert!(report.status.success(), "{}", String::from_utf8_lossy(&report.stderr));
}

/// Rewrites each line of a JSON Lines file.
fn edit_lines(run: &Finished, name: &str, mut change: impl FnMut(&mut Value)) {
    let line = |line: &str| {
        let mut value = serde_json::from_str(line).unwrap();
        change(&mut value);
        format!("{value}\n")
    };
    edit(run, name, |text| text.lines().map(line).collect());
}

fn visible_panes(browser: &mut Browser) -> Value {
    browser
        .eval("[...document.querySelectorAll('.pane:not([hidden])')].map(pane => pane.id.slice(5)).join(' ')")
}

pub(super) fn lane_marks(browser: &mut Browser) -> Value {
    browser
        .eval("run.laneMarks.map(marks => marks.map(mark => `${mark.label} at ${seconds(mark.position)}`))")
}

/// How many delivered messages are drawn as vertical bars.
const VERTICAL_ARROWS: &str = "(() => { const { area } = panes.find(pane => pane.name === 'messages'); \
    return [...run.messages.fate.keys()].filter(m => passes(m) && run.messages.fate[m] === RECEIVED) \
    .map(m => course(m, area)).filter(([x1, , x2]) => x2 - x1 < 5).length; })()";

#[test]
#[ignore = "suite: browser"]
fn service_failures_and_restores_are_described() {
    let scenario = r#"{"plugin":{"name":"clerk"},"test":"-w lin-kv --nodes n1 --concurrency 2 --time-limit 2","schedule":[
        {"at":0.1,"node":"n1","f":"write","value":[0,1]},
        {"message":"n1 -> lin-kv","nth":1,"failure":"crash-after"},
        {"at":0.5,"until":0.7,"fault":"service","nodes":["n1"],"failure":"unavailable"},
        {"at":1,"until":1.5,"fault":"restore","nodes":["n1"],"age-ms":300}]}"#;
    let mut browser = opened(&replay(scenario, &[]));
    let bands = json!(["n1: every call fails with error 11", "n1: disk of 300 ms earlier"]);
    assert_eq!(browser.eval("run.bands.map(aboutBand)"), bands);
    let timeline = browser.text("#timeline");
    for event in [
        "takes effect, but fails with error 13",
        "service outage for n1 until 0.700 s",
        "n1 gets its disk of 300 ms earlier",
    ] {
        assert!(timeline.contains(event), "{timeline}");
    }
}

#[test]
#[ignore = "suite: browser"]
fn a_scenario_opens_in_event_order_with_its_lane_marks_and_lost_message() {
    let mut browser = opened(&replay(LOST_BROADCAST, &[]));
    assert_eq!(browser.text("#axes [aria-pressed=true]"), "event order");
    assert_eq!(visible_panes(&mut browser), "messages events state operations folded logs links");
    assert_eq!(browser.eval(VERTICAL_ARROWS), 0);

    let marks = json!([["crash, disk wiped at 1.050 s", "restart at 1.500 s"], []]);
    assert_eq!(lane_marks(&mut browser), marks);
    for colour in ["sync", "good"] {
        assert!(pixels(&mut browser, "messages", colour) > 15, "{colour}");
    }
    for place in [".finding[aria-current=true] .lost", "#timeline .lost", "#pane-events .lost"] {
        assert!(browser.text(place).contains("message: 7"), "{place}: {}", browser.text(place));
    }
    assert!(browser.text("#pane-events").contains("values 0 → 1"), "{}", browser.text("#pane-events"));
    browser.click("#timeline .lost button");
    assert!(browser.text("#detail").contains("lost at 1.002 s, dropped by the network"));
    assert_eq!(browser.count("#pane-events .lost.on"), 1);

    browser.click("#pane-folded button");
    assert_eq!(visible_panes(&mut browser), "messages state operations latency rate traffic logs links");
    assert!(browser.eval(VERTICAL_ARROWS).as_u64().unwrap() > 0, "without latency, messages take no time");
    assert_eq!(lane_marks(&mut browser), marks);
    browser.press("x");
    assert_eq!(browser.eval(VERTICAL_ARROWS), 0);
    no_complaints(&browser);
}

/// What is wrong with the event order: positions must ascend, and must convert back to the original times.
const MISPLACED: &str = "(() => { const { events, turns, ops, logs, messages } = run, wrong = []; \
    const all = { events: events.time, turns: turns.time, invoked: ops.invoked, completed: ops.completed, logs: logs.time }; \
    for (const [name, positions] of Object.entries(all)) positions.forEach((at, n) => { \
      if (at < Infinity && Math.abs(clockAt(at) - axis.times[name][n]) > 1e-5) wrong.push(`time of ${name} ${n}`); \
      if (name !== 'completed' && at < positions[n - 1]) wrong.push(`order of ${name} ${n}`); }); \
    for (let m = 0; m < messages.count; m++) { \
      if (passes(m) && messages.fate[m] === RECEIVED && messages.kind[m] !== CONTROL && messages.ended[m] <= messages.sent[m]) wrong.push(`arrow ${m}`); \
      const turn = turnOfSender(run, m); if (turn >= 0 && turns.time[turn] !== messages.sent[m]) wrong.push(`sender of ${m}`); } \
    return wrong.slice(0, 5).join(); })()";

#[test]
#[ignore = "suite: browser"]
fn event_order_keeps_every_time_and_order_with_any_filter() {
    let words = "-w lin-kv --plugin lin-kv --node-count 3 --concurrency 2n --rate 20 --time-limit 6 \
        --nemesis kill,pause,partition,duplicate --nemesis-interval 1 --seed 3";
    let mut marks = Vec::new();
    for flag in ["--inspect", ""] {
        let mut browser = opened(&test(&format!("{words} {flag}")));
        assert_eq!(browser.text("#axes [aria-pressed=true]"), "time", "a random run opens on the time axis");
        browser.press("x");
        for filter in
            ["{}", "{ setUp: true }", "{ node: run.nameOfNode[1] }", "{ type: run.types.indexOf('read') }"]
        {
            browser.eval(&format!("Object.assign(filter, {filter}); applyFilters()"));
            assert_eq!(browser.eval(MISPLACED), "", "{flag} {filter}");
        }
        marks.push(lane_marks(&mut browser));
        no_complaints(&browser);
    }
    assert!(marks[0].to_string().contains("restart"), "{}", marks[0]);
    assert_eq!(marks[0], marks[1], "crashes and restarts are the same without node state");
}

#[test]
#[ignore = "suite: browser"]
fn headline_cards_and_checks_agree() {
    let run = replay(LOST_BROADCAST, &[]);
    // Results as a release wrote them: Maelstrom's checker passes although a strict check fails, and one kind of operation never succeeded.
    edit(&run, "results.json", |text| {
        let mut results: Value = serde_json::from_str(&text).unwrap();
        (results["workload"]["valid?"], results["stats"]["valid?"]) = (json!(true), json!(false));
        let incidental =
            json!({"kind": "no-success", "which": "read", "text": "no `read` operation succeeded"});
        results["violations"].as_array_mut().unwrap().insert(0, incidental);
        results.to_string()
    });
    let mut browser = opened(&run);
    assert!(browser.text("#headline p").starts_with("Lost element: "), "{}", browser.text("#headline"));
    assert_eq!(browser.count(".finding"), 1);
    assert_eq!(browser.count("#checks .invalid"), 1);
    assert!(browser.text("#checks .invalid").contains("no acknowledged value is missing"));
    assert!(!browser.text("#side").contains("succeed"), "{}", browser.text("#side"));

    // In a run with a generated load, the same finding matters, but it does not lead.
    edit(&run, "test.json", |text| text.replace("--schedule", "--plugin"));
    let mut browser = opened(&run);
    assert!(browser.text("#headline p").starts_with("Lost element: "));
    assert_eq!((browser.count(".finding"), browser.count("#checks .invalid")), (2, 2));
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_binary_payload_shows_its_decoded_form_and_diverged_logs_are_pointed_out() {
    let run = replay(LOST_BROADCAST, &[]);
    // The base64 text alone is longer than what the page keeps of a body.
    let (base64, entry) = ("QUJD".repeat(1000), "<img src=x>");
    let payload = format!(r#"{{"type":"Append","bytes":"{base64}","decoded":{{"entries":["{entry}"]}}}}"#);
    edit(&run, "journal.jsonl", |text| text.replace(LOST_BODY, &payload));
    // Each node shows a log, and the second entries differ. Their peers differ too, but always did.
    let mut lengths = [0, 0];
    edit_lines(&run, "turns.jsonl", |turn| {
        let node = turn["node"].as_u64().unwrap() as usize;
        lengths[node] = 2.min(lengths[node] + 1);
        let (log, peers) = (["first", [entry, "other"][node]], ["n3", ["n2", "n1"][node]]);
        turn["change"] = json!([{"log": log[..lengths[node]], "peers": peers}]);
    });
    let mut browser = opened(&run);
    let row = browser.text("#pane-events .lost");
    assert!(row.contains("Append to n2") && row.contains(r#"entries: ["<img src=x>"]"#), "{row}");
    let hint = browser.text("#divergence");
    assert!(hint.contains("agree on log before index 1") && !hint.contains("peers"), "{hint}");
    assert!(hint.contains(r#"n1 sent "<img src=x>" to n2 in Append"#), "{hint}");
    browser.click("#divergence .lost button");
    assert!(browser.text("#detail").contains("(3000 bytes)"), "{}", browser.text("#detail"));
    assert!(!browser.text("body").contains("QUJD") && !run.file("messages.svg").contains("QUJD"));
    assert_eq!(browser.count("img"), 0);
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn idle_messages_are_hidden_until_they_are_asked_for() {
    let scenario = r#"{"plugin":{"name":"lin-kv"},"test":"-w lin-kv --nodes n1,n2,n3 --concurrency 2n --time-limit 4 --start-timers",
        "schedule":[{"at":3,"node":"n1","f":"write","value":[0,1]}]}"#;
    let run = replay(scenario, &["--inspect"]);
    let mut browser = opened(&run);
    assert!(
        !browser.text("#pane-messages .status").contains("idle"),
        "one type says nothing about a message"
    );
    assert!(browser.text("#pane-events").contains("append from"), "the tag inside the type is the label");

    // The same run, had each kind of message its own type.
    edit_lines(&run, "journal.jsonl", |line| {
        if let Some(payload) = line["body"]["payload"].as_object() {
            line["body"]["type"] = json!(payload.keys().next());
        }
    });
    let mut browser = opened(&run);
    assert!(browser.text("#pane-messages .status").contains("idle hidden"));
    assert!(
        browser.text("#pane-events").contains("write: {key: 0, value: 1}"),
        "an append with an effect stays"
    );
    let rows = browser.count("#pane-events tbody tr");
    browser.click("#filter-idle");
    assert!(browser.count("#pane-events tbody tr") > rows + 20);
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn the_events_include_a_crash_and_a_restart_with_and_without_node_state() {
    let scenario = r#"{"plugin":{"name":"unique-ids"},"test":"-w unique-ids --nodes n1 --time-limit 1","schedule":[
        {"at":0.1,"node":"n1","f":"generate"},
        {"at":0.2,"until":0.3,"fault":"kill","nodes":["n1"]},
        {"at":0.4,"node":"n1","f":"generate"}]}"#;
    for flags in [&[][..], &["--inspect"]] {
        let mut browser = opened(&replay(scenario, flags));
        assert_eq!(browser.eval("run.turns.count === 0"), flags.is_empty());
        let labels = "[...document.querySelectorAll('#pane-events b')].map(label => label.textContent)";
        let labels = browser.eval(&format!("{labels}.filter(label => !/init|_ok/.test(label))"));
        assert_eq!(labels, json!(["generate", "crash", "restart", "generate"]));
        no_complaints(&browser);
    }
}

#[test]
#[ignore = "suite: browser"]
fn operator_actions_connection_events_and_upgrades_are_named() {
    let scenario = r#"{"plugin":{"name":"g-set"},
        "test":"-w g-set --nodes n1,n2 --time-limit 1 --links connections --nemesis upgrade=g-set,rollback","schedule":[
        {"at":0.1,"node":"n1","f":"add","value":1},
        {"at":0.2,"action":"compact","node":"n2"},
        {"at":0.3,"fault":"upgrade","nodes":["n1"]},
        {"at":0.6,"fault":"rollback","nodes":["n1"]}]}"#;
    let mut browser = opened(&replay(scenario, &["--inspect"]));
    assert_eq!(
        lane_marks(&mut browser),
        json!([
            [
                "stop at 0.300 s",
                "upgrade to g-set at 0.300 s",
                "stop at 0.600 s",
                "rollback to g-set at 0.600 s"
            ],
            []
        ])
    );
    let events = browser.text("#pane-events");
    for words in ["compact n2 from operator", "disconnected n1 from network", "reconnected n1 from network"] {
        assert!(events.contains(words), "{words}: {events}");
    }
    assert_eq!(browser.eval("run.bands.map(aboutBand)"), json!(["compact n2", "n1", "n1"]));
    assert_eq!(browser.eval(MISPLACED), "");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_store_of_a_release_opens_on_both_axes() {
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compatibility/6000b72/runs/invalid");
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("report.html");
    let mut command = Command::new(host_executable());
    let report = command.arg("report").arg(stored).arg("--output").arg(&page).output().unwrap();
    assert!(report.status.success(), "{}", String::from_utf8_lossy(&report.stderr));
    let mut browser = Browser::open(&page);
    assert_eq!(browser.text("#verdict"), "INVALID");
    assert!(browser.count("#checks .invalid") > 0);
    browser.eval("chooseAxis(true)");
    assert_eq!(browser.eval(MISPLACED), "");
    ["n", "e", "j", "x", "p", "0"].into_iter().for_each(|key| browser.press(key));
    no_complaints(&browser);
}
