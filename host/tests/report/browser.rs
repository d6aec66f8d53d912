//! Reports of good and bad runs in a real browser: what is on the page, and what a click or a key brings there.

use std::path::PathBuf;

use glomers_test_support::chromium::Browser;
use glomers_test_support::runs::{Finished, test, test_with};
use serde_json::json;

/// A run that goes wrong in a known way.
pub(super) fn sabotaged(workload: &str, fault: &str) -> Finished {
    let fault = format!("fault={fault}");
    let words =
        ["-w", workload, "--plugin", "saboteur", "--set", &fault, "--node-count", "1", "--concurrency", "4n"];
    test_with(&[&words[..], &["--rate", "100", "--time-limit", "10", "--seed", "1"]].concat())
}

/// The report of a run in a browser; none if there is no browser here.
pub(super) fn opened(run: &Finished) -> Browser {
    let page: PathBuf = run.store.path().join("latest/report.html");
    Browser::open(&std::fs::canonicalize(page).expect("a report"))
}

/// Beginning and end of the time that is shown, in seconds.
pub(super) fn shown(browser: &mut Browser) -> (f64, f64) {
    let range = browser.text("#range");
    let mut times = range.split_whitespace().filter_map(|word| word.parse().ok());
    (times.next().expect("a beginning"), times.next().expect("an end"))
}

/// How many pixels of a pane have this colour of the style sheet, or nearly.
pub(super) fn pixels(browser: &mut Browser, pane: &str, colour: &str) -> u64 {
    let script = format!(
        "(() => {{ const canvas = document.querySelector('#pane-{pane} canvas'), probe = document.createElement('canvas').getContext('2d', {{ willReadFrequently: true }}); \
         probe.fillStyle = getComputedStyle(document.documentElement).getPropertyValue('--{colour}'); probe.fillRect(0, 0, 1, 1); \
         const want = probe.getImageData(0, 0, 1, 1).data; probe.canvas.width = canvas.width; probe.canvas.height = canvas.height; probe.drawImage(canvas, 0, 0); \
         const all = probe.getImageData(0, 0, canvas.width, canvas.height).data; \
         let count = 0; for (let at = 0; at < all.length; at += 4) if (all[at + 3] > 200 && [0, 1, 2].every(c => Math.abs(all[at + c] - want[c]) < 12)) count++; return count; }})()"
    );
    browser.eval(&script).as_u64().expect("a number")
}

/// Chooses the option with this text in a menu.
pub(super) fn choose(browser: &mut Browser, menu: &str, name: &str) {
    browser.eval(&format!(
        "(() => {{ const menu = document.querySelector('{menu}'); menu.value = [...menu.options].find(option => option.text === '{name}').value; \
         menu.dispatchEvent(new Event('change')); }})()"
    ));
    browser.settle();
}

#[track_caller]
pub(super) fn no_complaints(browser: &Browser) {
    assert!(browser.complaints.is_empty(), "the console says: {}", browser.complaints.join("\n"));
}

#[test]
#[ignore = "suite: browser"]
fn a_run_that_could_not_begin_shows_why_and_what_was_sent() {
    let run = test("-w broadcast --plugin broadcast --set nonsense=1 --start-spread 0 --seed 7");
    assert_eq!(run.status(), 255, "{}", run.stderr());
    let mut browser = opened(&run);
    assert_eq!(browser.text("#verdict"), "NOT RUN");
    assert!(browser.text("#headline").contains("the test cannot start: n1 died before it was ready"));
    assert!(browser.text("#anomalies").contains("the test cannot start"), "{}", browser.text("#anomalies"));
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_valid_run_shows_its_verdict_figures_and_every_pane() {
    let run = test(
        "-w broadcast --plugin broadcast --node-count 5 --rate 50 --time-limit 10 --latency 20 --nemesis partition \
         --nemesis-interval 2 --seed 7",
    );
    assert_eq!(run.status(), 0, "{}", run.stdout());
    let mut browser = opened(&run);
    assert_eq!(browser.text("#verdict"), "VALID");
    assert!(browser.text("#anomalies").contains("None found."));
    assert!(browser.text("#headline").contains("broadcast · broadcast on 5 nodes"));
    assert!(browser.text("#run").contains("--seed 7") && browser.text("#seed") == "7");
    let count = run.results()["stats"]["count"].to_string();
    assert!(browser.text("#figures").contains(&count), "{}", browser.text("#figures"));
    assert!(browser.text("#stable").contains("median"));
    for pane in ["messages", "operations", "latency", "rate", "traffic", "logs"] {
        assert_eq!(browser.count(&format!("#pane-{pane}")), 1, "{pane}");
    }
    assert!(browser.text("#pane-operations .status").contains(&format!("{count} operations in view")));
    assert!(pixels(&mut browser, "operations", "ok") > 1000);
    assert!(browser.text("#pane-messages .legend").contains("lost"), "a partition loses messages");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_valid_run_that_proves_little_is_not_praised() {
    let run = sabotaged("unique-ids", "full");
    let mut browser = opened(&run);
    assert_eq!(browser.text("#verdict"), "UNPROVEN");
    let headline = browser.text("#headline");
    assert!(
        headline.contains("No anomalies found, but most generate operations did not succeed"),
        "{headline}"
    );
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_lost_write_is_explained_and_every_pane_is_where_it_was_lost() {
    let mut browser = opened(&sabotaged("broadcast", "lose"));
    assert_eq!(browser.text("#verdict"), "INVALID");
    let told = "element 5 (acknowledged by n0 at 0.083 s) appears in no read since it was added";
    assert!(browser.text("#headline").contains(told), "{}", browser.text("#headline"));
    let (from, to) = shown(&mut browser);
    assert!(from < 0.083 && to > 0.085 && to < 1.0, "the first anomaly is in sight: {from} to {to}");
    assert!(pixels(&mut browser, "operations", "mark") > 20, "its moments are marked");

    browser.click(".finding[data-finding='1'] button");
    let card = browser.text(".finding[aria-current='true']");
    assert!(
        card.contains("element 23") && card.contains("acknowledged") && card.contains("missing"),
        "{card}"
    );
    assert!(card.contains("process 3: broadcast 23"), "{card}");
    let (from, to) = shown(&mut browser);
    assert!(from < 0.502 && to > 0.547 && to < 1.0, "every pane has moved: {from} to {to}");
    assert!(browser.text("#pane-messages .status").contains("4 selected"));
    no_complaints(&browser);
}

/// There the page scrolls, and not the panes.
#[test]
#[ignore = "suite: browser"]
fn in_a_narrow_window_a_pane_is_drawn_when_it_is_scrolled_to() {
    let run = test("-w broadcast --plugin broadcast --node-count 3 --rate 20 --time-limit 5 --seed 7");
    let mut browser = opened(&run);
    let screen = json!({"width": 800, "height": 600, "deviceScaleFactor": 1, "mobile": false});
    browser.call("Emulation.setDeviceMetricsOverride", screen);
    for pane in ["messages", "operations", "latency"] {
        browser.eval(&format!("document.querySelector('#pane-{pane}').scrollIntoView()"));
        browser.settle();
        assert_ne!(browser.text(&format!("#pane-{pane} .status")), "", "{pane} is blank");
    }
    assert!(pixels(&mut browser, "operations", "ok") > 100);
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_partition_is_told_by_who_still_sees_whom() {
    let run = test("-w broadcast --plugin broadcast --node-count 5 --rate 5 --time-limit 2 --seed 7");
    let mut browser = opened(&run);
    let mut told = |refused: &str| browser.eval(&format!("aboutCut({refused})"));
    assert_eq!(
        told(
            "{n0: ['n3', 'n4'], n1: ['n3', 'n4'], n2: ['n3', 'n4'], n3: ['n0', 'n1', 'n2'], n4: ['n0', 'n1', 'n2']}"
        ),
        "n0 n1 n2  |  n3 n4"
    );
    assert_eq!(
        told("{n0: ['n2', 'n3'], n1: ['n3', 'n4'], n2: ['n4', 'n0'], n3: ['n0', 'n1'], n4: ['n1', 'n2']}"),
        "ring: n0 reaches n1, n4; n1 reaches n0, n2; n2 reaches n1, n3; n3 reaches n2, n4; n4 reaches n0, n3"
    );
    assert_eq!(told("{n1: ['n2']}"), "n1 cannot receive from n2");
    assert_eq!(browser.eval("[0, 1, 3].map(most => clipped('n0 n1 n2', most))"), json!(["…", "…", "n0…"]));
}

#[test]
#[ignore = "suite: browser"]
fn messages_that_were_lost_on_the_way_belong_to_the_evidence() {
    let run = test(
        "-w broadcast --plugin broadcast --node-count 3 --rate 10 --time-limit 6 --latency 20 --loss 0.3 --seed 5",
    );
    let mut browser = opened(&run);
    let mut lost = |ops: &str| {
        browser.eval(&format!(
            "(() => {{ let lost = 0; lossesAfter({ops}, m => {{ lost += run.messages.fate[m] === LOST ? 1 : 1e9; }}); return lost; }})()"
        ))
    };
    let first = "run.functions.indexOf('broadcast'), first = run.ops.f.indexOf(f)";
    let all = lost(&format!("(() => {{ const f = {first}; return [first, run.ops.count - 1]; }})()"));
    assert!((1..1_000_000).contains(&all.as_u64().unwrap()), "{all}");
    assert_eq!(lost("[]"), 0);
}

#[test]
#[ignore = "suite: browser"]
fn zooming_in_ends_at_the_evidence_in_hand_and_its_marks_stand_apart() {
    let mut browser = opened(&sabotaged("broadcast", "lose"));
    browser.eval("showPart(findings[0], findings[0].parts[0])");
    browser.eval("pan(0.3)");
    let time = browser.eval("findings[0].parts[0].time / 1000").as_f64().unwrap();
    for _ in 0..6 {
        browser.press("+");
    }
    let (from, to) = shown(&mut browser);
    assert!(from <= time && time <= to + 0.001, "{time} is not within {from} to {to}");
    let apart =
        "besideEachOther([10, 11, 12, 95], PIN, 100).every((at, n, all) => !n || at - all[n - 1] >= PIN)";
    assert_eq!(browser.eval(apart), true);
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_death_and_the_errors_of_nodes_are_told_in_their_words() {
    let run = sabotaged("unique-ids", "die");
    let mut browser = opened(&run);
    assert!(browser.text("#headline").contains(": sabotage"), "{}", browser.text("#headline"));
    browser.click("#anomalies .finding > button");
    let told = browser.text("#anomalies");
    assert!(told.contains("saboteur::") && !told.contains("rust_panic"), "{told}");
    assert!(told.contains("crash (13): its node died"), "{told}");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn anomalies_search_and_zoom_work_without_a_mouse() {
    let mut browser = opened(&sabotaged("broadcast", "lose"));
    browser.press("n");
    assert!(browser.text(".finding[aria-current='true']").contains("element 23"));
    browser.press("p");
    assert!(browser.text(".finding[aria-current='true']").contains("element 5 "));
    let before = shown(&mut browser);
    browser.press("+");
    let after = shown(&mut browser);
    assert!(after.1 - after.0 < (before.1 - before.0) * 0.6, "{before:?} {after:?}");
    browser.press("0");
    assert!(shown(&mut browser).1 > 10.0);
    browser.press("/");
    browser.type_text("\"message\":23,");
    browser.press("Enter");
    assert!(browser.text("#search output").starts_with("1/1"), "{}", browser.text("#search output"));
    assert!(
        browser.text("#detail").contains("→ n0 broadcast")
            && browser.text("#detail").contains("\"message\":23"),
        "{}",
        browser.text("#detail")
    );
    browser.press("Escape");
    browser.press("j");
    assert!(browser.text("#detail").contains("causal past"), "the next message is selected");
    browser.press("?");
    assert_eq!(browser.count("dialog[open]"), 1);
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_history_that_is_not_linearizable_shows_how_far_an_order_goes_and_what_fits_nowhere() {
    let mut browser = opened(&sabotaged("lin-kv", "stale"));
    browser.click(".finding[data-finding='0'] button");
    browser.click(".finding[aria-current='true'] summary");
    let card = browser.text(".finding[aria-current='true']");
    for words in [
        "NOT LINEARIZABLE",
        "Longest linearizable prefix",
        "It ends with operation 227",
        "cannot be linearized",
        "can't read 0 from register 2",
    ] {
        assert!(card.contains(words), "{words}: {card}");
    }
    let (from, to) = shown(&mut browser);
    assert!(from < 1.149 && to > 1.195, "{from} to {to}");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_cycle_of_transactions_is_drawn_with_its_edges_and_proved_beside() {
    let mut browser = opened(&sabotaged("txn-list-append", "stale"));
    browser.click(".finding[data-finding='1'] button");
    let current = ".finding[aria-current='true']";
    assert_eq!(browser.count(&format!("{current} svg.cycle .node")), 2);
    let labels = browser.eval(&format!("[...document.querySelectorAll(\"{current} svg.cycle .label text\")].map(label => label.textContent).join()"));
    assert_eq!(labels, "rw 8,ww 10");
    browser.click(&format!("{current} summary"));
    let proof = browser.text(&format!("{current} details .proof"));
    assert!(proof.contains("T1 < T2, because") && proof.contains("a contradiction!"), "{proof}");
    let (from, to) = shown(&mut browser);
    assert!(from < 0.3 && to > 0.312 && to < 1.0, "{from} to {to}");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_click_on_a_message_keeps_its_causal_past_and_future() {
    let run =
        test("-w broadcast --plugin broadcast --node-count 3 --rate 5 --time-limit 5 --latency 50 --seed 2");
    let mut browser = opened(&run);
    // The middle of the first message between two nodes, once it is large enough to hit.
    let place = browser.eval(
        "(() => { const m = run.messages.kind.indexOf(SERVER); show(run.messages.sent[m] - 20, run.messages.ended[m] + 20); drawNow(); \
         const pane = panes.find(pane => pane.name === 'messages'), [x1, y1, x2, y2] = course(m, pane.area), box = pane.canvas.getBoundingClientRect(); \
         return [box.x + (x1 * 2 + x2) / 3, box.y + (y1 * 2 + y2) / 3]; })()",
    );
    browser.settle();
    browser.click_at(place[0].as_f64().unwrap(), place[1].as_f64().unwrap());
    let detail = browser.text("#detail");
    assert!(detail.contains("causal past") && detail.contains("received at"), "{detail}");
    let past = browser.eval("related.of.filter(of => of === 1).length").as_u64().unwrap();
    let future = browser.eval("related.of.filter(of => of === 2).length").as_u64().unwrap();
    assert!(past > 0 && future > 0, "{past} before, {future} after");
    assert!(pixels(&mut browser, "messages", "past") > 10 && pixels(&mut browser, "messages", "future") > 10);
    browser.press("Escape");
    assert_eq!(pixels(&mut browser, "messages", "past"), 0);
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn filters_leave_what_they_name() {
    let run = test(
        "-w lin-kv --plugin lin-kv --node-count 3 --concurrency 2n --rate 20 --time-limit 5 --latency 10 --seed 2",
    );
    let mut browser = opened(&run);
    let in_sight = |browser: &mut Browser| -> u64 {
        let status = browser.text("#pane-messages .status").replace(',', "");
        status.split(' ').next().and_then(|count| count.parse().ok()).expect("a count")
    };
    let all = in_sight(&mut browser);
    choose(&mut browser, "#filter-type", "write");
    let writes = in_sight(&mut browser);
    let journal = run.file("journal.jsonl");
    let sent = journal
        .lines()
        .filter(|line| line.contains(r#""type":"send""#) && line.contains(r#""type":"write""#))
        .count();
    assert_eq!(writes as usize, sent);
    choose(&mut browser, "#filter-type", "all");
    choose(&mut browser, "#filter-node", "n1");
    assert!((1..all).contains(&in_sight(&mut browser)));
    no_complaints(&browser);
}
