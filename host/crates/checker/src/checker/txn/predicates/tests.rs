//! Tests phantoms and the other anomalies of predicate reads. Some minimal histories are necessarily the same as in
//! Elle's tests.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::checker::Valid;
use crate::checker::txn::judge::names;
use crate::history::written;

/// Checks transactions that run one after the other, each in its own process. The first entry may be a map of initial
/// values.
fn judged(transactions: &[&str], model: &str) -> TxnResult {
    let mut lines = Vec::new();
    for (process, transaction) in transactions.iter().enumerate() {
        let f = if transaction.starts_with('{') { "init" } else { "txn" };
        lines.push(format!("{process} invoke {f} {transaction}"));
        lines.push(format!("{process} ok {f} {transaction}"));
    }
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    check(&written(&lines), &model.parse().unwrap())
}

#[test]
fn two_inserts_that_each_miss_the_other_are_a_phantom() {
    let phantom = [r#"[["insert","x",1],["rp","true",{}]]"#, r#"[["insert","y",2],["rp","true",{}]]"#];
    let result = judged(&phantom, "serializable");
    assert_eq!((result.valid, names(&result)), (Valid::False, vec!["G2"]));
    assert_eq!(result.not, ["serializable".parse().unwrap()]);
    assert_eq!(judged(&phantom, "repeatable-read").valid, Valid::True, "it does not know predicates");
    let among_values =
        [r#"{"x":0,"y":0}"#, r#"[["rp",["=",1],{}],["w","x",1]]"#, r#"[["rp",["mod",2,1],{}],["w","y",1]]"#];
    assert_eq!(names(&judged(&among_values, "serializable")), ["G2"]);
}

#[test]
fn what_a_predicate_does_not_find_it_has_met_in_another_state() {
    let deleted =
        [r#"{"x":0,"y":0}"#, r#"[["delete","x"],["rp","true",{}]]"#, r#"[["delete","y"],["rp","true",{}]]"#];
    let changed = [
        r#"{"x":0,"y":0}"#,
        r#"[["rp",["=",0],{"x":0}],["w","x",1]]"#,
        r#"[["rp",["=",0],{"y":0}],["w","y",1]]"#,
    ];
    let seen = [r#"[["w","x",1],["rp","true",{"y":2}]]"#, r#"[["w","y",2],["rp","true",{"x":1}]]"#];
    for circular in [&deleted[..], &changed, &seen] {
        assert_eq!(names(&judged(circular, "serializable")), ["G1c"], "{circular:?}");
    }
    let half = [r#"{"a":0,"b":0}"#, r#"[["delete","a"],["delete","b"]]"#, r#"[["rp","true",{"a":0}]]"#];
    let result = judged(&half, "serializable");
    assert_eq!(names(&result), ["G-single"]);
    assert_eq!(
        result.anomalies[&Anomaly::GSingle][0].sentence(),
        "dependency cycle of T1 (operation 5) → T2 (operation 3): T1 must precede T2, because T1 must have \
         observed key \"a\" as 0 to read [\"rp\",\"true\",{\"a\":0}], and T2 changed it to :elle/dead; T2 must \
         precede T1, because T2 set key \"b\" to :elle/dead, which T1 must have observed to read \
         [\"rp\",\"true\",{\"a\":0}]"
    );
}

#[test]
fn reads_of_single_keys_are_told_from_predicates() {
    let skewed =
        [r#"{"x":0,"z":0}"#, r#"[["delete","x"],["insert","y",1]]"#, r#"[["r","y",1],["r","z",null]]"#];
    assert_eq!(names(&judged(&skewed, "serializable")), ["G-single-item"]);
    let circular = [
        r#"{"x":0,"z":0}"#,
        r#"[["r","z",3],["delete","x"]]"#,
        r#"[["r","x",null],["insert","y",2]]"#,
        r#"[["r","y",2],["w","z",3]]"#,
    ];
    assert_eq!(names(&judged(&circular, "serializable")), ["G1c"]);
}

#[test]
fn a_key_that_always_matched_must_be_found() {
    let result =
        judged(&[r#"{"5":3}"#, r#"[["rp",["mod",2,1],{}],["rp",["=",3],{}]]"#], "strict-serializable");
    assert_eq!(
        (names(&result), result.anomalies[&Anomaly::PredicateReadMiss].len()),
        (vec!["predicate-read-miss"], 2)
    );
    assert_eq!(result.not, ["serializable".parse().unwrap()]);
}

#[test]
fn a_serial_history_shows_nothing() {
    let serial = [
        r#"{"1":0,"2":1}"#,
        r#"[["rp","true",{"1":0,"2":1}],["insert",3,7],["rp",["mod",2,1],{"2":1,"3":7}]]"#,
        r#"[["delete",1],["r",3,7],["rp","true",{"2":1,"3":7}]]"#,
        r#"[["rp",["=",0],{}],["w",2,4],["rp",["mod",2,0],{"2":4}],["r",1,null]]"#,
    ];
    let result = judged(&serial, "strict-serializable");
    assert_eq!((result.valid, names(&result)), (Valid::True, vec![]));
}

#[test]
fn a_key_that_was_changed_twice_says_nothing() {
    let twice = [r#"[["w","x",1]]"#, r#"[["w","x",2]]"#, r#"[["rp","true",{}]]"#];
    let result = judged(&twice, "serializable");
    assert_eq!(result.valid, Valid::Unknown);
    assert_eq!(
        result.error.unwrap().to_string(),
        "operation 3: changes key \"x\" again; each key may be changed only once"
    );
    assert_eq!(judged(&[r#"[["rp","odd",{}]]"#], "serializable").valid, Valid::Unknown);
}

/// One step: a number that selects the action, and a key. The action is applied only if it is legal for that key.
type Step = (u8, u64);

/// Executes transactions serially, and returns the lines of the history. Even keys exist initially, and each key is
/// changed at most once. Each transaction has its own process, and its recorded interval extends before and after its
/// execution.
fn execute(plans: &[(Vec<Step>, &str, bool, u64, u64)]) -> Vec<String> {
    let mut store: BTreeMap<u64, u64> = (0..4).map(|key| (2 * key, key % 2)).collect();
    let all = |store: &BTreeMap<u64, u64>, matches: &dyn Fn(u64) -> bool| {
        let entries = store.iter().filter(|(_, value)| matches(**value));
        let entries: Vec<String> = entries.map(|(key, value)| format!("\"{key}\":{value}")).collect();
        format!("{{{}}}", entries.join(","))
    };
    let init = all(&store, &|_| true);
    let mut events = vec![(0, format!("0 invoke init {init}")), (1, format!("0 ok init {init}"))];
    let mut changed = Vec::new();
    for (number, (steps, outcome, takes_effect, before, after)) in (1..).zip(plans) {
        let mut draft = store.clone();
        let mut micro_ops = Vec::new();
        for &(what, key) in steps {
            let is_new = !changed.contains(&key);
            micro_ops.push(match what {
                0 | 1 if is_new && (key % 2 == 1 || what == 1) => {
                    changed.push(key);
                    draft.insert(key, 10 + key);
                    format!(r#"["w",{key},{}]"#, 10 + key)
                }
                0 if is_new => {
                    changed.push(key);
                    draft.remove(&key);
                    format!(r#"["delete",{key}]"#)
                }
                2 => format!(r#"["rp",["mod",2,1],{}]"#, all(&draft, &|value| value % 2 == 1)),
                3 => format!(r#"["rp",["=",0],{}]"#, all(&draft, &|value| value == 0)),
                4 => format!(r#"["rp","true",{}]"#, all(&draft, &|_| true)),
                _ => format!(r#"["r",{key},{}]"#, draft.get(&key).map_or("null".to_owned(), u64::to_string)),
            });
        }
        if *outcome == "ok" || (*outcome == "info" && *takes_effect) {
            store = draft;
        }
        let (moment, value) = (100 + 10 * number, micro_ops.join(","));
        events.push((moment - before, format!("{number} invoke txn [{value}]")));
        events.push((moment + 1 + after, format!("{number} {outcome} txn [{value}]")));
    }
    events.sort_by_key(|(moment, _)| *moment);
    events.into_iter().map(|(_, event)| event).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn serial_executions_show_nothing(
        plans in prop::collection::vec(
            (
                prop::collection::vec((0..6u8, 0..8u64), 1..4),
                prop::sample::select(vec!["ok", "ok", "ok", "fail", "info"]),
                any::<bool>(),
                0..60u64,
                0..60u64,
            ),
            1..30,
        ),
    ) {
        let lines = execute(&plans);
        let result = check(&written(&lines.iter().map(String::as_str).collect::<Vec<_>>()), &Options::default());
        prop_assert!(result.error.is_none(), "{:?}", result.error);
        prop_assert_eq!(names(&result), vec![""; 0], "{:#?}", lines);
    }
}
