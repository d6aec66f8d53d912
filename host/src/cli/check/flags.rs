//! The flags that select and configure the checker for a history.

use anyhow::Result;
use clap::Args;
use glomers_campaign::history_check::{CheckerOptions, Judge, Options};
use glomers_checker::checker::Anomaly;
use glomers_checker::checker::cycles::isolation::AnomalySet;
use glomers_checker::history::Value;
use glomers_report::store;

use super::CheckLoader;
use crate::cli::plugin::setting;
use crate::cli::workload::WorkloadOrChecker;

/// How to check a history. `host report` takes these too.
#[derive(Args)]
pub(in crate::cli) struct CheckOptions {
    /// Workload or checker to use for the history.
    ///
    /// Takes a workload, or the name of a Jepsen, Elle or Knossos checker. You can omit this flag if the file
    /// names its workload. You can also omit it for a run of `host test` or Maelstrom, which is checked with
    /// its original options. Workload components are looked up like plugins. If a component has the same name
    /// as a checker, select the component with the suffix `-workload`, as in `bank-workload`.
    #[arg(short, long, value_name = "NAME", value_parser = WorkloadOrChecker)]
    workload: Option<String>,

    /// Set an option of a workload component.
    ///
    /// Can be repeated.
    #[arg(long = "option", value_name = "NAME=VALUE", value_parser = setting)]
    options: Vec<(String, String)>,

    /// Consistency models that transactions or registers must satisfy.
    ///
    /// Takes a comma-separated list. The default is `strict-serializable`, or no model if you pass
    /// --anomalies. lin-kv takes `linearizable` or `durable-writes`.
    #[arg(long, value_name = "M,M")]
    consistency_models: Option<String>,

    /// Check each key separately.
    ///
    /// Every value must be `[key, value]`, as with Jepsen's `independent`. This flag does not apply to the
    /// simulator's workloads.
    #[arg(long)]
    independent: bool,

    /// Has no effect, because wrong results always fail.
    #[arg(long = "strict", hide = true)]
    _strict: bool,

    #[command(flatten)]
    checker: CheckerFlags,
}

/// The flags that apply only to some checkers.
#[derive(Args)]
#[command(next_help_heading = "Single checkers")]
struct CheckerFlags {
    /// Anomalies to look for, such as `G0,G1a`.
    ///
    /// The checker also reports any anomaly that implies a listed anomaly. Applies to list-append,
    /// rw-register and closed-predicate.
    #[arg(long, value_name = "A,A")]
    anomalies: Option<AnomalySet>,

    /// Assume that writes follow reads in a transaction.
    ///
    /// The rw-register checker uses this to infer the version order of each key.
    #[arg(long)]
    wfr_keys: bool,

    /// Assume that each key is sequentially consistent.
    ///
    /// The rw-register checker uses this to infer the version order of each key.
    #[arg(long)]
    sequential_keys: bool,

    /// Assume that each key is linearizable.
    ///
    /// The rw-register checker uses this to infer the version order of each key.
    #[arg(long)]
    linearizable_keys: bool,

    /// Forbid stale reads in set-full.
    ///
    /// A read must then contain every element that was known to exist when the read began.
    #[arg(long)]
    linearizable: bool,

    /// Expected sum of all balances in bank.
    ///
    /// Defaults to the sum in the first read.
    #[arg(long, value_name = "N")]
    total_amount: Option<i64>,

    /// Allow negative balances in bank.
    #[arg(long)]
    negative_balances: bool,

    /// Initial value for register, cas-register and multi-register, in EDN.
    ///
    /// multi-register also takes a map from keys to values, such as `{:x 0 :y 1}`.
    #[arg(long, value_name = "VALUE", default_value = "nil", value_parser = Value::from_edn)]
    initial: Value,
}

impl CheckOptions {
    /// Converts the flags to the options of the history check.
    pub(super) fn resolve(&self) -> Options {
        let flags = &self.checker;
        Options {
            workload: self.workload.clone(),
            options: self.options.clone(),
            consistency_models: self.consistency_models.clone(),
            independent: self.independent,
            checker: CheckerOptions {
                anomalies: flags.anomalies,
                wfr_keys: flags.wfr_keys,
                sequential_keys: flags.sequential_keys,
                linearizable_keys: flags.linearizable_keys,
                linearizable: flags.linearizable,
                total_amount: flags.total_amount,
                negative_balances: flags.negative_balances,
                initial: flags.initial.clone(),
            },
        }
    }

    /// Loads the checker or workload that `-w` names, if the flag is set.
    pub(in crate::cli) fn named_judge(&self) -> Result<Option<Judge>> {
        self.resolve().named_judge(&CheckLoader)
    }

    /// Formats the flags that are set as command-line arguments.
    pub(in crate::cli) fn words(&self) -> Vec<String> {
        let flags = &self.checker;
        let anomalies = flags.anomalies.map(|set| {
            let names = Anomaly::ALL.iter().filter(|kind| set.contains(**kind)).map(|kind| kind.name());
            names.collect::<Vec<_>>().join(",")
        });
        let values = [
            ("--workload", self.workload.clone()),
            ("--consistency-models", self.consistency_models.clone()),
            ("--anomalies", anomalies),
            ("--total-amount", flags.total_amount.map(|total| total.to_string())),
            ("--initial", (!flags.initial.is_null()).then(|| store::edn::text(&flags.initial))),
        ];
        let settings = self.options.iter().map(|(name, value)| ("--option", Some(format!("{name}={value}"))));
        let switches = [
            ("--independent", self.independent),
            ("--wfr-keys", flags.wfr_keys),
            ("--sequential-keys", flags.sequential_keys),
            ("--linearizable-keys", flags.linearizable_keys),
            ("--linearizable", flags.linearizable),
            ("--negative-balances", flags.negative_balances),
        ];
        let values =
            values.into_iter().chain(settings).filter_map(|(flag, value)| Some(format!("{flag}={}", value?)));
        values
            .chain(switches.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag.to_owned()))
            .collect()
    }
}
