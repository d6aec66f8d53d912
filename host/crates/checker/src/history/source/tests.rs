//! Tests notation detection, and values that span several chunks of input.

use super::*;

#[test]
fn the_beginning_shows_the_notation() {
    let json =
        [r#"{"a":1}"#, r#"{ "a" : true}"#, r#"[ {"a":"b"}"#, "{}", "[]", r#"{"a\"" :null"#, r#"{"a": b"#];
    let edn = ["{:a 1}", "({:a 1})", "[{:a 1}", "#a.B{:a 1}", r#"{"a" :b}"#, r#"{"a" 1}"#, "; a\n", "{1 2}"];
    assert!(json.iter().all(|text| notation_of(text) == Some(Notation::Json)));
    assert!(edn.iter().all(|text| notation_of(text) == Some(Notation::Edn)));
    assert!(["", " ", "{", r#"[{"a"#, r#"{"a""#].iter().all(|text| notation_of(text).is_none()));
}

#[test]
fn values_longer_than_a_piece_are_read_whole() {
    let long = "x".repeat(3 * PIECE_BYTES);
    let lines = "1,\n".repeat(PIECE_BYTES);
    let text = format!("[{{\"a\":\"{long}\"}},\n\n{{\"b\":[{lines}2]}}]");
    let mut source = Source::new(text.as_bytes());
    source.begin().unwrap();
    source.pass();
    assert_eq!(source.value().unwrap().get("a").and_then(Value::as_str).map(str::len), Some(long.len()));
    assert_eq!(source.peek().unwrap(), Some(b','));
    source.pass();
    assert_eq!(source.peek().unwrap(), Some(b'{'));
    assert_eq!(source.place(), Place { line: 3, column: 1 });
    let value = source.value().unwrap();
    assert_eq!(value.get("b").and_then(Value::as_list).map(<[_]>::len), Some(PIECE_BYTES + 1));
    assert_eq!(source.place(), Place { line: 3 + PIECE_BYTES as u32, column: 4 });
    source.pass();
    assert_eq!(source.peek().unwrap(), None);
}
