//! Tests the key-value checker on examples, and against a brute-force search of all orders.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;
use crate::checker::Valid;
use crate::checker::verdict::Explain;
use crate::history::written;

fn checked(lines: &[&str]) -> LinearResult {
    check(&written(lines), &Budget::default())
}

#[test]
fn a_get_must_show_every_acknowledged_append() {
    let after = |result: &str| {
        checked(&[
            r#"0 invoke put ["k","m"]"#,
            r#"0 ok put ["k","m"]"#,
            r#"0 invoke append ["k","n"]"#,
            r#"0 ok append ["k","n"]"#,
            r#"1 invoke get ["k",null]"#,
            &format!(r#"1 ok get ["k",{result}]"#),
        ])
    };
    assert_eq!(after(r#""mn""#).valid, Valid::True);
    assert_eq!(after(r#""nm""#).valid, Valid::False);
    assert_eq!(after("null").valid, Valid::False);
    assert_eq!(after(r#"["m","n"]"#).valid, Valid::Unknown);
    let stale = after(r#""m""#);
    let text = &stale.violations()[0].text;
    assert!(text.contains(r#"lacks "n", although that append (operation 3) was acknowledged"#), "{text}");
}

#[test]
fn a_missing_key_is_the_empty_string() {
    for empty in ["null", r#""""#] {
        let get = ["1 invoke get null", &format!("1 ok get {empty}")];
        assert_eq!(checked(&get).valid, Valid::True);
        assert_eq!(checked(&["0 invoke put 1", "0 ok put 1", get[0], get[1]]).valid, Valid::False);
    }
}

/// Generates a history of one key. Each operation takes effect between its invocation and completion. The result of a
/// `get` is corrupted with probability `corruption`.
fn random_history(seed: u64, processes: usize, count: usize, is_unique: bool, corruption: f64) -> History {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let (mut lines, mut state, mut earlier, mut begun) = (Vec::new(), String::new(), vec![String::new()], 0);
    let mut open: Vec<Option<(&str, String, bool)>> = vec![None; processes];
    while begun < count || open.iter().any(Option::is_some) {
        let process = rng.random_range(0..processes);
        match open[process].take() {
            None if begun == count => {}
            None => {
                begun += 1;
                let f = ["get", "get", "append", "append", "append", "put"][rng.random_range(0..6)];
                let small = ["a", "b", "ab", ""][rng.random_range(0..4)];
                let value = if is_unique { format!("<{begun}>") } else { small.to_owned() };
                lines.push(format!("{process} invoke {f} {value:?}"));
                open[process] = Some((f, value, false));
            }
            Some((f, value, _)) if rng.random_bool(corruption / 4.0) => {
                lines.push(format!("{process} info {f} {value:?}"))
            }
            Some((f, value, true)) => lines.push(format!("{process} ok {f} {value:?}")),
            Some((f, mut value, false)) => {
                match f {
                    "put" => state.clone_from(&value),
                    "append" => state += &value,
                    _ if rng.random_bool(corruption) => {
                        value.clone_from(&earlier[rng.random_range(0..earlier.len())])
                    }
                    _ => value.clone_from(&state),
                }
                earlier.push(state.clone());
                open[process] = Some((f, value, true));
            }
        }
    }
    written(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Whether some order of the remaining operations is legal from this state.
fn has_order(state: &str, rest: &[&Access<'_>]) -> bool {
    let Some(first_end) = rest.iter().filter_map(|access| Some(access.completion?.index)).min() else {
        return true;
    };
    (0..rest.len()).filter(|next| rest[*next].invocation.index < first_end).any(|next| {
        let text = rest[next].text().unwrap();
        let others = [&rest[..next], &rest[next + 1..]].concat();
        match &*rest[next].invocation.f {
            "get" => *text == *state && has_order(state, &others),
            "put" => has_order(&text, &others),
            _ => has_order(&format!("{state}{text}"), &others),
        }
    })
}

#[test]
fn the_verdict_is_that_of_trying_every_order() {
    let mut invalid = 0;
    for seed in 0..3_000 {
        let history = random_history(seed, 2 + seed as usize % 3, 9, seed % 2 == 0, 0.4);
        let keys = by_key(&history).unwrap();
        let expected = keys.iter().all(|(_, accesses)| has_order("", &accesses.iter().collect::<Vec<_>>()));
        assert_eq!(check(&history, &Budget::default()).valid, Valid::from(expected), "seed {seed}");
        invalid += usize::from(!expected);
    }
    assert!((300..2_700).contains(&invalid), "{invalid} are invalid");
}

#[test]
fn many_concurrent_appends_to_one_key_fit_a_small_budget() {
    let budget = Budget { configurations: 500_000, ..Budget::default() };
    assert_eq!(check(&random_history(1, 30, 1_000, true, 0.0), &budget).valid, Valid::True);
}
