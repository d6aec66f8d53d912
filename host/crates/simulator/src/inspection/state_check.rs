//! Saves each node's state at the end of a test, to warn of what a swap cannot keep before a node is deployed.

use std::collections::BTreeSet;

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::Finding;
use glomers_protocol::without_numbers;

use crate::cluster::Cluster;
use crate::{Run, Test};

/// The `which` of these warnings, which distinguishes them from swaps that the run has attempted.
pub const UNSAVABLE_STATE: &str = "unsavable-state";

/// Enables the check. It does not apply to schedules, of which a shrinker runs thousands.
pub fn enable(test: &mut Test) {
    test.variation.checks_state = true;
}

/// The warnings of all nodes, without those that another node has given. The nodes cannot run afterwards.
pub(crate) fn collect(test: &Test, cluster: &mut dyn Cluster) -> Vec<String> {
    if !test.variation.checks_state || test.script.is_some() {
        return Vec::new();
    }
    let (mut warnings, mut known) = (Vec::new(), BTreeSet::new());
    for node in 0..test.options.nodes.len() {
        let mut own = cluster.state_warnings(node);
        own.retain(|text| !known.contains(&without_keys(text)));
        known.extend(own.iter().map(|text| without_keys(text)));
        warnings.extend(own);
    }
    warnings
}

/// Removes the subscripts and numbers from a warning, because those differ between nodes.
pub fn without_keys(warning: &str) -> String {
    let parts = warning.split('[').map(|part| part.rsplit_once(']').map_or(part, |(_, rest)| rest));
    without_numbers(&parts.collect::<String>())
}

pub(crate) fn findings(run: &Run) -> impl Iterator<Item = Finding> {
    run.observed.state_warnings.iter().map(|text| Finding {
        which: Some(UNSAVABLE_STATE.to_owned()),
        ..Finding::overall(Anomaly::SwapRefused, text.clone())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_differ_in_their_fields_but_not_in_their_keys() {
        let [one, same, other] =
            ["state.peers['a'].lock", "state.peers['b'].lock", "state.peers['a'].task"].map(without_keys);
        assert!(one == same && one != other);
    }
}
