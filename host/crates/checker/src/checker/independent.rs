//! Checks histories of many independent objects (Jepsen's `independent`). Every value is `[key, value]`, and each key
//! is checked separately.

use std::collections::HashMap;

use serde::Serialize;
use serde::ser::Serializer;
use serde_json::value::RawValue;

use super::verdict::{Finding, Unjudgeable, explained_by_fields, keep_first};
use super::{Checked, Valid};
use crate::history::{History, Value};

/// The maximum number of findings of each kind. The per-key `results` still cover every key.
const TOLD: usize = 1000;

/// The combined result of all keys. The field names are Jepsen's.
#[derive(Clone, Debug, Serialize)]
pub struct IndependentResult {
    /// The worst verdict of any key. If every key is valid but some operation has no key, the verdict is unknown.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The result for each key, in order of the keys' first appearance.
    #[serde(serialize_with = "as_map")]
    pub results: Vec<(Value, Box<RawValue>)>,
    /// The keys whose history is invalid.
    pub failures: Vec<Value>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
    #[serde(skip)]
    warnings: Vec<Finding>,
}

fn as_map<S: Serializer>(results: &[(Value, Box<RawValue>)], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(results.iter().map(|(key, result)| (name(key), result)))
}

fn name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// Runs `judge` on each key's history, and combines the results.
pub fn check(history: &History, judge: impl Fn(&History) -> Checked) -> IndependentResult {
    let keys = Keys::of(history);
    let unjudged: Vec<Finding> = keys.strays.iter().map(|stray| stray.finding(history)).collect();
    let mut result = IndependentResult {
        valid: if unjudged.is_empty() { Valid::True } else { Valid::Unknown },
        results: Vec::new(),
        failures: Vec::new(),
        violations: Vec::new(),
        unjudged,
        warnings: Vec::new(),
    };
    let mut names = keys.names.iter();
    history.for_each_part(keys.ops, without_key, |part| {
        let (key, of_key) = (names.next().expect("each part has a key"), judge(part));
        result.valid = result.valid.max(of_key.valid);
        if of_key.valid == Valid::False {
            result.failures.push((*key).clone());
        }
        let told = |findings: &[Finding]| findings.iter().map(|finding| of(key, finding)).collect::<Vec<_>>();
        result.violations.extend(told(&of_key.violations));
        result.unjudged.extend(told(&of_key.unjudged));
        result.warnings.extend(told(&of_key.warnings));
        result.results.push(((*key).clone(), of_key.result));
    });
    for findings in [&mut result.violations, &mut result.unjudged, &mut result.warnings] {
        findings.sort_by_key(|finding| finding.op_index.unwrap_or(usize::MAX));
        keep_first(findings, TOLD);
    }
    result
}

/// Adapts one key's finding to the combined result: adds the key to the finding's text and to its evidence pointer.
fn of(key: &Value, finding: &Finding) -> Finding {
    let escaped = name(key).replace('~', "~0").replace('/', "~1");
    Finding {
        text: format!("key {}: {}", key.told(), finding.text),
        evidence: finding.evidence.as_ref().map(|pointer| format!("/results/{escaped}{pointer}")),
        ..finding.clone()
    }
}

struct Keys<'h> {
    names: Vec<&'h Value>,
    /// The indices of each key's records, in ascending order.
    ops: Vec<Vec<usize>>,
    /// The invocations without a key.
    strays: Vec<Unjudgeable>,
}

impl<'h> Keys<'h> {
    fn of(history: &'h History) -> Keys<'h> {
        let mut keys = Keys { names: Vec::new(), ops: Vec::new(), strays: Vec::new() };
        let mut number_of: HashMap<&Value, usize> = HashMap::new();
        for invocation in history.invocations() {
            let Some([key, _]) = invocation.value.as_list() else {
                let reason = format!("the value must be [key, value], not {}", invocation.value.told());
                keys.strays.push(Unjudgeable::malformed(invocation, reason));
                continue;
            };
            let number = *number_of.entry(key).or_insert_with(|| {
                keys.names.push(key);
                keys.ops.push(Vec::new());
                keys.names.len() - 1
            });
            keys.ops[number].extend([invocation.index].into_iter().chain(history.partner(invocation.index)));
        }
        keys.ops.iter_mut().for_each(|ops| ops.sort_unstable());
        keys
    }
}

fn without_key(value: &Value) -> Value {
    match value.as_list() {
        Some([_, rest]) => rest.clone(),
        _ => value.clone(),
    }
}

explained_by_fields!(IndependentResult: violations, unjudged, warnings);

#[cfg(test)]
mod tests {
    use super::super::catalog::{Checker, Options};
    use super::*;
    use crate::history::written;

    fn judged(checker: &str, lines: &[&str]) -> Checked {
        let options = Options { is_independent: true, ..Options::default() };
        Checker::named(checker).unwrap().check(&written(lines), &options)
    }

    #[test]
    fn each_key_is_judged_by_itself() {
        let lines = [
            r#"0 invoke acquire ["a",null]"#,
            r#"0 ok acquire ["a",null]"#,
            r#"1 invoke acquire ["b",null]"#,
            r#"1 ok acquire ["b",null]"#,
            r#"2 invoke acquire ["b",null]"#,
            r#"2 ok acquire null"#,
        ];
        assert_eq!(judged("mutex", &lines[..4]).valid, Valid::True);
        let checked = judged("mutex", &lines);
        assert_eq!(checked.valid, Valid::False);
        let finding = &checked.violations[0];
        assert_eq!(finding.op_index, Some(5), "indices are those of the whole history");
        assert!(finding.text.starts_with("key \"b\": acquire → ok (operation 5 "), "{}", finding.text);
        let json: serde_json::Value = serde_json::from_str(checked.result.get()).unwrap();
        assert_eq!(
            (&json["results"]["a"]["valid?"], &json["failures"]),
            (&true.into(), &serde_json::json!(["b"]))
        );
        assert_eq!(json.pointer(finding.evidence.as_ref().unwrap()).unwrap()["op"]["index"], 5);
    }

    #[test]
    fn a_key_s_checker_walks_only_through_that_key_s_operations() {
        let lines: Vec<String> =
            (0..200).map(|n| format!("0 {} write [{},1]", ["invoke", "ok"][n % 2], n / 2)).collect();
        let history = written(&lines.iter().map(String::as_str).collect::<Vec<_>>());
        let result = check(&history, |part| {
            let indices: Vec<usize> = part.client_ops().map(|op| op.index).collect();
            assert_eq!((part.part(), indices.len()), (Some(&indices[..]), 2));
            assert_eq!(part.ops().iter().filter(|op| op.f == "write").count(), 2);
            Checked::found(Vec::new())
        });
        assert_eq!(result.results.len(), 100);
    }

    #[test]
    fn a_cycle_within_one_key_names_the_operations_of_the_whole_history() {
        let checked = judged(
            "list-append",
            &[
                r#"0 invoke txn ["a",[["append",1,1]]]"#,
                r#"0 ok txn ["a",[["append",1,1]]]"#,
                r#"0 invoke txn ["b",[["append",1,1]]]"#,
                r#"0 ok txn ["b",[["append",1,1]]]"#,
                r#"1 invoke txn ["b",[["r",1,null]]]"#,
                r#"1 ok txn ["b",[["r",1,null]]]"#,
            ],
        );
        let mut ops: Vec<usize> = checked.violations[0].involved.iter().map(|part| part.op_index).collect();
        ops.sort_unstable();
        assert_eq!((checked.valid, ops), (Valid::False, vec![3, 5]));
    }

    #[test]
    fn an_operation_without_a_key_cannot_be_judged() {
        let lines = ["0 invoke add [1,7]", "0 ok add [1,7]", "0 invoke read null", "0 ok read [7]"];
        let checked = judged("counter", &lines);
        assert_eq!((checked.valid, checked.unjudged.len()), (Valid::Unknown, 1));
    }
}
