//! Adjusts the results for the operations that a server lacks or refuses, and adds warnings about them.

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Checked, Valid};

use crate::outcome::LocalRefusal;
use crate::server_profile::Refusals;
use crate::workload::RegisterLevel;
use crate::workload::probes::Data;
use crate::{Run, Test};

fn lacking(run: &Run) -> impl Iterator<Item = &str> {
    run.observed.server.iter().flat_map(|server| &server.lacking).map(String::as_str)
}

/// The optional operations that the server lacks.
pub(super) fn left_out<'r>(test: &Test, run: &'r Run) -> Vec<&'r str> {
    lacking(run).filter(|f| Data::of(test).is_optional(f)).collect()
}

/// Adds findings about the server's unsupported operations and refused requests to a checker's result.
pub(super) fn qualify(checked: &mut Checked, test: &Test, run: &Run) {
    let Some(server) = &run.observed.server else { return };
    for f in lacking(run) {
        let answer = "the server or its client does not support it (error 10)";
        if Data::of(test).is_optional(f) {
            // `host check` recognizes the operation by this warning.
            let warning =
                Finding::overall(Anomaly::NoSuccess, format!("`{f}` was left out, because {answer}"));
            checked.warnings.push(Finding { which: Some(f.to_owned()), ..warning });
        } else {
            let text = format!("the {} workload needs `{f}`, but {answer}", test.workload);
            // A hunt's start check recognizes this finding by its `which`.
            checked
                .unjudged
                .insert(0, Finding { which: Some(f.to_owned()), ..Finding::nothing_judged(&text) });
            checked.valid = checked.valid.max(Valid::Unknown);
        }
    }
    checked.warnings.extend(run.recovery.as_ref().and_then(|_| refusal_warning(&server.refusals)));
    if Data::of(test).may_allow_stale_reads() {
        suggest_stale_reads(checked, run);
    }
}

/// A warning that a node dialled a service which the simulator lacks.
pub(super) fn local_refusal(run: &Run) -> Option<Finding> {
    let LocalRefusal { node, reason: clause, .. } = run.observed.local_refusal.as_ref()?;
    Some(Finding {
        which: Some("localhost".to_owned()),
        ..Finding::overall(Anomaly::ErrorReply, format!("{node} {clause}"))
    })
}

fn refusal_warning(Refusals { reads, writes }: &Refusals) -> Option<Finding> {
    let kinds =
        if reads == writes { vec![("requests", reads)] } else { vec![("writes", writes), ("reads", reads)] };
    let refused = kinds.into_iter().filter(|(_, nodes)| !nodes.is_empty());
    let refused: Vec<String> =
        refused.map(|(kind, nodes)| format!("{kind} to {}", nodes.join(", "))).collect();
    let text = format!(
        "{} are not served even without faults, so the liveness check requires that of only one node",
        refused.join(" and ")
    );
    (!refused.is_empty()).then(|| Finding::overall(Anomaly::NoProgress, text))
}

/// Suggests a weaker consistency level in the first finding about a non-linearizable read.
fn suggest_stale_reads(checked: &mut Checked, run: &Run) {
    let is_stale_read = |finding: &&mut Finding| {
        let op = finding.op_index.and_then(|index| run.history.outline(index));
        finding.kind == Anomaly::NotLinearizable && op.is_some_and(|op| op.f == "read")
    };
    if let Some(finding) = checked.violations.iter_mut().chain(&mut checked.warnings).find(is_stale_read) {
        finding.details.push(format!(
            "the read was stale, or a write was lost; if the server allows stale reads, check it with \
             --consistency-models {}",
            RegisterLevel::DURABLE_WRITES
        ));
    }
}
