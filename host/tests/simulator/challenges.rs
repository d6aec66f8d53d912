//! `host challenges`: who passes, who does not, and what is said of it.

use std::process::{Command, Output};

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::test;
use serde_json::Value;

fn challenges(words: &str) -> Output {
    let mut host = Command::new(host_executable());
    host.args(["challenges", "--no-cache"]).args(words.split_whitespace()).env("GLOMERS_PLUGINS", plugins());
    host.output().expect("the host runs")
}

#[track_caller]
fn fails(words: &str, expected: &[&str]) {
    let output = challenges(words);
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(1), "{words}: {said}");
    expected.iter().for_each(|text| assert!(said.contains(text), "{words}: {text}\n{said}"));
}

#[test]
fn a_plugin_that_refuses_most_of_what_it_is_asked_does_not_pass() {
    fails(
        "3a --plugin saboteur --set fault=full",
        &["| unproven |", r#"did not succeed: abort (14): "no room""#],
    );
    let words = "-w unique-ids --plugin saboteur --set fault=full --node-count 1 --time-limit 10";
    for words in [format!("{words} --seed 1"), format!("{words} --seeds 2")] {
        let run = test(&words);
        let last_words = "No anomalies found, but most `generate` operations did not succeed.";
        assert_eq!((run.status(), run.stdout().contains(last_words)), (2, true), "{}", run.stdout());
    }
}

#[test]
fn an_unanswered_echo_fails_the_first_challenge() {
    fails("1 --plugin saboteur --set fault=late", &["| INVALID", "timed out"]);
    assert_eq!(challenges("1 --plugin saboteur").status.code(), Some(0));
}

#[test]
fn a_target_that_only_a_busy_machine_misses_is_told_and_not_held_against_anybody() {
    let output = challenges("3d --plugin broadcast --set interval-ms=270");
    let said = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{said}");
    assert!(
        said.contains("| pass ") && said.contains("on a busy machine it may miss a target: max "),
        "{said}"
    );
}

#[test]
#[ignore = "suite: bundled-plugins"]
fn only_the_bundled_log_is_held_to_a_message_budget() {
    let output = challenges("5c --json --bundled");
    let rows: Value = serde_json::from_slice(&output.stdout).expect("JSON and nothing else");
    let cost = &rows[0]["figures"][0];
    assert!(cost["value"].as_f64().is_some_and(|cost| cost < 1.4) && cost["below"].is_null(), "{rows}");
    assert_eq!(challenges("5c --plugin kafka-lin-kv").status.code(), Some(0));
}

#[test]
#[ignore = "suite: long-runs"]
fn an_endless_flood_is_named_and_a_merely_wasteful_one_is_measured() {
    fails("3d --plugin saboteur --set fault=avalanche", &["| unknown |", "the cycle: `gossip` n"]);
    fails(
        "3d --plugin broadcast-flood",
        &["| missed ", "missed target: msgs-per-op is", "the run was stopped at"],
    );
}

#[test]
fn a_solution_at_the_limit_passes_with_a_warning_unless_all_seeds_count() {
    let output = challenges("3d --plugin broadcast --set interval-ms=300");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains("it is at the limit"), "{said}");
    fails("3d --plugin broadcast --set interval-ms=300 --seeds 2", &["missed target: stable-max-ms"]);
}

#[test]
fn a_failure_is_told_with_its_cause() {
    // It answers as if it were asked for the elements of a set.
    fails("4 --plugin saboteur", &["no `read` operation succeeded", "`value` is missing"]);
    fails("1 --plugin saboteur --set fault=die", &["sabotage"]);
}

#[test]
fn nodes_that_talk_more_and_more_are_ended_and_named() {
    let reason = "nodes exchange messages in a seemingly endless loop, such as this `gossip` from n";
    fails("3b --plugin saboteur --set fault=avalanche", &["| unknown |", reason]);
    let run = test("-w broadcast --plugin saboteur --set fault=avalanche --latency 10 --time-limit 20");
    assert_eq!((run.status(), run.stderr().contains(reason)), (255, true), "{}", run.stderr());
    assert!(!run.stderr().contains("--latency 10"), "time passes already: {}", run.stderr());
}

#[test]
fn who_asks_for_more_than_challenges_do_is_told_the_command() {
    for (words, told) in [
        (
            "3a --bin ./node --rate 5",
            "host test --bin ./node -w broadcast --node-count 1 --rate 10 --time-limit 20\n",
        ),
        ("--node-count 3 --plugin mine", "host test --plugin mine -w echo --node-count 1 --time-limit 10\n"),
    ] {
        let output = challenges(words);
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(254), "{said}");
        assert!(said.contains(told) && !said.contains("as a value"), "{said}");
    }
}

#[test]
fn each_row_is_announced_and_the_table_keeps_its_order() {
    let output = challenges("3b 1 3a --bundled");
    let (table, notes) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    for line in ["1 (echo): pass\n", "3a (broadcast): pass\n", "3b (broadcast): pass, "] {
        assert_eq!(notes.matches(line).count(), 1, "{line}: {notes}");
    }
    let ids: Vec<_> = table.lines().skip(2).filter_map(|line| line.split_whitespace().nth(1)).collect();
    assert_eq!(ids, ["1", "3a", "3b"], "{table}");
}

#[test]
fn the_rows_do_not_depend_on_the_number_of_cores() {
    // The first passes all further runs. The second fails 3c in its main run, while further runs may be in progress.
    for (plugin, verdict) in [("broadcast", "pass"), ("saboteur --set fault=lose", "invalid")] {
        let [one, many] = ["1", "8"].map(|cores| {
            let mut host = Command::new(host_executable());
            host.args(["challenges", "3b", "3c", "--json", "--no-cache", "--plugin"]).args(plugin.split(' '));
            let output =
                host.env("GLOMERS_PLUGINS", plugins()).env("RAYON_NUM_THREADS", cores).output().unwrap();
            let mut rows: Vec<Value> = serde_json::from_slice(&output.stdout).expect("JSON and nothing else");
            rows.iter_mut().for_each(|row| row["wall-seconds"] = Value::Null);
            rows
        });
        assert_eq!(one, many);
        assert_eq!(one[1]["verdict"], verdict, "{one:?}");
    }
}

#[test]
fn programs_can_read_what_came_of_it() {
    let output = challenges("1 3b --json --bundled");
    let rows: Value = serde_json::from_slice(&output.stdout).expect("JSON and nothing else");
    assert_eq!((&rows[0]["challenge"], &rows[0]["verdict"]), (&"1".into(), &"pass".into()), "{rows}");
    assert_eq!(rows[1]["figures"][0]["name"], "msgs-per-op", "{rows}");
    assert!(rows[1]["figures"][0]["value"].as_f64().is_some_and(|figure| figure > 0.0), "{rows}");
    for words in ["1 --plugin nowhere", "17"] {
        assert_eq!(challenges(words).status.code(), Some(254), "{words}");
    }
}

#[test]
fn one_core_finishes_the_cheapest_challenges_first_and_the_table_keeps_its_order() {
    let mut host = Command::new(host_executable());
    host.args("challenges --bundled --no-cache 1 2 3a 4".split(' ')).env("GLOMERS_PLUGINS", plugins());
    let output = host.env("RAYON_NUM_THREADS", "1").output().unwrap();
    let order = |bytes: &[u8]| {
        let text = String::from_utf8_lossy(bytes);
        text.lines()
            .filter(|line| line.contains("): pass") || line.contains("| pass"))
            .filter_map(|line| line.split(' ').nth(1))
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!([order(&output.stderr), order(&output.stdout)], ["1 3a 4 2", "1 2 3a 4"]);
}

#[test]
fn the_bundled_log_serves_most_of_the_load_of_5c_with_few_messages() {
    let flags =
        "-w kafka --plugin kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 --seed 1";
    let run = test(&format!("{flags} --no-report --target msgs-per-op=0.5"));
    assert!(
        run.status() == 0 && run.results()["stats"]["ok-count"].as_u64() >= Some(16_000),
        "{}",
        run.stdout()
    );
}
