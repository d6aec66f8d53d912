//! A waiting swap does bounded harm, and ends no job or handler without force. All of this runs in virtual time.

use glomers_runtime::guest::Plugin;
use glomers_runtime::node::{
    Otherwise, SwapOptions, check_swap_invariants, has_pending_upgrade, withdraw_upgrade,
};
use glomers_test_support::driver::{Driver, NANOS_PER_MILLI};
use glomers_toolchains::Language;
use serde_json::{Value, json};

use super::support::{load_text, read_source};

fn started(plugin: &Plugin, design: &str, ms: u64) -> Driver {
    let mut node = Driver::started(plugin, &[("design", design), ("ms", &ms.to_string())]);
    node.pass_ms(1000);
    node
}

fn times_ms(node: &Driver, kind: &str) -> Vec<u64> {
    node.sent.iter().filter(|it| it.body["type"] == kind).map(|it| it.at_ns / NANOS_PER_MILLI).collect()
}

/// Requests a swap, and returns whether it completes in time. If so, every job that began must have ended.
fn swaps_within(node: &mut Driver, plugin: &Plugin, limit_ms: u64) -> bool {
    node.swap(plugin, Otherwise::Refuse);
    let swapped = node.wait_for(limit_ms, |node| {
        check_swap_invariants(&mut node.node).unwrap();
        node.node.take_swap()?.ok()
    });
    swapped.inspect(|_| assert_eq!(times_ms(node, "begin").len(), times_ms(node, "end").len())).is_some()
}

fn dependent_jobs_keep_running(plugin: &Plugin) {
    for delay_ms in [0, 70, 140] {
        let mut node = started(plugin, "batch", 0);
        node.pass_ms(delay_ms);
        assert!(swaps_within(&mut node, plugin, 1000));
    }
    for flush_ms in [10, 1500] {
        let mut node = started(plugin, "ticking", flush_ms);
        assert!(!swaps_within(&mut node, plugin, 200_000));
        let ends_ms = [times_ms(&node, "end"), vec![node.now_ms()]].concat();
        assert!(ends_ms.windows(2).all(|pair| pair[1] - pair[0] < 5500 + 2 * flush_ms), "{ends_ms:?}");
        assert!(node.log().contains("awaits no other job"));
    }
}

fn long_jobs_need_no_force_and_a_withdrawn_upgrade_never_swaps(plugin: &Plugin) {
    for job_ms in [4500, 5500, 7000, 12_000] {
        assert!(swaps_within(&mut started(plugin, "overlap", job_ms), plugin, 120_000), "{job_ms}");
    }
    let (mut node, mut options) = (started(plugin, "overlap", 7000), SwapOptions::default());
    options.is_upgrade = true;
    node.drive(|node, now_ns| node.swap_with(now_ns, plugin, Otherwise::Refuse, options)).unwrap();
    node.pass_ms(8000);
    assert!(
        node.node.take_swap().unwrap().unwrap_err().contains("has not finished")
            && has_pending_upgrade(&node.node)
    );
    node.drive(withdraw_upgrade).unwrap();
    check_swap_invariants(&mut node.node).unwrap();
    assert_eq!(node.wait_for(60_000, |node| node.node.take_swap()), None);
}

/// Crashes a task, offers the corrected version, and lets every healthy job end. Returns whether that version
/// got in without force. It must not while a job is open.
fn is_cured(good: &Plugin, bad: &Plugin, requests: &[Value]) -> bool {
    let mut node = started(good, "none", 0);
    node.try_swap(bad, false).unwrap();
    requests.iter().for_each(|request| _ = node.request(request.clone()));
    node.pass_ms(2000);
    node.swap(good, Otherwise::Refuse);
    node.pass_ms(6000);
    node.request(json!({"type": "release"}));
    node.pass_ms(30_000);
    let (is_cured, log) = (node.node.running_version() == good.version(), node.log());
    if is_cured {
        assert!(
            times_ms(&node, "begin").len() == 1 && times_ms(&node, "end").len() == 1,
            "{requests:?}\n{log}"
        );
    } else {
        assert!(node.node.degradation().is_some() && log.contains("has not finished"), "{requests:?}\n{log}");
        node.node.take_swap().unwrap().unwrap_err();
        node.try_swap(good, true).unwrap();
    }
    is_cured
}

fn a_cure_waits_for_healthy_jobs_and_needs_force_for_one_that_crashed(good: &Plugin, bad: &Plugin) {
    for (is_job, is_trap) in [(false, false), (true, false), (false, true), (true, true)] {
        let beat = json!({"type": "beat", "job": is_job, "trap": is_trap});
        assert_eq!(is_cured(good, bad, &[json!({"type": "transfer"}), beat.clone()]), !is_job, "{beat}");
        for (order, sibling) in
            ["before", "after"].into_iter().flat_map(|it| [(it, "sleep"), (it, "steps"), (it, "message")])
        {
            let beat = json!({"type": "beat", "job": is_job, "trap": is_trap, order: sibling});
            assert_eq!(is_cured(good, bad, std::slice::from_ref(&beat)), !is_job, "{beat}");
        }
    }
    // The timers of a job cannot be told from those of the handler that started it, so they stop with it.
    for job in ["sleep", "steps", "message"] {
        assert_eq!(is_cured(good, bad, &[json!({"type": "spawn", "job": job})]), job == "message", "{job}");
    }
}

fn a_stuck_job_is_named(plugin: &Plugin) {
    let mut node = started(plugin, "stuck", 0);
    assert!(!swaps_within(&mut node, plugin, 6000) && node.log().contains("one job that ends"));
}

fn a_swap_waits_for_a_handler_whose_request_has_expired(plugin: &Plugin) {
    let mut node = started(plugin, "none", 0);
    node.request(json!({"type": "hang"}));
    assert!(!swaps_within(&mut node, plugin, 60_000) && node.log().contains("has not finished"));
    node.request(json!({"type": "release"}));
    assert_eq!(node.wait_for(5000, |node| node.node.take_swap()).map(|it| it.is_ok()), Some(true));
}

fn loops_do_not_stop_the_node(plugin: &Plugin) {
    let mut node = started(plugin, "spin", 0);
    assert!(swaps_within(&mut node, plugin, 0) && node.log().contains("crashed or hung"));
    node.ask("burst");
    node.pass_ms(100);
    assert!(!node.take_warnings().contains("with a timeout of 0"));
    node.request(json!({"type": "retry"}));
    node.pass_ms(100);
    assert_eq!(times_ms(&node, "ping").len(), 1101);
    assert!(node.take_warnings().contains("with a timeout of 0"));
}

fn the_standby_waits_longer_after_a_longer_pause(first: &Plugin, second: &Plugin) {
    let [short, long] = [0, 50].map(|reading_ms| {
        let mut node = started(first, "none", 0);
        node.world().ns_per_reading = reading_ms * NANOS_PER_MILLI;
        node.try_swap(second, false).unwrap();
        node.world().ns_per_reading = 10 * NANOS_PER_MILLI;
        (1..1000)
            .find(|_| node.ask("unknown")["code"] == 10 && node.log().contains("to start a standby"))
            .unwrap()
    });
    assert!(long > 5 * short, "{short}, {long}");
}

/// The correct version, and the one with a bug.
fn versions(language: &Language) -> [Plugin; 2] {
    let source = read_source("waiting_swaps", language);
    ["BUG = false", "BUG = true"].map(|it| load_text(language, &source.replace("BUG = false", it)))
}

fn check_panics(language: &Language) {
    let [good, bad] = versions(language);
    assert!(is_cured(&good, &bad, &[json!({"type": "sibling"})]));
    assert!(!is_cured(&good, &bad, &[json!({"type": "spawn"})]));
}

fn check(language: &Language) {
    let [good, bad] = versions(language);
    dependent_jobs_keep_running(&good);
    long_jobs_need_no_force_and_a_withdrawn_upgrade_never_swaps(&good);
    a_cure_waits_for_healthy_jobs_and_needs_force_for_one_that_crashed(&good, &bad);
    a_stuck_job_is_named(&good);
    a_swap_waits_for_a_handler_whose_request_has_expired(&good);
    loops_do_not_stop_the_node(&good);
    the_standby_waits_longer_after_a_longer_pause(&good, &bad);
}

crate::each_language!(@test check js #[ignore = "suite: js-workers"]);
crate::each_language!(@test check_panics go #[ignore = "suite: go-workers"]);
