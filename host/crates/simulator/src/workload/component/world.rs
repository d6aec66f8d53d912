//! The host environment of a workload component. It provides seeded random numbers during `next`, and is
//! otherwise identical in every run.

use std::mem;

use glomers_runtime::sandbox::{Level, Origin, Surroundings};
use rand::{Rng, SeedableRng};
use wasmtime::{Result, format_err};

use crate::workload::Draws;

/// The maximum number of a workload's output lines to print. A workload that prints in every call would flood
/// the terminal.
const MAX_LINES: usize = 1_000;

/// The imports of one instance.
#[derive(Default)]
pub(super) struct World {
    /// The generator's random stream, which is present only during `next`.
    draws: Option<Draws>,
    /// The state of the fixed sequence that WASI returns as random numbers.
    wasi_draws: u64,
    /// The lines that the component has printed during the current call.
    printed: Vec<String>,
    shown: usize,
}

impl World {
    /// Takes the generator's random stream for one call, and leaves a placeholder in `draws`.
    pub fn lend(&mut self, draws: &mut Draws) {
        self.draws = Some(mem::replace(draws, Draws::from_seed([0; 32])));
    }

    /// Returns the stream that [`Self::lend`] took.
    pub fn give_back(&mut self, draws: &mut Draws) {
        if let Some(lent) = self.draws.take() {
            *draws = lent;
        }
    }

    /// Implements the import `host.random`.
    pub fn draw(&mut self) -> Result<u32> {
        let draws = self.draws.as_mut().ok_or_else(|| {
            format_err!("the workload drew a random number outside `next`, which a replay cannot reproduce")
        });
        Ok(draws?.next_u32())
    }

    /// Writes the buffered output to stderr, with `name` as a prefix.
    pub fn show(&mut self, name: &str) {
        for line in self.printed.drain(..) {
            self.shown += 1;
            if self.shown <= MAX_LINES {
                glomers_protocol::diagnostics::output(format_args!("{name}: {line}"));
            }
        }
    }

    /// Discards the buffered output after a trap, whose reason already reports it.
    pub fn forget(&mut self) {
        self.printed.clear();
    }
}

/// Clocks and WASI randomness are fixed, because any variation between runs would make a replay diverge.
impl Surroundings for World {
    fn now_ns(&mut self) -> u64 {
        0
    }

    fn wall_clock_ns(&mut self) -> u64 {
        0
    }

    /// Returns a fixed sequence. Language runtimes need random numbers to seed their hash tables.
    fn random(&mut self) -> u64 {
        self.wasi_draws = self.wasi_draws.wrapping_add(0x9e37_79b9_7f4a_7c15);
        self.wasi_draws
    }

    fn log(&mut self, _: Level, _: Origin, text: &str) {
        self.printed.push(text.to_owned());
    }
}
