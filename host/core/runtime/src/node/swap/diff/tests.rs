use std::collections::HashMap;

use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::digest::digest;
use super::{Defaults, compare, differences, losses};

fn lost(before: &str, after: &str) -> Vec<String> {
    losses(before.as_bytes(), after.as_bytes()).unwrap().iter().map(ToString::to_string).collect()
}

#[test]
fn harmless_differences_lose_nothing() {
    for (before, after) in [
        (r#"{"a":1}"#, r#"{ "b": 2, "a": 1.0 }"#),
        (r#"{"set":[1,2,3,3]}"#, r#"{"set":[3,1,3,2]}"#),
        (r#"{"a":null,"b":[],"c":{}}"#, r#"{"a":[],"b":null,"c":{"new":0}}"#),
        (r#"[{"id":1},{"id":2}]"#, r#"[{"id":2,"new":0},{"id":1,"new":0}]"#),
        (r#"{"total":7}"#, r#"{"sum":7}"#),
        (r#"{"~release":"1","a":[{"~at":1,"id":1}]}"#, r#"{"~release":"2","a":[{"id":1}]}"#),
        (r#"{"release":"1"}"#, r#"{"~release":"2"}"#),
        (r#"{"total":7}"#, r#"{"stats":{"total":7}}"#),
        (r#"{"seen":[1,2]}"#, r#"{"seen":{"1":true,"2":true}}"#),
        (r#"{"text":"\u00e9","big":1e21}"#, r#"{"text":"é","big":1000000000000000000000}"#),
    ] {
        assert_eq!(lost(before, after), [""; 0], "{before} to {after}");
    }
}

#[test]
fn each_loss_is_named_by_its_path() {
    for (before, after, loss) in [
        (r#"{"total":7}"#, r#"{"sum":0}"#, "`total` is dropped (it holds 7)"),
        (r#"{"a":{"b":1,"c":0}}"#, r#"{"a":{"b":1}}"#, "`a.c` is dropped (it holds 0)"),
        (r#"{"n":7}"#, r#"{"n":0,"limit":7}"#, "`n` changes from 7 to 0"),
        (r#"{"log":[1,1]}"#, r#"{"log":[1]}"#, "`log[1]` is dropped (it holds 1)"),
        (r#"{"log":[1]}"#, r#"{"log":null}"#, "`log` changes from [1] to null"),
        (r#"{"seen":{"1":{}}}"#, r#"{"seen":{}}"#, "`seen.1` is dropped (it holds {})"),
        (r#"{"seen":{"1":{}}}"#, r#"{"known":{}}"#, r#"`seen` is dropped (it holds {"1":{}})"#),
        (r#"[{"id":1,"v":5}]"#, r#"[{"id":1}]"#, "`[0].v` is dropped (it holds 5)"),
        (
            "9007199254740993",
            "9007199254740992.0",
            "the state changes from 9007199254740993 to 9007199254740992.0",
        ),
    ] {
        assert_eq!(lost(before, after), [loss], "{before} to {after}");
    }
}

#[test]
fn a_default_is_no_evidence_of_a_move() {
    let defaults = Defaults::from([("on".to_owned(), "true"), ("new".to_owned(), r#"{"sum":0,"limit":7}"#)]);
    for (before, after, is_lost) in [
        (r#"{"frozen":true}"#, r#"{"on":true}"#, true),
        (r#"{"frozen":true}"#, r#"{"on":true,"locked":true}"#, false),
        (r#"{"total":7}"#, r#"{"new":{"sum":0,"limit":7}}"#, true),
        (r#"{"total":7}"#, r#"{"new":{"sum":7,"limit":7}}"#, false),
    ] {
        let (found, has_moved) = compare(before, after, &defaults);
        assert_eq!((found.iter().any(|it| it.has_twin), has_moved), (is_lost, !is_lost), "{after}");
    }
}

#[test]
fn a_field_can_be_added_to_a_large_set_of_records_but_none_can_change() {
    let set = |ids: &mut dyn Iterator<Item = u32>, rest: &str| {
        let records: Vec<_> =
            ids.map(|id| format!(r#"{{"id":{id},"tags":[{{"n":{id}{rest}}}]{rest}}}"#)).collect();
        format!("[{}]", records.join(","))
    };
    let before = set(&mut (0..3000), "");
    let after = set(&mut (0..3000).rev(), r#","new":0"#);
    assert_eq!(lost(&before, &after), [""; 0]);
    assert_eq!(lost(&before, &after.replace(r#""n":1234,"#, r#""n":1,"#)).len(), 1);
}

#[test]
fn a_field_of_a_large_reordered_set_can_be_renamed_but_not_dropped() {
    let set = |ids: &mut dyn Iterator<Item = u32>, key: &str| {
        json!(Vec::from_iter(ids.map(|id| json!({"id": id, key: id + 5000})))).to_string()
    };
    let (before, renamed) = (set(&mut (0..3000), "score"), set(&mut (0..3000).rev(), "points"));
    assert_eq!(lost(&before, &renamed), [""; 0]);
    assert_eq!(lost(&before, &renamed.replace(":7000", ":0")), ["`[2000].score` is dropped (it holds 7000)"]);
}

/// Few distinct scalars and keys, so that many values differ only in how they are nested.
fn generated(random: &mut ChaCha8Rng, levels: u32) -> Value {
    let count = random.random_range(0..4);
    match random.random_range(0..if levels == 0 { 1 } else { 3 }) {
        0 => json!([0, 1, 2, null, true, "", "a", "]", "\",", "\\"])[random.random_range(0..10)].take(),
        1 => (0..count).map(|_| generated(random, levels - 1)).collect(),
        _ => ["a", "b", "a\":"][..count].iter().map(|key| (*key, generated(random, levels - 1))).collect(),
    }
}

fn shuffled(value: &Value, random: &mut ChaCha8Rng) -> Value {
    match value {
        Value::Array(items) => {
            let mut items = Vec::from_iter(items.iter().map(|item| shuffled(item, random)));
            items.shuffle(random);
            items.into()
        }
        Value::Object(fields) => fields.iter().rev().map(|(key, it)| (key, shuffled(it, random))).collect(),
        scalar => scalar.clone(),
    }
}

/// A text that is the same for exactly the values with the same data.
fn sorted(value: &Value) -> String {
    let mut members = match value {
        Value::Array(items) => Vec::from_iter(items.iter().map(sorted)),
        Value::Object(fields) => {
            Vec::from_iter(fields.iter().map(|(key, it)| format!("{key:?}:{}", sorted(it))))
        }
        Value::Null => Vec::new(),
        scalar => return scalar.to_string(),
    };
    members.sort();
    format!("({})", members.join(","))
}

#[test]
fn digests_are_equal_exactly_if_the_data_is() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let (mut data_of, mut digest_of) = (HashMap::new(), HashMap::new());
    for _ in 0..20_000 {
        let value = generated(&mut random, 3);
        let (data, own) = (sorted(&value), digest(&value.to_string(), 0, None));
        assert_eq!(digest(&format!("{:#}", shuffled(&value, &mut random)), 0, None), own, "{value}");
        assert_eq!(*data_of.entry(own).or_insert(data.clone()), data);
        assert_eq!(*digest_of.entry(data).or_insert(own), own, "{value}");
    }
    assert!(data_of.len() > 3000);
}

#[test]
fn the_digest_lets_nothing_pass_that_the_full_comparison_finds() {
    let (mut random, mut changed) = (ChaCha8Rng::seed_from_u64(2), 0);
    for _ in 0..3000 {
        let value = generated(&mut random, 3);
        // Exchanging two digits keeps the length and the letters.
        let mut after = shuffled(&value, &mut random).to_string().into_bytes();
        let mut digits = Vec::from_iter((0..after.len()).filter(|at| after[*at].is_ascii_digit()));
        digits.shuffle(&mut random);
        digits.first_chunk().inspect(|[one, other]| after.swap(*one, *other));
        // No part of an indented text has the length of its counterpart, so no digest replaces the comparison.
        let is_same = |before: String| differences(before.as_bytes(), &after).unwrap().is_empty();
        let expected = sorted(&value) == sorted(&serde_json::from_slice(&after).unwrap());
        assert_eq!([is_same(value.to_string()), is_same(format!("{value:#}"))], [expected; 2], "{value}");
        changed += usize::from(!expected);
    }
    assert!(changed > 100, "{changed}");
}

#[test]
fn a_value_that_becomes_empty_or_zero_is_erased() {
    for (before, after, is_erasure) in [
        ("7", "0", true),
        ("7", "null", true),
        (r#""a""#, r#""""#, true),
        ("[1]", "[]", true),
        ("[1,2]", "[1]", true),
        (r#"{"a":{}}"#, "{}", true),
        ("7", "8", false),
        ("0", "1", false),
        ("null", "1", false),
    ] {
        let found = losses(before.as_bytes(), after.as_bytes()).unwrap();
        assert!(matches!(&found[..], [loss] if loss.is_erasure == is_erasure), "{before} to {after}");
    }
}

#[test]
fn deep_nesting_does_not_overflow_the_stack() {
    let nested = |leaf: &str| "[".repeat(10_000) + leaf + &"]".repeat(10_000);
    assert!(lost(&nested("1"), &nested("1")).is_empty());
    assert_eq!(lost(&nested("1"), &nested("2")).len(), 1);
}
