//! Tests which texts the scanner accepts, and compares it with serde_json.

use proptest::prelude::*;
use serde_json::value::RawValue;

use super::*;

fn accepts(text: &str) -> bool {
    check_value(text).is_ok()
}

#[test]
fn depth_costs_no_stack() {
    let depth = 1_000_000;
    assert!(accepts(&format!("{}{}", "[".repeat(depth), "]".repeat(depth))));
    assert_eq!(check_value(&"[".repeat(depth)).unwrap_err().reason, "unexpected end");
}

#[test]
fn other_json_values_and_invalid_json_have_different_errors() {
    let reason = |text| scan_object(text, |_| {}).unwrap_err().to_string();
    assert_eq!(reason("[1]"), "not an object at byte 0");
    assert_eq!(reason("hello"), "expected a value at byte 0");
    assert_eq!(reason(""), "unexpected end at byte 0");
    assert_eq!(reason(r#"{"a":1} x"#), "trailing characters at byte 8");
    assert_eq!(reason("{\"a\":\"\u{1}\"}"), "control character in a string at byte 6");
}

#[test]
fn members_are_spans_of_the_text() {
    let text = r#" { "a" : 1e2 ,"b\u0063":{"a":[1,{}]} } "#;
    let mut seen = Vec::new();
    let object =
        scan_object(text, |m| seen.push((m.key.decode().unwrap(), &text[m.value], &text[m.span]))).unwrap();
    assert_eq!(seen[0], ("a".into(), "1e2", r#""a" : 1e2"#));
    assert_eq!(seen[1], ("bc".into(), r#"{"a":[1,{}]}"#, r#""b\u0063":{"a":[1,{}]}"#));
    assert_eq!(&text[object.span], text.trim());
}

#[test]
fn the_last_of_two_equal_keys_counts() {
    assert_eq!(field(r#"{"a":1,"b":2,"a":3}"#, "a"), Some("3"));
    assert_eq!(field(r#"{"a":1}"#, "z"), None);
}

fn json() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![
        any::<f64>().prop_filter("finite", |x| x.is_finite()).prop_map(|x| x.to_string()),
        any::<i64>().prop_map(|x| x.to_string()),
        any::<String>().prop_map(|s| serde_json::to_string(&s).unwrap()),
        prop::sample::select(vec!["true", "false", "null", "-0", "1E+2", "0.0", r#""\ud83d""#])
            .prop_map(str::to_owned),
    ];
    leaf.prop_recursive(4, 32, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(|items| format!("[{}]", items.join(" ,"))),
            prop::collection::vec((any::<String>(), inner), 0..4).prop_map(|members| {
                let members: Vec<_> = members
                    .into_iter()
                    .map(|(key, value)| format!("{}:\n{value}", serde_json::to_string(&key).unwrap()))
                    .collect();
                format!("{{{}}}", members.join(","))
            }),
        ]
    })
}

proptest! {
    #[test]
    fn well_formed_json_is_accepted(text in json()) {
        prop_assert!(accepts(&text), "{}", text);
    }

    /// One character changed, added or removed: the scanner and serde_json must still agree.
    #[test]
    fn damaged_json_is_judged_as_serde_json_does(text in json(), at in any::<prop::sample::Index>(), with in "[\\x00-\\x7f]?") {
        let mut chars: Vec<char> = text.chars().collect();
        let at = at.index(chars.len());
        chars.splice(at..=at, with.chars());
        let text: String = chars.into_iter().collect();
        let reference = serde_json::from_str::<&RawValue>(&text).is_ok();
        prop_assert_eq!(accepts(&text), reference, "{}", text);
    }

    #[test]
    fn any_string_survives_writing(text in any::<String>()) {
        let mut out = Vec::new();
        write_string(&mut out, &text);
        prop_assert_eq!(serde_json::from_slice::<String>(&out).unwrap(), text);
    }
}
