//! Rejects a load that is too large for the simulator to finish, before the run starts.

use anyhow::{Result, ensure};

use super::{Loader, Request};

/// The maximum number of operations in a simulated run. The simulator stores about 100 bytes per operation
/// and runs about 10^5 operations per second, so this limit means 10 GB and 15 minutes.
const MAX_OPERATIONS: f64 = 1e8;

/// The number of operations above which the user gets a warning. Such a run takes minutes and a gigabyte of
/// memory.
const MANY_OPERATIONS: f64 = 1e7;

/// The maximum number of faults in a simulated run. It is lower than the limit on operations, because each
/// fault is stored with its effects and needs more memory.
const MAX_FAULTS: f64 = 1e6;

/// Fails if the flags ask for too many operations or faults in virtual time, and warns about a very large load.
pub(super) fn check(request: &Request, loader: &dyn Loader) -> Result<()> {
    let spec = &request.spec;
    let (rate, seconds) = (spec.rate, spec.time_limit);
    let operations = rate * seconds;
    let load = format!("--rate {rate} for --time-limit {seconds} asks for {operations:.0} operations");
    if !request.source.capabilities().virtual_time {
        if operations > MANY_OPERATIONS {
            loader.note(&format!("warning: {load}; clients will send no faster than the nodes reply"));
        }
        return Ok(());
    }
    ensure!(
        operations <= MAX_OPERATIONS,
        "{load}, and a simulated run is limited to {MAX_OPERATIONS}; lower --rate or --time-limit"
    );
    let length = spec.workload_flags.txn.max_txn_length;
    // `MAX_OPERATIONS` assumes the default transaction length of 4, so scale the count for other lengths.
    let steps = operations * length as f64 / 4.0;
    ensure!(
        glomers_simulator::workload::Descriptor::named(&spec.workload)
            .is_none_or(|workload| !workload.flags.contains(&"max-txn-length"))
            || steps <= MAX_OPERATIONS,
        "{load} of up to {length} steps each, and a simulated run is limited to {} steps; lower --max-txn-length",
        4.0 * MAX_OPERATIONS
    );
    let (interval, faults) = (spec.nemesis_interval, seconds / spec.nemesis_interval);
    ensure!(
        spec.nemesis.is_none() || faults <= MAX_FAULTS,
        "--nemesis-interval {interval} for --time-limit {seconds} asks for {faults:.0} faults, and a simulated run is \
         limited to {MAX_FAULTS}; raise --nemesis-interval"
    );
    if operations > MANY_OPERATIONS {
        let gigabytes = operations / MANY_OPERATIONS;
        loader
            .note(&format!("warning: {load}, which takes minutes and at least {gigabytes:.0} GB of memory"));
    }
    Ok(())
}
