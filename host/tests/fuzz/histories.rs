//! Histories, however they come: read, written, read again, and judged.

use bolero::{ValueGenerator, check, produce};
use glomers_checker::checker::catalog;
use glomers_checker::history::{Op, Recorded, read_histories};
use glomers_simulator::workload::{Definition, Flags, Options};

use super::damage::{Input, damaged};

fn read(text: &[u8]) -> Option<Vec<Recorded>> {
    read_histories(text).collect::<Result<_, _>>().ok()
}

fn written(ops: &[Op]) -> String {
    ops.iter().map(|op| op.to_string() + "\n").collect()
}

#[test]
fn a_history_survives_writing_and_reading() {
    check!().with_generator(damaged("histories")).with_iterations(10_000).for_each(|Input(text)| {
        for recorded in read(text).into_iter().flatten() {
            // EDN can say more than JSON, so the first time something may be lost, and never again.
            let first = written(recorded.history.ops());
            let again = read(first.as_bytes()).expect("what was written can be read");
            let Some(again) = again.first() else { continue };
            let second = written(again.history.ops());
            let last = read(second.as_bytes()).expect("what was written can be read");
            assert_eq!(last[0].history.ops(), again.history.ops());
        }
    });
}

#[test]
fn every_checker_has_a_verdict_on_every_history() {
    let options = Options {
        fakes: Vec::new(),
        nodes: vec!["n1".to_owned()],
        concurrency: 2,
        latency_ms: 0,
        flags: Flags::default(),
    };
    let judged = (damaged("histories"), produce::<u8>()).map_gen(|(input, checker)| {
        let checker = &catalog::ALL[usize::from(checker) % catalog::ALL.len()];
        (input, checker.name)
    });
    check!().with_generator(judged).with_iterations(3_000).for_each(|(Input(text), checker)| {
        for recorded in read(text).into_iter().flatten() {
            let checker = catalog::Checker::named(checker).expect("it is one of them");
            checker.check(&recorded.history, &catalog::Options::default());
            let workload = recorded.workload.and_then(|name| Definition::named(&name).ok());
            if let Some(workload) = workload {
                let workload = workload.begin(&options).expect("these options suit every workload");
                workload.check(&recorded.history);
            }
        }
    });
}
