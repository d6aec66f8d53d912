//! Where a probability changes that is known from a few trials at each of many places. Neighbours that may have the same one
//! are taken together, so that chance is not taken for a change.

/// Trials, and how many of them came out in the way that counts.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Tally {
    pub trials: usize,
    pub hits: usize,
}

/// How much likelier the trials must become by another step, as a logarithm: about that of their number, as in the Bayesian
/// information criterion (Schwarz, "Estimating the dimension of a model", 1978).
const PRICE: f64 = 7.0;

impl Tally {
    /// The share that counts.
    pub fn share(self) -> f64 {
        self.hits as f64 / self.trials.max(1) as f64
    }

    /// Both together.
    pub fn and(self, other: Tally) -> Tally {
        Tally { trials: self.trials + other.trials, hits: self.hits + other.hits }
    }

    /// Wilson's interval ("Probable inference, the law of succession, and statistical inference", 1927) of so many standard
    /// deviations.
    pub fn within(self, z: f64) -> [f64; 2] {
        let (count, share) = (self.trials.max(1) as f64, self.share());
        let middle = share + z * z / (2.0 * count);
        let reach = z * (share * (1.0 - share) / count + z * z / (4.0 * count * count)).sqrt();
        [middle - reach, middle + reach].map(|bound| (bound / (1.0 + z * z / count)).clamp(0.0, 1.0))
    }

    /// How unlikely these trials are, at best: minus the logarithm.
    fn surprise(self) -> f64 {
        let part = |count: usize| match count {
            0 => 0.0,
            _ => -(count as f64) * (count as f64 / self.trials as f64).ln(),
        };
        part(self.hits) + part(self.trials - self.hits)
    }
}

/// The likeliest stretches of one probability each: where each begins. The best way to cut the first places is found from
/// those to cut fewer (Jackson et al., "An algorithm for optimal partitioning of data on an interval", 2005).
pub fn stretches(tallies: &[Tally]) -> Vec<usize> {
    // For each number of places: how unlikely the best way is, and where its last stretch begins.
    let mut best = vec![(0.0, 0)];
    for end in 1..=tallies.len() {
        let mut together = Tally::default();
        let ways = (0..end).rev().map(|begin| {
            together = together.and(tallies[begin]);
            (best[begin].0 + together.surprise() + PRICE, begin)
        });
        let way = ways.min_by(|(one, _), (other, _)| one.total_cmp(other));
        best.push(way.expect("there is a place"));
    }
    let mut begins = Vec::new();
    let mut end = tallies.len();
    while end > 0 {
        end = best[end].1;
        begins.push(end);
    }
    begins.reverse();
    begins
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tallies(hits: &[usize]) -> Vec<Tally> {
        hits.iter().map(|hits| Tally { trials: 8, hits: *hits }).collect()
    }

    #[test]
    fn chance_is_no_step_and_a_change_is_one() {
        assert_eq!(stretches(&tallies(&[0, 1, 0, 2, 1, 0, 0, 1])), [0]);
        assert_eq!(stretches(&tallies(&[0, 1, 0, 2, 8, 7, 8, 8])), [0, 4]);
        assert_eq!(stretches(&tallies(&[1, 0, 1, 0, 4, 3, 5, 4, 3, 8, 8, 8, 8])), [0, 4, 9]);
        assert_eq!(stretches(&[]), [0; 0]);
    }

    #[test]
    fn an_interval_holds_the_share_and_shrinks_with_more_trials() {
        let [few, many] =
            [Tally { trials: 8, hits: 2 }, Tally { trials: 800, hits: 200 }].map(|tally| tally.within(1.96));
        assert!(few[0] < many[0] && many[0] < 0.25 && 0.25 < many[1] && many[1] < few[1], "{few:?} {many:?}");
        assert_eq!(Tally { trials: 8, hits: 0 }.within(1.96)[0], 0.0);
    }
}
