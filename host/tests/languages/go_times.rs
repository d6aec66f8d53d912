//! A `time.Time` in a Go state means after a swap or a rollback what it means on a node that never swapped,
//! whenever and in whichever direction the wall clock steps.

use glomers_runtime::guest::Plugin;
use glomers_test_support::driver::Driver;
use glomers_test_support::tools::with_language;
use serde_json::Value;

use super::support::{load_text, read_source};

const MINUTE_NS: i64 = 60_000_000_000;

/// The steps of the wall clock: between the two leases, before the swap, and after it.
type Steps = [i64; 3];

/// Takes two leases of 2 s, a minute apart. Returns a report while the second is held, and one after its end.
fn reports(first: &Plugin, next: Option<&Plugin>, steps: Steps, swap_at_ms: u64) -> ([Value; 2], String) {
    let mut node: Driver = Driver::started(first, &[]);
    assert_eq!(node.ask("acquire")["type"], "acquire_ok");
    node.run_until(60_000);
    // After a step back, both leases have the same wall readings.
    node.world().wall_step_ns += steps[0];
    assert_eq!(node.ask("acquire")["type"], "acquire_ok");
    node.world().wall_step_ns += steps[1];
    let reports = [61_000, 63_000].map(|report_at_ms| {
        if (report_at_ms - 2000..report_at_ms).contains(&swap_at_ms) {
            node.run_until(swap_at_ms);
            if let Some(next) = next {
                node.try_swap(next, false).unwrap();
                assert_eq!(node.take_warnings(), "");
            }
            node.world().wall_step_ns += steps[2];
        }
        node.run_until(report_at_ms);
        node.ask("report")
    });
    (reports, node.log())
}

#[test]
#[ignore = "suite: go"]
fn a_time_keeps_its_meaning_although_the_wall_clock_steps() {
    with_language("go", |language| {
        let source = read_source("go_times", language);
        let [first, converting, crashing] = ["1, false", "2, false", "1, true"]
            .map(|it| load_text(language, &source.replace("1, false", it)));
        let single_steps = (0..3).flat_map(|moment| {
            [-MINUTE_NS, MINUTE_NS].map(|step| std::array::from_fn(|it| if it == moment { step } else { 0 }))
        });
        for steps in single_steps.chain([[0; 3], [-MINUTE_NS, MINUTE_NS, -MINUTE_NS]]) {
            // A held lease must not end early, and one that has ended must not come back.
            for swap_at_ms in [60_500, 62_500] {
                let (expected, _) = reports(&first, None, steps, swap_at_ms);
                assert_eq!(expected.each_ref().map(|report| &report["held"]), [true, false]);
                for (name, next) in [("same", &first), ("converting", &converting), ("crashing", &crashing)] {
                    let (actual, log) = reports(&first, Some(next), steps, swap_at_ms);
                    assert_eq!(actual, expected, "{name}, {steps:?}, at {swap_at_ms} ms:\n{log}");
                    assert_eq!(log.contains("rolled back"), name == "crashing", "{log}");
                }
            }
        }
    });
}
