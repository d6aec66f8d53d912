//! Counts how long requests stay open, and decides which of them are late.
//!
//! A node only counts. The command chooses the limit, because it knows when the upgrade began.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::shares::{LATE, Tally};

/// The marks are 100 ms, and then four for each factor of ten, up to 1,000 s.
const MARKS: usize = 17;
const MARKS_PER_DECADE: usize = 4;

fn mark(index: usize) -> Duration {
    Duration::from_millis(100).mul_f64(10_f64.powf(index as f64 / MARKS_PER_DECADE as f64))
}

/// The waiting times of some requests, including those that are still open.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Waits {
    pub begun: u64,
    /// How many of them have reached each mark.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reached: Vec<u64>,
}

/// The mark from which on a request is late.
#[derive(Clone, Copy)]
pub(super) struct Limit(usize);

impl Limit {
    pub fn duration(self) -> Duration {
        mark(self.0)
    }
}

impl Waits {
    pub fn is_empty(&self) -> bool {
        self.begun == 0
    }

    /// Counts the marks that a request of this age has reached, apart from the `counted` first ones.
    pub fn age(&mut self, counted: &mut usize, age: Duration) {
        while *counted < MARKS && age >= mark(*counted) {
            self.reached.resize(self.reached.len().max(*counted + 1), 0);
            self.reached[*counted] += 1;
            *counted += 1;
        }
    }

    fn at(&self, index: usize) -> u64 {
        self.reached.get(index).copied().unwrap_or(0)
    }

    pub fn combined(&self, other: &Waits, combine: fn(u64, u64) -> u64) -> Waits {
        let marks = 0..self.reached.len().max(other.reached.len());
        let reached = marks.map(|it| combine(self.at(it), other.at(it))).take_while(|it| *it > 0).collect();
        Waits { begun: combine(self.begun, other.begun), reached }
    }

    /// The limit for later requests: `least`, or ten times the 99th percentile of these if that is more.
    /// Without earlier requests there is none, because the type may be a long poll.
    pub fn limit(&self, least: Duration) -> Option<Limit> {
        let usual =
            (0..MARKS).find(|index| self.at(*index) * 100 <= self.begun).filter(|_| !self.is_empty())?;
        (usual + MARKS_PER_DECADE..MARKS).find(|index| mark(*index) >= least).map(Limit)
    }

    /// These requests, with each late one as an error.
    pub fn tally(&self, limit: Option<Limit>) -> Tally {
        let late = limit.map(|Limit(index)| (LATE, self.at(index))).filter(|(_, count)| *count > 0);
        Tally { requests: self.begun, errors: late.into_iter().collect(), ..Tally::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waits(groups: &[(u64, u64)]) -> Waits {
        let mut waits = Waits::default();
        for (count, milliseconds) in groups {
            waits.begun += count;
            (0..*count).for_each(|_| waits.age(&mut 0, Duration::from_millis(*milliseconds)));
        }
        waits
    }

    #[test]
    fn the_limit_is_a_second_or_ten_times_the_usual_worst() {
        let limit = |groups: &[_], least| {
            waits(groups).limit(Duration::from_secs(least)).map(|it| it.duration().as_millis())
        };
        assert_eq!(limit(&[(100, 5)], 1), Some(1000));
        assert_eq!(limit(&[(199, 5), (1, 9000)], 1), Some(1000));
        assert_eq!(limit(&[(95, 5), (5, 900)], 1), Some(10_000));
        assert_eq!(limit(&[(100, 5)], 5), Some(5623));
        assert_eq!(limit(&[(100, 200_000)], 1), None);
        assert_eq!(limit(&[], 1), None);
    }

    #[test]
    fn an_open_request_is_late_only_once() {
        let (mut all, mut counted) = (waits(&[(10, 5)]), 0);
        let limit = all.limit(Duration::from_secs(1));
        let late = [900, 1100, 60_000].map(|milliseconds| {
            all.age(&mut counted, Duration::from_millis(milliseconds));
            all.tally(limit).count(LATE)
        });
        assert_eq!(late, [0, 1, 1]);
    }
}
