//! Names the top-level variables that a swap resets, and the shared values that it splits (`variables` in
//! `wit/node.wit`).
//!
//! The host compares values and reads no source. A constant, a lock that is free, and a variable that `load`
//! or the start hook rebuilds therefore cause no warning.

use glomers_protocol::excerpt;
use serde::Deserialize;

use super::state_warnings;
use crate::guest::{Plugin, Trap};
use crate::node::runner::Runner;
use crate::node::runner::copies::Instance;
use crate::node::runner::startup::{Startup, Step};
use crate::node::swap::saving::{self, SaveOutcome};
use crate::node::{Environment, Event, Node};
use crate::sandbox::Toolchain;

/// The longest list of names in a warning.
const MAX_LIST_CHARS: usize = 600;

/// The number of variables that are compared, since the comparison takes quadratic time.
const MAX_VARIABLES: usize = 2000;

#[derive(Deserialize)]
struct Variable {
    name: String,
    file: String,
    line: u32,
    prepared: Option<String>,
    restored: Option<String>,
    started: Option<String>,
    now: String,
}

/// Asks a successor that has just started for its variables, if it can list them.
pub(super) fn report<E: Environment>(
    successor: &mut Instance<E>,
    startup: &mut Startup,
) -> Result<Option<String>, String> {
    let report =
        successor.variables().map_err(|trap| format!("the new plugin crashed while taking over: {trap}"))?;
    Ok(report.inspect(|_| startup.steps.push(Step::Event(Event::ListVariables))))
}

/// Compares the running guest's variables with a successor's report. Call it only when the swap is
/// certain, because the guest's answer is not recorded, and may trap.
pub(super) fn reset_variables<E: Environment>(runner: &mut Runner<E>, successor: &str) -> Option<String> {
    let toolchain = runner.plugin.toolchain;
    if successor == "[]" && toolchain != Toolchain::Go {
        return None;
    }
    let world = runner.core().present();
    let old = runner.isolated(world, |runner| runner.guest.variables()).ok()??;
    losses("the swap reset", toolchain, &old, successor)
}

/// Names the variables that a swap to `plugin` would reset, for a check or a refusal. The guest keeps
/// running.
pub fn foresee<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    save: &SaveOutcome,
) -> Result<Option<String>, Trap> {
    let (SaveOutcome::Saved(saved), true) = (save, node.runner.plugin.lists_variables()) else {
        return Ok(None);
    };
    let old =
        saving::list(node, Event::ListVariables, |guest| guest.variables().map(Vec::from_iter))?.concat();
    let toolchain = node.runner.plugin.toolchain;
    if split_values(toolchain, &old).is_empty()
        && parse(&old).iter().all(|variable| variable.started.as_ref() == Some(&variable.now))
    {
        return Ok(None);
    }
    let world = node.core().present();
    let new = node.runner.with_reloaded(plugin, saved, world, |copy| copy.variables().ok()?).flatten();
    Ok(new.and_then(|new| losses("the swap would reset", toolchain, &old, &new)))
}

/// The warnings of a Go plugin. Other SDKs mark such values in the saved state, so their successor decides
/// whether anything is lost.
fn split_values(toolchain: Toolchain, report: &str) -> Vec<String> {
    if toolchain == Toolchain::Go { state_warnings::in_report(report) } else { Vec::new() }
}

/// Compares two reports. `toolchain` built the old plugin, and `lead` introduces the reset variables.
fn losses(lead: &str, toolchain: Toolchain, old: &str, new: &str) -> Option<String> {
    // A successor with the same warning has joined the value again.
    let joined = split_values(toolchain, new);
    let split = split_values(toolchain, old).into_iter().filter(|warning| !joined.contains(warning));
    let reset = describe(old, new).map(|text| format!("{lead} {text}"));
    reset.into_iter().chain(split).reduce(|one, other| format!("{one}; {other}"))
}

fn parse(report: &str) -> Vec<Variable> {
    let mut variables: Vec<_> = serde_json::from_str(report).unwrap_or_default();
    variables.truncate(MAX_VARIABLES);
    variables
}

/// Whether the old instance has changed a value that neither `load` nor the start hook has brought back.
fn is_reset(old: &Variable, new: &Variable) -> bool {
    let differs = |summary: &Option<String>| summary.as_ref().is_some_and(|summary| *summary != old.now);
    // A variable that has moved into the declared state is an alias of it, and is not reset.
    let has_alias = |summary: &Option<String>| summary.as_ref().is_some_and(|it| it.contains("@state"));
    (&old.name, &old.file) == (&new.name, &new.file)
        && (has_alias(&old.started) || !has_alias(&new.restored))
        && differs(&old.started)
        && new.prepared == new.restored
        && differs(&new.restored)
        && new.now != old.now
}

fn describe(old: &str, new: &str) -> Option<String> {
    let [old, new] = [old, new].map(parse);
    let reset = new.iter().filter(|new| old.iter().any(|old| is_reset(old, new)));
    let names: Vec<_> =
        reset.map(|Variable { name, file, line, .. }| format!("`{name}` ({file}:{line})")).collect();
    (!names.is_empty()).then(|| {
        format!(
            "{}, which the state lacks. Move each such variable into the state, or mark it with the comment \
             `glomers:cache`. If it holds the state or a part of it, change the state in place instead of \
             assigning to the variable",
            excerpt(&names.join(", "), MAX_LIST_CHARS)
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_swap_repeats_only_the_warnings_of_go_that_the_successor_lacks() {
        let report = r#"[{"name":"","file":"","line":0,"started":"","now":"","warning":"shared"}]"#;
        assert_eq!(losses("", Toolchain::Go, report, "[]").as_deref(), Some("shared"));
        assert_eq!(losses("", Toolchain::Go, report, report), None);
        assert_eq!(losses("", Toolchain::Interpreter, report, "[]"), None);
    }

    #[test]
    fn only_a_changed_value_that_does_not_come_back_is_named() {
        for (case, [started, changed], [prepared, restored, now], is_named) in [
            ("forgotten", ["0", "7"], ["0", "0", "0"], true),
            ("an edited constant", ["0", "0"], ["1", "1", "1"], false),
            ("loaded, and then drained", ["0", "7"], ["0", "7", "0"], false),
            ("converted", ["0", "7"], ["0", "70", "70"], false),
            ("rebuilt by the start hook", ["0", "7"], ["0", "0", "7"], false),
            ("a reassigned alias", ["@state", ""], ["@state", "@state", "@state"], true),
            ("moved into the state", ["", "[7]"], ["@state", "@state", "@state"], false),
            ("back at its initial value", ["1", "0"], ["0", "0", "1"], false),
        ] {
            let old =
                json!([{"name": "next", "file": "a.js", "line": 3, "started": started, "now": changed}]);
            let new = json!([{"name": "next", "file": "a.js", "line": 4, "prepared": prepared, "restored": restored, "now": now}]);
            let warning = describe(&old.to_string(), &new.to_string());
            assert_eq!(warning.is_some_and(|text| text.contains("`next` (a.js:4)")), is_named, "{case}");
        }
    }
}
