//! Describes a node's waiting tasks to the host, which decides whether a hot swap may end them.

use std::collections::BTreeMap;

use crate::bindings::swapping::exports::glomers::node::handover::Work;
use crate::executor::{Source, Spawn};
use crate::runtime::Runtime;

/// Lists the tasks that an event can still wake.
pub(crate) fn pending(runtime: &Runtime) -> Vec<Work> {
    let mut waits: BTreeMap<usize, (bool, Option<Source>)> = BTreeMap::new();
    for (is_call, waiters) in [(true, runtime.calls.waiters()), (false, runtime.timers.waiters())] {
        for waiter in waiters {
            let Some(task) = waiter.task else { continue };
            let (_, source) = waits.entry(task).or_insert((is_call, None));
            *source = source.or(waiter.source);
        }
    }
    let mut pending = Vec::new();
    for (task, lineage) in runtime.executor.wakeable() {
        let (is_calling, source) = waits.remove(&task).unwrap_or_default();
        let name = match (lineage.spawn, source) {
            (Some(spawn), _) => task_name(spawn),
            (None, Some(at)) => format!("a handler at {}:{}", at.file(), at.line()),
            (None, None) => "a handler".to_owned(),
        };
        pending.push(Work {
            name,
            is_from_start: lineage.is_from_start,
            is_calling,
            request: lineage.request,
        });
    }
    pending
}

/// The host matches tasks by name, and a handler and the start hook may spawn one `async fn` from different
/// lines. Such a task is therefore named after its function, and any other after the line that spawned it.
fn task_name(Spawn { source, future }: Spawn) -> String {
    let is_anonymous = |path: &str| path.ends_with('}') || path.starts_with('<');
    match future.strip_suffix("::{{closure}}") {
        Some(function) if !is_anonymous(function) => format!("the task `{function}`"),
        _ => format!("the task from {}:{}", source.file(), source.line()),
    }
}
