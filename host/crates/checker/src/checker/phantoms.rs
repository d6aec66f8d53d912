//! Jepsen's `adya/g2` checker. Two transactions each use a predicate to check that a key has no rows, and then insert a
//! row. At most one may succeed. If both succeed, each missed the other's insert, which is a phantom anomaly.

use std::collections::BTreeMap;

use serde::Serialize;

use super::cycles::evidence::named;
use super::verdict::{Finding, Unjudgeable, explained_by_fields, keep_first};
use super::{Anomaly, Valid};
use crate::history::{History, Kind, Value};

/// The maximum number of findings of each kind.
const TOLD: usize = 1000;

/// The result of the phantom check. The field names are Jepsen's.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct PhantomsResult {
    /// False if two inserts for one key succeeded. Unknown if no violation was found, but an insert has no key.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The number of keys with at least one attempted insert.
    pub key_count: usize,
    /// The number of keys with exactly one successful insert.
    pub legal_count: usize,
    /// The number of keys with more than one successful insert.
    pub illegal_count: usize,
    /// The keys with more than one successful insert.
    pub illegal: Vec<Value>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
}

/// Checks a history of `insert` operations whose values are `[key, ids]`. An insert must fail if its key already has a
/// row.
pub fn check(history: &History) -> PhantomsResult {
    let (mut inserted, mut unjudged) = (BTreeMap::<&Value, Vec<usize>>::new(), Vec::new());
    for insert in history.invocations().filter(|op| op.f == "insert") {
        let Some([key, _]) = insert.value.as_list() else {
            let reason = format!("an insert needs [key, ids], not {}", insert.value.told());
            unjudged.push(Unjudgeable::malformed(insert, reason).finding(history));
            continue;
        };
        let completion = history.completion_of(insert.index);
        let of_key = inserted.entry(key).or_default();
        of_key.extend(completion.filter(|op| op.kind == Kind::Ok).map(|op| op.index));
    }
    let (mut illegal, mut violations) = (Vec::new(), Vec::new());
    for (key, ops) in &inserted {
        let [first, second, ..] = ops[..] else { continue };
        illegal.push((*key).clone());
        let text = format!(
            "{} and {} both found no rows for key {} and inserted one",
            named(history, first),
            named(history, second),
            key.told()
        );
        let at = &history.ops()[first.max(second)];
        violations
            .push(Finding::at(Anomaly::G2, at, text).involving([(first, "inserted"), (second, "inserted")]));
    }
    violations.sort_by_key(|finding| finding.op_index);
    keep_first(&mut violations, TOLD);
    keep_first(&mut unjudged, TOLD);
    PhantomsResult {
        valid: Valid::of(&violations, &unjudged),
        key_count: inserted.len(),
        legal_count: inserted.values().filter(|ops| ops.len() == 1).count(),
        illegal_count: illegal.len(),
        illegal,
        violations,
        unjudged,
    }
}

explained_by_fields!(PhantomsResult: violations, unjudged);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::written;

    #[test]
    fn a_key_is_taken_once() {
        let of = |second: &str| {
            let second = format!("1 {second} insert [7,[null,2]]");
            check(&written(&[
                "0 invoke insert [7,[1,null]]",
                "1 invoke insert [7,[null,2]]",
                "0 ok insert [7,[1,null]]",
                &second,
            ]))
        };
        assert_eq!([of("fail").valid, of("info").valid], [Valid::True, Valid::True]);
        let result = of("ok");
        assert_eq!((result.valid, result.illegal), (Valid::False, vec![Value::Int(7)]));
        assert_eq!(
            result.violations[0].text,
            "operation 2 (process 0, 0.002 s) and operation 3 (process 1, 0.003 s) both found no rows for key 7 and inserted one"
        );
        assert_eq!(check(&written(&["0 invoke insert 7", "0 ok insert 7"])).valid, Valid::Unknown);
    }
}
