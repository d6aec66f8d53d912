//! What the SDK for Go has to cope with that others have not: goroutines, a garbage collector, and large bodies besides
//! it.

use std::fmt::Write;
use std::fs;

use glomers_test_support::process::output_within;
use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use serde_json::Value;

use super::support::{INIT, PATIENCE, host, host_ok, new_project};

#[test]
#[ignore = "suite: go"]
fn goroutines_wait_for_the_host_for_each_other_and_for_the_garbage_collector() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "goroutines", "go");
        fs::write(dir.join("plugin.go"), include_str!("go/plugin.go")).unwrap();
        fs::write(dir.join("conversation.txt"), include_str!("go/conversation.txt")).unwrap();
        fs::write(dir.join("long.txt"), long_conversation()).unwrap();
        host_ok(&dir, &["build"]);
        host_ok(&dir, &["converse", "conversation.txt", "--plugin", "goroutines"]);
        host_ok(&dir, &["converse", "long.txt", "--plugin", "goroutines"]);

        // Random ids, in random order, and the same again when somebody looks at every node after every event.
        let trial = "test -w unique-ids --plugin goroutines --rate 100 --time-limit 2 --seed 1";
        let [journal, looked_at] = ["--check-determinism", "--inspect"].map(|flag| {
            host_ok(&dir, &trial.split(' ').chain([flag]).collect::<Vec<_>>());
            let journal = glomers_report::store::file::read(&dir.join("store/latest/journal.jsonl"));
            String::from_utf8(journal.unwrap()).unwrap()
        });
        assert!(journal.contains("generate_ok") && journal == looked_at, "looking changes what a node does");

        fs::write(dir.join("crowd.txt"), crowd()).unwrap();
        let output = host(&dir, &["converse", "crowd.txt", "--plugin", "goroutines"]);
        let told = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(told.contains("realloc return: beyond end of memory"), "{told}");
    });
}

#[test]
#[ignore = "suite: go"]
fn inspection_does_not_move_the_garbage_collections_of_a_run() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "busy", "go");
        fs::write(dir.join("plugin.go"), include_str!("go/many_goroutines.go")).unwrap();
        host_ok(&dir, &["build"]);
        let test = "test -w echo --plugin busy --node-count 1 --rate 50 --time-limit 2 --seed 1 --no-report";
        let journal = |flags: &str, status: i32| {
            let output = host(&dir, &format!("{test} {flags}").split_whitespace().collect::<Vec<_>>());
            assert_eq!(output.status.code(), Some(status), "{output:?}");
            glomers_report::store::file::read(&dir.join("store/latest/journal.jsonl")).unwrap()
        };
        let plain = journal("", 0);
        assert!(journal("--inspect", 0) == plain);
        // The invariant breaks late, so the inspected states are still current after several collections.
        let invariant = "nodes.all(n,n.state.Texts==null||n.state.Texts.size()<80)";
        assert!(journal(&format!("--invariant {invariant}"), 1) == plain);
        let swaps = "--nemesis swap=busy --nemesis-interval 0.5";
        assert!(journal(&format!("{swaps} --inspect"), 0) == journal(swaps, 0));
    });
}

/// What its nodes answer late is in their state, and so is who waits for it.
#[test]
#[ignore = "suite: go"]
fn requests_and_goroutines_of_the_node_itself_survive_a_swap() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "late", "go");
        let source = include_str!("go/late.go");
        let older = source.replace("n.Migrate(2, &s)", "n.Migrate(1, &s.Owed)");
        let none = source.replace("n.Migrate(2, &s)", "");
        for (name, source) in [("older", &*older), ("none", &none), ("newer", source)] {
            fs::write(dir.join("plugin.go"), source).unwrap();
            host_ok(&dir, &["build"]);
            fs::rename(dir.join("plugins/late.wasm"), dir.join(format!("plugins/{name}.wasm"))).unwrap();
        }
        let roll = |from: &str, to: &str, more: &[&str]| {
            let (from, nemesis) = (format!("plugins/{from}.wasm"), format!("swap=plugins/{to}.wasm"));
            let mut words =
                vec!["test", "-w", "echo", "--plugin", &from, "--nemesis", &nemesis, "--seed", "1"];
            words.extend("--nemesis-interval 0.5 --rate 50 --time-limit 5 --concurrency 10n".split(' '));
            words.extend(more);
            let said = String::from_utf8(host(&dir, &words).stdout).unwrap();
            let results = fs::read_to_string(dir.join("store/latest/results.json")).unwrap();
            let results: Value = serde_json::from_str(&results).unwrap();
            let swaps = results["nodes"]["swaps"].as_array().expect("there were swaps");
            // The older plugin rightly refuses the newer state.
            let swaps: Vec<_> =
                swaps.iter().filter(|swap| !swap.to_string().contains("on the way back")).collect();
            let done = swaps.iter().filter(|swap| swap["done"] == true).count();
            let is_done = done == swaps.len() && done > 0;
            let are_answered = results["stats"]["count"] == results["stats"]["ok-count"];
            (is_done, are_answered, said)
        };
        for from in ["older", "newer"] {
            let (is_done, are_answered, said) = roll(from, "newer", &[]);
            assert!(is_done && are_answered, "{said}");
        }
        for (from, to, reason) in [
            (
                "none",
                "newer",
                "the running plugin cannot save its state: the plugin does not call Node.Migrate",
            ),
            ("newer", "none", "the new plugin refused to take over: it does not call Node.Migrate"),
        ] {
            let (is_done, are_answered, said) = roll(from, to, &[]);
            assert!(!is_done && are_answered && said.contains(reason), "{said}");
            let (is_done, are_answered, said) = roll(from, to, &["--swap-fresh"]);
            assert!(is_done && !are_answered, "{said}");
        }
    });
}

/// Both have the same algorithm and the same form of state.
#[test]
#[ignore = "suite: go"]
fn a_node_may_change_from_go_to_rust_and_back() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        let [go, rust] = ["lang/broadcast-go", "broadcast-flood"].map(|name| {
            let built = glomers_toolchains::one(&root().join("plugins").join(name), Some(place.path()));
            built.unwrap_or_else(|error| panic!("{error:#}")).wasm.display().to_string()
        });
        for (from, to) in [(&go, &rust), (&rust, &go)] {
            let nemesis = format!("partition,loss,swap={to}");
            let mut words = vec!["test", "-w", "broadcast", "--plugin", from, "--nemesis", &nemesis];
            words.extend("--rate 20 --time-limit 15 --nemesis-interval 2 --latency 20 --seed 1".split(' '));
            let said = host_ok(place.path(), &words);
            assert!(said.contains("plugins swapped: ") && !said.contains("was not swapped"), "{said}");
        }
    });
}

/// Enough small bodies for some collections of garbage, and large ones between them.
fn long_conversation() -> String {
    let small = [r#"{"type":"length","msg_id":2}"#.to_owned()];
    let large = [1 << 20, 9 << 20].map(|size| {
        let filling = "x".repeat(size);
        format!(r#"{{"type":"length","msg_id":2,"filling":"{filling}"}}"#)
    });
    let mut text = INIT.to_owned();
    let bodies = large.iter().chain(small.iter().cycle().take(20_000)).chain(&large);
    for body in bodies {
        writeln!(text, r#"> {{"src":"c1","dest":"n1","body":{body}}}"#).unwrap();
        let answer = format!(r#"{{"type":"length_ok","in_reply_to":2,"value":{}}}"#, body.len());
        writeln!(text, r#"< {{"src":"n1","dest":"c1","body":{answer}}}"#).unwrap();
    }
    text
}

/// The start of a node among more others than fit into what the SDK sets aside: each takes 8 bytes besides its name.
/// The list itself fits. What does not is a name, which could be written at the null pointer.
fn crowd() -> String {
    let others = r#","x""#.repeat(8 << 20);
    format!(
        r#"> {{"src":"c1","dest":"n1","body":{{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"{others}]}}}}"#
    ) + "\n"
}

#[test]
#[ignore = "suite: go"]
fn the_sdk_passes_its_own_tests() {
    with_language("go", |language| {
        let go = language.require(language.tools[0]).expect("it is installed");
        for what in ["vet", "test"] {
            let mut go = go.command();
            go.args([what, "./..."]).current_dir(root().join("guest-sdk/go")).env("GOTOOLCHAIN", "local");
            let output = output_within(&mut go, PATIENCE);
            let said = [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
            assert!(output.status.success(), "go {what}: {}", said.concat());
        }
    });
}
