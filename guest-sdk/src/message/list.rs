//! Caches the JSON text of a long list that is sent repeatedly.

use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::json::raw::Raw;

/// A JSON array that grows at its end. It is kept as text, so an element is written once, however often the
/// list is sent.
///
/// ```
/// let mut list = guest_sdk::JsonList::default();
/// list.push(&1);
/// list.push(&"b");
/// assert_eq!(serde_json::to_string(&list)?, r#"[1,"b"]"#);
/// # Ok::<(), serde_json::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct JsonList(Arc<String>);

impl Default for JsonList {
    fn default() -> Self {
        JsonList(Arc::new("[]".to_owned()))
    }
}

impl JsonList {
    /// Adds an element.
    ///
    /// # Panics
    /// If it cannot be written as JSON.
    pub fn push<T: Serialize + ?Sized>(&mut self, element: &T) {
        let element = serde_json::to_string(element)
            .unwrap_or_else(|error| panic!("not an element of a JSON array: {error}"));
        let text = Arc::make_mut(&mut self.0);
        text.pop();
        if text.len() > 1 {
            text.push(',');
        }
        text.push_str(&element);
        text.push(']');
    }
}

impl Serialize for JsonList {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Raw(self.0.as_str()).serialize(serializer)
    }
}
