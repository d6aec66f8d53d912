//! Histories in which some records are not where their times say.

use super::judged;

/// An operation of a register, with its times in seconds.
fn op(process: u8, (begun, ended): (u64, u64), outcome: &str, f: &str, value: u8) -> String {
    let line = |kind: &str, time: u64| {
        format!("{{:process {process} :type :{kind} :f :{f} :value {value} :time {time}000000000}}\n")
    };
    line("invoke", begun) + &line(outcome, ended)
}

fn check(ops: &[&str]) -> (i32, String) {
    judged(&["-", "-w", "register"], &ops.concat())
}

#[test]
fn a_misplaced_record_hides_only_the_violations_that_depend_on_it() {
    let start =
        op(0, (1, 2), "ok", "write", 1) + &op(0, (4, 5), "ok", "write", 2) + &op(0, (6, 7), "ok", "read", 2);
    let write = op(0, (20, 21), "ok", "write", 3);
    let (stale, fresh) = (op(3, (22, 23), "ok", "read", 2), op(3, (22, 23), "ok", "read", 3));
    for (misplaced, without_stale_read) in [
        (op(1, (3, 8), "fail", "read", 0), 0),
        (op(1, (3, 8), "info", "write", 9) + &op(2, (1, 9), "ok", "read", 2), 0),
        // This read is stale only in the order of the file.
        (op(1, (3, 8), "ok", "read", 1), 2),
    ] {
        let (status, stdout) = check(&[&start, &misplaced, &write, &stale]);
        assert!(status == 1 && stdout.contains("at 23.000 s") && stdout.contains("span both"), "{stdout}");
        let (status, stdout) = check(&[&start, &misplaced, &write, &fresh]);
        assert!(status == without_stale_read && stdout.contains("time goes backwards"), "{stdout}");
    }
}

#[test]
fn a_record_that_is_slightly_late_in_a_long_run_proves_nothing() {
    let start = op(0, (1, 2), "ok", "write", 1) + &op(0, (4, 5), "ok", "write", 2);
    let late = op(1, (3, 8), "ok", "read", 1);
    assert_eq!(check(&[&start, &late, &op(0, (900, 901), "ok", "read", 2)]).0, 2);
    assert_eq!(check(&[&start, &late, &op(0, (900, 901), "ok", "read", 1)]).0, 1);
}

#[test]
fn a_second_run_in_the_file_is_not_a_misplaced_record() {
    let first =
        op(0, (1, 2), "ok", "write", 1) + &op(0, (3, 4), "ok", "write", 2) + &op(0, (8, 9), "ok", "read", 2);
    let second = op(0, (5, 6), "ok", "read", 1);
    assert_eq!(check(&[&first, &second]).0, 2);
}
