//! Hunts and simulations of a program.

use std::fs;

use glomers_test_support::tools::with_language;
use host::{Simulation, SimulationError};

use super::support::host;

/// Generates IDs from a counter. They are unique only with the argument `qualified`, or after [`FIX`].
const PROGRAM: &str = r"
const qualified = process.argv[2] === 'qualified';
let count = 0;
require('readline').createInterface({ input: process.stdin }).on('line', (line) => {
  const { src, dest, body } = JSON.parse(line);
  const reply = { type: body.type + '_ok', in_reply_to: body.msg_id };
  if (body.type === 'generate') reply.id = (qualified ? dest : '') + '-' + ++count;
  console.log(JSON.stringify({ src: dest, dest: src, body: reply }));
});";

const FIX: (&str, &str) = ("process.argv[2] === 'qualified'", "true");

const FLAGS: &str = "-w unique-ids --node-count 2 --time-limit 1 --rate 10 --nemesis partition";

#[test]
#[ignore = "suite: js-programs"]
fn a_corpus_is_replayed_on_the_program_and_the_arguments_that_are_hunted() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        fs::write(place.path().join("buggy.js"), PROGRAM).unwrap();
        fs::write(place.path().join("fixed.js"), PROGRAM.replace(FIX.0, FIX.1)).unwrap();
        for (program, status, verdict) in [
            ("buggy.js", 1, "found in run 1"),
            ("buggy.js -- qualified", 0, "no longer reproduces"),
            ("fixed.js", 0, "no longer reproduces"),
            ("buggy.js", 1, "still reproduces"),
        ] {
            let words = format!(
                "hunt {FLAGS} --runs 1 --first --for 1h --no-report --corpus corpus --program {program}"
            );
            let output = host(place.path(), &words.split_whitespace().collect::<Vec<_>>());
            let stdout = String::from_utf8_lossy(&output.stdout);
            assert!(
                output.status.code() == Some(status) && stdout.contains(verdict),
                "{program}: {output:?}"
            );
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_simulation_runs_a_program() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let source = place.path().join("node.js");
        fs::write(&source, PROGRAM).unwrap();
        let buggy = Simulation::program(source).flags(FLAGS).store(place.path().join("store"));
        let Err(SimulationError::Failed(failure)) = buggy.seeds(1..=1) else {
            panic!("the bug is not found")
        };
        let schedule = failure.schedule.to_str().unwrap();
        assert!(host(place.path(), &["test", "--schedule", schedule]).status.success());
        let fixed = buggy.program_arguments(["qualified"]);
        fixed.seeds(1..=1).unwrap();
        fixed.hunt(1).unwrap();
        assert!(fixed.scenarios(schedule).unwrap_err().to_string().contains("got valid"));
    });
}
