//! Schedules, damaged: what is read can be written, and what is run comes out a second time.

use std::sync::{Arc, OnceLock};

use bolero::check;
use glomers_campaign::subject::plugin::PluginSubject;
use glomers_campaign::trial::Trial;
use glomers_campaign::trial::compare;
use glomers_campaign::trial::scenario::{self, Header, PluginName, Scenario};
use glomers_runtime::guest::{Cache, Level, Limits, Plugin, Sandbox};
use glomers_runtime::node::disk::DiskLimits;
use glomers_runtime::node::{Otherwise, Timeouts};
use glomers_simulator::Test;
use glomers_simulator::network::{self, Latency};
use glomers_simulator::schedule::{Entry, Names, Schedule, Scripted};
use glomers_simulator::simulated::Setup;
use glomers_simulator::workload::{Definition, Flags, Options};
use glomers_test_support::plugins::component;

use super::damage::{Input, damaged};

/// Three nodes of `lin-kv` for a second.
fn trial() -> Trial {
    let latency = Latency { mean_ms: 5, ..Latency::default() };
    let options = Options {
        fakes: Vec::new(),
        nodes: ["n1", "n2", "n3"].map(str::to_owned).into(),
        concurrency: 6,
        latency_ms: latency.mean_ms,
        flags: Flags::default(),
    };
    let test = Test {
        network: network::Options { latency, ..network::Options::default() },
        max_events: 100_000,
        ..Test::plain(Definition::named("lin-kv").expect("it is compiled in"), options)
    };
    let setup = Setup {
        limits: Limits::default(),
        timeouts: Timeouts::default(),
        settings: Vec::new(),
        log_level: Level::Info,
        disk: DiskLimits::default(),
        otherwise: Otherwise::Refuse,
    };
    let sandbox = Sandbox::new().expect("the engine starts");
    let plugin = Plugin::load(&sandbox, &Cache::for_user(), &component("lin-kv")).expect("a plugin");
    std::mem::forget(sandbox);
    let name = PluginName { name: "lin-kv".to_owned(), hash: None };
    let subject = PluginSubject { name, plugin, fakes: Vec::new(), successor: None, setup, optimizer: None };
    Trial::new(test, Arc::new(subject)).expect("the options suit it")
}

/// The schedule in a text, or why there is none.
fn read(text: &[u8], test: &Test) -> anyhow::Result<Schedule> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, text)?;
    Scenario::read(file.path())?.schedule(test)
}

fn written(entries: impl Iterator<Item = Entry>, test: &Test) -> Vec<u8> {
    let workload = test.workload.begin(&test.options).expect("the options suit it");
    let (mut out, header) = (Vec::new(), Header { version: scenario::VERSION, ..Header::default() });
    scenario::write(&mut out, &header, Names::new(&test.options, &*workload), entries).expect("it has room");
    out
}

#[test]
fn a_schedule_is_refused_in_one_line_or_means_the_same_when_it_was_written_again() {
    static TRIAL: OnceLock<Trial> = OnceLock::new();
    let test = || &TRIAL.get_or_init(trial).test;
    check!().with_generator(damaged("schedules")).with_iterations(2_000).for_each(|Input(text)| {
        match read(text, test()) {
            Ok(schedule) => {
                let again = written(schedule.entries.iter().cloned(), test());
                assert_eq!(read(&again, test()).expect("what was written can be read"), schedule);
            }
            Err(error) => assert_eq!(format!("{error:#}").lines().count(), 1, "{error:#}"),
        }
    });
}

#[test]
fn a_run_by_any_schedule_ends_and_can_be_done_again() {
    static TRIAL: OnceLock<Trial> = OnceLock::new();
    check!().with_generator(damaged("schedules")).with_iterations(150).for_each(|Input(text)| {
        let trial = TRIAL.get_or_init(trial);
        let Ok(schedule) = read(text, &trial.test) else { return };
        let run = |schedule: Schedule| {
            let script = Some(Arc::new(Scripted { schedule, fork: None }));
            trial.run_as(&Test { script, ..trial.test.clone() }, &mut |_| {}).run
        };
        let first = run(schedule);
        let workload = trial.test.workload.begin(&trial.test.options).expect("the options suit it");
        let decisions = written(first.decisions(&trial.test.options, &*workload), &trial.test);
        let again = run(read(&decisions, &trial.test).expect("a run's decisions can be read"));
        compare(&first, &again).expect("the same decisions bring the same run");
    });
}
