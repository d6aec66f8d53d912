//! Which keys of an initial state count as new fields.

use std::cell::Cell;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::*;
use crate::migrate::round_trip;

/// Returns the restored state and the warnings. It also restores a padded copy, to check that the shortcut
/// for large states gives the same result.
fn restore<S: Serialize + DeserializeOwned>(
    initial: &Value,
    saved: Value,
) -> Result<(Value, String), String> {
    let [small, large] = [saved.to_string(), format!("{}{saved:#}", " ".repeat(10_000))].map(|saved| {
        let mut warnings = String::new();
        let text = complete(&saved, &initial.to_string(), &round_trip::<S>, &mut |text| warnings += &text)?;
        let text = round_trip::<S>(&text).map_err(|error| error.to_string())?;
        Ok((serde_json::from_str(&text).unwrap(), warnings))
    });
    assert_eq!(small.as_ref().ok(), large.as_ref().ok());
    small
}

fn silently(state: Value) -> Result<(Value, String), String> {
    Ok((state, String::new()))
}

#[derive(Default, Serialize, Deserialize)]
enum Role {
    #[default]
    Follower,
    Witness,
    Candidate {
        votes: u8,
    },
    Leader {
        term: u8,
    },
}

#[derive(Serialize, Deserialize)]
struct Bucket {
    limit: u8,
    #[serde(default, alias = "credits")]
    tokens: u8,
}

#[test]
fn new_fields_get_their_initial_values_at_any_depth() {
    #[derive(Serialize, Deserialize)]
    struct State {
        log: Vec<String>,
        owner: Option<String>,
        #[serde(default)]
        role: Role,
        nested: Bucket,
        peers: BTreeMap<String, Bucket>,
        #[serde(flatten)]
        flat: Bucket,
    }
    let initial = json!({"log": [], "owner": "n1", "role": "Witness", "nested": {"limit": 1, "tokens": 2},
        "peers": {"n2": {"limit": 3, "tokens": 4}}, "limit": 5, "tokens": 6});
    let saved = json!({"log": ["]}\"é\\"], "nested": {}, "peers": {"n2": {"tokens": 0}}});
    let mut expected = initial.clone();
    (expected["log"], expected["peers"]["n2"]["tokens"]) = (saved["log"].clone(), json!(0));
    assert_eq!(restore::<State>(&initial, saved), silently(expected));
}

#[derive(Serialize, Deserialize)]
struct Shrinking {
    stock: BTreeMap<String, u8>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    free: Vec<u8>,
    role: Role,
    limit: u8,
}

fn full() -> Value {
    json!({"stock": {"limit": 1, "pears": 2}, "free": [1], "role": {"Candidate": {"votes": 1}}, "limit": 9})
}

#[test]
fn deleted_entries_omitted_values_and_earlier_variants_stay_gone() {
    let saved = json!({"stock": {}, "role": {"Leader": {"term": 2}}});
    let expected = json!({"stock": {}, "role": {"Leader": {"term": 2}}, "limit": 9});
    assert_eq!(restore::<Shrinking>(&full(), saved), silently(expected));
}

#[test]
fn a_large_state_without_new_fields_is_neither_copied_nor_parsed() {
    let saved =
        json!({"stock": {"x".repeat(10_000): 1}, "role": {"Leader": {"term": 2}}, "limit": 0}).to_string();
    let parsed = Cell::new(0);
    let counting = |text: &str| {
        parsed.set(parsed.get() + text.len());
        round_trip::<Shrinking>(text)
    };
    assert!(matches!(complete(&saved, &full().to_string(), &counting, &mut drop), Ok(Cow::Borrowed(_))));
    assert!(parsed.get() < 1000, "{parsed:?}");
}

#[test]
fn a_renamed_zero_does_not_become_the_initial_value() {
    let restore = |saved| restore::<Bucket>(&json!({"limit": 9, "tokens": 5}), saved);
    assert_eq!(restore(json!({"limit": 1, "credits": 0})), silently(json!({"limit": 1, "tokens": 0})));
    assert_eq!(restore(json!({"credits": 0})), silently(json!({"limit": 9, "tokens": 0})));
    let (state, warning) = restore(json!({"limit": 1, "coins": 0})).unwrap();
    assert!(state["tokens"] == 0 && warning.contains("may be `coins` renamed"), "{state} {warning}");
    assert!(restore(json!({"most": 0, "tokens": 1})).unwrap_err().contains("may be `most` renamed"));
    assert_eq!(restore(json!({"other_type": []})), silently(json!({"limit": 9, "tokens": 5})));
}

#[test]
fn an_explicit_default_is_kept() {
    #[derive(Serialize, Deserialize)]
    struct State {
        #[serde(default = "yes")]
        needs_index: bool,
        #[serde(default = "legacy")]
        format: String,
    }
    fn yes() -> bool {
        true
    }
    fn legacy() -> String {
        "legacy".to_owned()
    }
    let (state, warnings) =
        restore::<State>(&json!({"needs_index": false, "format": "new"}), json!({})).unwrap();
    assert_eq!(state, json!({"needs_index": true, "format": "legacy"}));
    assert!(warnings.contains("`needs_index` keeps its explicit serde default, true"), "{warnings}");
}

#[test]
fn an_element_of_an_array_gets_no_initial_value() {
    #[derive(Serialize, Deserialize)]
    struct State {
        limit: u8,
        buckets: Vec<Bucket>,
    }
    let initial = json!({"limit": 1, "buckets": [{"limit": 9, "tokens": 5}]});
    assert!(
        restore::<State>(&initial, json!({"buckets": [{}]})).unwrap_err().contains("missing field `limit`")
    );
}

#[test]
fn a_truncated_state_is_left_unchanged() {
    let whole = r#"{"stock":{"é\"":1},"free":[[1],"é"],"role":{}}"#;
    for (end, _) in whole.char_indices() {
        let text = complete(&whole[..end], &full().to_string(), &round_trip::<Shrinking>, &mut drop);
        assert_eq!(text.unwrap(), &whole[..end]);
    }
}
