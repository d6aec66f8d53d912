//! What a component runs on that is a workload: random numbers while it generates, and a constant world otherwise.

use std::mem;

use glomers_runtime::sandbox::{Level, Origin, Surroundings};
use rand::{Rng, SeedableRng};
use wasmtime::{Result, format_err};

use crate::workload::Draws;

/// Lines of a workload that are shown. One that prints in each call would bury everything else.
const MAX_LINES: usize = 1_000;

/// The imports of one instance.
#[derive(Default)]
pub(super) struct World {
    /// What is drawn from, while the workload may.
    draws: Option<Draws>,
    /// How often WASI has been asked for random numbers.
    wasi_draws: u64,
    /// What was printed in this call, and how much before.
    printed: Vec<String>,
    shown: usize,
}

impl World {
    /// Lends out the numbers that are drawn from.
    pub fn lend(&mut self, draws: &mut Draws) {
        self.draws = Some(mem::replace(draws, Draws::from_seed([0; 32])));
    }

    /// Gives them back.
    pub fn give_back(&mut self, draws: &mut Draws) {
        if let Some(lent) = self.draws.take() {
            *draws = lent;
        }
    }

    /// `host.random`
    pub fn draw(&mut self) -> Result<u32> {
        let draws = self.draws.as_mut().ok_or_else(|| {
            format_err!("the workload drew a random number outside `next`, which a replay cannot reproduce")
        });
        Ok(draws?.next_u32())
    }

    /// Shows what was printed, on standard error.
    pub fn show(&mut self, name: &str) {
        for line in self.printed.drain(..) {
            self.shown += 1;
            if self.shown <= MAX_LINES {
                glomers_protocol::diagnostics::output(format_args!("{name}: {line}"));
            }
        }
    }

    /// Forgets what was printed: it is told as the reason of a failure.
    pub fn forget(&mut self) {
        self.printed.clear();
    }
}

/// The same each time: whatever differed from run to run would make a replay go another way.
impl Surroundings for World {
    fn now_ns(&mut self) -> u64 {
        0
    }

    fn wall_clock_ns(&mut self) -> u64 {
        0
    }

    /// Languages draw when they make a hash table.
    fn random(&mut self) -> u64 {
        self.wasi_draws = self.wasi_draws.wrapping_add(0x9e37_79b9_7f4a_7c15);
        self.wasi_draws
    }

    fn log(&mut self, _: Level, _: Origin, text: &str) {
        self.printed.push(text.to_owned());
    }
}
