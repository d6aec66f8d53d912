//! Which workload is meant: one that is compiled in, or a component, found as plugins are.

use std::ffi::OsStr;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Command};
use glomers_campaign::trial::load::{self, WORKLOAD_SUFFIX};
use glomers_checker::checker::catalog;
use glomers_runtime::sandbox::Limits;
use glomers_simulator::workload::component::Component;
use glomers_simulator::workload::{Definition, Descriptor};

use super::plugin::{self, NotBuilt};

/// The workload of this name, or the component that it leads to: `lock` to `plugins/lock-workload.wasm`.
pub(super) fn load(name: &str, limits: Limits) -> Result<Definition> {
    if let Ok(definition) = Definition::named(name) {
        return Ok(definition);
    }
    let path = find(name).with_context(|| format!("cannot find the workload {name}"))?;
    load::workload(&path, limits)
}

fn find(name: &str) -> Result<PathBuf> {
    if !plugin::is_bare_name(name) {
        return plugin::find(name);
    }
    let own = format!("{name}{WORKLOAD_SUFFIX}");
    // A project's own workload goes before one that comes with this program, whichever of the two names it has.
    let is_workload = |path: &PathBuf| plugin::read(path).is_ok_and(|wasm| Component::is_meant(&wasm));
    let near = plugin::places(&own).into_iter().zip(plugin::places(name)).find_map(|(own, plain)| {
        Some(own).filter(|own| own.is_file()).or_else(|| Some(plain).filter(is_workload))
    });
    if let Some(near) = near {
        return Ok(near);
    }
    let own = plugin::find(&own);
    if is_there(&own) { own } else { plugin::find(name) }
}

/// Whether there is a component, built or not.
fn is_there(found: &Result<PathBuf>) -> bool {
    found.as_ref().err().is_none_or(|error| error.is::<NotBuilt>())
}

/// Takes names of workloads that are compiled in, and whatever leads to a component.
#[derive(Clone)]
pub(super) struct WorkloadName;

/// Takes those, and the names of checkers.
#[derive(Clone)]
pub(super) struct Judges;

impl TypedValueParser for WorkloadName {
    type Value = String;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<String, clap::Error> {
        parse(Descriptor::names(), command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(Descriptor::names().map(PossibleValue::new)))
    }
}

impl TypedValueParser for Judges {
    type Value = String;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<String, clap::Error> {
        parse(judges(), command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(judges().map(PossibleValue::new)))
    }
}

fn judges() -> impl Iterator<Item = &'static str> {
    Descriptor::names().chain(catalog::ALL.iter().map(|checker| checker.name))
}

fn parse(
    known: impl IntoIterator<Item = &'static str>,
    command: &Command,
    arg: Option<&Arg>,
    value: &OsStr,
) -> Result<String, clap::Error> {
    // A wrong path is reported later, with all the places that were tried.
    let is_component = |name: &&str| !plugin::is_bare_name(name) || is_there(&find(name));
    let parser = PossibleValuesParser::new(known.into_iter().map(PossibleValue::new));
    let built_in = parser.parse_ref(command, arg, value);
    built_in.or_else(|error| value.to_str().filter(is_component).map(str::to_owned).ok_or(error))
}
