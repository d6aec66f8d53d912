//! `host debug` in a real browser: a run beside what would have been.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use glomers_test_support::chromium::Browser;
use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::process::Process;
use glomers_test_support::runs::{LONG_SCENARIO, slow_condition};
use serde_json::json;

/// A debugger of a scenario, and the address of its page.
fn debugger(scenario: &str) -> (Process, String) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios").join(scenario);
    let mut command = Command::new(host_executable());
    command.args(["debug", "--no-open"]).arg(file).env("GLOMERS_PLUGINS", plugins());
    let mut process = Process::start(&mut command);
    let address = process.hear();
    (process, address)
}

fn verdicts(browser: &mut Browser) -> String {
    let verdicts = "[...document.querySelectorAll('.run')].sort((a, b) => a.style.order - b.style.order).map(run => run.querySelector('b').textContent).join()";
    browser.eval(verdicts).as_str().expect("text").to_owned()
}

/// Says something to the debugger, by keys alone, and waits for the answer.
fn say(browser: &mut Browser, line: &str) {
    browser.press(":");
    browser.type_text(line);
    browser.press("Enter");
    browser.wait_for("last.then(() => true)");
    browser.eval("document.activeElement.blur()");
}

#[test]
#[ignore = "suite: browser"]
fn a_run_stands_beside_what_would_have_been() {
    let (_debugger, address) = debugger("g-set-untold.json");
    let mut browser = Browser::visit(&address);
    assert_eq!(verdicts(&mut browser), "INVALID");

    // n1 dies before anybody else has heard of 7. What if it had not?
    say(&mut browser, "go 1.2");
    browser.click("[data-say=without]");
    browser.wait_for(
        "document.querySelectorAll('.run').length === 2 && document.documentElement.dataset.drawn === 'yes'",
    );
    assert_eq!(verdicts(&mut browser), "INVALID,valid");
    assert!(
        browser.text("#said").contains("3 operations have different results"),
        "{}",
        browser.text("#said")
    );
    assert!(browser.text("#branches").contains("without the next fault at 1.200 s"));

    // Both reports go to the same time.
    say(&mut browser, "go 1.4");
    browser.press("s");
    browser.wait_for("last.then(() => true)");
    browser.settle();
    let event = "[...document.querySelectorAll('iframe')].map(frame => frame.contentDocument.querySelector('#detail').textContent)";
    let (events, time) = (browser.eval(event), browser.text("#time"));
    let are_there =
        events.as_array().expect("two").iter().all(|told| told.to_string().contains(&format!("at {time}")));
    assert!(are_there && time != "1.400 s", "{time}: {events}");
    assert!(browser.complaints.is_empty(), "the console says: {}", browser.complaints.join("\n"));
}

#[test]
#[ignore = "suite: browser"]
fn a_fault_can_be_skipped_where_the_page_opens() {
    let (_debugger, address) = debugger("g-set-untold.json");
    let mut browser = Browser::visit(&address);
    assert!(place(&mut browser).contains("received read"));
    say(&mut browser, "without wipe");
    browser.wait_for("document.querySelectorAll('.run').length === 2");
    assert_eq!(verdicts(&mut browser), "INVALID,valid");
    assert!(browser.text("#branches").contains("without the wipe at 1.500 s"));
}

/// The status of the answer to a request.
fn status(address: &str, host: &str, path: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("somebody listens");
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n")
        .expect("it can be sent");
    // The body is not text: a chunk of the transfer encoding can end inside a character.
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).expect("there is an answer");
    String::from_utf8_lossy(&answer).split(' ').nth(1).expect("a status").to_owned()
}

#[test]
fn only_who_has_the_address_is_let_in() {
    let (_debugger, url) = debugger("g-set-untold.json");
    let (address, path) = url.trim_start_matches("http://").split_once('/').expect("a path");
    let path = format!("/{path}");
    assert!(address.starts_with("127.0.0.1:"), "{address}");
    for (host, path, expected) in [
        (address, path.clone(), "200"),
        (address, format!("{path}run/0"), "200"),
        (address, format!("{path}run/1"), "404"),
        (address, format!("{path}etc/passwd"), "404"),
        (address, "/".to_owned(), "403"),
        (address, "/run/0".to_owned(), "403"),
        (address, format!("/{}/", "0".repeat(32)), "403"),
        ("evil.example", path.clone(), "403"),
        ("localhost", path, "403"),
    ] {
        assert_eq!(status(address, host, &path), expected, "{host} {path}");
    }
}

/// The event where the session is, after everything that has been said.
fn place(browser: &mut Browser) -> String {
    browser.wait_for("last.then(() => true)");
    let told = browser.text("#place");
    told.lines().find(|line| line.starts_with('@')).expect("an event").to_owned()
}

/// What asks for an expression in the report on the desk.
fn in_report(expression: &str) -> String {
    let script = format!("window.answer = {expression}");
    format!(
        "(() => {{ const report = $('iframe').contentWindow, script = report.document.createElement('script'); \
         script.textContent = {script:?}; report.document.head.append(script); return report.answer; }})()"
    )
}

/// Whether the line of the node in hand lies between what covers the panes.
const IS_NODE_SEEN: &str = "(() => { const { canvas, area } = panes.find(({ name }) => name === 'messages'); \
    const y = canvas.getBoundingClientRect().top + run.rows[run.rowOf[run.names.indexOf(nodeOfTurn(moment))]].y - area.top; \
    return y > $('#ruler').getBoundingClientRect().bottom && y < $('#pane-state').getBoundingClientRect().top; })()";

#[test]
#[ignore = "suite: browser"]
fn keys_step_wherever_one_has_clicked() {
    let (_debugger, address) = debugger("g-set-untold.json");
    let mut browser = Browser::visit(&address);
    say(&mut browser, "go @9");
    // Somewhere in the report, then on the desk.
    for (x, y) in [(900.0, 250.0), (900.0, 620.0)] {
        browser.click_at(x, y);
        let before = place(&mut browser);
        browser.press("s");
        let after = place(&mut browser);
        assert_ne!(before, after);
        browser.press("b");
        assert_eq!(place(&mut browser), before);
        browser.press(":");
        browser.type_text("go @12");
        browser.press("Enter");
        assert!(place(&mut browser).starts_with("@12 "));
        browser.press("Escape");
        browser.press("s");
        assert!(place(&mut browser).starts_with("@13 "));
    }
    // The report's own keys work there too.
    browser.click_at(900.0, 620.0);
    browser.press("?");
    assert_eq!(browser.eval(&in_report("document.querySelectorAll('dialog[open]').length")), 1);
    // Behind the help nothing moves, whether it has the focus or was clicked.
    let before = place(&mut browser);
    browser.press("s");
    browser.click_at(900.0, 300.0);
    browser.press("s");
    assert_eq!(place(&mut browser), before);
    assert!(browser.complaints.is_empty(), "the console says: {}", browser.complaints.join("\n"));
}

#[test]
#[ignore = "suite: browser"]
fn what_went_wrong_is_gone_when_the_next_thing_works() {
    let (_debugger, address) = debugger("g-set-untold.json");
    let mut browser = Browser::visit(&address);
    say(&mut browser, "nonsense");
    assert!(browser.text("#said").contains("unknown command"));
    say(&mut browser, "go @9");
    assert_eq!(browser.text("#said"), "");
}

#[test]
#[ignore = "suite: browser"]
fn the_page_fits_its_window_and_shows_the_node_in_hand() {
    let (_debugger, address) = debugger("g-set-untold.json");
    let mut browser = Browser::visit(&address);
    for (width, height) in [(1366, 768), (900, 700), (700, 800), (420, 800)] {
        let screen = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        browser.call("Emulation.setDeviceMetricsOverride", screen);
        // Events of the first node and of the last.
        for event in ["step n1", "step n3"] {
            say(&mut browser, "go @5");
            say(&mut browser, event);
            browser.wait_for(&format!("session.place - 1 === {}", in_report("moment")));
            browser.wait_for(&in_report(IS_NODE_SEEN));
            let parts = browser.eval(
                "[$('#runs').offsetHeight + $('#desk').offsetHeight, document.documentElement.scrollWidth]",
            );
            assert_eq!(parts, json!([height, width]));
            assert!(browser.eval(&in_report("innerHeight")).as_i64().expect("a height") > height / 2);
        }
    }
}

#[test]
#[ignore = "suite: browser"]
fn desk_and_reports_are_dark_together() {
    let (_debugger, address) = debugger("g-set-untold.json");
    let mut browser = Browser::visit(&address);
    let themes = "[document, ...[...document.querySelectorAll('iframe')].map(frame => frame.contentDocument)].map(page => page.documentElement.dataset.theme).join()";
    assert_eq!(browser.eval(themes), "light,light");
    let dark = json!({"features": [{"name": "prefers-color-scheme", "value": "dark"}]});
    browser.call("Emulation.setEmulatedMedia", dark);
    browser.wait_for(&format!("{themes} === 'dark,dark'"));
    browser.press("t");
    browser.wait_for(&format!("{themes} === 'light,light'"));
}

#[test]
#[ignore = "suite: browser"]
fn what_takes_long_shows_how_far_it_is_and_can_be_stopped() {
    let (_debugger, address) = debugger(LONG_SCENARIO);
    let mut browser = Browser::visit(&address);
    say(&mut browser, "go @9");
    browser.press(":");
    browser.type_text(&format!("run {}", slow_condition()));
    browser.press("Enter");
    browser.wait_for("!$('#work').hidden");
    assert!(browser.text("#work").contains('%'));
    browser.click("#work button");
    // The debugger ignores a stop that overtakes the command.
    browser.wait_for("$('#work').hidden || ($('#work button').click(), false)");
    assert!(place(&mut browser).starts_with("@9 "));
    assert!(browser.text("#said").starts_with("stopped at"), "{}", browser.text("#said"));
    browser.press("Escape");
    browser.press("s");
    assert!(place(&mut browser).starts_with("@10 "));
}
