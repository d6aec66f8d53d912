//! Which workload: one that is compiled in, or a component.

use std::fmt;
use std::sync::Arc;

use super::awkward::AwkwardWorkload;
use super::component::Component;
use super::monitor::Watched;
use super::{
    Options, Workload, broadcast, counter, echo, g_set, kafka, lin_kv, txn_list_append, txn_rw_register,
    unique_ids,
};
use crate::protocol::quote;

/// The workloads that are compiled in (spec §2.1).
pub const NAMES: [&str; 10] = [
    "broadcast",
    "echo",
    "g-counter",
    "g-set",
    "kafka",
    "lin-kv",
    "pn-counter",
    "txn-list-append",
    "txn-rw-register",
    "unique-ids",
];

/// A workload that has not begun. Cheap to clone.
#[derive(Clone, Debug)]
pub enum Definition {
    /// One that is compiled in, by its name.
    BuiltIn(&'static str),
    /// One that is a component.
    Component(Arc<Component>),
}

impl Definition {
    /// The workload of that name that is compiled in. Fails, in words, if there is none.
    pub fn named(name: &str) -> Result<Definition, String> {
        let known = NAMES.into_iter().find(|known| *known == name);
        let unknown = || format!("unknown workload {}; expected one of: {}", quote(name), NAMES.join(", "));
        known.map(Definition::BuiltIn).ok_or_else(unknown)
    }

    /// What it is called.
    pub fn name(&self) -> &str {
        match self {
            Definition::BuiltIn(name) => name,
            Definition::Component(component) => component.name(),
        }
    }

    /// What it watches that no client sees.
    pub fn watches(&self) -> Watched {
        match self {
            Definition::BuiltIn(_) => Watched::default(),
            Definition::Component(component) => component.watches(),
        }
    }

    /// The workload, ready to begin. Fails, in words, if it cannot work with the options.
    pub fn begin(&self, options: &Options) -> Result<Box<dyn Workload>, String> {
        options.check()?;
        let name = match self {
            Definition::Component(_) if !options.flags.awkward_values.is_empty() => {
                return Err("--awkward-values works only with built-in workloads; remove the flag".to_owned());
            }
            Definition::Component(component) => return Ok(Box::new(component.begin(options)?)),
            Definition::BuiltIn(name) => *name,
        };
        if let Some((option, _)) = options.flags.options.first() {
            let option = quote(option);
            return Err(format!(
                "--option {option}: {name} is a built-in workload and takes flags instead; see --help"
            ));
        }
        let workload: Box<dyn Workload> = match name {
            "broadcast" => Box::new(broadcast::Broadcast::new(options)),
            "echo" => Box::new(echo::Echo),
            "g-counter" => Box::new(counter::Counter::grow_only(options)),
            "g-set" => Box::new(g_set::GSet::new(options)),
            "kafka" => Box::new(kafka::Kafka::new(options)),
            "lin-kv" => Box::new(lin_kv::LinKv::new(options)?),
            "pn-counter" => Box::new(counter::Counter::positive_negative(options)),
            "txn-list-append" => Box::new(txn_list_append::TxnListAppend::new(options)?),
            "txn-rw-register" => Box::new(txn_rw_register::TxnRwRegister::new(options)?),
            "unique-ids" => Box::new(unique_ids::UniqueIds),
            _ => unreachable!("`named` knows all names"),
        };
        AwkwardWorkload::wrap(name, workload, &options.flags.awkward_values)
    }
}

impl fmt::Display for Definition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
