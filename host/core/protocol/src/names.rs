//! A string interner, which stores each distinct string once and identifies it by a number.

use rustc_hash::FxHashMap;

/// Interned strings, numbered in the order of their first appearance.
#[derive(Clone, Debug, Default)]
pub struct Names {
    all: Vec<String>,
    /// The numbers of the names that [`packed`] accepts. The simulator looks up several for each message.
    short: FxHashMap<u64, u32>,
    long: FxHashMap<String, u32>,
}

/// Packs a name of up to seven bytes into one integer. A leading 1 keeps names of different lengths distinct.
#[inline]
fn packed(name: &str) -> Option<u64> {
    (name.len() < 8).then(|| name.bytes().fold(1, |packed, byte| packed << 8 | u64::from(byte)))
}

impl Names {
    /// Returns the number of `name`, if it has been interned.
    #[inline]
    pub fn known(&self, name: &str) -> Option<u32> {
        match packed(name) {
            Some(key) => self.short.get(&key).copied(),
            None => self.long.get(name).copied(),
        }
    }

    /// Returns the number of `name`, and interns it if it is new.
    #[inline]
    pub fn number(&mut self, name: &str) -> u32 {
        self.known(name).unwrap_or_else(|| self.add(name))
    }

    fn add(&mut self, name: &str) -> u32 {
        let number = self.all.len() as u32;
        self.all.push(name.to_owned());
        match packed(name) {
            Some(key) => self.short.insert(key, number),
            None => self.long.insert(name.to_owned(), number),
        };
        number
    }

    /// All interned strings, indexed by their numbers.
    #[inline]
    pub fn all(&self) -> &[String] {
        &self.all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_any_length_keep_their_own_numbers() {
        let all = ["", "\0", "\0\0", "n1", "\0n1", "lin-tso", "lin-tso2", "a much longer name"];
        let mut names = Names::default();
        for _ in 0..2 {
            assert_eq!(all.map(|name| names.number(name)), [0, 1, 2, 3, 4, 5, 6, 7]);
        }
        assert_eq!((names.known("n2"), names.known("lin-tso3")), (None, None));
    }
}
