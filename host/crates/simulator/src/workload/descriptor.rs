//! The facts that the rest of the host needs about a built-in workload. Each workload states them in its own
//! file.

use super::awkward::Layout;
use super::probes::Probes;
use super::{BUILT_IN, Options, Workload, none};

/// Creates an instance of a workload, or explains why it cannot run with these options.
type Constructor = fn(&Options) -> Result<Box<dyn Workload>, String>;

/// Describes a built-in workload.
pub struct Descriptor {
    /// The argument of `--workload`.
    pub name: &'static str,
    /// The workload-specific flags that this workload reads, without dashes. Setting any other causes a
    /// warning.
    pub flags: &'static [&'static str],
    /// The flags that `test.json` records even if they have their default value.
    pub recorded_flags: &'static [&'static str],
    /// If every value must reach every node, the type of the request that adds one.
    pub spread_request: Option<&'static str>,
    /// Whether to add a caveat to a valid verdict if a node never completes some kind of operation, or leaves
    /// its final read unanswered.
    pub(crate) is_served_by_every_node: bool,
    /// Whether to add a caveat to a valid verdict if a node's register reads never return the writes of other
    /// transactions or nodes.
    pub(crate) expects_replication: bool,
    pub(super) create: Constructor,
    pub(super) probes: &'static dyn Probes,
    /// Locates the keys and values that `--awkward-values` replaces in messages. It is `None` if there are
    /// none.
    pub(super) awkward_values: Option<Layout>,
}

impl Descriptor {
    /// Creates a descriptor without optional properties. `probes` is mandatory, so that no workload lacks a
    /// convergence check by accident.
    pub(super) const fn new(
        name: &'static str,
        probes: &'static dyn Probes,
        create: Constructor,
    ) -> Descriptor {
        Descriptor {
            name,
            flags: &[],
            recorded_flags: &[],
            spread_request: None,
            is_served_by_every_node: false,
            expects_replication: false,
            create,
            probes,
            awkward_values: None,
        }
    }

    /// The built-in workload of this name.
    pub fn named(name: &str) -> Option<&'static Descriptor> {
        BUILT_IN.iter().copied().chain([&none::DESCRIPTOR]).find(|descriptor| descriptor.name == name)
    }

    /// The names of all built-in workloads.
    pub fn names() -> impl Iterator<Item = &'static str> {
        BUILT_IN.iter().map(|descriptor| descriptor.name)
    }
}
