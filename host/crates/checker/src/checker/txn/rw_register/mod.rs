//! Checks transactions that write and read registers (spec 9.10, 13.4). A read returns only one version, so it reveals
//! little about the version order. The initial state always comes first, and any further order is inferred from the
//! [assumptions](super::Assumptions).

mod stale;
mod versions;

use rustc_hash::{FxHashMap, FxHashSet};

use super::super::Valid;
use super::super::verdict::{Finding, Unjudgeable};
use super::transaction::{Action, Attempts, Key, MicroOp, Shape, Transaction, Transactions, Version};
use super::{Anomalies, Options, TxnResult, phenomena, strict};
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::{Case, DataStep, Explainer, named};
use crate::checker::cycles::graph::{Dependency, GraphBuilder};
use crate::checker::cycles::search::{Naming, READS_FIRST};
use crate::history::{History, Value};
use versions::{Externals, VersionGraph};

/// Checks a history of register transactions as Maelstrom does. Any anomaly that Elle reports makes the history
/// invalid, including an empty dependency graph. The exception is a cycle search that reached its step limit, which
/// does not affect the verdict.
pub fn check(history: &History, options: &Options) -> TxnResult {
    as_maelstrom_reads_it(check_as_elle(history, options), history)
}

/// Checks a history of register transactions as Elle does. An empty dependency graph, or a cycle search that reached
/// its step limit, gives an unknown verdict.
pub fn check_as_elle(history: &History, options: &Options) -> TxnResult {
    let forbidden = options.forbidden();
    let (mut transactions, mut obstacles) = Transactions::read(history, Shape::Register);
    let (is_whole, altered) = (obstacles.is_empty(), transactions.altered());
    let (attempts, repeated) = transactions.attempts();
    let mut externals = Externals::of(&transactions);
    let ambiguous = ambiguous_keys(&transactions, &externals, &mut obstacles);
    if !ambiguous.is_empty() {
        transactions.leave_out(&ambiguous);
        externals = Externals::of(&transactions);
    }
    let mut anomalies = Anomalies::default();
    anomalies.add_all(Anomaly::Internal, internal_contradictions(&transactions));
    anomalies.add_first(Anomaly::G1a, phenomena::aborted_reads(&transactions));
    anomalies.add_first(Anomaly::G1b, phenomena::intermediate_reads(&transactions));
    anomalies.add_all(Anomaly::LostUpdate, phenomena::lost_updates(&transactions));
    let (versions, cyclic) = VersionGraph::infer(&transactions, &externals, options.registers);
    anomalies.add_all(Anomaly::CyclicVersions, cyclic);
    let registers = Registers { transactions: &transactions, externals: &externals, versions: &versions };
    let (dependencies, is_linked) = registers.dependencies();
    anomalies.add_cycles(dependencies, is_linked, forbidden, &registers);
    let mut result = TxnResult::of(anomalies, options, history).beside(obstacles, history);
    let misses_stale_reads =
        forbidden.contains(Anomaly::GSingleItemRealtime) && !options.registers.are_linearizable;
    if misses_stale_reads && result.valid != Valid::False {
        let repeated = repeated.into_iter().map(|(key, _)| key).collect();
        result.warnings.extend(stale::warning(&transactions, &externals, &repeated));
    }
    if is_whole {
        result.warnings.extend(unwritten_reads(&transactions, &attempts));
        result.warnings.extend(future_reads(&transactions));
    }
    if result.valid != Valid::False {
        result.warnings.extend(strict::warnings(&transactions, options));
    }
    strict::require_own_writes(&transactions, &mut result.warnings);
    result.warnings.extend(altered);
    result.warnings.extend(phenomena::blindness(&transactions));
    result
}

/// Converts Elle's verdict to Maelstrom's: an empty graph makes the history invalid, and an unfinished cycle search
/// does not affect the verdict.
fn as_maelstrom_reads_it(mut result: TxnResult, history: &History) -> TxnResult {
    let is_cut_short = |anomaly| anomaly == Anomaly::CycleSearchTimeout;
    result.summarize(history, is_cut_short);
    result.anomalies.retain(|anomaly, _| !is_cut_short(*anomaly));
    result.anomaly_types.retain(|anomaly| !is_cut_short(*anomaly));
    result.valid = match (result.anomalies.is_empty(), result.error.is_none()) {
        (false, _) => Valid::False,
        (true, true) => Valid::True,
        (true, false) => Valid::Unknown,
    };
    result
}

/// Finds the ambiguous keys. A key is ambiguous if several committed transactions wrote the same value to it, and some
/// transaction read that value. Such a read cannot be attributed to one write.
fn ambiguous_keys(
    transactions: &Transactions,
    externals: &Externals,
    obstacles: &mut Vec<Unjudgeable>,
) -> FxHashSet<Key> {
    let mut keys = FxHashSet::default();
    for version in 0..transactions.version_count() as Version {
        let ([first, second, ..], [_, ..]) = (externals.writers(version), externals.readers(version)) else {
            continue;
        };
        let key = transactions.key_of_version(version);
        if keys.insert(key) {
            let [first, second] = [*first, *second].map(|number| transactions.get(number as usize).op);
            let (key, value) = (transactions.key_value(key).told(), transactions.value(version).told());
            let reason = format!(
                "writes {value} to key {key}, as operation {first} does, so a read of it is ambiguous"
            );
            obstacles.push(Unjudgeable { kind: Anomaly::AmbiguousWrite, op: second, reason });
        }
    }
    keys
}

/// The maximum number of warnings that `unwritten_reads` returns. The same limit applies separately to `future_reads`.
const UNWRITTEN_TOLD: usize = 8;

/// Warns about committed reads of values that no transaction even tried to write. Only the first read of each value is
/// reported. Elle accepts such reads.
pub(super) fn unwritten_reads(transactions: &Transactions, attempts: &Attempts) -> Vec<Finding> {
    let mut is_known = vec![false; transactions.version_count()];
    for (_, transaction) in transactions.iter() {
        phenomena::writes(transactions.micro_ops(transaction))
            .for_each(|version| is_known[version as usize] = true);
    }
    let mut warnings = Vec::new();
    for (reader, read, seen) in phenomena::committed_reads(transactions) {
        let Some(&version) = transactions.elements(seen).first() else { continue };
        let (key, value) = (transactions.key_value(read.key), transactions.value(version));
        if std::mem::replace(&mut is_known[version as usize], true) || attempts.contain(version) {
            continue;
        }
        let reader = reader.op;
        // Detect zero values, which a map in Go and similar languages returns for a missing key.
        let is_empty =
            value.as_i64() == Some(0) || value.as_str() == Some("") || value.as_bool() == Some(false);
        let text = format!(
            "{} read {} from key {}, which no transaction wrote{}",
            named(transactions.history, reader),
            value.told(),
            key.told(),
            if is_empty { "; a read of a key without a value must return null" } else { "" }
        );
        let reader = &transactions.history.ops()[reader];
        warnings.push(Finding::at(Anomaly::UnwrittenRead, reader, text).strictly());
    }
    let more = warnings.len().saturating_sub(UNWRITTEN_TOLD);
    warnings.truncate(UNWRITTEN_TOLD);
    if more > 0 {
        let text = format!("{more} more values were read that no transaction wrote");
        warnings.push(Finding::overall(Anomaly::UnwrittenRead, text).strictly());
    }
    warnings
}

/// Warns about each committed transaction that read a value before it wrote that value itself, when no other
/// transaction wrote the value. Elle accepts such reads.
fn future_reads(transactions: &Transactions) -> Vec<Finding> {
    let writes = |version| move |micro_op: &MicroOp| micro_op.action == Action::Write(version);
    let is_written_by_others = |version, op| {
        let mut others = transactions.iter().filter(|(_, other)| other.op != op);
        others.any(|(_, other)| transactions.micro_ops(other).iter().any(writes(version)))
    };
    let future_read = |transaction: &Transaction| {
        let micro_ops = transactions.micro_ops(transaction);
        micro_ops.iter().enumerate().find_map(|(at, read)| {
            let Action::Read(seen) = read.action else { return None };
            let version = *transactions.elements(seen).first()?;
            let is_early =
                micro_ops[at..].iter().any(writes(version)) && !micro_ops[..at].iter().any(writes(version));
            (is_early && !is_written_by_others(version, transaction.op)).then_some((read.key, version))
        })
    };
    let finding = |transaction: &Transaction, key, version| {
        let text = format!(
            "{} read {} from key {} before it wrote that value itself",
            named(transactions.history, transaction.op),
            transactions.value(version).told(),
            transactions.key_value(key).told()
        );
        Finding::at(Anomaly::FutureRead, &transactions.history.ops()[transaction.op], text).strictly()
    };
    let committed = transactions.committed();
    let found = committed.filter_map(|(_, transaction)| Some((transaction, future_read(transaction)?)));
    found
        .map(|(transaction, (key, version))| finding(transaction, key, version))
        .take(UNWRITTEN_TOLD)
        .collect()
}

/// Finds committed transactions in which a read contradicts the transaction's earlier reads and writes. Reports the
/// first such read of each transaction.
fn internal_contradictions(transactions: &Transactions) -> Vec<Case> {
    let contradiction = |micro_ops: &[MicroOp], op: usize| {
        let mut known: FxHashMap<Key, Option<Version>> = FxHashMap::default();
        for micro_op in micro_ops {
            let seen = match micro_op.action {
                Action::Write(version) => Some(version).filter(|_| !transactions.value(version).is_null()),
                Action::Read(seen) => transactions.elements(seen).first().copied(),
            };
            let before = known.insert(micro_op.key, seen);
            if let (Action::Read(_), Some(expected)) =
                (micro_op.action, before.filter(|before| *before != seen))
            {
                let expected = expected.map_or(Value::Null, |version| transactions.value(version).clone());
                let should = expected.told().to_string();
                return Some(phenomena::internal(transactions, op, *micro_op, expected, &should));
            }
        }
        None
    };
    let committed = transactions.committed();
    committed
        .filter_map(|(_, transaction)| contradiction(transactions.micro_ops(transaction), transaction.op))
        .collect()
}

/// Infers and explains the dependencies between register transactions.
struct Registers<'t, 'h> {
    transactions: &'t Transactions<'h>,
    externals: &'t Externals,
    versions: &'t VersionGraph,
}

impl<'h> Registers<'_, 'h> {
    /// Builds the dependency graph. Also returns whether any dependency was inferred, including the self-dependencies
    /// that the graph omits.
    fn dependencies(&self) -> (GraphBuilder<'h>, bool) {
        let mut graph = GraphBuilder::new(self.transactions.history);
        let mut is_linked = false;
        for version in 0..self.transactions.version_count() as Version {
            let writers = self.externals.writers(version);
            let readers = self.externals.readers(version);
            is_linked |= self.link(&mut graph, writers, readers, Dependency::Wr);
            for &next in self.versions.after(version) {
                let next_writers = self.externals.writers(next);
                is_linked |= self.link(&mut graph, writers, next_writers, Dependency::Ww);
                is_linked |= self.link(&mut graph, readers, next_writers, Dependency::Rw);
            }
        }
        for key in 0..self.transactions.key_count() as Key {
            let readers = self.externals.readers_of_initial(key);
            is_linked |= self.link(&mut graph, readers, self.externals.writers_of_key(key), Dependency::Rw);
        }
        (graph, is_linked)
    }

    fn link(&self, graph: &mut GraphBuilder, from: &[u32], to: &[u32], dependency: Dependency) -> bool {
        if from.is_empty() || to.is_empty() {
            return false;
        }
        let ops = |numbers: &[u32]| -> Vec<usize> {
            numbers.iter().map(|number| self.transactions.get(*number as usize).op).collect()
        };
        graph.add_all(&ops(from), &ops(to), dependency);
        true
    }

    fn micro_ops(&self, op: usize) -> &[MicroOp] {
        let number = self.transactions.number_of(op);
        number.map_or(&[], |number| self.transactions.micro_ops(self.transactions.get(number)))
    }

    fn place_of_write(&self, op: usize, version: Version) -> Option<usize> {
        self.micro_ops(op).iter().position(|micro_op| micro_op.action == Action::Write(version))
    }

    /// The index of the first micro-operation in `op` that read `version` from `key`. A `version` of `None` means the
    /// initial state.
    fn place_of_read(&self, op: usize, key: Key, version: Option<Version>) -> Option<usize> {
        self.micro_ops(op).iter().position(|micro_op| match micro_op.action {
            Action::Read(seen) => {
                micro_op.key == key && self.transactions.elements(seen).first().copied() == version
            }
            Action::Write(_) => false,
        })
    }
}

impl Explainer for Registers<'_, '_> {
    fn history(&self) -> &History {
        self.transactions.history
    }

    fn naming(&self) -> Naming {
        READS_FIRST
    }

    fn data_step(&self, from: usize, to: usize, dependency: Dependency) -> Option<DataStep> {
        let (from_number, to_number) = (self.transactions.number_of(from)?, self.transactions.number_of(to)?);
        let sources: Vec<(Key, Option<Version>)> = match dependency {
            Dependency::Rw => self.externals.read_by(from_number).to_vec(),
            _ => self
                .externals
                .written_by(from_number)
                .iter()
                .map(|(key, version)| (*key, Some(*version)))
                .collect(),
        };
        let (key, value, next) = sources.into_iter().find_map(|(key, version)| {
            if dependency == Dependency::Wr {
                let read = self.externals.read_by(to_number).contains(&(key, version));
                return read.then_some((key, version, None));
            }
            let written = self.externals.written_by(to_number);
            let follows = |next: Version| match version {
                None => true,
                Some(version) => self.versions.after(version).contains(&next),
            };
            let next = written.iter().find(|(written_key, next)| *written_key == key && follows(*next));
            next.map(|(_, next)| (key, version, Some(*next)))
        })?;
        let value_of = |version: Version| self.transactions.value(version).clone();
        Some(DataStep {
            key: self.transactions.key_value(key).clone(),
            value: value.map_or(Value::Null, value_of),
            next_value: next.map(value_of),
            a_mop_index: match (dependency, value) {
                (Dependency::Ww | Dependency::Wr, Some(version)) => self.place_of_write(from, version),
                _ => self.place_of_read(from, key, value),
            },
            b_mop_index: match next {
                Some(next) => self.place_of_write(to, next),
                None => self.place_of_read(to, key, value),
            },
            predicate_read: None,
        })
    }

    fn because(&self, dependency: Dependency, step: &DataStep, a: &str, b: &str) -> String {
        let next = step.next_value.clone().unwrap_or_default();
        let (key, value, next) = (step.key.told(), step.value.told(), next.told());
        match dependency {
            Dependency::Wr => format!("{a} wrote key {key} = {value}, which was read by {b}"),
            Dependency::Ww => {
                format!(
                    "{a} set key {key} to {value}, and {b} set it to {next}, which came later in the version order"
                )
            }
            _ => format!(
                "{a} read key {key} = {value}, and {b} set it to {next}, which came later in the version order"
            ),
        }
    }
}

#[cfg(test)]
mod tests;
