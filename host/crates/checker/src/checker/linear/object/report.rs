//! Converts the search's results to the types in [`super::super::report`], with a written explanation.

use super::super::report::{Configuration, Failure, Model, NO_ORDER, Transition, failing_operation};
use super::super::search::SHOWN;
use super::calls::{Call, CallId, Calls};
use super::memory::Memory;
use super::search::{Config, Stuck};
use crate::checker::Anomaly;
use crate::history::{History, Value};

/// Builds the description of why an object is not linearizable.
pub(super) fn failure(
    history: &History,
    part: &Value,
    calls: &Calls,
    stuck: &Stuck,
    memory: &mut Memory<'_>,
) -> Failure {
    let op_of = |id: CallId| {
        let Call { returned, invoked, .. } = calls.calls[id];
        &history.ops()[returned.unwrap_or(invoked)]
    };
    let op = op_of(stuck.call);
    let previous_ok = calls.ok_before(op.index).map(|index| &history.ops()[index]);
    let last_op = stuck.configs.iter().filter_map(|config| config.last).map(op_of);
    let pending = |config: &Config| {
        let is_pending = |call: &&Call| {
            let is_now = call.invoked < op.index && call.returned.is_none_or(|returned| returned >= op.index);
            is_now && !config.done.contains(call.slot)
        };
        let pending = calls.calls.iter().filter(is_pending);
        pending.map(|call| history.ops()[call.invoked].clone()).collect()
    };
    let shown = stuck.configs.iter().take(SHOWN);
    let configs = shown.clone().map(|config| Configuration {
        model: Model::Value(memory.shown(config.state)),
        last_op: config.last.map(|id| op_of(id).clone()),
        pending: pending(config),
    });
    let configs = configs.collect();
    let asked = calls.calls[stuck.call].asked;
    let mut final_paths = Vec::new();
    for config in shown {
        let start = Transition {
            op: config.last.map(|id| op_of(id).clone()),
            model: Model::Value(memory.shown(config.state)),
        };
        let expected = expected(&memory.outcomes(config.state, asked), &op.value);
        final_paths.push(vec![start, Transition { op: Some(op.clone()), model: Model::Msg(expected) }]);
    }
    let cause = match *stuck.states {
        [state] => {
            let expected = expected(&memory.outcomes(state, asked), &op.value);
            format!(", but the state could only be {}, in which {expected}", memory.shown(state).told())
        }
        _ => NO_ORDER.to_owned(),
    };
    let object = if part.is_null() { String::new() } else { format!("on {}, ", part.told()) };
    let explanation = format!("{object}{}{cause}", failing_operation(history, op));
    Failure {
        last_op: last_op.max_by_key(|op| op.index).cloned(),
        configs,
        final_paths,
        ..Failure::at(op, previous_ok, Anomaly::NotLinearizable, explanation)
    }
}

/// Describes the results that the model allows instead of the recorded result `seen`.
fn expected(outcomes: &[Value], seen: &Value) -> String {
    let others: Vec<String> = outcomes
        .iter()
        .filter(|outcome| *outcome != seen)
        .take(SHOWN)
        .map(|value| value.told().to_string())
        .collect();
    match others.is_empty() {
        true => "it is not allowed".to_owned(),
        false => format!("it returns {}", others.join(" or ")),
    }
}
