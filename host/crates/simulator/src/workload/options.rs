//! The options of a workload: the cluster's shape and the workload-specific flags.

use clap::{Args, Command, FromArgMatches, ValueEnum};
use serde::{Deserialize, Serialize};

use super::{ValueKind, broadcast, lin_kv, txn};

/// The command-line settings that workloads can read (spec §2).
#[derive(Clone, Debug)]
pub struct Options {
    /// The nodes, in the cluster's order.
    pub nodes: Vec<String>,
    /// The names of the services that a plugin plays (`--service`).
    pub fakes: Vec<String>,
    /// The number of client workers.
    pub concurrency: usize,
    /// Mean one-way latency between servers, in milliseconds.
    pub latency_ms: u64,
    /// The workload-specific flags.
    pub flags: Flags,
}

/// The workload-specific flags. Most are declared in their workload's module.
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Flags {
    /// The flags of the broadcast workload.
    #[command(flatten)]
    #[serde(flatten)]
    pub broadcast: broadcast::Flags,
    /// The flags of the lin-kv workload.
    #[command(flatten)]
    #[serde(flatten)]
    pub lin_kv: lin_kv::Flags,
    /// The flags of the transaction and kafka workloads.
    #[command(flatten)]
    #[serde(flatten)]
    pub txn: txn::Flags,
    /// Offset at which a kafka client starts polling a new key.
    #[arg(long, value_name = "WHERE", default_value = "zero", help_heading = "Load")]
    pub kafka_start: KafkaStart,
    /// Send keys and values that serializers often corrupt.
    ///
    /// The checker verifies that the nodes return these keys and values unchanged. KINDS is a comma-separated
    /// list. If you omit KINDS, the clients send all kinds.
    #[arg(long, value_name = "KINDS", value_delimiter = ',', num_args = 0..=1, help_heading = "Load",
        default_missing_value = "floats,big-integers,unicode,large,nested")]
    pub awkward_values: Vec<ValueKind>,
    /// Set an option of a workload component.
    ///
    /// A workload component is a custom workload, compiled to WebAssembly. `host inspect` lists its options.
    /// You can repeat this flag.
    #[arg(long = "option", value_name = "NAME=VALUE", value_parser = option, help_heading = "Load")]
    #[serde(rename = "option")]
    pub options: Vec<(String, String)>,
}

/// Where a kafka client starts polling a key that is new to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KafkaStart {
    /// At offset 0, as Maelstrom's clients do.
    Zero,
    /// At the offset that `list_committed_offsets` returns, or at 0 if there is none.
    Committed,
}

fn option(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("must have the form NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

impl Flags {
    /// The last `--option` value with this name, or else the value of the built-in flag of that name.
    #[cfg(feature = "wasm")]
    pub(super) fn named(&self, name: &str) -> Option<String> {
        let said = self.options.iter().rev().find(|(said, _)| said == name);
        said.map(|(_, value)| value.clone()).or_else(|| {
            Some(match name {
                "topology" => self.broadcast.topology.to_string(),
                "values" => self.lin_kv.values.to_string(),
                "key-count" => self.txn.key_count.to_string(),
                "max-txn-length" => self.txn.max_txn_length.to_string(),
                "max-writes-per-key" => self.txn.max_writes_per_key.to_string(),
                "consistency-models" => self.txn.consistency_models.clone(),
                _ => return None,
            })
        })
    }
}

/// Takes the defaults from clap, by parsing an empty command line.
impl Default for Flags {
    fn default() -> Flags {
        let command = Flags::augment_args(Command::new("default").no_binary_name(true));
        let matches = command.get_matches_from([""; 0]);
        Flags::from_arg_matches(&matches).expect("every flag has a default")
    }
}

/// The upper bound on counts in the options, such as nodes, workers and keys.
const MAX_COUNT: usize = 1_000_000;

impl Options {
    /// The nodes and the services, in the order in which a schedule numbers them.
    pub fn servers(&self) -> impl Iterator<Item = &str> {
        let fakes = self.fakes.iter().map(String::as_str);
        self.nodes.iter().map(String::as_str).chain(glomers_services::NAMES).chain(fakes)
    }

    /// The name of the node or service with this number.
    pub fn server(&self, place: usize) -> &str {
        self.nodes
            .get(place)
            .map(String::as_str)
            .or_else(|| self.servers().nth(place))
            .expect("it has a number")
    }

    /// The index of the node to which a worker sends its requests.
    pub fn node_of(&self, worker: usize) -> usize {
        worker % self.nodes.len()
    }

    /// The worker that runs a logical client process. A crashed process's replacement stays on the same
    /// worker.
    pub fn worker_of(&self, process: u64) -> usize {
        (process % self.concurrency as u64) as usize
    }

    /// Rejects counts of zero, which leave nothing to generate, and counts large enough to exhaust memory.
    pub(super) fn check(&self) -> Result<(), String> {
        let counts = [
            ("nodes", self.nodes.len()),
            ("concurrency", self.concurrency),
            ("key-count", self.flags.txn.key_count),
            ("max-txn-length", self.flags.txn.max_txn_length),
            ("max-writes-per-key", usize::from(self.flags.txn.max_writes_per_key > 0)),
        ];
        match counts.iter().find(|(_, count)| !(1..=MAX_COUNT).contains(count)) {
            Some((option, 0)) => Err(format!("--{option} must be at least 1")),
            Some((option, _)) => Err(format!("--{option} must be at most {MAX_COUNT}")),
            None => Ok(()),
        }
    }
}
