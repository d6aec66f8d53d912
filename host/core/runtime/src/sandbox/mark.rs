//! Labels a component with an empty custom section, which does not affect how it runs.

use wasm_encoder::{CustomSection, Section};

/// An empty custom section with this name.
#[derive(Clone, Copy)]
pub struct Mark(pub &'static str);

impl Mark {
    /// Appends the section to a module or a component.
    pub fn append_to(self, wasm: &mut Vec<u8>) {
        CustomSection { name: self.0.into(), data: Default::default() }.append_to(wasm);
    }

    /// Whether this is the last section of `wasm`.
    pub fn is_last_in(self, wasm: &[u8]) -> bool {
        let mut section = Vec::new();
        self.append_to(&mut section);
        wasm.ends_with(&section)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_recognized_only_at_the_end() {
        let mut wasm = b"\0\x0e\x0dglomers-draft".to_vec();
        assert!(Mark("glomers-draft").is_last_in(&wasm));
        Mark("other").append_to(&mut wasm);
        assert!(Mark("other").is_last_in(&wasm) && !Mark("glomers-draft").is_last_in(&wasm));
    }
}
