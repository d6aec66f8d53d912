//! Names the top-level variables that a swap resets, and the shared values that it splits (`variables` in
//! `wit/node.wit`).
//!
//! The host compares values and reads no source. A constant, a lock that is free, and a variable that `load`
//! or the start hook rebuilds therefore refuse no swap.

use glomers_protocol::excerpt;
use serde::Deserialize;

use crate::node::Environment;
use crate::node::runner::Runner;
use crate::sandbox::Toolchain;

/// The longest list of names in a refusal.
const MAX_LIST_CHARS: usize = 600;

/// The number of variables that are compared, since the comparison takes quadratic time.
const MAX_VARIABLES: usize = 2000;

const MAX_WARNINGS: usize = 16;
const MAX_WARNING_CHARS: usize = 2000;

/// The errors of the Go, JavaScript and Python SDKs if a plugin declares no state. These SDKs export
/// `migrate` regardless, and the interface has no other way to report that.
const NO_STATE: [&str; 3] = [
    "the plugin does not call Node.Migrate",
    "the plugin does not call node.migrate",
    "the plugin has no node.on_save",
];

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

/// Saves the guest's state, and describes what a swap would lose. The guest must not run afterwards, because
/// these calls are not recorded, and may trap.
pub fn final_warnings<E: Environment>(runner: &mut Runner<E>) -> Vec<String> {
    let unsavable =
        |reason: &str| vec![format!("a hot swap would fail: {}", excerpt(reason, MAX_WARNING_CHARS))];
    let world = runner.core().present();
    runner.isolated(world, |runner| match runner.guest.snapshot() {
        Ok(Ok(_)) => warnings(&runner.guest.variables().ok().flatten().unwrap_or_default()),
        Ok(Err(reason)) if NO_STATE.iter().any(|text| reason.contains(text)) => Vec::new(),
        Ok(Err(reason)) => unsavable(&reason),
        Err(trap) => unsavable(&format!("`save` crashed: {}", trap.reason)),
    })
}

/// The warnings in a result of `variables.report`.
pub fn warnings(report: &str) -> Vec<String> {
    #[derive(Deserialize)]
    struct Entry {
        warning: Option<String>,
    }
    let entries: Vec<Entry> = serde_json::from_str(report).unwrap_or_default();
    let warnings = entries.into_iter().filter_map(|entry| entry.warning).take(MAX_WARNINGS);
    warnings.map(|text| excerpt(&text, MAX_WARNING_CHARS)).collect()
}

/// Compares the reports of the running guest and its successor. `toolchain` built the former, and `new_fields`
/// lists the fields that the latter's state has gained.
pub(super) fn losses(
    toolchain: Toolchain,
    old: &str,
    new: &str,
    new_fields: impl Fn() -> Vec<String>,
) -> Option<String> {
    // Other SDKs than Go's mark a shared value in the saved state, so their successor decides what is lost. In
    // Go, a successor with the same warning has joined the value again.
    let joined = warnings(new);
    let split = warnings(old).into_iter().filter(|it| toolchain == Toolchain::Go && !joined.contains(it));
    describe(old, new, new_fields).into_iter().chain(split).reduce(|one, other| format!("{one}; {other}"))
}

fn parse(report: &str) -> Vec<Variable> {
    let mut variables: Vec<_> = serde_json::from_str(report).unwrap_or_default();
    variables.truncate(MAX_VARIABLES);
    variables
}

pub(super) fn has_changed(report: &str) -> bool {
    parse(report).iter().any(Variable::has_changed)
}

impl Variable {
    fn has_changed(&self) -> bool {
        self.started.as_ref().is_some_and(|started| *started != self.now)
    }

    fn is(&self, other: &Variable) -> bool {
        (&self.name, &self.file) == (&other.name, &other.file)
    }

    /// Whether neither `load` nor the start hook has given this variable the value of `old`.
    fn lacks(&self, old: &Variable) -> bool {
        self.prepared == self.restored
            && self.restored.as_ref().is_some_and(|it| *it != old.now)
            && self.now != old.now
    }
}

/// Whether a variable is an alias of a part of the declared state.
fn has_alias(summary: &Option<String>) -> bool {
    summary.as_ref().is_some_and(|it| it.contains("@state"))
}

fn describe(old: &str, new: &str, new_fields: impl Fn() -> Vec<String>) -> Option<String> {
    let [old, new] = [old, new].map(parse);
    let added = Vec::from_iter(new.iter().filter(|new| !old.iter().any(|old| old.is(new))));
    let reset = |old: &Variable| match new.iter().find(|new| new.is(old)) {
        Some(new) if has_alias(&old.started) || !has_alias(&new.restored) => {
            new.lacks(old).then_some(new.line)
        }
        // The variable is gone. That is no loss, unless it lives on under another name or as a new field.
        _ => {
            let is_renamed = added.iter().any(|new| new.prepared == old.started && new.lacks(old))
                && !added.iter().any(|new| new.now == old.now || new.prepared != new.restored);
            (is_renamed || new_fields().iter().any(|it| it.eq_ignore_ascii_case(&old.name)))
                .then_some(old.line)
        }
    };
    let changed = old.iter().filter(|old| old.has_changed());
    let names =
        Vec::from_iter(changed.filter_map(|it| Some(format!("`{}` ({}:{})", it.name, it.file, reset(it)?))));
    (!names.is_empty()).then(|| {
        format!(
            "the swap would reset {}, which the running version's state lacks. Keep each such variable in the \
             state, or mark it with the comment `glomers:cache` if it may be reset. If it holds the state or a part \
             of it, change the state in place instead of assigning to the variable",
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
        assert_eq!(losses(Toolchain::Go, report, "[]", Vec::new).as_deref(), Some("shared"));
        assert_eq!(losses(Toolchain::Go, report, report, Vec::new), None);
        assert_eq!(losses(Toolchain::Interpreter, report, "[]", Vec::new), None);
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
            let warning = describe(&old.to_string(), &new.to_string(), Vec::new);
            assert_eq!(warning.is_some_and(|text| text.contains("`next` (a.js:4)")), is_named, "{case}");
        }
    }

    #[test]
    fn a_variable_may_be_removed_but_not_renamed_or_moved_without_its_value() {
        let old =
            json!([{"name": "next", "file": "a.js", "line": 3, "started": "0", "now": "7"}]).to_string();
        let other = |restored| json!([{"name": "id", "file": "a.js", "line": 3, "prepared": "0", "restored": restored, "now": restored}]);
        for row @ (new, field, is_named) in &[
            (json!([]), "total", false),
            (json!([]), "Next", true),
            (other("0"), "total", true),
            (other("7"), "total", false),
        ] {
            let loss = describe(&old, &new.to_string(), || vec![(*field).to_owned()]);
            assert_eq!(loss.is_some(), *is_named, "{row:?}");
        }
    }
}
