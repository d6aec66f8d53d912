//! The network and the machine of the bench, as options make them.

use glomers_test_support::runs::{Finished, test};

const EFFICIENT: &str =
    "-w broadcast --plugin broadcast --node-count 25 --time-limit 10 --rate 100 --latency 100 --seed 1";

fn stable_ms(run: &Finished, quantile: &str) -> f64 {
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
    run.results()["workload"]["stable-latencies"][quantile].as_f64().expect("a figure")
}

#[test]
fn head_of_line_blocking_hides_latency_from_reads_as_maelstrom_does() {
    let (ours, maelstroms) = (test(EFFICIENT), test(&format!("{EFFICIENT} --head-of-line")));
    // Measured there: a median of 203 ms, and of 349 ms with delivery by deadline patched into it.
    assert!(stable_ms(&maelstroms, "0.5") < 0.8 * stable_ms(&ours, "0.5"));
}

#[test]
fn scheduling_jitter_makes_nodes_late_and_no_message_is_lost_by_it() {
    let (calm, busy) = (test(EFFICIENT), test(&format!("{EFFICIENT} --scheduling-jitter 50")));
    assert!(stable_ms(&busy, "0.5") > stable_ms(&calm, "0.5"));
    assert!(!busy.file("journal.jsonl").contains(r#""type":"drop""#));
}

#[test]
fn jitter_and_head_of_line_blocking_are_drawn_from_the_seed() {
    let run = test(
        "-w broadcast --plugin broadcast --nemesis partition,pause,kill,loss,duplicate --nemesis-interval 1 --time-limit 10 \
         --latency 20 --latency-dist exponential --scheduling-jitter 30 --head-of-line --check-determinism --seed 3",
    );
    // The faults of this seed hit all three broadcasts. Two runs that differ would give status 255.
    assert_eq!(run.status(), 2, "{}{}", run.stdout(), run.stderr());
    assert!(run.stdout().contains("may have left no node able to serve"), "{}", run.stdout());
}
