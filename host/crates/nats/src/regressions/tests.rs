//! Watches one type of request on one node, in virtual time.

use glomers_protocol::ErrorCode;
use serde_json::json;

use super::super::outcomes::ErrorReply;
use super::*;

/// Applies one second's event: `+` succeeds, `x` fails with error 13, `d` is declined with error 12, `o` has
/// an open request, and anything else has no request.
fn report(counters: &mut Counters, event: char) -> Report {
    let error = |code| ErrorReply { code: ErrorCode(code), text: String::new() };
    counters.open = u64::from(event == 'o');
    match event {
        '+' => counters.add_success(),
        'x' => counters.add_failure(&error(13)),
        'd' => counters.add_failure(&error(12)),
        _ => {}
    }
    let fields = json!({
        "node": "n1", "nodes": [], "plugin": "p", "version": "v", "up": 1, "server": "s",
        "messages": [0, 0, 0], "memory": 0, "requests": {"write": counters},
    });
    Report::parse(fields.to_string().as_bytes()).unwrap()
}

/// Takes the events before the upgrade, those of the watched time, and those that repeat afterwards.
fn is_regression(before: &str, watched: &str, later: &str, may_fail: bool) -> bool {
    let mut counters = Counters::default();
    before.chars().for_each(|event| drop(report(&mut counters, event)));
    let mut regressions = Regressions::new(&[report(&mut counters, '.')], Duration::from_secs(1));
    for (second, event) in watched.chars().chain(later.chars().cycle().take(60)).enumerate() {
        let time = Duration::from_secs(second as u64);
        let period = if second < watched.len() { Period::Running } else { Period::Over };
        regressions.update(&report(&mut counters, event), may_fail, time, period);
        let is_found = regressions.found(time).next().is_some();
        if is_found || second + 1 >= watched.len() && !regressions.is_undecided(time) {
            return is_found;
        }
    }
    panic!("the watch never ends");
}

#[test]
fn a_type_that_worked_and_now_only_fails_is_found() {
    for row @ (before, watched, later) in [
        ("+", "x", "x"),
        ("+", "d", "."),
        ("+", "++++d", "d"),
        ("+", "+++o", "oooox.........."),
        ("+d+d+", "+d", "d"),
        ("+xxxx", "+d", "d"),
    ] {
        assert!(is_regression(before, watched, later, false), "{row:?}");
        assert!(!is_regression(before, watched, later, true), "{row:?}");
    }
}

#[test]
fn elections_declined_requests_and_earlier_failures_are_no_regression() {
    for row @ (before, watched, later) in [
        ("+", "....", "."),
        ("+", "xxx", "xxxxxx+"),
        ("+", "o", "ooooxxxxxxxx+"),
        ("+", "o", "+o"),
        ("+", "o", "o"),
        ("+", "+x", "."),
        ("+", "d+d", "d+"),
        ("+d+", "d", "...d"),
        ("+ddd", "ddd", "d"),
        ("+xxx", "xxx", "x"),
    ] {
        assert!(!is_regression(before, watched, later, false), "{row:?}");
    }
}

#[test]
fn only_the_latest_changes_to_the_version_in_the_files_belong_to_this_upgrade() {
    let node = |&(age_ms, file): &(Option<u64>, &str)| Report {
        version_age_ms: age_ms,
        file: serde_json::from_value(json!({"version": file})).ok(),
        ..report(&mut Counters::default(), '.')
    };
    for (case, nodes, expected) in [
        ("new", [(Some(9), "w"), (None, "w"), (None, "w")], None),
        ("repeated", [(Some(5), "v"), (Some(3), "v"), (Some(9), "w")], Some(5)),
        ("a return to the old file", [(Some(3), "w"), (Some(9), "v"), (None, "v")], None),
        ("a repeated return", [(Some(1), "v"), (Some(3), "w"), (Some(9), "v")], Some(1)),
    ] {
        assert_eq!(age_of_upgrade_ms(&nodes.each_ref().map(node)), expected, "{case}");
    }
}

#[test]
fn one_blocked_client_is_found_unless_its_type_usually_waits() {
    for (usual_ms, is_found) in [(5, true), (3000, false)] {
        let mut counters = Counters::default();
        (counters.ok, counters.waits.begun) = (1, 1);
        counters.waits.age(&mut 0, Duration::from_millis(usual_ms));
        let mut regressions = Regressions::new(&[report(&mut counters, '.')], Duration::from_secs(1));
        let mut counted = 0;
        for time in (0..=10).map(Duration::from_secs) {
            counters.waits.age(&mut counted, time);
            regressions.update(&report(&mut counters, 'o'), false, time, Period::Running);
        }
        assert_eq!(regressions.found(GRACE).count(), usize::from(is_found), "{usual_ms}");
    }
}

#[test]
fn a_refusal_that_moves_from_a_former_follower_is_no_regression() {
    for (had_refused, expected) in [(true, 0), (false, 1)] {
        let (mut leader, mut follower) = (Counters::default(), Counters::default());
        let of_n2 = |mut report: Report| {
            report.status.node = "n2".to_owned();
            report.errors.replies.extend(had_refused.then(|| ("12".to_owned(), 9)));
            report
        };
        let before =
            [report(&mut leader, '+'), of_n2(Report { requests: None, ..report(&mut follower, '.') })];
        let mut regressions = Regressions::new(&before, Duration::from_secs(1));
        for time in (0..=10).map(Duration::from_secs) {
            regressions.update(&report(&mut leader, 'd'), false, time, Period::Running);
            regressions.update(&of_n2(report(&mut follower, '+')), false, time, Period::Running);
        }
        assert_eq!(regressions.found(GRACE).count(), expected);
    }
}

#[test]
fn a_follower_that_has_led_for_a_while_may_refuse_again_if_another_node_serves() {
    for (later, expected) in [('+', 0), ('d', 2)] {
        let (mut leader, mut follower) = (Counters::default(), Counters::default());
        let of_n2 = |mut report: Report| {
            report.status.node = "n2".to_owned();
            report.errors.replies.insert("12".to_owned(), 9);
            report
        };
        let before =
            [report(&mut leader, '+'), of_n2(Report { requests: None, ..report(&mut follower, '.') })];
        let mut regressions = Regressions::new(&before, Duration::from_secs(1));
        regressions.update(&of_n2(report(&mut follower, '+')), false, Duration::ZERO, Period::Running);
        for time in (0..=10).map(Duration::from_secs) {
            regressions.update(&report(&mut leader, later), false, time, Period::Running);
            regressions.update(&of_n2(report(&mut follower, 'd')), false, time, Period::Running);
        }
        assert_eq!(regressions.found(GRACE).count(), expected);
    }
}
