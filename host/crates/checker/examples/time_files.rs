//! Measures the CPU time that a checker takes to read and to check each given history file.
//!
//!     cargo run -p glomers-checker --example time_files -- CHECKER FILE...
//!
//! Prints one line per file: the file's name, the verdict, and the read time and check time in microseconds.

use std::error::Error;
use std::hint::black_box;
use std::time::Duration;

use cpu_time::ProcessTime;
use glomers_checker::checker::catalog::{Checker, Options};
use glomers_checker::history::{History, ReadError, read_histories};

/// Each reported time is the minimum over this many runs.
const RUNS: usize = 5;

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let checker = arguments.next().and_then(|name| Checker::named(&name));
    let checker = checker.ok_or("usage: time_files CHECKER FILE...")?;
    let options = Options::default();
    for path in arguments {
        let bytes = std::fs::read(&path).map_err(|error| format!("{path}: {error}"))?;
        let read = || -> Result<History, ReadError> {
            let recorded = read_histories(&bytes[..]).next().transpose()?.unwrap_or_default();
            Ok(if checker.has_keys(&options) {
                recorded.history.keyed(&recorded.keys)
            } else {
                recorded.history
            })
        };
        let (history, read_time) = fastest(read);
        let history = history.map_err(|error| format!("{path}: {error}"))?;
        let (checked, check_time) = fastest(|| checker.check(&history, &options));
        println!("{path}\t{:?}\t{}\t{}", checked.valid, read_time.as_micros(), check_time.as_micros());
    }
    Ok(())
}

/// Runs `work` repeatedly, and returns its result and the shortest CPU time of a run.
fn fastest<T>(work: impl Fn() -> T) -> (T, Duration) {
    let time = |_| {
        let start = ProcessTime::now();
        black_box(work());
        start.elapsed()
    };
    (work(), (0..RUNS).map(time).min().unwrap_or_default())
}
