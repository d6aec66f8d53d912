//! Differences between JSON values, themselves encoded as JSON. Node states are recorded as differences, so
//! that a long run stays small.
//!
//! | difference | meaning |
//! |---|---|
//! | `[]` | the value was removed |
//! | `[value]` | the value was replaced |
//! | `{"key": difference, …}` | these object members, or array elements by index, changed |
//! | `[index, count, [elements…]]` | `elements` replaced `count` array elements, starting at `index` |

use serde_json::{Map, Value, json};

/// The difference between two values; none if they are equal.
pub fn between(old: &Value, new: &Value) -> Option<Value> {
    if old == new {
        return None;
    }
    Some(match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            let gone = old.keys().filter(|key| !new.contains_key(*key)).map(|key| (key.clone(), json!([])));
            let changed = new.iter().filter_map(|(key, new)| match old.get(key) {
                Some(old) => Some((key.clone(), between(old, new)?)),
                None => Some((key.clone(), json!([new]))),
            });
            Value::Object(gone.chain(changed).collect())
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            let pairs = old.iter().zip(new).enumerate();
            pairs.filter_map(|(place, (old, new))| Some((place.to_string(), between(old, new)?))).collect()
        }
        (Value::Array(old), Value::Array(new)) => {
            let shorter = old.len().min(new.len());
            let before = old.iter().zip(new).take_while(|(old, new)| old == new).count();
            let alike = old.iter().rev().zip(new.iter().rev()).take_while(|(old, new)| old == new).count();
            let after = alike.min(shorter - before);
            json!([before, old.len() - before - after, new[before..new.len() - after]])
        }
        _ => json!([new]),
    })
}

/// Applies a difference to the value from which it was computed. `None` represents an absent value. A
/// difference that does not match the value's structure is ignored.
pub fn apply(value: &mut Option<Value>, difference: &Value) {
    match (difference, &mut *value) {
        (Value::Array(parts), _) if parts.is_empty() => *value = None,
        (Value::Array(parts), _) if parts.len() == 1 => *value = Some(parts[0].clone()),
        (Value::Array(parts), Some(Value::Array(elements))) => {
            let [place, count, Value::Array(new)] = parts.as_slice() else { return };
            let place = place.as_u64().map_or(0, |place| place as usize).min(elements.len());
            let end = place.saturating_add(count.as_u64().map_or(0, |count| count as usize));
            elements.splice(place..end.min(elements.len()), new.iter().cloned());
        }
        (Value::Object(changes), Some(Value::Array(elements))) => {
            for (place, change) in changes {
                let element = place.parse().ok().and_then(|place: usize| elements.get_mut(place));
                let Some(element) = element else { continue };
                let mut changed = Some(element.take());
                apply(&mut changed, change);
                *element = changed.unwrap_or_default();
            }
        }
        (Value::Object(changes), Some(Value::Object(members))) => {
            for (key, change) in changes {
                apply_to_member(members, key, change);
            }
        }
        _ => {}
    }
}

fn apply_to_member(members: &mut Map<String, Value>, key: &str, change: &Value) {
    match members.get_mut(key) {
        Some(member) => {
            let mut changed = Some(member.take());
            apply(&mut changed, change);
            match changed {
                Some(changed) => *member = changed,
                None => drop(members.shift_remove(key)),
            }
        }
        None => {
            let mut added = None;
            apply(&mut added, change);
            members.extend(added.map(|added| (key.to_owned(), added)));
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_small_change_has_a_small_difference() {
        let (old, new) = (json!({"term": 3, "log": [1, 2, 3]}), json!({"term": 4, "log": [1, 2, 3, 5]}));
        assert_eq!(between(&old, &new), Some(json!({"term": [4], "log": [3, 0, [5]]})));
        assert_eq!(
            between(&json!({"a": [1, {"b": 2}]}), &json!({"a": [1, {"b": 3}]})),
            Some(json!({"a": {"1": {"b": [3]}}}))
        );
        assert_eq!(between(&json!({"a": 1, "b": 2}), &json!({"b": 2})), Some(json!({"a": []})));
        assert_eq!(between(&new, &new), None);
    }

    fn value() -> impl Strategy<Value = Value> {
        let leaf =
            prop_oneof![Just(Value::Null), (0..4).prop_map(Value::from), "[ab]{0,2}".prop_map(Value::from)];
        leaf.prop_recursive(4, 24, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..5).prop_map(Value::from),
                prop::collection::btree_map("[abc]", inner, 0..4)
                    .prop_map(|members| members.into_iter().collect::<Value>()),
            ]
        })
    }

    proptest! {
        #[test]
        fn a_difference_leads_from_the_old_value_to_the_new(old in value(), new in value()) {
            let mut changed = Some(old.clone());
            if let Some(difference) = between(&old, &new) {
                apply(&mut changed, &difference);
            }
            prop_assert_eq!(changed, Some(new));
        }

        #[test]
        fn a_difference_that_does_not_fit_does_no_harm(old in value(), other in value()) {
            apply(&mut Some(old), &other);
        }
    }
}
