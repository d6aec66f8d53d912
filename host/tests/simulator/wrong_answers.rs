//! Wrong answers that Maelstrom accepts fail by default, and bad luck that Maelstrom fails is only unproven.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::runs::{Finished, test};
use serde_json::json;

fn maelstrom_accepts(run: &Finished) -> bool {
    run.file("results.edn").trim_end().ends_with(":valid? true}")
}

/// The exit statuses of `host check` for a stored run, and for its history as that of a Maelstrom run.
fn checked(run: &Finished, workload: &str) -> [i32; 2] {
    let foreign = run.store.path().join("other").join(workload).join("20260101T000000.000Z");
    fs::create_dir_all(&foreign).unwrap();
    for name in ["history.edn", "results.edn"] {
        fs::write(foreign.join(name), run.file(name)).unwrap();
    }
    [run.store.path().join("latest"), foreign].map(|path| {
        let output = Command::new(host_executable()).arg("check").arg(path).output().unwrap();
        output.status.code().unwrap()
    })
}

#[test]
fn a_value_that_misses_one_node_fails_whichever_node_reads_last() {
    let place = tempfile::tempdir().unwrap();
    let file = place.path().join("one.json");
    let mut verdicts = Vec::new();
    for node in ["n1", "n2"] {
        let schedule = [json!({"at": 0.1, "node": node, "f": "broadcast", "value": 1})];
        let scenario = json!({"test": "-w broadcast --nodes n1,n2 --time-limit 1", "schedule": schedule});
        fs::write(&file, scenario.to_string()).unwrap();
        let replay = |plugin| test(&format!("--schedule {} --plugin {plugin} --no-report", file.display()));
        let (wrong, correct) = (replay("saboteur"), replay("broadcast"));
        assert_eq!([wrong.status(), correct.status()], [1, 0], "{}{}", wrong.stdout(), correct.stdout());
        assert_eq!([checked(&wrong, "broadcast"), checked(&correct, "broadcast")], [[1, 1], [0, 0]]);
        verdicts.push(maelstrom_accepts(&wrong));
    }
    assert_ne!(verdicts[0], verdicts[1], "Maelstrom looks only at the last read");
}

#[test]
fn a_correct_store_whose_comparisons_all_fail_is_unproven() {
    let run =
        test("-w lin-kv --plugin lin-kv --values 1000000 --rate 50 --time-limit 5 --seed 1 --no-report");
    assert_eq!((run.status(), run.results()["verdict"].as_str()), (2, Some("unproven")), "{}", run.stdout());
    assert!(run.stdout().contains("but no `cas` operation succeeded"), "{}", run.stdout());
    assert!(!maelstrom_accepts(&run));
    assert_eq!(checked(&run, "lin-kv"), [2, 2]);
}

#[test]
fn short_runs_of_correct_plugins_are_never_invalid() {
    for flags in [
        "-w lin-kv --plugin lin-kv --time-limit 1",
        "-w lin-kv --plugin lin-kv --time-limit 4 --nemesis partition --nemesis-interval 1",
        "-w kafka --plugin kafka --time-limit 0.3",
    ] {
        let sweep = test(&format!("{flags} --node-count 3 --seeds 8 --no-report --no-shrink"));
        assert_eq!(sweep.status(), 2, "{flags}: {}", sweep.stdout());
    }
}

#[test]
fn a_node_that_lacks_an_operation_is_invalid_in_a_short_run_too() {
    let run = test("-w kafka --plugin echo --node-count 1 --time-limit 1 --seed 1 --no-report");
    assert_eq!(run.status(), 1, "{}", run.stdout());
    assert!(run.stdout().contains("not-supported"), "{}", run.stdout());
}

#[test]
fn a_swarm_sweep_passes_despite_runs_with_too_few_successes() {
    let sweep =
        test("-w lin-kv --plugin lin-kv --node-count 3 --swarm --nemesis partition --time-limit 4 --seeds 8");
    assert_eq!(sweep.status(), 0, "{}", sweep.stdout());
}
