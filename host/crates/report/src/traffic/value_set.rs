//! A set of broadcast values, stored as a bitmap of their indices. The bitmap covers only the range between
//! its smallest and largest members, because a run may need one set for every key of a key-value service.

#[derive(Clone, Default)]
pub(super) struct ValueSet {
    /// The number of leading all-zero words of the bitmap, which are not stored.
    skipped: usize,
    words: Vec<u64>,
}

impl ValueSet {
    pub fn contains(&self, value: u32) -> bool {
        let word = self.words.get((value as usize / 64).wrapping_sub(self.skipped));
        word.is_some_and(|word| word >> (value % 64) & 1 == 1)
    }

    /// Adds `value` to the set. Returns `true` if the set did not already contain it.
    pub fn insert(&mut self, value: u32) -> bool {
        if self.contains(value) {
            return false;
        }
        let word = value as usize / 64;
        if self.words.is_empty() {
            self.skipped = word;
        } else if word < self.skipped {
            self.words.splice(..0, std::iter::repeat_n(0, self.skipped - word));
            self.skipped = word;
        }
        let at = word - self.skipped;
        self.words.resize(self.words.len().max(at + 1), 0);
        self.words[at] |= 1 << (value % 64);
        true
    }
}
