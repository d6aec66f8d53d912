//! A strict verdict on transactions claims only what the checker covers.

use glomers_test_support::runs::test;

use super::judged;

/// A post, a reply to it, and a transaction of `process` with these reads.
fn history(process: u8, reads: &str) -> String {
    [(0, "[:append 1 1]"), (1, "[:r 1 [1]] [:append 2 1]"), (process, reads)]
        .map(|(process, steps)| format!("{{:type :ok :process {process} :f :txn :value [{steps}]}}\n"))
        .concat()
}

/// The exit status and the verdict.
fn verdict(workload: &str, flags: &str, history: &str) -> String {
    let words = format!("- --json -w {workload} --consistency-models {flags}");
    let (status, line) = judged(&words.split(' ').collect::<Vec<_>>(), history);
    let line: serde_json::Value = serde_json::from_str(&line).unwrap();
    format!("{status} {}", line["verdict"].as_str().unwrap())
}

#[test]
fn a_verdict_is_valid_only_for_a_model_that_is_checked_in_full() {
    let histories =
        [history(2, "[:r 2 [1]] [:r 1 [1]]"), history(2, "[:r 2 [1]] [:r 1 []]"), history(0, "[:r 1 []]")];
    for (flags, expected) in [
        ("causal", ["0 valid", "1 invalid", "1 invalid"]),
        ("causal,PRAM", ["0 valid", "1 invalid", "1 invalid"]),
        ("causal-cerone", ["0 valid", "1 invalid", "2 unproven"]),
        ("prefix", ["2 unproven", "1 invalid", "2 unproven"]),
        ("sequential", ["2 unproven", "1 invalid", "1 invalid"]),
        ("serializable,prefix", ["0 valid", "1 invalid", "0 valid"]),
    ] {
        for workload in ["list-append", "txn-list-append"] {
            let verdicts = histories.each_ref().map(|history| verdict(workload, flags, history));
            assert_eq!(verdicts, expected, "{workload} {flags}");
        }
    }
}

#[test]
fn a_model_without_any_check_is_neither_valid_nor_invalid() {
    let history = history(2, "[:r 1 [1]]");
    for workload in ["list-append", "txn-list-append"] {
        assert_eq!(verdict(workload, "PRAM", &history), "2 unproven", "{workload}");
    }
}

#[test]
fn a_simulated_run_gets_the_same_verdicts() {
    for (flags, verdict, status) in [("causal", "valid", 0), ("prefix", "unproven", 2)] {
        let run = test(&format!(
            "-w txn-list-append --plugin txn-list-append --time-limit 5 --seed 1 --no-report --consistency-models {flags}"
        ));
        assert_eq!(
            (run.status(), run.results()["verdict"].as_str()),
            (status, Some(verdict)),
            "{}",
            run.stdout()
        );

        let stored = run.store.path().join("latest");
        let stored = stored.to_str().unwrap();
        for words in [&[stored][..], &[stored, "-w", "txn-list-append"]] {
            let (_, text) = judged(words, "");
            assert!(text.starts_with(&format!("txn-list-append: {verdict}\n")), "{flags}: {text}");
            let (_, json) = judged(&[words, &["--json"]].concat(), "");
            assert!(json.contains(&format!(r#""verdict":"{verdict}""#)), "{flags}: {json}");
        }
    }
}

#[test]
fn a_causal_history_in_which_every_read_is_empty_is_unproven() {
    let history = |reader: u8| {
        let ops = [
            ("invoke", 0, ":append 1 1"),
            ("ok", 0, ":append 1 1"),
            ("invoke", reader, ":r 1 nil"),
            ("ok", reader, ":r 1 []"),
        ];
        ops.map(|(kind, process, step)| {
            format!("{{:type :{kind} :process {process} :f :txn :value [[{step}]]}}\n")
        })
        .concat()
    };
    for workload in ["list-append", "txn-list-append"] {
        assert_eq!(verdict(workload, "causal", &history(1)), "2 unproven");
        assert_eq!(verdict(workload, "causal", &history(0)), "1 invalid");
    }
}
