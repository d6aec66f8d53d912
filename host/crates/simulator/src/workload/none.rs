//! The workload of a shell that has none. It has no operations, so only crashes, assertions and invariants count.

use glomers_checker::checker::echo;
use glomers_checker::history::{History, Value};

use super::probes::Opaque;
use super::{
    Checked, Clients, Descriptor, Draws, Invocation, Malformed, OperationKind, RPC_TIMEOUT_MS, Step, Workload,
};

/// Its name in stored runs.
pub const NAME: &str = "no-workload";

pub(super) const DESCRIPTOR: Descriptor = Descriptor::new(NAME, &Opaque, |_| Ok(Box::new(NoWorkload)));

struct NoWorkload;

impl Workload for NoWorkload {
    fn operations(&self) -> &[OperationKind] {
        &[]
    }

    fn clients(&self) -> Clients {
        Clients { reusable: false, timeout_ms: RPC_TIMEOUT_MS, maps_errors: true }
    }

    fn next(&mut self, _: usize, _: u64, _: &mut Draws) -> Option<Invocation> {
        None
    }

    fn begin(&mut self, _: usize, _: &Invocation) -> Step {
        unreachable!("there are no operations")
    }

    fn reply(&mut self, _: usize, _: &Invocation, _: Value) -> Result<Step, Malformed> {
        unreachable!("there are no operations")
    }

    /// The history is empty, so the simplest checker provides a result in the usual format.
    fn check(&self, history: &History) -> Checked {
        let result = echo::check(history);
        Checked::new(result.valid, &result)
    }
}
