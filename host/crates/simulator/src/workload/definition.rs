//! Which workload: one that is compiled in, or a component.

use std::fmt;

use glomers_protocol::quote;

use super::awkward::AwkwardWorkload;
use super::monitor::Watched;
use super::probes::{Data, Opaque};
use super::{Descriptor, Options, Workload};
use crate::Test;

/// A workload that has not begun. Cheap to clone.
#[derive(Clone, Debug)]
pub enum Definition {
    /// One that is compiled in, by its name.
    BuiltIn(&'static str),
    /// One that is a component.
    #[cfg(feature = "wasm")]
    Component(std::sync::Arc<super::component::Component>),
}

impl Definition {
    /// The workload of that name that is compiled in. Fails, in words, if there is none.
    pub fn named(name: &str) -> Result<Definition, String> {
        built_in(name).map(|descriptor| Definition::BuiltIn(descriptor.name))
    }

    /// What it is called.
    pub fn name(&self) -> &str {
        match self {
            Definition::BuiltIn(name) => name,
            #[cfg(feature = "wasm")]
            Definition::Component(component) => component.name(),
        }
    }

    /// What it watches that no client sees.
    pub fn watches(&self) -> Watched {
        match self {
            Definition::BuiltIn(_) => Watched::default(),
            #[cfg(feature = "wasm")]
            Definition::Component(component) => component.watches(),
        }
    }

    /// The workload, ready to begin. Fails, in words, if it cannot work with the options.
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
    pub(crate) fn descriptor(&self) -> Option<&'static Descriptor> {
        match self {
            Definition::BuiltIn(name) => Descriptor::named(name),
            #[cfg(feature = "wasm")]
            Definition::Component(_) => None,
        }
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
