//! Compares the traffic of a cluster before and after its swaps.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use glomers_protocol::is_client;
use glomers_simulator::journal::Happening;
use glomers_simulator::{Run, Test};

/// The minimum number of operations that each plugin version must serve for the comparison to be meaningful.
const MIN_OPERATIONS: usize = 10;

/// The number of messages per operation before and after the swaps. Messages to and from clients are not
/// counted.
#[derive(Clone, Copy, Debug)]
pub struct SwapTraffic {
    /// Messages per operation while all nodes ran the original plugin.
    pub before: f64,
    /// Messages per operation while all nodes ran the swapped-in plugin.
    pub after: f64,
}

impl SwapTraffic {
    /// Measures the traffic of a run. Returns `None` unless each version served enough operations while it
    /// ran on all nodes. Also returns `None` if a node crashed, because the nodes' versions are then unknown.
    pub fn of(test: &Test, run: &Run) -> Option<SwapTraffic> {
        let (mut swapped, mut from_ns) = (BTreeSet::new(), 0);
        // `periods[n]` holds the time ranges of the load during which exactly `n` nodes ran the swapped-in
        // plugin.
        let mut periods = vec![Vec::new(); test.options.nodes.len() + 1];
        for swap in run.swaps.iter().filter(|swap| swap.outcome.is_ok()) {
            let time_ns = swap.time_ns.saturating_sub(run.load_began_ns).min(run.load_ended_ns);
            periods[swapped.len()].push(std::mem::replace(&mut from_ns, time_ns)..time_ns);
            if is_return(run, &swap.node, time_ns) {
                swapped.remove(&swap.node);
            } else {
                swapped.insert(&swap.node);
            }
        }
        periods[swapped.len()].push(from_ns..run.load_ended_ns);
        let (before, after) = (per_operation(run, periods.first()?)?, per_operation(run, periods.last()?)?);
        run.crashes.is_empty().then_some(SwapTraffic { before, after })
    }
}

/// Whether the latest swap requested for `node` up to `time_ns` was a swap back to the original plugin.
fn is_return(run: &Run, node: &String, time_ns: u64) -> bool {
    let requests = run.faults.iter().filter(|fault| fault.from_ns <= time_ns && fault.nodes.contains(node));
    requests.map(|fault| &*fault.family).rfind(|family| ["swap", "swap-back"].contains(family))
        == Some("swap-back")
}

impl fmt::Display for SwapTraffic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "messages per operation: {:.2} before the swaps, {:.2} after", self.before, self.after)
    }
}

/// Returns the number of non-client messages per operation during `periods`, which are relative to the start
/// of the load. Returns `None` if there are too few operations.
fn per_operation(run: &Run, periods: &[Range<u64>]) -> Option<f64> {
    let is_included = |time_ns: u64| periods.iter().any(|period| period.contains(&time_ns));
    let operations = run.history.outlines().filter(|op| op.is_request() && is_included(op.time_ns)).count();
    let journal = &run.journal;
    let sent = journal.moments().filter(|it| it.happening == Happening::Sent);
    let sent = sent.filter(|it| it.time_ns.checked_sub(run.load_began_ns).is_some_and(is_included));
    let messages =
        sent.filter(|it| !is_client(journal.src(it.message)) && !is_client(journal.dest(it.message)));
    (operations >= MIN_OPERATIONS).then(|| messages.count() as f64 / operations as f64)
}
