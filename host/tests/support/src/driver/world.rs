//! The environment of a node under test: a clock that the test moves, fixed random numbers, a disk in memory, and a log.

use super::runtime::guest::{Assertion, Level, Origin};
use super::runtime::node::disk::{Change, Contents, Disk};
use super::runtime::node::{Environment, log_prefix};

/// The wall clock at time zero.
const EPOCH_NS: u64 = 1_700_000_000_000_000_000;

/// Everything that a node can observe or change, other than messages.
#[derive(Default)]
pub struct World {
    /// The virtual time. The next four fields make the node's clock differ from it.
    pub now_ns: u64,
    /// How far the node's clock is ahead.
    pub clock_offset_ns: u64,
    /// How much slower the node's clock runs.
    pub clock_lag_percent: u64,
    /// The time that passes with each reading of the clock, as if the guest were slow.
    pub ns_per_reading: u64,
    /// The total time of those readings.
    pub work_ns: u64,
    /// How far the wall clock has been set forward. This does not affect the node's monotonic clock.
    pub wall_step_ns: i64,
    /// The last random number.
    pub random: u64,
    /// The contents of the disk.
    pub disk: Contents,
    /// The syncs that the driver has yet to schedule. With `None`, a sync completes at once.
    pub syncs: Option<Vec<u64>>,
    /// The node's log, with the usual prefixes.
    pub log: String,
    /// The text of the warnings and errors in the log.
    pub warnings: String,
    /// Each reported assertion, followed by `declared`, `holds` or `does not hold`.
    pub assertions: Vec<String>,
}

impl Environment for World {
    fn now_ns(&mut self) -> u64 {
        self.work_ns += self.ns_per_reading;
        self.now_ns - self.now_ns / 100 * self.clock_lag_percent + self.clock_offset_ns + self.work_ns
    }

    fn wall_clock_ns(&mut self) -> u64 {
        (EPOCH_NS + self.now_ns).saturating_add_signed(self.wall_step_ns)
    }

    fn random(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        self.random
    }

    fn disk(&mut self, _node: &str) -> Result<&mut dyn Disk, String> {
        Ok(self)
    }

    fn log(&mut self, node: &str, level: Level, origin: Origin, text: &str) {
        self.log += &format!("{}{text}\n", log_prefix(node, level, origin));
        if level >= Level::Warn {
            self.warnings += text;
        }
    }

    fn assert(&mut self, node: &str, assertion: &Assertion<'_>) {
        let status = match (assertion.is_reached, assertion.holds) {
            (false, _) => "declared",
            (true, true) => "holds",
            (true, false) => "does not hold",
        };
        self.assertions.push(format!("{assertion} {status}"));
        let mut provided = ProvidedMethods(std::mem::take(self));
        provided.assert(node, assertion);
        *self = provided.0;
    }
}

impl Disk for World {
    fn contents(&mut self) -> &mut Contents {
        &mut self.disk
    }

    fn write(&mut self, _changes: Vec<Change>, _is_whole: bool) {}

    fn sync(&mut self, call: u64) -> bool {
        if let Some(syncs) = &mut self.syncs {
            syncs.push(call);
        }
        self.syncs.is_none()
    }
}

/// Gives access to the trait's own `assert`, so that tests of the log check the runtime's code and not a copy of it.
struct ProvidedMethods(World);

impl Environment for ProvidedMethods {
    fn now_ns(&mut self) -> u64 {
        self.0.now_ns()
    }

    fn wall_clock_ns(&mut self) -> u64 {
        self.0.wall_clock_ns()
    }

    fn random(&mut self) -> u64 {
        self.0.random()
    }

    fn log(&mut self, node: &str, level: Level, origin: Origin, text: &str) {
        self.0.log(node, level, origin, text);
    }
}
