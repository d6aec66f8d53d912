//! The checker of the level `durable-writes`. Each key must satisfy three rules:
//!
//! 1. A read finds no value, or that of a write which began before the read ended and did not fail.
//! 2. The acknowledged writes, with any subset of those of unknown outcome, are linearizable. A `cas` is a
//!    write.
//! 3. The nodes' last final reads agree, and return the value that such an order leaves.
//!
//! The verdict is unknown unless some write of the load was acknowledged, and each key with such a write has
//! a final read.

mod register;
#[cfg(test)]
mod tests;

use glomers_checker::checker::linear::{self, Budget, LinearResult};
use glomers_checker::checker::verdict::{Finding, keep_first, seconds};
use glomers_checker::checker::{Anomaly, Checked, Valid};
use glomers_checker::history::{History, Kind, Op, Value, notation};
use rustc_hash::FxHashSet;
use serde_json::json;
use serde_json::value::to_raw_value;

use self::register::{Ending, Read, Register, Write};

/// The maximum number of findings about reads: unwritten values, lost writes and divergence.
const MAX_FINDINGS: usize = 100;

/// Checks a lin-kv history.
pub(super) fn check(history: &History) -> Checked {
    let writes = order_writes(history);
    let (registers, malformed) = Register::all(history);
    let reads = check_reads(history, &with_endings(registers, &writes), malformed);
    // Drop the linearizability checker's warnings. They concern reads, which may be stale at this level.
    let writes = Checked { warnings: Vec::new(), ..Checked::new(writes.valid, &writes) };
    Checked::all(vec![("reads", reads), ("writes", writes)])
}

/// The keys that lack a final read, or whose final reads are wrong but may only be stale.
pub(super) fn unsettled_keys(history: &History) -> Vec<Value> {
    let registers = with_endings(Register::all(history).0, &order_writes(history));
    let is_unsettled = |ending: &Ending| matches!(ending, Ending::Unread | Ending::Lost | Ending::Diverged);
    registers.into_iter().filter(|(_, ending)| is_unsettled(ending)).map(|(it, _)| it.key.clone()).collect()
}

/// Checks that the writes are linearizable (rule 2). Reads are marked as failed instead of removed, so that
/// findings keep their indices.
fn order_writes(history: &History) -> LinearResult {
    let without_result = |op: &Op| match (op.kind, &*op.f) {
        (Kind::Ok, "read") => Op { kind: Kind::Fail, ..op.clone() },
        _ => op.clone(),
    };
    let writes = history.derive(history.ops().iter().map(without_result).collect());
    linear::check(&writes.expect("the operations are paired as before"), &Budget::default())
}

fn with_endings<'h>(registers: Vec<Register<'h>>, writes: &LinearResult) -> Vec<(Register<'h>, Ending)> {
    let unordered: FxHashSet<&Value> = writes.failures().collect();
    let with_ending = |register: Register<'h>| {
        let ending = register.ending(!unordered.contains(register.key));
        (register, ending)
    };
    registers.into_iter().map(with_ending).collect()
}

/// Checks that reads return written values (rule 1) and that final reads agree on a possible last value (rule
/// 3). The verdict is unknown without acknowledged writes and their final reads.
fn check_reads(history: &History, registers: &[(Register<'_>, Ending)], malformed: Option<&Op>) -> Checked {
    let with = |wanted: Ending| {
        registers.iter().filter(move |(_, ending)| *ending == wanted).map(|(register, _)| register)
    };
    let mut violations: Vec<Finding> = with(Ending::Lost).map(|register| lost(history, register)).collect();
    violations.extend(registers.iter().filter_map(|(register, _)| unwritten(history, register)));
    violations.extend(with(Ending::Diverged).map(|register| diverged(history, register)));
    keep_first(&mut violations, MAX_FINDINGS);
    let malformed = malformed.map(|op| {
        let text = format!("operation {} is no read, write or cas of a key, or it writes null", op.index);
        Finding::at(Anomaly::MalformedOperation, op, text)
    });
    let undecided = with(Ending::Undecided).next().map(|register| {
        let text = format!(
            "key {}: its possible final values could not be determined, as when many writes are concurrent",
            register.key.told()
        );
        Finding::overall(Anomaly::Undecided, text)
    });
    let written = registers.iter().filter(|(register, _)| register.needs_final_read()).count();
    let unread = with(Ending::Unread).count();
    let no_evidence = match (written, unread) {
        (0, _) => Some("no write was acknowledged, so none could be lost".to_owned()),
        (_, 0) => None,
        _ => Some(format!(
            "a lost write could go unnoticed: no final read of {unread} of {written} written keys"
        )),
    };
    let no_evidence = no_evidence.map(|text| Finding::nothing_judged(&text));
    let unjudged: Vec<Finding> = [malformed, undecided, no_evidence].into_iter().flatten().collect();
    let valid = Valid::of(&violations, &unjudged);
    let keys = |ending| with(ending).map(|register| register.key).collect::<Vec<_>>();
    let result = json!({
        "valid?": valid,
        "written-count": written,
        "unread-count": unread,
        "lost": keys(Ending::Lost),
        "diverged": keys(Ending::Diverged),
    });
    let result = to_raw_value(&result).expect("a JSON value can be written");
    Checked { valid, result, violations, unjudged, ..Checked::unknown() }
}

fn lost(history: &History, register: &Register<'_>) -> Finding {
    let reads = register.final_reads();
    let (write, acknowledgement) = register.lost_write().expect("the ending says that there is one");
    let time = history.has_timestamps().then(|| format!(" at {}", seconds(acknowledgement.time_ns)));
    let text = format!(
        "{} acknowledged {}{}, but in the end {}",
        history.speaker(acknowledgement.process),
        notation::request(write.invocation),
        time.unwrap_or_default(),
        results(history, &reads),
    );
    let parts = [(acknowledgement.index, "acknowledged")].into_iter().chain(roles(&reads));
    Finding::at(Anomaly::LostWrite, reads[0].completion, text).involving(parts)
}

fn diverged(history: &History, register: &Register<'_>) -> Finding {
    let reads = register.final_reads();
    let text = format!("the final reads of key {} differ: {}", register.key.told(), results(history, &reads));
    let last = register.acknowledged().last().map(|(_, completion)| (completion.index, "acknowledged"));
    Finding::at(Anomaly::NotConverged, reads[0].completion, text)
        .involving(last.into_iter().chain(roles(&reads)))
}

/// Reports the first read of a value that no write could have stored by then (rule 1).
fn unwritten(history: &History, register: &Register<'_>) -> Option<Finding> {
    let Read { invocation, completion, value } = *register.unwritten_reads().next()?;
    let read =
        format!("{} (operation {})", notation::operation(invocation, Some(completion)), completion.index);
    let is_source = |write: &&Write<'_>| write.value == value && write.invocation.index < completion.index;
    let failed = register.failed.iter().find(is_source).and_then(|write| write.completion);
    let (kind, cause) = match failed {
        Some(op) => {
            (Anomaly::G1a, format!("{} reported that this write failed", history.speaker(op.process)))
        }
        None => (Anomaly::UnwrittenRead, format!("no operation can have written {} by then", value.told())),
    };
    let parts = failed.map(|op| (op.index, "failed")).into_iter().chain([(completion.index, "read it")]);
    Some(Finding::at(kind, completion, format!("{read}, but {cause}")).involving(parts))
}

fn roles<'r>(reads: &'r [Read<'_>]) -> impl Iterator<Item = (usize, &'static str)> + 'r {
    reads.iter().map(|read| (read.completion.index, "final read"))
}

/// Each value with the nodes that returned it: `n0, n2 returned 3 and n1 returned no value`.
fn results(history: &History, reads: &[Read<'_>]) -> String {
    let mut groups: Vec<(&Value, Vec<String>)> = Vec::new();
    for read in reads {
        let node = history.speaker(read.completion.process);
        match groups.iter_mut().find(|(value, _)| *value == read.value) {
            Some((_, nodes)) => nodes.push(node),
            None => groups.push((read.value, vec![node])),
        }
    }
    let describe = |(value, nodes): &(&Value, Vec<String>)| match value {
        Value::Null => format!("{} returned no value", nodes.join(", ")),
        _ => format!("{} returned {}", nodes.join(", "), value.told()),
    };
    groups.iter().map(describe).collect::<Vec<_>>().join(" and ")
}
