//! Splits the seeds of one hunt among machines.

use std::fmt;
use std::str::FromStr;

/// Part `i` of `n`: the seeds that are congruent to `i` modulo `n`. As text, `i/n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    index: u64,
    count: u64,
}

impl Shard {
    /// The shard that has all seeds.
    pub const WHOLE: Shard = Shard { index: 1, count: 1 };

    /// The shard's number, from 1.
    pub fn index(self) -> u64 {
        self.index
    }

    /// The number of shards, which is also the distance between its seeds.
    pub fn count(self) -> u64 {
        self.count
    }

    /// The shard's first seed that is not below `seed`.
    pub fn first_from(self, seed: u64) -> u64 {
        seed.wrapping_add((self.index + self.count - seed % self.count) % self.count)
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let number = |text: &str| text.trim().parse::<u32>().ok().map(u64::from);
        match text.split_once('/').and_then(|(index, count)| number(index).zip(number(count))) {
            Some((index, count)) if (1..=count).contains(&index) => Ok(Shard { index, count }),
            _ => Err("must have the form I/N with I from 1 to N, such as 2/4".to_owned()),
        }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}
