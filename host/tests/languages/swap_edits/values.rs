//! The values that the clients write, and their comparison with those that a node returns.

use std::collections::BTreeMap;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};

use super::schema::{Field, Kind};

/// Few records with long texts are cheaper than many small ones.
const TEXT_BYTES: usize = 200;
/// The approximate size of a record in a saved state.
const RECORD_BYTES: usize = TEXT_BYTES + 56;
const RECORDS_PER_REQUEST: usize = 500;

/// The text of each value by its path, in a form that does not depend on the field's type or unit.
pub type Values = BTreeMap<String, String>;

/// Generates the `state` of each `put`.
pub struct Writer<'a> {
    pub random: &'a mut ChaCha8Rng,
    /// A field that gets only blank values.
    pub unused: Option<&'a str>,
}

impl Writer<'_> {
    pub fn requests(&mut self, fields: &[Field], state_bytes: usize) -> Vec<Value> {
        let maps = fields.iter().filter_map(Field::record).count();
        let keys: Vec<_> = (0..state_bytes / RECORD_BYTES / maps).map(|key| format!("k{key}")).collect();
        keys.chunks(RECORDS_PER_REQUEST).map(|keys| self.object(fields, keys)).collect()
    }

    /// A record has no `keys`.
    fn object(&mut self, fields: &[Field], keys: &[String]) -> Value {
        Value::Object(fields.iter().map(|field| (field.id.to_owned(), self.value(field, keys))).collect())
    }

    fn value(&mut self, field: &Field, keys: &[String]) -> Value {
        let is_used = self.unused != Some(field.id);
        let length = |full| if is_used { full } else { 0 };
        let number = if is_used { self.random.random_range(1..1_000_000) } else { 0 };
        match &field.kind {
            Kind::Integer | Kind::Wide => json!(number),
            Kind::Cents => json!(number * 100),
            Kind::Text => (0..length(TEXT_BYTES))
                .map(|_| self.random.random_range('a'..='z'))
                .collect::<String>()
                .into(),
            // A top-level flag is always set, so that its loss shows.
            Kind::Flag => json!(is_used && (!keys.is_empty() || number % 4 != 0)),
            Kind::List => (number..).take(length(3)).collect(),
            Kind::Records(record) => {
                let records: Map<_, _> =
                    keys.iter().map(|key| (key.clone(), self.object(&record.fields, &[]))).collect();
                records.into()
            }
        }
    }
}

/// Adds the values in the `state` of a request or a reply.
pub fn collect(values: &mut Values, path: &str, fields: &[Field], object: &Value) {
    for field in fields {
        let (path, value) = (format!("{path}/{}", field.id), &object[field.id]);
        let text = match (&field.kind, value.as_f64()) {
            (Kind::Records(record), _) => {
                for (key, member) in value.as_object().into_iter().flatten() {
                    collect(values, &format!("{path}/{key}"), &record.fields, member);
                }
                continue;
            }
            (Kind::Cents, Some(cents)) => (cents / 100.0).to_string(),
            (_, Some(number)) => number.to_string(),
            (_, None) => value.as_str().map_or_else(|| value.to_string(), str::to_owned),
        };
        values.insert(path, text);
    }
}

/// Whether a path leads to this field, or through it.
pub fn is_within(path: &str, id: &str) -> bool {
    path.split('/').any(|step| step == id)
}
