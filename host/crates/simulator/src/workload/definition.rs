//! The choice of a workload: built-in, or a WebAssembly component.

use std::fmt;

use glomers_protocol::quote;

use super::awkward::AwkwardWorkload;
use super::monitor::Watched;
use super::probes::{Data, Opaque};
use super::{Descriptor, Options, Workload};
use crate::Test;

/// A workload that has not been instantiated. It is cheap to clone.
#[derive(Clone, Debug)]
pub enum Definition {
    /// A built-in workload, identified by name.
    BuiltIn(&'static str),
    /// A workload that a WebAssembly component implements.
    #[cfg(feature = "wasm")]
    Component(std::sync::Arc<super::component::Component>),
}

impl Definition {
    /// Looks up a built-in workload. The error lists the valid names.
    pub fn named(name: &str) -> Result<Definition, String> {
        built_in(name).map(|descriptor| Definition::BuiltIn(descriptor.name))
    }

    /// The workload's name.
    pub fn name(&self) -> &str {
        match self {
            Definition::BuiltIn(name) => name,
            #[cfg(feature = "wasm")]
            Definition::Component(component) => component.name(),
        }
    }

    /// The internal events that the workload's monitor observes.
    pub fn watches(&self) -> Watched {
        match self {
            Definition::BuiltIn(_) => Watched::default(),
            #[cfg(feature = "wasm")]
            Definition::Component(component) => component.watches(),
        }
    }

    /// Instantiates the workload for one run. Returns an error message if the options do not suit it.
    pub fn begin(&self, options: &Options) -> Result<Box<dyn Workload>, String> {
        options.check()?;
        let name = match self {
            #[cfg(feature = "wasm")]
            Definition::Component(_) if !options.flags.awkward_values.is_empty() => {
                return Err("--awkward-values works only with built-in workloads; remove the flag".to_owned());
            }
            #[cfg(feature = "wasm")]
            Definition::Component(component) => return Ok(Box::new(component.begin(options)?)),
            Definition::BuiltIn(name) => *name,
        };
        if let Some((option, _)) = options.flags.options.first() {
            let option = quote(option);
            return Err(format!(
                "--option {option}: {name} is a built-in workload and takes flags instead; see --help"
            ));
        }
        let descriptor = built_in(name)?;
        let (workload, kinds) = ((descriptor.create)(options)?, &options.flags.awkward_values);
        match descriptor.awkward_values {
            _ if kinds.is_empty() => Ok(workload),
            Some(layout) => Ok(Box::new(AwkwardWorkload::new(workload, layout, kinds))),
            None => {
                Err(format!("--awkward-values: {name} sends no arbitrary keys or values; remove the flag"))
            }
        }
    }

    /// The descriptor, if the workload is built in.
    pub fn descriptor(&self) -> Option<&'static Descriptor> {
        match self {
            Definition::BuiltIn(name) => Descriptor::named(name),
            #[cfg(feature = "wasm")]
            Definition::Component(_) => None,
        }
    }
}

/// Instantiates the workload of a test, with scattered values if the test asks for them.
pub fn of_test(test: &Test) -> Result<Box<dyn Workload>, String> {
    let workload = test.workload.begin(&test.options)?;
    match test.workload.descriptor().and_then(|descriptor| descriptor.awkward_values) {
        _ if !test.variation.scatters_values => Ok(workload),
        _ if !test.options.flags.awkward_values.is_empty() => {
            Err("--scattered-values cannot be used with --awkward-values; remove one".to_owned())
        }
        Some(layout) => Ok(Box::new(AwkwardWorkload::new(workload, layout, &[]))),
        None => Err(format!("--scattered-values does not apply to {}; remove the flag", test.workload)),
    }
}

impl Data {
    pub fn of(test: &Test) -> Data {
        let probes = test.workload.descriptor().map_or(&Opaque as _, |descriptor| descriptor.probes);
        Data(probes.variant(&test.options.flags).unwrap_or(probes))
    }
}

fn built_in(name: &str) -> Result<&'static Descriptor, String> {
    Descriptor::named(name).ok_or_else(|| {
        let names: Vec<_> = Descriptor::names().collect();
        format!("unknown workload {}; expected one of: {}", quote(name), names.join(", "))
    })
}

impl fmt::Display for Definition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
