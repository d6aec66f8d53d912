//! How a reader gets around: the filter, the search, the URL, a narrow window, the keyboard, and the index of a store.

use std::process::Command;

use glomers_test_support::chromium::Browser;
use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_test_support::runs::{Finished, test};
use serde_json::{Value, json};

use super::browser::{choose, no_complaints, opened, sabotaged};
use super::scenarios::{edit, replay};

/// Partitions and crashes give each node its own counts and latencies.
fn cut_off() -> Finished {
    test(
        "-w lin-kv --plugin lin-kv --node-count 3 --concurrency 2n --rate 30 --time-limit 8 --latency 10 --latency-dist exponential \
         --nemesis partition,kill --nemesis-interval 2 --seed 2 --inspect",
    )
}

/// Searches as a reader does, and returns what the search box then says.
fn search(browser: &mut Browser, text: &str) -> String {
    browser.eval("$('#search input').select()");
    browser.type_text(text);
    browser.press("Enter");
    browser.text("#search output")
}

fn resize(browser: &mut Browser, width: u32) {
    let screen = json!({"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false});
    browser.call("Emulation.setDeviceMetricsOverride", screen);
    browser.settle();
}

fn load(browser: &mut Browser, method: &str, parameters: Value) {
    browser.eval("delete document.documentElement.dataset.drawn");
    browser.call(method, parameters);
    browser.wait_for("document.documentElement?.dataset.drawn === 'yes'");
}

#[test]
#[ignore = "suite: browser"]
fn counts_and_latencies_follow_the_filter() {
    let run = cut_off();
    let history: Vec<Value> =
        run.file("history.jsonl").lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let mut browser = opened(&run);
    browser.press("0");
    let whole = browser.text("#figures");
    for (node, name) in ["n0", "n1", "n2"].into_iter().enumerate() {
        let own = history
            .iter()
            .filter(|op| op["process"].as_u64().is_some_and(|process| process % 6 % 3 == node as u64));
        let own: Vec<&Value> = own.collect();
        let latency_ms = |(at, op): (usize, &&Value)| {
            let end = own[at + 1..].iter().find(|end| end["process"] == op["process"])?;
            let is_read = op["type"] == "invoke" && op["f"] == "read" && end["type"] == "ok";
            is_read.then(|| (end["time"].as_f64().unwrap() - op["time"].as_f64().unwrap()) / 1e6)
        };
        let slowest_ms = own.iter().enumerate().filter_map(latency_ms).fold(0.0, f64::max);
        let count = |kind: &str| own.iter().filter(|op| op["type"] == kind).count();
        let (all, ok) = (count("invoke"), count("ok"));

        choose(&mut browser, "#filter-node", name);
        let figures = browser.text("#figures");
        assert!(
            figures.contains(&format!("node {name}")) && figures.contains(&format!("operations\n{all}\n")),
            "{figures}"
        );
        let reads = figures.lines().find(|line| line.starts_with("read\t")).expect("a row");
        assert!(reads.ends_with(&format!("\t{slowest_ms:.1}")), "{slowest_ms}: {reads}");
        for (pane, words) in [
            ("operations", format!("{all} operations in view: {ok} ok")),
            ("latency", format!("{all} operations")),
        ] {
            browser.eval(&format!("$('#pane-{pane}').scrollIntoView({{ block: 'center' }}); drawNow()"));
            let status = browser.text(&format!("#pane-{pane} .status"));
            assert!(status.starts_with(&words), "{words}: {status}");
        }
        assert_eq!(browser.eval("completionTimes().reduce((sum, { times }) => sum + times.length, 0)"), all);
    }
    choose(&mut browser, "#filter-node", "all");
    assert_eq!(browser.text("#figures"), whole);
    choose(&mut browser, "#filter-type", "write");
    let writes = history.iter().filter(|op| op["type"] == "invoke" && op["f"] == "write").count();
    assert!(
        browser.text("#figures").contains(&format!("operations\n{writes}\n")),
        "{}",
        browser.text("#figures")
    );
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn the_counts_of_links_follow_the_filter() {
    let run =
        test("-w broadcast --plugin broadcast-flood --node-count 3 --topology line --time-limit 2 --seed 1");
    let mut browser = opened(&run);
    let whole = browser.text("#pane-links .status");
    choose(&mut browser, "#filter-node", "n0");
    let figures = browser.text("#figures");
    let between = figures.lines().find_map(|line| line.trim().strip_suffix(" between nodes")).unwrap();
    assert_eq!(browser.text("#pane-links .status"), format!("{between} messages on 2 links"));
    choose(&mut browser, "#filter-node", "all");
    assert!(whole.ends_with("on 4 links") && browser.text("#pane-links .status") == whole, "{whole}");
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn search_finds_any_displayed_text_in_any_letter_case() {
    let scenario = r#"{"plugin":{"name":"broadcast-flood"},"test":"-w broadcast --nodes n1,n2 --time-limit 2","schedule":[
        {"at":0.2,"until":0.4,"fault":"partition","cut":{"n2":["n1"]}},
        {"at":1,"node":"n1","f":"broadcast","value":7},
        {"message":"n1 -> n2","nth":1,"lost":true},
        {"at":1.05,"until":1.5,"fault":"wipe","nodes":["n1"]}]}"#;
    let run = replay(scenario, &[]);
    edit(&run, "node-logs/n2.log", |log| log + "1.600 s n2 WARN plugin: Ärger <b>über</b> (alles)\n");
    let mut browser = opened(&run);
    for (text, details) in [
        ("BROADCAST 7 → OK", "process 0: broadcast 7"),
        ("N1 → n2 broadcast", "dropped by the network"),
        ("Message: 7", "\"message\":7"),
        ("Sent at 1.002 s, lost", "dropped by the network"),
        ("values 0 → 1", "values"),
        ("Crash, Disk Wiped", "n1: crash, disk wiped"),
        ("n2 cannot receive from n1", "from 0.200 s to 0.400 s"),
        ("warn plugin: ärger <B>ÜBER</b> (", "Ärger <b>über</b>"),
    ] {
        assert!(search(&mut browser, text).contains('/'), "{text}");
        assert!(browser.text("#detail").contains(details), "{text}: {}", browser.text("#detail"));
    }
    assert_eq!(search(&mut browser, "to replay THIS run"), "1/1");
    assert_eq!(browser.text(".found"), "To replay this run:");
    assert_eq!(search(&mut browser, "no such text"), "no match");

    // Every line of the side bar and every cell of the list of events.
    let missed = "[...document.querySelectorAll('#story, #pane-events td')].flatMap(part => part.innerText.split(/[\\n\\t]/)) \
        .filter(text => text.trim() && !findAll(text.toUpperCase()).length)";
    assert_eq!(browser.eval(missed), json!([]));

    browser.press("Escape");
    browser.press("Escape");
    choose(&mut browser, "#filter-node", "n1");
    assert_eq!(search(&mut browser, "ärger"), "no match");
    choose(&mut browser, "#filter-node", "all");
    assert_eq!(browser.text("#search output"), "1 match");
    assert_eq!(search(&mut browser, "ärger"), "1/1");
    no_complaints(&browser);
}

/// What a reader sees of the view.
fn view(browser: &mut Browser) -> Value {
    browser.eval(
        "[...['#range', '#search output', '#axes [aria-pressed=true]', '#figures'].map(part => $(part).innerText), \
          ...['#search input', '#filter-node', '#filter-type', '#filter-key'].map(part => $(part).value), \
          $('#detail').hidden || $('#detail').innerText, current]",
    )
}

#[test]
#[ignore = "suite: browser"]
fn a_view_survives_a_reload_and_the_back_button() {
    let run = cut_off();
    let mut browser = opened(&run);
    let steps: [&dyn Fn(&mut Browser); 8] = [
        &|browser| browser.press("+"),
        &|browser| choose(browser, "#filter-node", "n1"),
        &|browser| _ = search(browser, "Write_OK"),
        &|browser| browser.press("Enter"),
        &|browser| browser.click("#pane-state td[data-path='[\"term\"]']"),
        &|browser| browser.press("x"),
        &|browser| choose(browser, "#filter-type", "read"),
        &|browser| browser.press("Escape"),
    ];
    let mut views = vec![view(&mut browser)];
    for (number, step) in steps.into_iter().enumerate() {
        step(&mut browser);
        let seen = view(&mut browser);
        assert_ne!(views.last(), Some(&seen), "step {number}");
        views.push(seen);
    }
    while let Some(seen) = views.pop() {
        assert_eq!(view(&mut browser), seen, "back at view {}", views.len());
        load(&mut browser, "Page.reload", json!({}));
        assert_eq!(view(&mut browser), seen, "view {} after a reload", views.len());
        if !views.is_empty() {
            browser.eval("new Promise(done => { addEventListener('popstate', done); history.back(); }).then(() => true)");
            browser.settle();
        }
    }
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_url_shows_its_finding_and_ignores_what_the_run_lacks() {
    let run = sabotaged("broadcast", "lose");
    let mut browser = opened(&run);
    browser.press("n");
    let (url, seen) = (browser.eval("location.href"), view(&mut browser));
    let mut other = Browser::visit(url.as_str().unwrap());
    assert_eq!(view(&mut other), seen);
    for fragment in [
        "select=message&id=99999999&from=x&to=1e999&node=nobody&type=%00",
        "select=constructor&id=0&match=-4&search=(%5B&key=(",
        "select=finding&id=0&turn=1.5&part=77&why=%7B&from=9&to=1&axis=order",
        "select=turn&id=0&why=%5B0,%7B%7D%5D",
    ] {
        other.eval(&format!("new Promise(done => {{ addEventListener('popstate', done); location.hash = '{fragment}'; }}).then(() => true)"));
        other.settle();
        assert!(!other.text("#range").contains("NaN"), "{fragment}");
    }
    no_complaints(&other);
}

#[test]
#[ignore = "suite: browser"]
fn in_a_narrow_window_the_details_open_on_the_screen() {
    let mut browser = opened(&cut_off());
    for width in [420, 860] {
        resize(&mut browser, width);
        browser.eval("$('#pane-messages canvas').focus()");
        browser.press("j");
        assert!(browser.text("#detail").contains("causal past"), "{width}");
        let is_on_screen = "(({ top, bottom, left, right, height }) => top >= 0 && left >= 0 && bottom <= innerHeight && right <= innerWidth && height > 100)\
            ($('#detail').getBoundingClientRect())";
        assert_eq!(browser.eval(is_on_screen), true, "{width}");
        assert_eq!(
            browser.eval("document.documentElement.scrollWidth - document.documentElement.clientWidth"),
            0,
            "{width}"
        );
        browser.eval("scrollTo(0, 1e6)");
        let is_uncovered =
            "$('#pane-logs').getBoundingClientRect().bottom <= $('#detail').getBoundingClientRect().top + 1";
        assert_eq!(browser.eval(is_uncovered), true, "{width}: the last pane can be read");
        browser.click("#detail .close");
        assert_eq!(browser.eval("$('#detail').hidden"), true);
    }
    no_complaints(&browser);
}

/// Presses Tab until the focus is on an element that matches.
#[track_caller]
fn tab_to(browser: &mut Browser, selector: &str) {
    for _ in 0..80 {
        browser.press("Tab");
        if has_focus(browser, selector) {
            return;
        }
    }
    panic!("the Tab key does not reach {selector}");
}

fn has_focus(browser: &mut Browser, selector: &str) -> bool {
    browser.eval(&format!("document.activeElement.matches({selector:?})")) == true
}

#[test]
#[ignore = "suite: browser"]
fn the_keyboard_reads_a_fault_and_never_drops_the_focus() {
    let scenario = r#"{"plugin":{"name":"broadcast-flood"},"test":"-w broadcast --nodes n1,n2 --time-limit 1","schedule":[
        {"at":0.1,"node":"n1","f":"broadcast","value":7},
        {"at":0.2,"until":0.45,"fault":"partition","isolated":["n2"]}]}"#;
    let mut browser = opened(&replay(scenario, &["--inspect"]));
    tab_to(&mut browser, "#skip");
    browser.press("Enter");
    assert!(has_focus(&mut browser, "#overview"));
    browser.eval("$('#skip').focus()");
    tab_to(&mut browser, "#faults button");
    assert_eq!(browser.text(":focus"), "partition from 0.200 s to 0.450 s\nn1 | n2");
    browser.press("Enter");
    assert!(browser.text("#detail").contains("250 ms"), "{}", browser.text("#detail"));

    tab_to(&mut browser, "[data-pane=operations]");
    browser.press("j");
    browser.press("Enter");
    assert!(has_focus(&mut browser, "#detail"));
    for title in ["→ n1 broadcast", "process 0: broadcast 7"] {
        tab_to(&mut browser, "#detail .options button");
        browser.press("Enter");
        assert!(browser.text("#detail h2").contains(title), "{}", browser.text("#detail h2"));
        assert!(has_focus(&mut browser, "#detail"), "{title}");
    }
    browser.press("Escape");
    assert!(
        has_focus(&mut browser, "[data-pane=operations]"),
        "the focus returns to where the details were opened"
    );

    tab_to(&mut browser, "#pane-folded button");
    browser.press("Enter");
    assert!(has_focus(&mut browser, "#panes"), "the button is hidden on the time axis");
    browser.press("/");
    browser.press("Escape");
    assert!(has_focus(&mut browser, "[data-pane=messages]"));
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn the_index_names_the_plugin_the_seed_and_the_reason_and_a_report_links_back() {
    let run = sabotaged("broadcast", "lose");
    let mut command = Command::new(host_executable());
    let mut server = Process::start(command.args(["serve", "-p", "0", "--store"]).arg(run.store.path()));
    let index = server.hear_or_end().expect("an address").trim().to_owned();
    let mut browser = Browser::visit(&format!("{index}files/latest/report.html"));
    assert_eq!(browser.text("#tools a"), "All runs");
    browser.eval("$('#tools a').click()");
    browser.wait_for("document.title === 'Stored runs' && document.readyState === 'complete'");
    let (row, reason) = (browser.text("tr:last-child"), run.results()["violations"][0]["text"].clone());
    assert!(row.ends_with(&format!("saboteur on 1 node\t1\tINVALID\t{}", reason.as_str().unwrap())), "{row}");
    resize(&mut browser, 420);
    assert_eq!(
        browser.eval("document.documentElement.scrollWidth - document.documentElement.clientWidth"),
        0
    );
    assert_eq!(opened(&run).count("#tools a"), 0, "a file has no index");
}
