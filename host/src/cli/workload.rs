//! Resolves `--workload` to a built-in workload, or to a component in the plugins' search path.

use std::ffi::OsStr;
use std::path::Path;

use anyhow::{Context, Result};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Command};
use glomers_campaign::trial::load::{self, WORKLOAD_SUFFIX};
use glomers_checker::checker::catalog;
use glomers_runtime::sandbox::Limits;
use glomers_simulator::workload::component::Component;
use glomers_simulator::workload::{Definition, Descriptor};
use glomers_toolchains::existing_component;

use super::bundled;
use super::plugin::{self, Location, Rebuild};

/// Loads a built-in workload or a component. For example, `lock` selects `plugins/lock-workload.wasm`.
pub(super) fn load(name: &str, limits: Limits, rebuild: Rebuild) -> Result<Definition> {
    if let Ok(definition) = Definition::named(name) {
        return Ok(definition);
    }
    let locate = || search(name, is_workload)?.map_or_else(|| plugin::locate(name), Ok);
    let locate = || locate().with_context(|| format!("cannot find the workload {name}"));
    load::workload(&plugin::find_with(&format!("-w {name}"), rebuild, locate)?, limits)
}

/// Tries the name with and without the suffix in each place, so that a project's workload precedes a bundled one.
fn search(name: &str, is_wanted: fn(&str, &Path) -> bool) -> Result<Option<Location>> {
    let names = [&format!("{name}{WORKLOAD_SUFFIX}"), name];
    if plugin::is_name(name) { plugin::locate_names(&names, is_wanted) } else { Ok(None) }
}

/// Whether a component or a project is a workload.
fn is_workload(name: &str, path: &Path) -> bool {
    let is_meant = |file: &Path| plugin::read(file).is_ok_and(|wasm| Component::is_meant(&wasm));
    name.ends_with(WORKLOAD_SUFFIX)
        || is_meant(path)
        || path.join("workload.py").is_file()
        || std::fs::read_to_string(path.join("Cargo.toml")).is_ok_and(|text| text.contains("\"workload\""))
        || !bundled::is_source(path) && existing_component(path).is_some_and(|file| is_meant(&file))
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
        // The schedule of a shell can name a workload that the list omits.
        if let Some(descriptor) = value.to_str().and_then(Descriptor::named) {
            return Ok(descriptor.name.to_owned());
        }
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
    let is_component = |name: &&str| !plugin::is_name(name) || !matches!(search(name, |_, _| true), Ok(None));
    let parser = PossibleValuesParser::new(known.into_iter().map(PossibleValue::new));
    let built_in = parser.parse_ref(command, arg, value);
    built_in.or_else(|error| value.to_str().filter(is_component).map(str::to_owned).ok_or(error))
}
