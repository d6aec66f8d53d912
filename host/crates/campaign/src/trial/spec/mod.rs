//! The typed configuration of a test: workload, cluster, load, network, faults and checks.
//!
//! Command-line flags and the `test` string of a scenario are parsed into a [`TestSpec`]. Stored flags and
//! replay commands are printed from a `TestSpec`. A spec contains neither the plugin nor the seed, because
//! the same spec is used with many plugins and seeds.

mod build;
mod ignored;
pub(super) mod invariants;
pub mod notation;
mod option_set;
mod options;
mod resolved;
pub mod shell;
pub mod stored;
#[cfg(test)]
mod tests;
pub mod toml_file;
pub mod units;
mod versions;

pub use self::ignored::Ignored;
pub(super) use self::option_set::text as argument_text;
pub use self::option_set::{OptionSet, Options, Schema};
pub use self::options::{Concurrency, LivenessMode, TestOptions, setting};
pub use self::shell::SpecError;

/// The configuration of a test. Its fields are those of [`TestOptions`].
///
/// ```
/// # use glomers_campaign::trial::spec as host;
/// use host::TestSpec;
///
/// let mut spec: TestSpec = "-w g-set --latency 0.1s".parse()?;
/// assert_eq!(spec.latency, 100);
///
/// spec.node_count = Some(3);
/// assert_eq!(spec.to_string(), "--workload g-set --node-count 3 --latency 100");
/// assert_eq!(serde_json::to_string(&spec)?, r#"{"workload":"g-set","node-count":3,"latency":100}"#);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub type TestSpec = OptionSet<TestOptions>;
