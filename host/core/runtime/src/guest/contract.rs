//! Checks a component against `wit/node.wit`: which interfaces it exports, and whether their functions have
//! the right types.

use std::collections::BTreeMap;

use wasmtime::Result;
use wasmtime::component::InstancePre;

use super::types::{Answers, Context, Entry, Failure, ListedWork, Message, Saved, SavedText, TextToRestore};
use crate::sandbox::{Contract, Rejected};

/// The WIT package and version that this host implements for nodes.
pub(super) const CONTRACT: Contract = Contract { package: "glomers:node", track: "0.1.", version: "0.1.1" };

/// Names of the contract's interfaces as a component exports them.
#[derive(Clone, Default)]
pub(super) struct Exports {
    pub node: String,
    pub batch: Option<String>,
    pub events: Option<String>,
    pub expiry: Option<String>,
    pub inspect: Option<String>,
    pub migrate: Option<String>,
    pub handover: Option<String>,
    pub strings: Option<String>,
    pub timers: Option<String>,
    pub variables: Option<String>,
}

impl From<BTreeMap<String, String>> for Exports {
    fn from(mut names: BTreeMap<String, String>) -> Exports {
        Exports {
            node: names.remove("node").unwrap_or_default(),
            batch: names.remove("batch"),
            events: names.remove("events"),
            expiry: names.remove("expiry"),
            inspect: names.remove("inspect"),
            migrate: names.remove("migrate"),
            handover: names.remove("handover"),
            strings: names.remove("strings"),
            timers: names.remove("timers"),
            variables: names.remove("variables"),
        }
    }
}

/// Checks the types of the exports, so that a mismatch is found when a plugin is loaded and not when it is
/// first called.
pub(super) fn check_exports<T: 'static>(pre: &InstancePre<T>, exports: &Exports) -> Result<(), Rejected> {
    CONTRACT.check_export::<T, (Context<'_>,), (Result<(), String>,)>(pre, &exports.node, "init")?;
    CONTRACT.check_export::<T, (Message<'_>,), ()>(pre, &exports.node, "on-message")?;
    if let Some(batch) = &exports.batch {
        CONTRACT.check_export::<T, (&str, &[Entry]), (Answers,)>(pre, batch, "on-messages")?;
    }
    if let Some(events) = &exports.events {
        CONTRACT.check_export::<T, (u64, Result<&str, &Failure>), ()>(pre, events, "on-reply")?;
        CONTRACT.check_export::<T, (u64,), ()>(pre, events, "on-timer")?;
    }
    if let Some(expiry) = &exports.expiry {
        CONTRACT.check_export::<T, (u64,), ()>(pre, expiry, "on-expired")?;
    }
    if let Some(inspect) = &exports.inspect {
        CONTRACT.check_export::<T, (), (String,)>(pre, inspect, "state")?;
    }
    if let Some(migrate) = &exports.migrate {
        CONTRACT.check_export::<T, (), (Result<Option<Saved>, String>,)>(pre, migrate, "save")?;
        CONTRACT.check_export::<T, (Context<'_>, &Saved), (Result<(), String>,)>(pre, migrate, "load")?;
    }
    if let Some(handover) = &exports.handover {
        type Started = (Result<(), String>,);
        CONTRACT.check_export::<T, (), (Result<Option<Saved>, String>,)>(pre, handover, "snapshot")?;
        CONTRACT.check_export::<T, (), (Vec<ListedWork>,)>(pre, handover, "pending")?;
        CONTRACT.check_export::<T, (Context<'_>, bool), Started>(pre, handover, "prepare")?;
        CONTRACT.check_export::<T, (&Saved,), Started>(pre, handover, "restore")?;
        CONTRACT.check_export::<T, (), Started>(pre, handover, "start")?;
        CONTRACT.check_export::<T, (bool,), ()>(pre, handover, "set-probation")?;
    }
    if let Some(strings) = &exports.strings {
        CONTRACT.check_export::<T, (), (Result<SavedText, String>,)>(pre, strings, "snapshot")?;
        CONTRACT.check_export::<T, (TextToRestore<'_>,), (Result<(), String>,)>(pre, strings, "restore")?;
    }
    if let Some(variables) = &exports.variables {
        CONTRACT.check_export::<T, (), (String,)>(pre, variables, "report")?;
    }
    if let Some(timers) = &exports.timers {
        CONTRACT.check_export::<T, (), ()>(pre, timers, "defer")?;
    }
    Ok(())
}
