//! Describes an exception that a guest did not catch.
//!
//! WebAssembly does not define what an exception's message is. Managed languages throw an object with a
//! string among its fields, and a string holds an array of bytes or UTF-16 units, so the description is the
//! text in such arrays.

use glomers_protocol::excerpt;
use wasmtime::{AnyRef, ArrayRef, AsContextMut, Result, Rooted, StoreContextMut, ThrownException, Trap, Val};

/// The maximum number of objects to search for an exception's message.
const MAX_OBJECTS: usize = 256;

/// The maximum length of a reported exception message, in characters.
const MAX_CHARACTERS: usize = 300;

/// Whether the call ended with a WebAssembly exception that the guest did not catch.
pub fn is_uncaught(error: &wasmtime::Error) -> bool {
    error.is::<ThrownException>() || error.downcast_ref() == Some(&Trap::UncaughtException)
}

/// The text in the store's pending exception or, if it has none, the integers that were thrown.
pub fn message<T: 'static>(mut store: StoreContextMut<'_, T>) -> Option<String> {
    let exception = store.take_pending_exception()?;
    let payload: Vec<Val> = exception.fields(&mut store).ok()?.collect();
    let mut search = Search { store, visited: Vec::new() };
    let texts: Vec<_> = payload.iter().filter_map(|value| search.text(value, ": ").ok()).collect();
    let number = |value: &Val| Some(value.i64().or(value.i32().map(i64::from))?.to_string());
    let numbers: Vec<_> = payload.iter().filter_map(number).collect();
    let message = [join(texts, ": "), numbers.join(", ")].into_iter().find(|text| !text.is_empty())?;
    Some(excerpt(&message, MAX_CHARACTERS))
}

fn join(mut texts: Vec<String>, separator: &str) -> String {
    texts.retain(|text| !text.is_empty());
    texts.join(separator)
}

struct Search<'a, T: 'static> {
    store: StoreContextMut<'a, T>,
    /// The addresses of the objects visited so far. They stay valid, because the search allocates nothing
    /// that could trigger a collection.
    visited: Vec<u32>,
}

impl<T> Search<'_, T> {
    /// The text that a value refers to, with `separator` between its fields. Deeper fields are parts of one
    /// string.
    fn text(&mut self, value: &Val, separator: &str) -> Result<String> {
        let Val::AnyRef(Some(object)) = value else { return Ok(String::new()) };
        if !self.is_new(object)? {
            return Ok(String::new());
        }
        if let Some(array) = object.as_array(&self.store)? {
            return self.characters(&array);
        }
        let Some(object) = object.as_struct(&self.store)? else { return Ok(String::new()) };
        let fields: Vec<Val> = object.fields(self.store.as_context_mut())?.collect();
        let texts = fields.iter().map(|field| self.text(field, "")).collect::<Result<_>>()?;
        Ok(join(texts, separator))
    }

    fn is_new(&mut self, object: &Rooted<AnyRef>) -> Result<bool> {
        let address = object.to_raw(&mut self.store)?;
        let is_new = self.visited.len() < MAX_OBJECTS && !self.visited.contains(&address);
        self.visited.extend(is_new.then_some(address));
        Ok(is_new)
    }

    /// The start of an array as text. It is empty if the array holds anything else.
    fn characters(&mut self, array: &Rooted<ArrayRef>) -> Result<String> {
        let element = array.ty(&self.store)?.element_type();
        // `is_val_type` is wrong in wasmtime 48: it tests for `i16`.
        if element.as_val_type().is_some() {
            return Ok(String::new());
        }
        let units = array.elems(self.store.as_context_mut())?.take(4 * MAX_CHARACTERS + 4);
        let units = units.filter_map(|unit| unit.i32()).take_while(|unit| *unit != 0);
        let text = match element.is_i8() {
            true => String::from_utf8_lossy(&units.map(|unit| unit as u8).collect::<Vec<_>>()).into_owned(),
            false => String::from_utf16_lossy(&units.map(|unit| unit as u16).collect::<Vec<_>>()),
        };
        let text = text.replace(char::is_whitespace, " ");
        Ok(if text.contains(char::is_control) { String::new() } else { text })
    }
}
