//! A compact map from consecutively numbered items to optional list indices. Each entry takes four bytes, because
//! checkers keep several such entries for every version or message.

const NONE: u32 = u32::MAX;

/// An optional index ("place") for each item number.
#[derive(Clone, Debug, Default)]
pub(super) struct Places(Vec<u32>);

impl Places {
    /// Creates a map for `count` items, none of which has an index yet.
    pub fn none(count: usize) -> Places {
        Places(vec![NONE; count])
    }

    /// The index stored for item `number`, if any.
    pub fn get(&self, number: usize) -> Option<usize> {
        self.0.get(number).filter(|place| **place != NONE).map(|place| *place as usize)
    }

    /// Stores the index for item `number`, and returns the previous index.
    pub fn set(&mut self, number: usize, place: usize) -> Option<usize> {
        let before = self.get(number);
        if number >= self.0.len() {
            self.0.resize(number + 1, NONE);
        }
        self.0[number] = place as u32;
        before
    }

    /// Stores the index for item `number`, unless the item already has one.
    pub fn set_first(&mut self, number: usize, place: usize) {
        if self.get(number).is_none() {
            self.set(number, place);
        }
    }
}
