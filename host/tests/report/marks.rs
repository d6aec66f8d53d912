//! Everything that the report draws has happened: swaps, crashes, restarts, partitions, and the state beside a log line.

use std::collections::BTreeSet;
use std::fs;

use glomers_test_support::chromium::Browser;
use glomers_test_support::runs::{Finished, test};
use glomers_test_support::unstable;
use serde_json::{Value, json};

use super::browser::{no_complaints, opened};
use super::scenarios::{edit, lane_marks, replay};

/// A mark's time in nanoseconds since the load began, its node and its kind.
type Event = (i64, String, String);

fn json_of(run: &Finished, name: &str) -> Value {
    serde_json::from_str(&run.file(name)).unwrap()
}

fn lines_of(run: &Finished, name: &str) -> Vec<Value> {
    run.file(name).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The marks on the lanes, at the times at which they are drawn.
fn drawn(browser: &mut Browser) -> Vec<Event> {
    let marks = "run.laneMarks.flatMap((own, node) => own.map(mark => [Math.round(clockAt(mark.position) * 1e6), run.about.nodes[node], mark.kind]))";
    let mut marks: Vec<Event> = serde_json::from_value(browser.eval(marks)).unwrap();
    marks.sort();
    marks
}

/// The swaps and crashes in `results.json`, a restart for each repeated `init` in the journal, and the history's
/// kills of running nodes. The report takes its marks from none of these.
fn recorded(run: &Finished) -> Vec<Event> {
    let (results, about) = (run.results(), json_of(run, "test.json"));
    let event = |entry: &Value, kind: &str| {
        (entry["time"].as_i64().unwrap(), entry["node"].as_str().unwrap().to_owned(), kind.to_owned())
    };
    let swaps = list(&results["nodes"]["swaps"]).iter();
    let mut events: Vec<Event> =
        swaps.map(|swap| event(swap, if swap["done"] == true { "swap" } else { "refusal" })).collect();
    events.extend(list(&results["nodes"]["crashes"]).iter().map(|crash| {
        match crash["reason"].as_str().unwrap() {
            reason if reason.ends_with("rolled back to the old one)") => event(crash, "rollback"),
            reason if reason.contains("(in the new version") => event(crash, "degradation"),
            _ => event(crash, "death"),
        }
    }));
    let mut started = BTreeSet::new();
    for line in lines_of(run, "journal.jsonl") {
        if line["body"]["type"] == "init" && !started.insert(line["dest"].to_string()) {
            let time = line["time"].as_i64().unwrap() - about["load-began-ns"].as_i64().unwrap();
            events.push(event(&json!({"time": time, "node": line["dest"]}), "restart"));
        }
    }
    for op in lines_of(run, "history.jsonl").iter().filter(|op| op["f"] == "kill" || op["f"] == "wipe") {
        for node in op["value"].as_object().into_iter().flat_map(|victims| victims.keys()) {
            let kill = event(&json!({"time": op["time"], "node": node}), "kill");
            let is_edge = |(time, name, kind): &&Event| {
                *time <= kill.0 && name == node && ["kill", "death", "restart"].contains(&&**kind)
            };
            if events.iter().filter(is_edge).max().is_none_or(|(.., kind)| kind == "restart") {
                events.push(kill);
            }
        }
    }
    events.sort();
    events
}

/// Each partition in the history, as its time in nanoseconds and its cut links.
fn partitions(run: &Finished) -> Vec<Value> {
    let is_cut = |op: &Value| op["f"] == "start-partition" && op["value"].is_array();
    lines_of(run, "history.jsonl")
        .into_iter()
        .filter(is_cut)
        .map(|op| json!([op["time"], op["value"][1]]))
        .collect()
}

fn drawn_partitions(browser: &mut Browser) -> Value {
    browser.eval("run.bands.filter(band => band.family === 'partition').map(band => [Math.round(clockAt(band.from) * 1e6), band.effect[1]])")
}

/// Makes a run look like one of a release that stored no lifecycle.
fn forget_lifecycle(run: &Finished) {
    edit(run, "spans.json", |text| {
        let mut spans: Value = serde_json::from_str(&text).unwrap();
        spans.as_object_mut().unwrap().remove("lifecycle");
        spans.to_string()
    });
}

#[test]
#[ignore = "suite: browser"]
fn the_marks_of_generated_runs_equal_their_events() {
    let folder = tempfile::tempdir().unwrap();
    let [good, crashing] = ['A', 'B'].map(|letter| {
        let file = folder.path().join(format!("{letter}.wasm"));
        fs::write(&file, unstable::version(letter)).unwrap();
        file.display().to_string()
    });
    let subjects = [
        format!("-w broadcast --plugin {good} --nemesis partition,kill,pause,swap={crashing}"),
        "-w g-set --plugin g-set --inspect --nemesis partition,kill,wipe,swap=unique-ids".to_owned(),
        "-w pn-counter --plugin witness --set brittle=true --nemesis partition,kill,swap=witness".to_owned(),
    ];
    let mut kinds = BTreeSet::new();
    for (seed, subject) in (1..=9).zip(subjects.iter().cycle()) {
        let flags = format!(
            "--node-count 3 --time-limit 5 --rate 20 --latency {} --nemesis-interval 0.5",
            seed % 2 * 10
        );
        let run = test(&format!("{subject} {flags} --seed {seed}"));
        let (events, mut browser) = (recorded(&run), opened(&run));
        for axis in ["time", "event order"] {
            assert_eq!(drawn(&mut browser), events, "seed {seed}, by {axis}");
            assert_eq!(drawn_partitions(&mut browser), json!(partitions(&run)), "seed {seed}, by {axis}");
            browser.press("x");
        }
        let unnamed =
            "run.marks.filter(mark => !['kill', 'death'].includes(mark.kind) && !mark.plugin).length";
        assert_eq!(browser.eval(unnamed), 0, "seed {seed}");
        no_complaints(&browser);

        forget_lifecycle(&run);
        assert_eq!(drawn(&mut opened(&run)), events, "seed {seed}, as an earlier release stored it");
        kinds.extend(events.into_iter().map(|(.., kind)| kind));
    }
    for kind in ["swap", "refusal", "rollback", "kill", "restart", "death"] {
        assert!(kinds.contains(kind), "no run had a {kind}");
    }
}

#[test]
#[ignore = "suite: browser"]
fn a_swap_that_did_not_happen_is_not_drawn() {
    let run = test("-w broadcast --plugin broadcast --nemesis swap=echo --seed 1 --time-limit 30");
    let (results, mut browser) = (run.results(), opened(&run));
    let refusals = list(&results["nodes"]["swaps"]);
    assert!(refusals.len() > 5 && refusals.iter().all(|swap| swap["done"] == false), "{refusals:?}");
    assert_eq!(
        browser.eval("run.marks.map(mark => mark.label)"),
        json!(vec!["swap to echo refused"; refusals.len()])
    );
    assert_eq!(
        browser.eval("run.bands.map(band => band.family)"),
        json!(vec!["swap refused"; refusals.len()])
    );
    assert_eq!(
        browser.eval("[...run.turns.cause.keys()].filter(t => /swapped/.test(shortTurn(t))).length"),
        0
    );
    browser.eval("$('#faults details').open = true");
    browser.click("#faults button");
    assert!(
        browser.text("#detail").contains(refusals[0]["text"].as_str().unwrap()),
        "{}",
        browser.text("#detail")
    );
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn each_swap_is_on_its_node_and_names_its_plugin() {
    let run = test("-w broadcast --plugin broadcast-flood --nemesis swap=broadcast --seed 2 --time-limit 8");
    let (results, mut browser) = (run.results(), opened(&run));
    let swaps = list(&results["nodes"]["swaps"]);
    let label = |swap: &Value| {
        let is_back = swap["text"].as_str().unwrap().starts_with("on the way back");
        let (plugin, end) = (
            if is_back { "broadcast-flood" } else { "broadcast" },
            if swap["done"] == true { "" } else { " refused" },
        );
        format!("{}: swap to {plugin}{end}", swap["node"].as_str().unwrap())
    };
    let labels: Vec<String> = swaps.iter().map(label).collect();
    assert!(labels.iter().any(|label| label.contains("broadcast-flood")), "no swap back: {labels:?}");
    assert_eq!(
        browser.eval("[...document.querySelectorAll('#faults b')].map(title => title.textContent)"),
        json!(labels)
    );
    assert_eq!(
        browser.eval("run.bands.map(aboutBand)"),
        swaps.iter().map(|swap| swap["node"].clone()).collect::<Value>()
    );
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_log_line_shows_the_state_after_its_own_event() {
    let run = test(
        "-w pn-counter --plugin witness --set chatty=true --node-count 2 --concurrency 4n --rate 3000 --time-limit 0.1 --seed 1",
    );
    let mut browser = opened(&run);
    let lines = "[...run.logs.node.keys()].filter(id => run.logs.texts.get(id).includes('the balance is'))";
    let wrong = format!(
        "{lines}.filter(id => {{ select({{ kind: 'log', id }}); showMoment(); \
         const cell = $(`#pane-state td[data-node='${{run.logs.node[id]}}'][data-path='[\"balance\"]']`); \
         return !run.logs.texts.get(id).endsWith(` ${{cell.lastChild.textContent}}`) || run.logs.time[id] !== run.turns.time[moment]; }})"
    );
    let instants = browser
        .eval(&format!("new Set({lines}.map(id => run.logs.node[id] + seconds(run.logs.time[id]))).size"));
    assert!(
        instants.as_u64() < browser.eval(&format!("{lines}.length")).as_u64(),
        "lines share their millisecond"
    );
    for axis in ["time", "event order"] {
        browser.eval("$('#pane-state').scrollIntoView()");
        assert_eq!(browser.eval(&wrong), json!([]), "{axis}");
        browser.press("x");
    }
    assert!(browser.text("#detail").contains("handled add from"), "{}", browser.text("#detail"));
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_restart_shows_the_fields_that_it_changed() {
    let scenario = r#"{"plugin":{"name":"witness"},"test":"-w pn-counter --nodes n1 --time-limit 1","schedule":[
        {"at":0.1,"node":"n1","f":"add","value":5},
        {"at":0.2,"until":0.4,"fault":"kill","nodes":["n1"]},
        {"at":0.25,"until":0.3,"fault":"wipe","nodes":["n1"]},
        {"at":0.5,"until":0.6,"fault":"kill","nodes":["n1"]}]}"#;
    let mut browser = opened(&replay(scenario, &["--inspect"]));
    let marks = json!([["crash at 0.200 s", "restart at 0.400 s", "crash at 0.500 s", "restart at 0.600 s"]]);
    assert_eq!(lane_marks(&mut browser), marks, "a node that is down neither crashes nor restarts early");
    browser.click("#faults li:nth-child(2 of .mark) button");
    let rows = browser.text("#detail .differences");
    assert_eq!(rows, "n1\tbefore the crash\tafter the restart\nbalance\t5\t0");
    assert!(browser.text("#pane-events").contains("balance 5 → 0"), "{}", browser.text("#pane-events"));
    browser.click("#faults li:nth-child(4 of .mark) button");
    assert!(
        browser.text("#detail").contains("is the same as before the crash"),
        "{}",
        browser.text("#detail")
    );
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn details_give_a_clock_s_error_and_the_place_where_long_lists_differ() {
    let scenario = r#"{"plugin":{"name":"echo"},"test":"-w echo --nodes n1,n2 --time-limit 1","schedule":[
        {"at":0.1,"node":"n1","f":"echo","value":"a"},
        {"at":0.2,"until":0.4,"fault":"skew","clocks":{"n2":{"offset-ms":-4000}}}]}"#;
    let mut browser = opened(&replay(scenario, &[]));
    browser.click("#faults .fault button");
    assert!(browser.text("#detail").contains("n2: 4000 ms behind"), "{}", browser.text("#detail"));
    let lost = browser.eval(
        "fromFirstChange({ path: ['list'], old: [...Array(502).keys()], now: [...Array(500).keys()] })",
    );
    assert_eq!(lost, json!({"path": ["list"], "old": [500, 501], "now": [], "from": 500}));
    no_complaints(&browser);
}

const THREE_NODES: &str = "-w echo --plugin echo --node-count 3 --rate 2 --time-limit 20 --nemesis partition --nemesis-interval 0.5 --seed 1";

#[test]
fn a_partition_that_cuts_no_link_is_not_injected() {
    let run = test(&format!("{THREE_NODES} --no-report"));
    let (cuts, history) = (partitions(&run), run.file("history.jsonl"));
    assert!(cuts.len() > 5 && cuts.iter().all(|cut| cut[1] != json!({})), "{cuts:?}");
    assert!(!history.contains("minority-third"));
    let replayed = replay(&run.file("schedule.json"), &["--no-report"]);
    assert_eq!(replayed.file("history.jsonl"), history);
}

#[test]
#[ignore = "suite: browser"]
fn a_stored_partition_that_cuts_no_link_is_not_drawn() {
    let run = test(THREE_NODES);
    let cuts = partitions(&run);
    edit(&run, "spans.json", |text| {
        let mut spans: Value = serde_json::from_str(&text).unwrap();
        (spans["faults"][0]["nodes"], spans["faults"][0]["effect"]) =
            (json!([]), json!(r#"["isolated",{}]"#));
        spans.to_string()
    });
    assert_eq!(drawn_partitions(&mut opened(&run)), json!(cuts[1..]));
}

#[test]
#[ignore = "suite: browser"]
fn the_warning_of_a_swap_has_its_own_title_and_shows_code_as_code() {
    let scenario = r#"{"plugin":{"name":"g-set"},"test":"-w g-set --nodes n1 --time-limit 1 --build unique-ids","schedule":[
        {"at":0.1,"node":"n1","f":"add","value":1},
        {"at":0.2,"fault":"swap-to","nodes":["n1"],"build":1},
        {"at":0.3,"fault":"swap-to","nodes":["n1"],"build":1,"force":true}]}"#;
    let mut browser = opened(&replay(scenario, &[]));
    let marks = json!([[
        "swap to build 1 (unique-ids) refused at 0.200 s",
        "swap to build 1 (unique-ids) at 0.300 s"
    ]]);
    assert_eq!(lane_marks(&mut browser), marks);
    assert!(
        browser.text("#timeline").contains("0.200 s  n1: swap to build 1 (unique-ids) refused"),
        "{}",
        browser.text("#timeline")
    );
    browser.eval("showFinding(findings.findIndex(finding => finding.text.includes('it was forced')))");
    let card = browser.text(".finding[aria-current=true] > button");
    assert!(card.starts_with("SWAP WITH A WARNING") && !card.contains('`'), "{card}");
    assert_eq!(browser.text(".finding[aria-current=true] .text code"), "replication");
    no_complaints(&browser);
}
