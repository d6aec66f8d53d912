//! How fast the checkers are, and how the cost of an operation changes with the length of the history. The histories
//! are valid, and come from a made-up system of concurrent clients on one copy of the data, drawn from a fixed seed.
//!
//!     cargo bench --bench checkers [-- NAME…]

mod systems;

use std::time::Instant;

use glomers_checker::checker::Valid;
use glomers_checker::history::{History, Kind, Op, Process, Value};
use glomers_simulator::workload::{self, Flags, Options};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use self::systems::*;

fn main() {
    println!(
        "{:18}{:>12}{:>12}{:>14}{:>14}",
        "checker", "operations", "time", "operations/s", "ns/operation"
    );
    for (name, add) in [("broadcast", "broadcast"), ("g-set", "add")] {
        for count in [10_000, 30_000, 100_000] {
            measure(name, count, 25, Set::read_a_thousand_times(add, count));
        }
    }
    for count in [1_000, 3_000, 10_000, 30_000] {
        measure("lin-kv", count, 10, Register::default());
    }
    for count in [1_000, 10_000, 100_000] {
        measure("lin-kv, 50 open", count, 100, Register { unknown: 50, ..Register::default() });
    }
    for count in [10_000, 100_000, 1_000_000] {
        measure("txn-list-append", count, 10, Lists::default());
    }
    for count in [10_000, 100_000, 1_000_000] {
        measure("txn-rw-register", count, 10, Registers::default());
    }
    for count in [10_000, 100_000] {
        measure("kafka", count, 10, Logs::of(10));
    }
    for count in [10_000, 100_000, 1_000_000] {
        measure("kafka, 1000 keys", count, 10, Logs::of(1_000));
    }
    for (name, lowest) in [("g-counter", 0), ("pn-counter", -5)] {
        for count in [10_000, 100_000, 1_000_000] {
            measure(name, count, 10, Counter { lowest, total: 0 });
        }
    }
    for count in [10_000, 100_000, 1_000_000] {
        measure("unique-ids", count, 10, Ids::default());
    }
    for count in [10_000, 100_000, 1_000_000] {
        measure("echo", count, 10, Echo);
    }
}

fn measure(name: &str, count: usize, concurrency: usize, system: impl System) {
    let wanted: Vec<String> = std::env::args().skip(1).filter(|word| !word.starts_with('-')).collect();
    if !wanted.is_empty() && !wanted.iter().any(|word| name.starts_with(word.as_str())) {
        return;
    }
    let history = history(count, concurrency, system);
    let options = Options {
        fakes: Vec::new(),
        nodes: (1..=5).map(|node| format!("n{node}")).collect(),
        concurrency: 10,
        latency_ms: 0,
        flags: Flags::default(),
    };
    let workload = name.split(',').next().expect("a name");
    let workload = workload::Definition::named(workload).and_then(|workload| workload.begin(&options));
    let workload = workload.expect("a workload of that name");
    let began = Instant::now();
    let checked = workload.check(&history);
    let seconds = began.elapsed().as_secs_f64();
    assert_eq!(checked.valid, Valid::True, "{name}: {:?}", checked.violations.first());
    let operations = history.invocations().count() as f64;
    println!(
        "{name:18}{operations:>12}{:>10.3} s{:>14.0}{:>14.0}",
        seconds,
        operations / seconds,
        seconds * 1e9 / operations
    );
}

/// What a process is at.
enum State {
    Idle,
    Invoked(&'static str, Value),
    Applied(&'static str, Kind, Value),
}

/// So many operations, each of which takes effect somewhere between its invocation and its completion.
fn history(count: usize, concurrency: usize, mut system: impl System) -> History {
    let mut rng = ChaCha8Rng::seed_from_u64(count as u64);
    let mut states: Vec<State> = (0..concurrency).map(|_| State::Idle).collect();
    let mut ops = Vec::with_capacity(2 * (count + concurrency));
    let mut begun = 0;
    while begun < count || states.iter().any(|state| !matches!(state, State::Idle)) {
        let process = rng.random_range(0..concurrency);
        states[process] = match std::mem::replace(&mut states[process], State::Idle) {
            State::Idle if begun == count => State::Idle,
            State::Idle => {
                begun += 1;
                let (f, argument) = system.next(process, &mut rng);
                record(&mut ops, process, Kind::Invoke, f, argument.clone(), false);
                State::Invoked(f, argument)
            }
            State::Invoked(f, argument) => {
                let (kind, value) = system.apply(process, f, &argument);
                State::Applied(f, kind, value)
            }
            State::Applied(f, kind, value) => {
                record(&mut ops, process, kind, f, value, false);
                State::Idle
            }
        };
    }
    let last = system.last();
    for (process, (f, argument)) in (0..concurrency).zip(std::iter::repeat(last).map_while(|last| last)) {
        record(&mut ops, process, Kind::Invoke, f, argument.clone(), true);
        let (kind, value) = system.apply(process, f, &argument);
        record(&mut ops, process, kind, f, value, true);
    }
    History::new(ops).expect("each process has one operation at a time")
}

fn record(ops: &mut Vec<Op>, process: usize, kind: Kind, f: &'static str, value: Value, is_final: bool) {
    ops.push(Op {
        index: ops.len(),
        time_ns: ops.len() as u64 * 1_000_000,
        kind,
        process: Process::Client(process as u64),
        f: f.into(),
        value,
        error: None,
        exception: None,
        is_final,
        seek_to_beginning: false,
    });
}
