//! The diagrams of messages: where labels, the bands of crashes and the selected event are drawn.

use glomers_test_support::chromium::Browser;
use glomers_test_support::runs::{Finished, test};
use serde_json::json;

use super::browser::{no_complaints, opened};
use super::scenarios::replay;

/// n1 and n3 crash together, and later n1 loses the value. The final reads of all nodes share one instant.
const FORGOTTEN: &str = r#"{"plugin":{"name":"broadcast-flood"},
    "test":"-w broadcast --nodes n1,n2,n3 --time-limit 1 --strict=answers","schedule":[
    {"at":0.1,"node":"n2","f":"broadcast","value":7},
    {"at":0.2,"until":0.3,"fault":"kill","nodes":["n1","n3"]},
    {"at":0.5,"until":0.6,"fault":"wipe","nodes":["n1"]}]}"#;

/// Draws the page, and lists the labels of the Messages pane: `all`, and those `covering` an arrow.
const LABELS: &str = "(() => {
    const { canvas } = panes.find(pane => pane.name === 'messages'), context = canvas.getContext('2d'), labels = [];
    context.strokeText = (text, x, y) => labels.push({ text, box: context.measureText(text), inverse: context.getTransform().translate(x, y).inverse() });
    drawNow();
    delete context.strokeText;
    const { area } = panes.find(pane => pane.name === 'messages'), points = [];
    run.messages.within(view.from, view.to, m => {
      if (!passes(m)) return;
      const [x1, y1, x2, y2] = course(m, area);
      for (let along = 0; along <= 1; along += 0.01) points.push([x1 + along * (x2 - x1), y1 + along * (y2 - y1)]);
    });
    const covers = ({ box, inverse: { a, b, c, d, e, f } }) => points.some(([px, py]) => {
      const x = a * px + c * py + e, y = b * px + d * py + f;
      return x > -box.actualBoundingBoxLeft && x < box.actualBoundingBoxRight && y > -box.actualBoundingBoxAscent && y < box.actualBoundingBoxDescent;
    });
    return { all: labels.map(label => label.text), covering: labels.filter(covers).map(label => label.text) };
})()";

/// The labels of `messages.svg` that cover an arrow or reach beyond the drawing.
const MISPLACED_IN_SVG: &str = "(() => {
    const points = [...document.querySelectorAll('g > line')].flatMap(line => {
      const [x1, y1, x2, y2] = ['x1', 'y1', 'x2', 'y2'].map(name => Number(line.getAttribute(name)));
      return Array.from({ length: 101 }, (_, n) => [x1 + n / 100 * (x2 - x1), y1 + n / 100 * (y2 - y1)]);
    });
    return [...document.querySelectorAll('text.label')].filter(label => {
      const { x, y, width, height } = label.getBBox();
      return x + width > document.documentElement.width.baseVal.value || points.some(([px, py]) => px > x && px < x + width && py > y && py < y + height);
    }).map(label => label.textContent);
})()";

fn busy_run() -> Finished {
    test(
        "-w broadcast --plugin broadcast-flood --node-count 4 --rate 20 --time-limit 3 --latency 20 --nemesis wipe,pause \
         --nemesis-interval 0.5 --seed 2 --inspect",
    )
}

#[track_caller]
fn labels_clear_of_arrows(browser: &mut Browser) -> Vec<String> {
    let labels = browser.eval(LABELS);
    assert_eq!(labels["covering"], json!([]));
    serde_json::from_value(labels["all"].clone()).unwrap()
}

#[test]
#[ignore = "suite: browser"]
fn labels_cover_no_arrow_on_either_axis() {
    let mut browser = opened(&replay(FORGOTTEN, &[]));
    let labels = labels_clear_of_arrows(&mut browser);
    for text in ["broadcast 7 → ok", "crash, disk wiped", "restart", "read → []"] {
        assert!(labels.iter().any(|label| label == text), "{text}: {labels:?}");
    }
    let mut browser = opened(&busy_run());
    for change in ["select(null); show(0, 200)", "chooseAxis(true)", "zoom(0.5)"] {
        browser.eval(change);
        assert!(labels_clear_of_arrows(&mut browser).len() > 3, "{change}");
    }
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn labels_cover_no_arrow_in_the_svg() {
    let run = busy_run();
    let mut browser = opened(&run);
    let file = run.store.path().join("latest/messages.svg");
    browser.call("Page.navigate", json!({"url": format!("file://{}", file.display())}));
    browser.wait_for(
        "document.readyState === 'complete' && document.querySelectorAll('text.label').length > 50",
    );
    assert_eq!(browser.eval(MISPLACED_IN_SVG), json!([]));
}

#[test]
#[ignore = "suite: browser"]
fn a_band_spans_from_its_first_crash_to_its_last_restart() {
    let mut browser = opened(&replay(FORGOTTEN, &[]));
    let marks =
        "[[0, 0], [2, 1], [0, 2], [0, 3]].map(([node, n]) => run.laneMarks[node][n].position.toFixed(3))";
    let edges = "run.bands.flatMap(band => [band.from.toFixed(3), band.to.toFixed(3)])";
    for change in ["chooseAxis(false)", "chooseAxis(true)", "filter.setUp = true; applyFilters()"] {
        browser.eval(change);
        assert_eq!(browser.eval(edges), browser.eval(marks), "{change}");
    }
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn the_selected_event_is_on_the_node_that_failed() {
    for node in ["n1", "n2", "n3"] {
        let mut browser = opened(&replay(&FORGOTTEN.replace(r#"["n1"]"#, &format!(r#"["{node}"]"#)), &[]));
        assert!(browser.text("#pane-events tr.on").contains(node));
        for _ in ["event order", "time"] {
            let event = browser.eval("shortTurn(moment)").to_string();
            assert!(event.contains(&format!("{node} handled read")), "{node}: {event}");
            browser.press("x");
        }
        browser.eval("showPart(findings[0], findings[0].parts[0])");
        assert_eq!(browser.eval("shortTurn(moment)"), "n2 completed a disk sync", "the acknowledgement");
        no_complaints(&browser);
    }
}

#[test]
#[ignore = "suite: browser"]
fn an_operation_selects_its_own_node_even_without_a_reply() {
    let mut browser = opened(&busy_run());
    assert_eq!(browser.eval("run.ops.outcome.includes(INFO)"), true);
    let misplaced =
        "[...run.ops.index.keys()].filter(id => nodeOfTurn(momentOf({ kind: 'op', id })) !== nodeOfOp(id))";
    assert_eq!(browser.eval(misplaced), json!([]));
}
