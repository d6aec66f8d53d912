//! Resolves `--workload` to a built-in workload, or to a component in the plugins' search path.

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

use super::plugin::{self, Location, NotBuilt, Rebuild, UserDirectories};

/// Loads a built-in workload or a component. For example, `lock` selects `plugins/lock-workload.wasm`.
pub(super) fn load(name: &str, limits: Limits, rebuild: Rebuild) -> Result<Definition> {
    if let Ok(definition) = Definition::named(name) {
        return Ok(definition);
    }
    let location = locate(name).with_context(|| format!("cannot find the workload {name}"))?;
    load::workload(&plugin::component_of(location, rebuild)?, limits)
}

fn locate(name: &str) -> Result<Location> {
    let search = |name: &str| plugin::locate(name, UserDirectories::default());
    if !plugin::is_bare_name(name) {
        return search(name);
    }
    let suffixed = format!("{name}{WORKLOAD_SUFFIX}");
    // Try both names in each directory, so that a project's workload takes precedence over a bundled one.
    let is_workload = |path: &PathBuf| plugin::read(path).is_ok_and(|wasm| Component::is_meant(&wasm));
    let has_source = |path: &PathBuf| glomers_toolchains::source_of(path).is_some();
    for (long, short) in plugin::candidate_paths(&suffixed).into_iter().zip(plugin::candidate_paths(name)) {
        if long.is_file() {
            return Ok(Location::of_name(long));
        }
        if is_workload(&short) {
            return Ok(Location::of_name(short));
        }
        // A workload that is not built yet must not fall back to the host's workload of the same name.
        if has_source(if name.ends_with(WORKLOAD_SUFFIX) { &short } else { &long }) {
            break;
        }
    }
    let found = search(&suffixed);
    if exists(&found) { found } else { search(name) }
}

/// Whether the search found a component or its source.
fn exists(found: &Result<Location>) -> bool {
    found.as_ref().err().is_none_or(|error| error.is::<NotBuilt>())
}

/// Parses the name of a built-in workload, or the name or path of a workload component.
#[derive(Clone)]
pub(super) struct WorkloadName;

/// Parses the same values as [`WorkloadName`], and also the names of checkers.
#[derive(Clone)]
pub(super) struct WorkloadOrChecker;

impl TypedValueParser for WorkloadName {
    type Value = String;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<String, clap::Error> {
        parse(Descriptor::names(), command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(Descriptor::names().map(PossibleValue::new)))
    }
}

impl TypedValueParser for WorkloadOrChecker {
    type Value = String;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<String, clap::Error> {
        parse(workloads_and_checkers(), command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(workloads_and_checkers().map(PossibleValue::new)))
    }
}

fn workloads_and_checkers() -> impl Iterator<Item = &'static str> {
    Descriptor::names().chain(catalog::ALL.iter().map(|checker| checker.name))
}

fn parse(
    known: impl IntoIterator<Item = &'static str>,
    command: &Command,
    arg: Option<&Arg>,
    value: &OsStr,
) -> Result<String, clap::Error> {
    // A wrong path is reported later, with all the places that were tried.
    let is_component = |name: &&str| !plugin::is_bare_name(name) || exists(&locate(name));
    let parser = PossibleValuesParser::new(known.into_iter().map(PossibleValue::new));
    let built_in = parser.parse_ref(command, arg, value);
    built_in.or_else(|error| value.to_str().filter(is_component).map(str::to_owned).ok_or(error))
}
