//! Runs the checks that a workload component declares. Each names a checker, and may first project the
//! history.

use std::borrow::Cow;

use glomers_checker::checker::availability::{self, Availability};
use glomers_checker::checker::linear::{self, Budget, object};
use glomers_checker::checker::txn::{Options as Models, list_append, rw_register};
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, counter, kafka, set_full, unique_ids};
use glomers_checker::history::{History, Kind, Op, Process};

use super::contract::Exports;
use super::instance::Instance;
use super::model::ForeignModel;
use super::types::{self, Check, Entry, Freshness, Judge};
use super::written::EntryJson;
use crate::workload::Checked;
use crate::workload::monitor::Watched;

const NS_PER_MS: u64 = 1_000_000;

/// Verifies that the component exports the interfaces that its checks need, and names valid consistency
/// models.
pub(super) fn check(checks: &[Check], watched: Watched, exports: &Exports) -> Result<(), String> {
    if watched != Watched::default() && !exports.has_monitor() {
        return Err(
            "it watches messages or node state, but does not export the interface `monitor`".to_owned()
        );
    }
    for Check { name, judge, is_projected } in checks {
        let missing = match judge {
            Judge::Model(_) if !exports.has_model() => Some("model"),
            Judge::ByItself if !exports.has_judge() => Some("judge"),
            _ if *is_projected && !exports.has_projection() => Some("projection"),
            _ => None,
        };
        if let Some(missing) = missing {
            return Err(format!("its check {name} needs the interface {missing}, which it does not export"));
        }
        if let Judge::ListAppend(names) | Judge::RwRegister(names) = judge {
            models(names).map_err(|error| format!("its check {name}: {error}"))?;
        }
    }
    Ok(())
}

fn models(names: &[String]) -> Result<Models, String> {
    names.join(",").parse().map_err(|error| format!("{error}"))
}

/// Runs every declared check on the history, and combines the results.
pub(super) fn judge(instance: &Instance, history: &History) -> Checked {
    let mut judged: Vec<(&str, Checked)> = Vec::new();
    for check in &instance.component.checks {
        let projected = match check.is_projected {
            true => project(instance, &check.name, history),
            false => Some(Cow::Borrowed(history)),
        };
        let checked = projected.map(|history| answer(instance, &check.judge, &history));
        if let Some(trap) = instance.failure() {
            return Checked::failed(trap.reason, trap.frames);
        }
        judged.extend(checked.map(|checked| (&*check.name, checked)));
    }
    Checked::all(judged)
}

/// Maps the history through the component's `project` for one check, preserving every index. Returns `None`
/// if the workload fails.
fn project<'h>(instance: &Instance, check: &str, history: &'h History) -> Option<Cow<'h, History>> {
    let mut shown: Vec<Op> = Vec::with_capacity(history.ops().len());
    for op in history.ops() {
        let is_hidden = history
            .invocation_of(op.index)
            .is_some_and(|begun| shown[begun.index].process == Process::Nemesis);
        let projected = match is_hidden || op.process == Process::Nemesis {
            true => None,
            false => {
                let written = EntryJson::of(op);
                let entry = written.entry(op);
                let (operation,) = instance.call(|functions, store| {
                    let project = functions.project.as_ref().expect("`check` has seen it");
                    project.call(store, (check, entry))
                })?;
                operation
            }
        };
        shown.push(match projected {
            Some(operation) => {
                let value = instance.value("project", &operation.value)?;
                Op { f: operation.f.into(), value, ..op.clone() }
            }
            // Hide the operation as a nemesis record, which all checkers ignore.
            None => Op { process: Process::Nemesis, kind: Kind::Info, ..op.clone() },
        });
    }
    match history.derive(shown) {
        Ok(history) => Some(Cow::Owned(history)),
        Err(error) => {
            instance.fail(format!("`project` returned an invalid history for {check}: {error}"));
            None
        }
    }
}

fn answer(instance: &Instance, judge: &Judge, history: &History) -> Checked {
    match judge {
        Judge::SetFull(add) => {
            let result = set_full::check(history, add);
            Checked::new(result.valid, &result)
        }
        Judge::Counter => {
            let result = counter::check(history);
            Checked::new(result.valid, &result)
        }
        Judge::UniqueIds => {
            let result = unique_ids::check(history);
            Checked::new(result.valid, &result)
        }
        Judge::ListAppend(names) => {
            let result = list_append::check(history, &models(names).unwrap_or_default());
            Checked::new(result.valid, &result)
        }
        Judge::RwRegister(names) => {
            let result = rw_register::check(history, &models(names).unwrap_or_default());
            Checked::new(result.valid, &result)
        }
        Judge::Kafka => {
            let result = kafka::check(history, &kafka::Options::default());
            Checked::new(result.valid, &result)
        }
        Judge::Availability(fraction) => {
            let result = availability::check(history, Some(Availability::Fraction(*fraction)));
            Checked::new(result.valid, &result)
        }
        Judge::Registers => {
            let result = linear::check(history, &Budget::default());
            Checked::new(result.valid, &result)
        }
        Judge::Model(freshness) => {
            let freshness = match *freshness {
                Freshness::Fresh => object::Freshness::Fresh,
                Freshness::Stale(lag_ms) => object::Freshness::Stale(u64::from(lag_ms) * NS_PER_MS),
                Freshness::BySession => object::Freshness::BySession,
            };
            let result = object::check(history, &mut ForeignModel(instance), freshness, &Budget::default());
            Checked::new(result.valid, &result)
        }
        Judge::ByItself => run_custom_checker(instance, history),
    }
}

/// Runs the component's own checker.
fn run_custom_checker(instance: &Instance, history: &History) -> Checked {
    let written: Vec<(EntryJson, &Op)> = history.client_ops().map(|op| (EntryJson::of(op), op)).collect();
    let entries: Vec<Entry<'_>> = written.iter().map(|(written, op)| written.entry(op)).collect();
    let found = instance.call_with_long_timeout(|functions, store| {
        let judge = functions.judge.as_ref().expect("`check` has seen it");
        judge.call(store, (&entries,))
    });
    let (found,) = found.unwrap_or_default();
    Checked::found(found.into_iter().map(|found| finding(found, history)).collect())
}

/// Converts a component's finding to the checkers' type, dropping indices outside the history.
fn finding(found: types::Finding, history: &History) -> Finding {
    let involved = found.involved.into_iter().map(|(index, part)| (index as usize, part));
    let involved: Vec<_> = involved.filter(|(index, _)| *index < history.ops().len()).collect();
    let finding = match involved.last() {
        Some((last, _)) => Finding::at(Anomaly::BrokenRule, &history.ops()[*last], found.text),
        None => Finding::overall(Anomaly::BrokenRule, found.text),
    };
    Finding { which: Some(found.rule), ..finding.involving(involved) }
}
