//! The inside of nodes on the page: what they held at any moment, why, and how one gets there.

use std::fs;
use std::process::Command;

use glomers_test_support::chromium::Browser;
use glomers_test_support::host_executable;
use glomers_test_support::runs::{Finished, test, test_with};

use super::browser::{no_complaints, opened, pixels, sabotaged};

/// A leader that is cut off does not know at once that there is another one.
const ONE_LEADER: &str = "nodes.filter(n, n.state.role == 'leader').size() <= 1";

/// A run in which a partition makes two nodes leaders for a while, each in its own term.
fn two_leaders() -> Finished {
    let words = "-w lin-kv --plugin lin-kv --node-count 5 --concurrency 2n --rate 20 --time-limit 10 --latency 10 \
        --nemesis partition --nemesis-interval 2 --seed 6 --invariant";
    let run = test_with(&words.split_whitespace().chain([ONE_LEADER]).collect::<Vec<_>>());
    assert_eq!(run.status(), 1, "{}{}", run.stdout(), run.stderr());
    run
}

/// What the nodes show of a field at the moment, in the cluster's order.
fn shown(browser: &mut Browser, field: &str) -> Vec<String> {
    let cells = format!(
        "[...document.querySelectorAll(`#pane-state td[data-path='[\"{field}\"]']`)].map(cell => cell.lastChild.textContent.trim())"
    );
    serde_json::from_value(browser.eval(&cells)).expect("texts")
}

fn moment(browser: &mut Browser) -> i64 {
    browser.eval("moment").as_i64().expect("a turn")
}

#[test]
#[ignore = "suite: browser"]
fn a_broken_invariant_leads_to_the_states_that_break_it_and_to_what_led_there() {
    let mut browser = opened(&two_leaders());
    browser.click(".finding[data-finding='0'] button");
    let roles = shown(&mut browser, "role");
    assert_eq!(roles.iter().filter(|role| *role == "leader").count(), 2, "{roles:?}");
    let changed = browser.text("#detail .differences");
    assert!(
        changed.contains("role") && changed.contains("candidate") && changed.contains("leader"),
        "{changed}"
    );
    assert!(pixels(&mut browser, "messages", "word-b") > 500, "leaders are seen on their lines");

    browser.click("#pane-state .changed[data-path='[\"role\"]']");
    let why = browser.text("#detail");
    assert!(why.contains("has role leader"), "{why}");
    let steps = browser.count("#detail .causes li");
    assert!(steps > 2, "votes were asked for and given: {why}");
    let first = format!("#detail .causes li:nth-child({steps})");
    assert!(browser.text(&first).contains("a timer fired on"), "an election begins with a timer: {why}");
    browser.click(&format!("{first} button"));
    let roles = shown(&mut browser, "role");
    assert_eq!(roles.iter().filter(|role| *role == "leader").count(), 1, "before the election: {roles:?}");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn two_leaders_in_one_term_are_red() {
    let run = two_leaders();
    let mut browser = opened(&run);
    assert!(!browser.text("#pane-messages .legend").contains("one term"));
    // The same run, had all elections been in one term.
    let folder = run.store.path().join("latest");
    let told = run.file("turns.jsonl").replace(r#""term":[2]"#, r#""term":[1]"#);
    fs::write(folder.join("turns.jsonl"), told).unwrap();
    let report = Command::new(host_executable()).arg("report").arg(folder).output().unwrap();
    assert!(report.status.success(), "{}", String::from_utf8_lossy(&report.stderr));
    let before = pixels(&mut browser, "fields", "bad");
    let mut browser = opened(&run);
    assert!(browser.text("#pane-messages .legend").contains("two leaders in one term"));
    assert!(browser.text("#pane-fields .status").contains("were both leader in term 1"));
    assert!(pixels(&mut browser, "fields", "bad") > before + 1000);
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn keys_go_from_event_to_event_and_from_change_to_change() {
    let mut browser = opened(&two_leaders());
    browser.press("Escape");
    let begin = moment(&mut browser);
    browser.press("e");
    assert_eq!(moment(&mut browser), begin + 1);
    browser.press("E");
    browser.press("E");
    assert_eq!(moment(&mut browser), begin - 1);
    let node = |browser: &mut Browser| browser.eval("run.turns.node[moment]");
    let own = node(&mut browser);
    browser.press("s");
    assert_eq!(node(&mut browser), own);
    assert!(moment(&mut browser) > begin - 1);
    let roles = shown(&mut browser, "role");
    browser.press("c");
    assert_ne!(shown(&mut browser, "role"), roles, "the role is pinned, so it is what changes");
    browser.press("C");
    browser.press("E");
    assert_eq!(browser.count("#pane-state .now"), 1);

    // Without a mouse: the second field of the first node.
    browser.eval("document.querySelector('.states').focus()");
    browser.press("ArrowDown");
    browser.press("ArrowDown");
    let row = browser.text("#pane-state tr:has(.in-hand) th");
    assert!(row.starts_with("term"), "{row}");
    let fields = browser.eval("pins.length").as_u64().unwrap();
    browser.press(" ");
    assert_eq!(browser.eval("pins.length").as_u64().unwrap(), fields + 1, "it is pinned");
    browser.press("w");
    assert!(browser.text("#detail").contains("has term"), "{}", browser.text("#detail"));
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_state_found_from_the_nearest_whole_one_is_that_of_a_replay_from_the_start() {
    let run = test(
        "-w lin-kv --plugin lin-kv --node-count 3 --concurrency 4n --rate 200 --time-limit 10 --latency 5 \
        --nemesis kill,pause --nemesis-interval 2 --seed 3 --inspect",
    );
    let mut browser = opened(&run);
    assert!(browser.eval("run.turns.wholes.size").as_u64().unwrap() > 3);
    let differing = browser.eval(
        "(() => { const { turns } = run, states = []; let wrong = 0; \
         for (let t = 0; t < turns.count; t++) { const node = turns.node[t], change = changeOf(turns, t); \
         if (change !== undefined) states[node] = applied(states[node], change); \
         if (t % 7 === 0 && written(stateAfter(turns, node, t)) !== written(states[node])) wrong++; } return wrong; })()",
    );
    assert_eq!(differing, 0);
    let turns = run.file("turns.jsonl");
    assert_eq!(browser.eval("run.turns.count").as_u64().unwrap() as usize, turns.lines().count());
    browser.eval("(() => { moment = run.turns.cause.indexOf(END); showMoment(); })()");
    assert!(browser.text("#pane-state thead").contains("down since"));
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_message_shows_the_state_of_its_receiver_before_and_after() {
    let mut browser = opened(&two_leaders());
    browser.eval("select({ kind: 'message', id: run.turns.cause.find((m, t) => m >= 0 && touches(changeOf(run.turns, t), ['term'])) })");
    browser.settle();
    let detail = browser.text("#detail");
    for words in ["causal past", "before", "after", "term"] {
        assert!(detail.contains(words), "{words}: {detail}");
    }
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_run_that_nobody_looked_into_says_how_to() {
    let run = test("-w echo --plugin echo --node-count 1 --time-limit 1 --seed 1");
    let mut browser = opened(&run);
    assert!(browser.text("#pane-state").contains("run the test again with --inspect"));
    no_complaints(&browser);
    let mut browser = opened(&sabotaged("broadcast", "lose"));
    assert!(browser.text("#pane-state").contains("must export `inspect`"), "{}", browser.text("#pane-state"));
    no_complaints(&browser);
}

/// A run of the witness, which is overdrawn soon.
fn overdrawn(words: &str) -> Finished {
    test(&format!("-w pn-counter --plugin witness --rate 20 --time-limit 3 --seed 1 {words}"))
}

#[test]
#[ignore = "suite: browser"]
fn a_node_that_died_by_itself_is_said_to_be_dead() {
    let run = overdrawn("--node-count 2 --set brittle=true");
    let crashes = run.results()["nodes"]["crashes"].as_array().unwrap().len();
    assert!(crashes > 0, "{}", run.stdout());
    let mut browser = opened(&run);
    browser.press("Escape");
    browser.eval("(() => { moment = run.turns.count - 1; showMoment(); })()");
    let heads = browser.text("#pane-state thead");
    assert_eq!(heads.matches("died at ").count(), crashes, "{heads}");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_state_that_cannot_be_shown_says_why_beside_those_that_can() {
    let run = overdrawn("--node-count 2 --set awkward=n1");
    let mut browser = opened(&run);
    let states = browser.text("#pane-state tbody");
    assert!(
        states.contains("cannot be shown: key must be a string") && states.contains("balance"),
        "{states}"
    );
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn what_did_not_succeed_is_no_violation() {
    let run = overdrawn("--node-count 1");
    let results = run.results();
    assert!(results["errors"]["findings"][0].is_object(), "{results}");
    let mut browser = opened(&run);
    let count = browser.text("#anomalies .count");
    let violations = results["violations"].as_array().unwrap().len();
    assert!(count.starts_with(&format!("{violations} violation")), "{violations}: {count}");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn what_is_told_of_a_message_goes_when_the_view_moves() {
    let mut browser = opened(&two_leaders());
    for key in ["n", "ArrowRight", "0"] {
        browser.eval("showTip({ clientX: 300, clientY: 300 }, ['a message', ''])");
        browser.press(key);
        browser.settle();
        assert_eq!(browser.eval("document.querySelector('#tip').hidden"), true, "{key}");
    }
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_broken_assertion_leads_to_its_node_and_what_it_held() {
    let run = overdrawn("--node-count 1");
    let mut browser = opened(&run);
    browser.click(".finding[data-finding='0'] button");
    let finding = browser.text(".finding[aria-current='true']");
    assert!(finding.contains("the account is not overdrawn"), "{finding}");
    let broken = &run.results()["assertions"]["broken"][0];
    assert_eq!(shown(&mut browser, "balance"), [broken["state"]["balance"].to_string()]);
    browser.click("#pane-state td[data-node]");
    let last = browser.text("#detail .causes li:last-child");
    assert!(last.contains("requested add -"), "the request of a client: {last}");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_step_leads_to_what_is_in_sight() {
    let mut browser = opened(&two_leaders());
    browser.press("Escape");
    for (key, from) in [("e", 5000.0), ("E", 3000.0), ("s", 7000.0)] {
        browser.eval(&format!("show({from}, {from} + 500)"));
        browser.press(key);
        let time = browser.eval("run.turns.time[moment]").as_f64().expect("a time");
        assert!((from..=from + 500.0).contains(&time), "{key}: {time}");
    }
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn an_event_whose_state_is_omitted_does_not_claim_that_nothing_changed() {
    let mut browser = opened(&test(
        "-w pn-counter --plugin witness --node-count 1 --rate 40 --time-limit 5 --seed 1 --set hoard=1000 \
         --final-invariant false",
    ));
    for (turn, is_omitted) in
        [("3", false), ("Math.floor(run.turns.count * 0.8)", true), ("run.turns.count - 1", false)]
    {
        browser.eval(&format!("selectTurn({turn})"));
        assert_eq!(browser.text("#detail").contains("were not recorded"), is_omitted, "{turn}");
        assert_eq!(
            browser.eval("typeof stateAfter(run.turns, 0, moment) === 'string'"),
            is_omitted,
            "{turn}"
        );
    }
    no_complaints(&browser);
}
