//! Serializes JSON text verbatim.

use serde::ser::{Serialize, SerializeStruct, Serializer};

/// The private struct name by which serde_json recognizes a `RawValue`. If serde_json changes it, reading
/// falls back to the slow path, and the test that writes a `RawValue` as a body fails.
pub(crate) const RAW_VALUE: &str = "$serde_json::private::RawValue";

/// Makes serde_json write a string as raw JSON, without the validation that creating a `RawValue` costs.
pub(crate) struct Raw<'t, T: ?Sized>(pub &'t T);

impl<T: Serialize + ?Sized> Serialize for Raw<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut raw = serializer.serialize_struct(RAW_VALUE, 1)?;
        raw.serialize_field(RAW_VALUE, self.0)?;
        raw.end()
    }
}
