//! Finds the isolation anomalies in a transactional history, and the consistency models that they rule out. This
//! implements Elle with its two workloads, [`list_append`] and [`rw_register`]. The checkers parse a history into
//! transactions and infer a dependency graph, which [`cycles`](super::cycles) searches for cycles.

mod causality;
#[cfg(test)]
mod judge;
pub mod list_append;
pub mod long_fork;
mod phenomena;
pub mod predicates;
#[cfg(test)]
mod properties;
pub mod rw_register;
mod strict;
mod transaction;
mod visibility;

use std::collections::BTreeMap;
use std::str::FromStr;

use serde::Serialize;

use super::Valid;
use super::verdict::{Explain, Finding, Unjudgeable, keep_first, note_others};
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::{Case, Evidence, Explainer, explain_cycle};
use crate::checker::cycles::existence::REQUIREMENTS;
use crate::checker::cycles::graph::GraphBuilder;
use crate::checker::cycles::isolation::{AnomalySet, Strength};
use crate::checker::cycles::model::{Model, UnknownModel, boundary, forbidden_by, ruled_out_by};
use crate::history::History;
use phenomena::Cases;

/// The requirements that a transactional history must satisfy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The consistency models that the history must satisfy. An anomaly that all of them permit is not reported.
    pub consistency_models: Vec<Model>,
    /// Additional anomalies to forbid, regardless of the models. Any anomaly that implies one of these is forbidden
    /// too.
    pub anomalies: AnomalySet,
    /// The assumptions for inferring the version order of registers. List-append histories do not use them.
    pub registers: Assumptions,
}

/// Assumptions about each individual register. Each assumption reveals more of the register's version order, and a
/// history that contradicts an assumption has an anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Assumptions {
    /// If a transaction reads and then writes a register, the written version follows the version that was read (Elle's
    /// `wfr-keys?`).
    pub writes_follow_reads: bool,
    /// Each register is sequentially consistent: a process never sees it go back to an older value (Elle's
    /// `sequential-keys?`).
    pub are_sequential: bool,
    /// Each register is linearizable: its versions follow real-time order (Elle's `linearizable-keys?`).
    pub are_linearizable: bool,
}

/// Maelstrom's assumptions: only that writes follow reads.
impl Default for Assumptions {
    fn default() -> Assumptions {
        Assumptions { writes_follow_reads: true, are_sequential: false, are_linearizable: false }
    }
}

impl Default for Options {
    fn default() -> Options {
        Options::of(vec![Model::StrictSerializable])
    }
}

impl Options {
    /// Creates options that require these models, with no additional anomalies and the default assumptions.
    pub fn of(consistency_models: Vec<Model>) -> Options {
        Options { consistency_models, anomalies: AnomalySet::default(), registers: Assumptions::default() }
    }

    /// Whether Elle accepts every history of transactions under these options.
    pub fn forbids_nothing(&self) -> bool {
        self.forbidden() == AnomalySet::default()
    }

    /// All anomalies that these options forbid.
    fn forbidden(&self) -> AnomalySet {
        forbidden_by(&self.consistency_models).union(self.anomalies.implying())
    }
}

/// Parses a comma-separated list of consistency model names.
impl FromStr for Options {
    type Err = UnknownModel;

    fn from_str(names: &str) -> Result<Options, UnknownModel> {
        let models = names.split(',').map(|name| name.trim().parse());
        Ok(Options::of(models.collect::<Result<_, _>>()?))
    }
}

/// The result of checking a transactional history, in Elle's format (spec 13.5).
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct TxnResult {
    /// Whether the history satisfies the requested models, as far as the checker can determine.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The kinds of anomalies that are reported, sorted by name.
    pub anomaly_types: Vec<Anomaly>,
    /// The evidence for each reported anomaly. For G1a and G1b, only the first 1,000 cases are kept.
    pub anomalies: BTreeMap<Anomaly, Vec<Evidence>>,
    /// The weakest models that do not hold, sorted by name.
    pub not: Vec<Model>,
    /// The stronger models that are also ruled out as a consequence.
    pub also_not: Vec<Model>,
    /// The first operation that prevented part of the history from being checked, if any.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "as_text")]
    pub error: Option<Unjudgeable>,
    #[serde(skip)]
    obstacles: Vec<Unjudgeable>,
    /// For each anomaly, the number of cases that were counted but omitted from `anomalies`.
    #[serde(skip)]
    others: BTreeMap<Anomaly, usize>,
    #[serde(skip)]
    findings: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
    #[serde(skip)]
    warnings: Vec<Finding>,
}

fn as_text<S: serde::Serializer>(error: &Option<Unjudgeable>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&error.as_ref().map(Unjudgeable::to_string).unwrap_or_default())
}

impl Explain for TxnResult {
    fn violations(&self) -> &[Finding] {
        &self.findings
    }

    fn summary(&self) -> Option<String> {
        let found = self.anomalies.iter().filter(|(anomaly, _)| !anomaly.is_inconclusive());
        let counts = found.map(|(anomaly, cases)| {
            format!("{} {anomaly}", cases.len() + self.others.get(anomaly).unwrap_or(&0))
        });
        let counts = counts.collect::<Vec<_>>().join(", ");
        let not: Vec<&str> = self.not.iter().map(|model| model.name()).collect();
        let text = || {
            format!("anomalies found: {counts}; this rules out {} and every stronger model", not.join(", "))
        };
        // A history can be invalid merely because no dependency could be inferred from it. No model is then ruled out,
        // so there is no summary.
        (self.valid == Valid::False && !self.not.is_empty()).then(text)
    }

    fn unjudged(&self) -> &[Finding] {
        &self.unjudged
    }

    fn warnings(&self) -> &[Finding] {
        &self.warnings
    }
}

/// The maximum number of cases that are reported as findings. `anomalies` may hold more.
const FINDINGS_SHOWN: usize = 1000;

impl TxnResult {
    /// Records the operations that could not be checked. Existing violations remain, but a valid verdict becomes
    /// unknown.
    fn beside(mut self, obstacles: Vec<Unjudgeable>, history: &History) -> TxnResult {
        if obstacles.is_empty() {
            return self;
        }
        // Do not report an empty graph, because the skipped operations may have had dependencies.
        if self.anomalies.remove(&Anomaly::EmptyTransactionGraph).is_some() {
            (self.not, self.also_not) = boundary(ruled_out_by(self.anomalies.keys().copied().collect()));
        }
        self.valid = self.valid.max(Valid::Unknown);
        self.error = obstacles.first().cloned();
        self.obstacles = obstacles;
        self.summarize(history, Anomaly::is_inconclusive);
        self
    }

    /// Builds the result from all anomalies found. Only forbidden and inconclusive anomalies are reported.
    fn of(anomalies: Anomalies, options: &Options, history: &History) -> TxnResult {
        let (present, forbidden) = (anomalies.kinds(), options.forbidden());
        let warnings = match strict::wrong_read(&anomalies, options, history) {
            Some(warning) => vec![warning],
            None => anomalies.permitted_contradictions(forbidden, history),
        };
        let Anomalies { found: mut reported, others } = anomalies;
        reported.retain(|anomaly, _| forbidden.contains(*anomaly) || anomaly.is_inconclusive());
        let named = reported.keys().copied().filter(|anomaly| !anomaly.is_cycle_exists()).collect();
        let ruled_out_by_named = ruled_out_by(named);
        reported.retain(|anomaly, _| {
            let requirement = REQUIREMENTS.iter().find(|requirement| requirement.anomaly == *anomaly);
            requirement.is_none_or(|requirement| !ruled_out_by_named.contains(requirement.model))
        });
        let is_forbidden = reported.keys().any(|anomaly| !anomaly.is_inconclusive());
        let valid = match reported.is_empty() {
            true => Valid::True,
            false if is_forbidden => Valid::False,
            false => Valid::Unknown,
        };
        let (not, also_not) = match reported.is_empty() {
            true => (Vec::new(), Vec::new()),
            false => boundary(ruled_out_by(present)),
        };
        let mut result = TxnResult {
            valid,
            anomaly_types: Vec::new(),
            anomalies: reported,
            not,
            also_not,
            error: None,
            obstacles: Vec::new(),
            others: others.into_iter().filter(|(anomaly, _)| forbidden.contains(*anomaly)).collect(),
            findings: Vec::new(),
            unjudged: Vec::new(),
            warnings,
        };
        result.summarize(history, Anomaly::is_inconclusive);
        result
    }

    /// Recomputes `anomaly_types`, `findings` and `unjudged` from `anomalies`.
    fn summarize(&mut self, history: &History, is_inconclusive: fn(Anomaly) -> bool) {
        self.anomaly_types = self.anomalies.keys().copied().collect();
        self.anomaly_types.sort_unstable_by_key(|anomaly| anomaly.name());
        (self.findings, self.unjudged) = (Vec::new(), Vec::new());
        for (anomaly, cases) in &self.anomalies {
            let found = cases.iter().enumerate().map(|(place, case)| {
                let path = ["anomalies", anomaly.name(), &place.to_string()];
                case.finding(*anomaly, history).proved_by(path)
            });
            match is_inconclusive(*anomaly) {
                true => self.unjudged.extend(found),
                false => self.findings.extend(found),
            }
        }
        for findings in [&mut self.findings, &mut self.unjudged] {
            // Sort by time. Findings about the whole history have no time, and come last.
            findings.sort_by_key(|finding| (finding.time_ns.is_none(), finding.time_ns));
            keep_first(findings, FINDINGS_SHOWN);
        }
        note_others(&mut self.findings, self.others.values().sum());
        let obstacles = self.obstacles.iter().take(FINDINGS_SHOWN);
        self.unjudged.extend(obstacles.map(|obstacle| obstacle.finding(history)));
    }
}

/// All anomalies found in a history, whether or not the requested models forbid them.
#[derive(Debug, Default)]
struct Anomalies {
    found: BTreeMap<Anomaly, Vec<Evidence>>,
    /// For each anomaly, the number of cases that were counted but not stored.
    others: BTreeMap<Anomaly, usize>,
}

impl Anomalies {
    fn add(&mut self, anomaly: Anomaly, evidence: Evidence) {
        self.found.entry(anomaly).or_default().push(evidence);
    }

    fn add_all(&mut self, anomaly: Anomaly, cases: impl IntoIterator<Item = Case>) {
        for case in cases {
            self.add(anomaly, Evidence::Case(case));
        }
    }

    fn add_first(&mut self, anomaly: Anomaly, Cases { first, others }: Cases) {
        self.add_all(anomaly, first);
        self.others.insert(anomaly, others);
    }

    fn kinds(&self) -> AnomalySet {
        self.found.keys().copied().collect()
    }

    /// Warns about transactions whose reads contradict their own earlier reads or writes, if the requested models
    /// permit such transactions. Elle reports nothing in this case.
    fn permitted_contradictions(&self, forbidden: AnomalySet, history: &History) -> Vec<Finding> {
        let permitted =
            [Anomaly::Internal, Anomaly::FutureRead].into_iter().filter(|kind| !forbidden.contains(*kind));
        let warning = |kind: Anomaly| {
            let (first, others) = self.found.get(&kind)?.split_first()?;
            let finding = first.finding(kind, history);
            // Below repeatable read, two reads of a key may legitimately differ.
            let is_strict = kind == Anomaly::FutureRead || forbidden.contains(Anomaly::G2Item);
            let text = format!(
                "{}{}",
                finding.text,
                if is_strict { "" } else { "; the requested consistency models allow this" }
            );
            Some(Finding { text, others: others.len(), is_strict, ..finding })
        };
        permitted.filter_map(warning).collect()
    }

    /// Searches for cycles. First adds process or real-time order, if that order is needed to detect a forbidden
    /// anomaly. `is_linked` says whether any data dependency was inferred, including a transaction's dependency on
    /// itself, which the graph omits.
    fn add_cycles(
        &mut self,
        mut dependencies: GraphBuilder,
        is_linked: bool,
        forbidden: AnomalySet,
        explainer: &impl Explainer,
    ) {
        add_order(&mut dependencies, forbidden);
        if dependencies.is_empty() && !is_linked {
            self.add(Anomaly::EmptyTransactionGraph, Evidence::EmptyGraph);
        }
        let found = dependencies.find_cycles(explainer.naming());
        for cycle in found.cycles {
            self.add(cycle.anomaly, Evidence::Cycle(explain_cycle(cycle, explainer)));
        }
        for existing in found.existing {
            self.add(existing.requirement.anomaly, Evidence::CycleExists(existing));
        }
        for search in found.cut_short.into_iter().filter(|search| forbidden.contains(search.sought)) {
            self.add(Anomaly::CycleSearchTimeout, Evidence::CutShort(search));
        }
    }

    /// Adds the cycles that need a predicate anti-dependency. `dependencies` must contain all edges, and
    /// [`Anomalies::add_cycles`] must already have searched the graph without predicate anti-dependencies.
    fn add_predicate_cycles(
        &mut self,
        mut dependencies: GraphBuilder,
        forbidden: AnomalySet,
        explainer: &impl Explainer,
    ) {
        add_order(&mut dependencies, forbidden);
        let known = self.kinds();
        let found = dependencies.find_cycles(explainer.naming());
        for mut cycle in found.cycles.into_iter().filter(|cycle| !known.contains(cycle.anomaly)) {
            cycle.anomaly = cycle.anomaly.by_predicate();
            self.add(cycle.anomaly, Evidence::Cycle(explain_cycle(cycle, explainer)));
        }
        for existing in found.existing.into_iter().filter(|it| !known.contains(it.requirement.anomaly)) {
            self.add(existing.requirement.anomaly, Evidence::CycleExists(existing));
        }
    }
}

/// Adds process or real-time order to the graph, if that order is needed to detect a forbidden class of cycle.
fn add_order(dependencies: &mut GraphBuilder, forbidden: AnomalySet) {
    if forbidden.intersects(Anomaly::cycles_of(Strength::Realtime)) {
        dependencies.add_realtime_order();
    } else if forbidden.intersects(Anomaly::cycles_of(Strength::Process)) {
        dependencies.add_process_order();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn models_are_given_as_names_with_commas_between_them() {
        let options: Options = "read-committed, strong-session-serializable".parse().unwrap();
        assert_eq!(options.consistency_models, [Model::ReadCommitted, Model::StrongSessionSerializable]);
        assert_eq!("strict-serializable".parse(), Ok(Options::default()));
    }

    #[test]
    fn an_unknown_model_or_none_is_an_error() {
        for names in ["", "serializable,", "serializable;read-committed", "Serializable"] {
            let error = names.parse::<Options>().unwrap_err().to_string();
            assert!(error.starts_with("unknown consistency model \""), "{error}");
        }
    }
}
