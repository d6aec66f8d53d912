//! Selects the checks for a history. They come from a workload, from a standalone checker, or from the
//! original `host test` run. Standalone checkers have the same names as in Jepsen, Elle or Knossos.

use std::path::Path;

use anyhow::{Context, Result, anyhow, bail};
use glomers_checker::checker::availability::{Availability, AvailabilityResult};
use glomers_checker::checker::catalog::{self, Checker};
use glomers_checker::checker::skipped::Vocabulary;
use glomers_checker::checker::stats::{self, StatsResult};
use glomers_checker::checker::verdict::{Explain, Finding};
use glomers_checker::checker::{Anomaly, Checked, Valid, bank, txn};
use glomers_checker::history::{self, Contacts, History};
use glomers_report::recording::About;
use glomers_report::store;
use glomers_runtime::sandbox::Limits;
use glomers_simulator::workload::{self, RegisterLevel, Workload};

use super::Options;
use super::maelstrom::MaelstromRun;
use super::stored::{self, StoredResults};
use crate::Loader;
use crate::trial::spec::TestSpec;
use crate::trial::spec::stored::without_retired;

/// The workload or standalone checker that checks a history.
pub struct Judge {
    /// The name of the workload or checker.
    pub name: String,
    kind: Kind,
    /// The additional checks that apply if the history comes from a run of `host test` or Maelstrom.
    run: Option<Run>,
}

/// The checks that the original run applied in addition to its workload's checks. One more check has no field
/// here: each kind of operation must succeed at least once.
struct Run {
    availability: Option<Availability>,
    /// The node failures that the run recorded, such as crashes. The history alone does not show them.
    wrong: Vec<Finding>,
    /// The operations that the run left out because the server under test does not support them.
    left_out: Vec<String>,
}

enum Kind {
    /// A workload of the simulator.
    Workload(Box<dyn Workload>),
    /// A standalone checker, for histories of tests that the simulator cannot run itself.
    Checker(&'static Checker, Box<catalog::Options>),
}

impl Judge {
    pub(super) fn operations(&self) -> Vec<&str> {
        match &self.kind {
            Kind::Workload(workload) => workload.operations().iter().map(|kind| &*kind.name).collect(),
            Kind::Checker(checker, _) => checker.operations.to_vec(),
        }
    }

    /// Returns the names of the operations that this judge checks. Also includes operations that occur in
    /// Jepsen's version of the test, if this judge can read them or safely ignore them.
    pub(super) fn understood_operations(&self) -> Vec<&str> {
        let others: &[&str] = match &*self.name {
            "kafka" => &["txn", "debug-topic-partitions"],
            "register" => &["cas"],
            _ => &[],
        };
        [&self.operations(), others].concat()
    }

    /// Whether this judge is a standalone checker rather than a workload.
    pub(super) fn is_named_checker(&self) -> bool {
        matches!(self.kind, Kind::Checker(..))
    }

    /// Whether this judge also applies the original run's checks, such as availability.
    pub(super) fn has_run(&self) -> bool {
        self.run.is_some()
    }

    /// Counts the outcomes of the completed operations, by kind and overall.
    pub fn stats(&self, history: &History) -> StatsResult {
        match &self.kind {
            Kind::Workload(workload) => workload::stats_without(&**workload, history, &self.left_out()),
            Kind::Checker(..) => stats::check(history, &[]),
        }
    }

    /// Returns the success counts of the operations, and the result of the availability check.
    pub(super) fn success(&self, history: &History) -> (StatsResult, AvailabilityResult) {
        let wanted = self.run.as_ref().and_then(|run| run.availability);
        (self.stats(history), workload::availability_without(history, wanted, &self.left_out()))
    }

    fn left_out(&self) -> Vec<&str> {
        self.run.iter().flat_map(|run| &run.left_out).map(String::as_str).collect()
    }

    /// Returns an explanation if there was nothing to check, because no relevant operation succeeded.
    pub(super) fn silence(&self, history: &History) -> Option<String> {
        match self.kind {
            Kind::Checker(checker, _) => {
                let telling = Vocabulary { operations: checker.telling, has_keys: false };
                let is_silent =
                    !history.completions().any(|op| op.kind == history::Kind::Ok && telling.knows(op));
                is_silent.then(|| {
                    format!("nothing was checked: no `{}` succeeded", checker.telling.join("` or `"))
                })
            }
            Kind::Workload(_) => {
                let is_silent = history.completions().all(|op| op.kind != history::Kind::Ok);
                is_silent.then(|| "nothing was checked: no operation succeeded".to_owned())
            }
        }
    }

    /// Whether this judge expects each operation's value to include its key, as in `[key, value]`.
    pub(super) fn has_keys(&self) -> bool {
        match &self.kind {
            Kind::Workload(_) => self.name == "lin-kv",
            Kind::Checker(checker, options) => checker.has_keys(options),
        }
    }

    /// Whether this judge treats all operations as acting on one object, but could check each key separately
    /// with `--independent`.
    pub(super) fn has_one_object(&self) -> bool {
        matches!(&self.kind, Kind::Checker(checker, options) if checker.has_one_object() && !options.is_independent)
    }

    /// Applies the strict checks to `checked`. If `replies` holds the history, also checks the replies that
    /// the workload normally ignores.
    pub(super) fn apply_strict_checks(&self, checked: &mut Checked, replies: Option<&History>) {
        let Kind::Workload(workload) = &self.kind else { return checked.hold_strictly() };
        let check = || replies.map(|history| workload.check_ignored_replies(history)).unwrap_or_default();
        workload::apply_strict_checks(checked, check);
    }

    pub(super) fn check(&self, history: &History) -> Checked {
        match &self.kind {
            Kind::Workload(workload) => {
                let mut checked = workload.check(history);
                if let Some(Run { wrong, .. }) = &self.run {
                    let (stats, availability) = self.success(history);
                    let has_faults = history.outlines().any(|op| op.process == history::Process::Nemesis);
                    let unlucky = workload::unlucky_operations(history, &stats, |_, _| has_faults);
                    let failed = stats.violations().iter().filter(|_| unlucky.is_empty());
                    checked
                        .violations
                        .extend(wrong.iter().chain(availability.violations()).chain(failed).cloned());
                    checked.valid = Valid::worst([
                        checked.valid,
                        availability.valid,
                        checked.violations.is_empty().into(),
                    ]);
                    checked.warnings.extend(unlucky);
                }
                checked
            }
            Kind::Checker(checker, options) => checker.check(history, options),
        }
    }
}

/// The metadata and results of a `host test` run, read from the files next to its history.
pub(super) struct Tested {
    about: About,
    flags: TestSpec,
    wrong: Vec<Finding>,
    left_out: Vec<String>,
    /// The number of completed operations, according to `results.json`.
    completed: Option<usize>,
    pub results: Option<StoredResults>,
}

impl Tested {
    /// Reads the run's files next to `history`. Returns `None` if `host test` did not write this history.
    pub fn beside(history: &Path) -> Result<Option<Tested>> {
        let path = history.with_file_name(store::TEST);
        let name = history.file_name().unwrap_or_default().to_string_lossy();
        if !(name.starts_with(store::HISTORY) || name == store::edn::HISTORY) || !path.is_file() {
            return Ok(None);
        }
        let read = || {
            let about: About = serde_json::from_str(&store::file::read_json(&path)?)?;
            let mut spec: TestSpec = without_retired(&about.flags).parse()?;
            // Older releases did not record the flags, so take the workload from its own field.
            if !spec.is_set("workload") {
                spec.workload.clone_from(&about.workload);
            }
            let text = store::file::read_json(&history.with_file_name(store::RESULTS)).unwrap_or_default();
            let results: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
            let completed = results["stats"]["count"].as_u64().map(|count| count as usize);
            let wrong = wrong_with_nodes(&results);
            anyhow::Ok(Tested {
                flags: spec,
                about,
                wrong,
                left_out: left_out(&results),
                completed,
                results: StoredResults::of(&text, &results),
            })
        };
        read().map(Some).with_context(|| format!("cannot read {}", path.display()))
    }

    /// Whether to use the run's own checks. This is so if `-w` is absent, or names the workload that the run
    /// used.
    pub fn is_meant_by(&self, named: Option<&str>) -> bool {
        named.is_none_or(|name| name == self.flags.workload)
    }

    /// Fails if the history lacks operations that the original run checked, because the missing operations
    /// may contain the violation.
    pub fn is_whole(&self, history: &History) -> Result<()> {
        let Some(completed) = self.completed else { return Ok(()) };
        store::check_whole(store::HISTORY, "completed operations", completed, history.completed().count())
    }

    pub fn contacts(&self) -> Contacts {
        Contacts { nodes: self.about.nodes.clone(), workers: self.about.concurrency }
    }
}

/// Returns the violations in `results.json` that name a node: crashes, failed assertions and violated
/// invariants.
fn wrong_with_nodes(results: &serde_json::Value) -> Vec<Finding> {
    let violations = results["violations"].as_array().into_iter().flatten();
    violations.filter(|violation| violation["nodes"].get(0).is_some()).filter_map(stored::finding).collect()
}

/// Returns the operations that the run left out, according to the warnings in `results.json`.
fn left_out(results: &serde_json::Value) -> Vec<String> {
    let warnings = results["warnings"].as_array().into_iter().flatten();
    let warnings = warnings.filter(|warning| warning["kind"] == Anomaly::NoSuccess.name());
    warnings.filter_map(|warning| Some(warning["which"].as_str()?.to_owned())).collect()
}

impl Options {
    /// Returns the judge that `-w` names, or `None` if `-w` was not passed.
    pub fn named_judge(&self, loader: &dyn Loader) -> Result<Option<Judge>> {
        self.workload.as_deref().map(|name| self.judge(name, loader)).transpose()
    }

    /// Rejects the options that the checker or workload called `name` would ignore. `checker` is `None` for a
    /// workload.
    fn require(&self, name: &str, checker: Option<&Checker>) -> Result<()> {
        let flags = &self.checker;
        let transactions = &["closed-predicate", "list-append", "rw-register"][..];
        let registers = &["cas-register", "multi-register", "register"][..];
        let modelled =
            &["closed-predicate", "list-append", "rw-register", "txn-list-append", "txn-rw-register"][..];
        let is_level = |models: &str| name == "lin-kv" && RegisterLevel::named(models).is_some();
        let known_by = [
            (
                "--consistency-models",
                self.consistency_models.as_deref().is_some_and(|it| !is_level(it)),
                modelled,
            ),
            ("--anomalies", flags.anomalies.is_some(), transactions),
            ("--wfr-keys", flags.wfr_keys, &["rw-register"]),
            ("--sequential-keys", flags.sequential_keys, &["rw-register"]),
            ("--linearizable-keys", flags.linearizable_keys, &["rw-register"]),
            ("--linearizable", flags.linearizable, &["set-full"]),
            ("--total-amount", flags.total_amount.is_some(), &["bank"]),
            ("--negative-balances", flags.negative_balances, &["bank"]),
            ("--initial", !flags.initial.is_null(), registers),
        ];
        // A workload component may have the same name as a built-in checker, but does not take that checker's
        // options.
        let is_ours = checker.is_some() || workload::Definition::named(name).is_ok();
        let is_for = |names: &[&str]| is_ours && names.contains(&name);
        let kind = if is_ours { "" } else { "the workload " };
        if let Some((flag, _, names)) =
            known_by.iter().find(|(_, is_given, names)| *is_given && !is_for(names))
        {
            bail!("{flag} is for -w {}, not for {kind}{name}", names.join(", "));
        }
        if checker.is_some() && !self.options.is_empty() {
            bail!("--option applies only to workload components, not to {name}");
        }
        Ok(())
    }

    /// Creates the judge for the checker or workload called `name`.
    pub(super) fn judge(&self, name: &str, loader: &dyn Loader) -> Result<Judge> {
        let checker = Checker::named(name);
        self.require(name, checker)?;
        if let Some(checker) = checker {
            let kind = Kind::Checker(checker, Box::new(self.checker_options()?));
            return Ok(Judge { name: name.to_owned(), kind, run: None });
        }
        Ok(Judge { name: name.to_owned(), kind: self.begun(name, plain_options(), loader)?, run: None })
    }

    /// Recreates the judge of a `host test` run, with the run's options.
    pub(super) fn judge_of(&self, run: &Tested, loader: &dyn Loader) -> Result<Judge> {
        let Tested { about, flags, wrong, left_out, .. } = run;
        self.require(&about.workload, None)?;
        let options = workload::Options {
            fakes: Vec::new(),
            nodes: about.nodes.clone(),
            concurrency: about.concurrency,
            latency_ms: flags.latency,
            flags: flags.workload_flags.clone(),
        };
        Ok(Judge {
            name: about.workload.clone(),
            kind: self.begun(&flags.workload, options, loader)?,
            run: Some(Run {
                availability: flags.availability,
                wrong: wrong.clone(),
                left_out: left_out.clone(),
            }),
        })
    }

    /// Creates a judge with the checks that Maelstrom applied to the run.
    pub(super) fn judge_of_maelstrom(&self, run: &MaelstromRun, loader: &dyn Loader) -> Result<Judge> {
        self.require(&run.workload, None)?;
        let mut options = plain_options();
        if let Some(models) = run.consistency_models().filter(|_| run.has_transactions()) {
            options.flags.txn.consistency_models = models;
        }
        Ok(Judge {
            name: run.workload.clone(),
            kind: self.begun(&run.workload, options, loader)?,
            run: Some(Run { availability: run.availability(), wrong: Vec::new(), left_out: Vec::new() }),
        })
    }

    /// Starts the workload called `name`, for use as a judge. The options in `self` override those in
    /// `options`.
    fn begun(&self, name: &str, mut options: workload::Options, loader: &dyn Loader) -> Result<Kind> {
        if self.independent {
            bail!("--independent does not apply to simulator workloads such as {name}");
        }
        if let Some(models) = &self.consistency_models {
            options.flags.txn.consistency_models.clone_from(models);
        }
        options.flags.options.extend_from_slice(&self.options);
        let workload = loader.workload(name, Limits::default())?.begin(&options);
        workload.map(Kind::Workload).map_err(|error| anyhow!(error))
    }

    fn checker_options(&self) -> Result<catalog::Options> {
        let flags = &self.checker;
        let models: txn::Options = match (&self.consistency_models, &flags.anomalies) {
            (Some(models), _) => models.parse().context("--consistency-models")?,
            (None, Some(_)) => txn::Options::of(Vec::new()),
            (None, None) => txn::Options::default(),
        };
        let registers = txn::Assumptions {
            writes_follow_reads: flags.wfr_keys,
            are_sequential: flags.sequential_keys,
            are_linearizable: flags.linearizable_keys,
        };
        Ok(catalog::Options {
            txn: txn::Options { anomalies: flags.anomalies.unwrap_or_default(), registers, ..models },
            bank: bank::Options { total: flags.total_amount, allows_negative: flags.negative_balances },
            initial: flags.initial.clone(),
            is_linearizable: flags.linearizable,
            is_independent: self.independent,
        })
    }
}

/// Placeholder options for a workload that only checks a history and generates no operations.
fn plain_options() -> workload::Options {
    workload::Options {
        fakes: Vec::new(),
        nodes: vec!["n1".to_owned()],
        concurrency: 2,
        latency_ms: 0,
        flags: workload::Flags::default(),
    }
}
