//! Detects the operations that a server always answers with `not-supported`, and replaces the optional ones.

use std::collections::{BTreeMap, BTreeSet};

use glomers_checker::history::{Kind, Op, Value};
use glomers_protocol::ErrorCode;

use super::Loop;
use crate::workload::Invocation;
use crate::workload::probes::Data;

/// How a server's nodes have answered each kind of operation.
#[derive(Default)]
pub(super) struct Support {
    by_f: BTreeMap<String, Answers>,
    /// The nodes that have acknowledged a write.
    writers: BTreeSet<usize>,
}

#[derive(Default)]
struct Answers {
    /// Whether any node has served this operation. A failed `cas` comparison counts as served.
    is_served: bool,
    asked: BTreeSet<usize>,
    /// The nodes that have answered `not-supported`.
    declined: BTreeSet<usize>,
}

impl Support {
    /// The operations that the server lacks. An operation is not listed if a node that serves writes only
    /// timed out or crashed on it, even if other nodes replied `not-supported`.
    pub fn lacking(&self) -> Vec<String> {
        let is_lacking = |Answers { is_served, asked, declined }: &Answers| {
            !is_served && !declined.is_empty() && (asked & &self.writers).is_subset(declined)
        };
        self.by_f.iter().filter(|(_, answers)| is_lacking(answers)).map(|(f, _)| f.clone()).collect()
    }

    fn is_lacking_at(&self, node: usize, f: &str) -> bool {
        self.by_f.get(f).is_some_and(|answers| !answers.is_served && answers.declined.contains(&node))
    }
}

impl Loop<'_> {
    /// Records how a node answered an operation. Returns whether it lacks an optional one, which is replaced
    /// from now on.
    pub(super) fn note_support(&mut self, node: usize, op: &Op, is_served: bool) -> bool {
        if !self.world.has_clients || self.test.workload.descriptor().is_none() {
            return false;
        }
        let data = Data::of(self.test);
        let error = op.error.as_deref().and_then(Value::as_list).and_then(<[_]>::first);
        let is_declined = error.and_then(Value::as_str) == Some(ErrorCode::NOT_SUPPORTED.name());
        let answers = self.support.by_f.entry(op.f.to_string()).or_default();
        answers.is_served |= is_served && !is_declined;
        answers.asked.insert(node);
        answers.declined.extend(is_declined.then_some(node));
        if op.kind == Kind::Ok && data.is_write(&op.f, &op.value) {
            self.support.writers.insert(node);
        }
        is_declined && data.is_optional(&op.f) && self.support.is_lacking_at(node, &op.f)
    }

    /// Replaces an optional operation that `node` lacks with its substitute. Scheduled operations are
    /// unchanged.
    pub(super) fn supported(&self, node: usize, invocation: Invocation) -> Invocation {
        let is_scheduled = self.test.script.is_some() && self.operations.probed.is_none();
        if is_scheduled || !self.support.is_lacking_at(node, &invocation.f) {
            return invocation;
        }
        Data::of(self.test).substitute(&invocation).unwrap_or(invocation)
    }
}
