//! Ordinary slips get a hint, and similar commands that are correct get none.

use super::{GOOD, open};

#[test]
fn a_mistyped_name_gets_a_suggestion() {
    let (_dir, mut terminal) = open();
    for (arguments, hint) in [
        ("tset -w echo", "did you mean `host test`?"),
        ("challenge 3a", "did you mean `host challenges`?"),
        ("Build", "did you mean `host build`?"),
        ("frobnicate", "`host -h` lists them"),
        ("cluster staus", "status"),
        ("--plugin brodcast", "did you mean broadcast?"),
        ("--plugin paxos", "run: host new paxos"),
        ("new unbuilt --lang rust && cd unbuilt && host --plugin unbuilt", "run: host build ."),
    ] {
        assert_ne!(terminal.run(&format!("host {arguments}")).assert_shows(&[hint]).status, Some(0));
    }
}

#[test]
fn a_flag_that_is_probably_misunderstood_is_refused() {
    let (_dir, mut terminal) = open();
    let mut test = |flags: &str| terminal.run(&format!("host test -w echo --plugin echo --seed 1 {flags}"));
    test("--nodes 5").assert_status(254).assert_shows(&["`--node-count 5`"]);
    test("-n 3").assert_status(254).assert_shows(&["`--node-count 3`"]);
    for flags in ["--nodes 4,5", "--nodes a", "--nemesis slow --nemesis loss,slow"] {
        assert!(!test(flags).assert_status(0).all.contains("host: "), "{flags}");
    }
}

#[test]
fn a_failure_without_a_workload_names_the_flag() {
    let (_dir, mut terminal) = open();
    for command in ["test", "test --seeds 2", "hunt --runs 2"] {
        terminal.run(&format!("host {command} --plugin echo --time-limit 3")).assert_shows(&["without -w"]);
    }
    for flags in
        [GOOD, "-w lin-kv --plugin echo", "--plugin saboteur --node-count 1 --concurrency 2 --seed 1"]
    {
        assert!(!terminal.run(&format!("host test {flags}")).all.contains("without -w"), "{flags}");
    }
}
