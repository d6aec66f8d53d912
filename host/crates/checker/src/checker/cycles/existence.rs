//! Tests in linear time which subgraphs of a component contain a cycle. This can rule out a consistency model even if
//! the search finds no specific cycle. The results are the `X-cycle-exists` anomalies of spec
//! 13.3.

use super::graph::{Dependency, Graph, Relations};
use super::model::{Model, ModelSet};
use crate::checker::Anomaly;

/// Evidence that a consistency model is violated: these operations contain a cycle of edge types that the model
/// forbids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CycleExists {
    /// The violated requirement.
    pub requirement: &'static Requirement,
    /// The indices of the operations in the subgraph's smallest strongly connected component.
    pub scc: Vec<usize>,
}

/// A consistency model, with the edge types that must not form a cycle under that model.
#[derive(Debug, PartialEq, Eq)]
pub struct Requirement {
    /// The anomaly to report if the requirement is violated.
    pub anomaly: Anomaly,
    /// The model that a violation rules out.
    pub model: Model,
    /// The edge types that a forbidden cycle may contain in any order.
    pub edges: &'static [Dependency],
    /// Whether a forbidden cycle may also contain anti-dependencies, as long as no two are adjacent.
    pub nonadjacent_rw: bool,
}

impl Requirement {
    /// The names of the edge types that a forbidden cycle may contain.
    pub fn edge_names(&self) -> Vec<&'static str> {
        let named = self.edges.iter().map(|edge| edge.name());
        named.chain(self.nonadjacent_rw.then_some("nonadjacent rw")).collect()
    }
}

const fn require(
    anomaly: Anomaly,
    model: Model,
    edges: &'static [Dependency],
    nonadjacent_rw: bool,
) -> Requirement {
    Requirement { anomaly, model, edges, nonadjacent_rw }
}

/// The requirements of all models, ordered so that each model precedes the stronger models that imply it.
pub const REQUIREMENTS: &[Requirement] = {
    use Anomaly::*;
    use Dependency::*;
    use Model::*;
    &[
        require(Pl1CycleExists, ReadUncommitted, &[Ww], false),
        require(Pl2CycleExists, ReadCommitted, &[Ww, Wr], false),
        require(PlSiCycleExists, SnapshotIsolation, &[Ww, Wr], true),
        require(Pl3CycleExists, Serializable, &[Ww, Wr, Rw], false),
        require(StrongSessionPl1CycleExists, StrongSessionReadUncommitted, &[Ww, Process], false),
        require(StrongSessionPl2CycleExists, StrongSessionReadCommitted, &[Ww, Wr, Process], false),
        require(StrongSessionSiCycleExists, StrongSessionSnapshotIsolation, &[Ww, Wr, Process], true),
        require(
            StrongSessionSerializableCycleExists,
            StrongSessionSerializable,
            &[Ww, Wr, Rw, Process],
            false,
        ),
        require(StrongPl1CycleExists, StrongReadUncommitted, &[Ww, Realtime], false),
        require(StrongPl2CycleExists, StrongReadCommitted, &[Ww, Wr, Realtime], false),
        require(StrongSiCycleExists, StrongSnapshotIsolation, &[Ww, Wr, Realtime], true),
        require(PlSsCycleExists, StrictSerializable, &[Ww, Wr, Rw, Realtime], false),
    ]
};

/// Appends the requirements that a component violates to `existing`. A model is skipped if a weaker model is already
/// violated. Node `i` of the component is operation `members[i]`.
pub(super) fn find(component: &Graph, members: &[u32], existing: &mut Vec<CycleExists>) {
    let present = component.relations();
    let mut fallen = ModelSet::default();
    for requirement in REQUIREMENTS {
        let followed = Relations::of(requirement.edges);
        let adds_nothing = [Dependency::Process, Dependency::Realtime]
            .into_iter()
            .any(|order| followed.contains(order) && !present.contains(order));
        if fallen.contains(requirement.model) || adds_nothing {
            continue;
        }
        let parts = match requirement.nonadjacent_rw {
            true => nonadjacent_parts(component, followed),
            false => component.restricted(followed).components(),
        };
        let to_ops = |part: Vec<u32>| -> Vec<usize> {
            let ops = part.into_iter().filter(|node| !component.is_auxiliary(*node));
            ops.map(|node| members[node as usize] as usize).collect()
        };
        if let Some(scc) = parts.into_iter().map(to_ops).min_by_key(Vec::len) {
            existing.push(CycleExists { requirement, scc });
            fallen = fallen.union(requirement.model.stronger());
        }
    }
}

fn nonadjacent_parts(component: &Graph, followed: Relations) -> Vec<Vec<u32>> {
    let mut parts = component.without_adjacent_rw(followed).components();
    for part in &mut parts {
        for state in part.iter_mut() {
            *state /= 2;
        }
        part.dedup();
    }
    parts
}
