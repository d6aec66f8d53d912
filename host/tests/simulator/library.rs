//! Both forms of `Simulation` find a bug from a `#[test]`, shrink it and print a working replay command.

// Included by path, which also proves that this form needs only the standard library.
#[path = "../../../guest-sdk/src/testing/simulation.rs"]
mod installed;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::test;
use host::{Simulation, SimulationError};

const FLAGS: &str = "-w broadcast --node-count 1 --time-limit 2 --rate 30";
const BUG: &str = "--set fault=lose";

/// Checks the printed form of a failure, and returns the schedule that it names.
#[track_caller]
fn replayed(error: &impl std::fmt::Debug) -> String {
    let printed = format!("{error:?}");
    assert!(printed.contains("\n  timeline:\n"), "no counterexample: {printed}");
    let schedule = printed.lines().find_map(|line| line.strip_prefix("  replay: host test --schedule "));
    let schedule = schedule.unwrap_or_else(|| panic!("no replay command: {printed}"));
    let replay = test(&format!("--schedule {schedule}"));
    assert!(replay.stdout().contains("lost-element, as expected"), "{}{}", replay.stdout(), replay.stderr());
    schedule.to_owned()
}

/// Runs the same assertions against either form.
macro_rules! assert_finds_the_bug {
    ($simulation:expr, $error:ty) => {
        type Error = $error;
        let store = tempfile::tempdir().unwrap();
        let base = $simulation.store(store.path());
        let correct = base.clone().flags(FLAGS);
        correct.seeds(1..=2).unwrap();
        correct.hunt(2).unwrap();
        assert!(matches!(correct.hunt(0), Err(Error::Inconclusive(_))));

        let buggy = correct.flags(BUG);
        for error in [buggy.seeds(1..=2).unwrap_err(), buggy.hunt(4).unwrap_err()] {
            assert!(matches!(error, Error::Failed(_)), "{error}");
            let schedule = replayed(&error);
            base.scenarios(&schedule).unwrap();
            let text = std::fs::read_to_string(&schedule).unwrap();
            std::fs::write(&schedule, text.replace("lost-element", "valid")).unwrap();
            assert!(matches!(base.scenarios(&schedule), Err(Error::Failed(_))));
        }
        assert!(matches!(base.scenarios("missing/*.json"), Err(Error::Setup(_))));
        assert!(matches!(base.flags("-w missing").seeds(1..=1), Err(Error::Setup(_))));
    };
}

#[test]
fn the_in_process_simulation_finds_a_bug() {
    assert_finds_the_bug!(Simulation::new(plugins().join("saboteur.wasm")), SimulationError);
}

#[test]
fn the_installed_host_finds_a_bug() {
    let simulation = installed::Simulation::new(plugins().join("saboteur.wasm"));
    assert_finds_the_bug!(simulation.host(host_executable()), installed::SimulationError);
}

#[test]
fn a_failed_build_or_another_executable_is_not_a_verdict() {
    let with_host = |host| installed::Simulation::new("echo").host(host);
    let built = with_host(host_executable()).build("missing");
    assert!(matches!(built, Err(installed::SimulationError::Setup(_))));
    assert!(matches!(with_host("false").seeds(1..=1), Err(installed::SimulationError::Spawn(..))));
}
