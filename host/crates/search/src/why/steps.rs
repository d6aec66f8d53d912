//! Detects the change points of a probability that is estimated from a few trials at each of many positions.
//! Neighbours with similar results are pooled, so that noise is not mistaken for a change.

/// A number of trials, and how many of them reproduced the anomaly.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Tally {
    pub trials: usize,
    pub hits: usize,
}

/// The gain in log-likelihood that justifies another change point. It is about the logarithm of the number of
/// trials, as in the Bayesian information criterion (Schwarz, "Estimating the dimension of a model", 1978).
const PENALTY: f64 = 7.0;

impl Tally {
    /// The fraction of trials that were hits.
    pub fn share(self) -> f64 {
        self.hits as f64 / self.trials.max(1) as f64
    }

    /// The sum of two tallies.
    pub fn and(self, other: Tally) -> Tally {
        Tally { trials: self.trials + other.trials, hits: self.hits + other.hits }
    }

    /// The Wilson score interval of `z` standard deviations ("Probable inference, the law of succession, and
    /// statistical inference", 1927).
    pub fn confidence_interval(self, z: f64) -> [f64; 2] {
        let (count, share) = (self.trials.max(1) as f64, self.share());
        let middle = share + z * z / (2.0 * count);
        let reach = z * (share * (1.0 - share) / count + z * z / (4.0 * count * count)).sqrt();
        [middle - reach, middle + reach].map(|bound| (bound / (1.0 + z * z / count)).clamp(0.0, 1.0))
    }

    /// The negative log-likelihood of these trials under their best-fitting probability.
    fn cost(self) -> f64 {
        let part = |count: usize| match count {
            0 => 0.0,
            _ => -(count as f64) * (count as f64 / self.trials as f64).ln(),
        };
        part(self.hits) + part(self.trials - self.hits)
    }
}

/// Splits the tallies into the likeliest segments of constant probability, and returns the first index of
/// each. Uses dynamic programming over prefixes (Jackson et al., "An algorithm for optimal partitioning of
/// data on an interval", 2005).
pub fn segments(tallies: &[Tally]) -> Vec<usize> {
    // For each prefix, the cost of its best partition and the start of that partition's last segment.
    let mut best = vec![(0.0, 0)];
    for end in 1..=tallies.len() {
        let mut together = Tally::default();
        let ways = (0..end).rev().map(|begin| {
            together = together.and(tallies[begin]);
            (best[begin].0 + together.cost() + PENALTY, begin)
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
        assert_eq!(segments(&tallies(&[0, 1, 0, 2, 1, 0, 0, 1])), [0]);
        assert_eq!(segments(&tallies(&[0, 1, 0, 2, 8, 7, 8, 8])), [0, 4]);
        assert_eq!(segments(&tallies(&[1, 0, 1, 0, 4, 3, 5, 4, 3, 8, 8, 8, 8])), [0, 4, 9]);
        assert_eq!(segments(&[]), [0; 0]);
    }

    #[test]
    fn an_interval_holds_the_share_and_shrinks_with_more_trials() {
        let [few, many] = [Tally { trials: 8, hits: 2 }, Tally { trials: 800, hits: 200 }]
            .map(|tally| tally.confidence_interval(1.96));
        assert!(few[0] < many[0] && many[0] < 0.25 && 0.25 < many[1] && many[1] < few[1], "{few:?} {many:?}");
        assert_eq!(Tally { trials: 8, hits: 0 }.confidence_interval(1.96)[0], 0.0);
    }
}
