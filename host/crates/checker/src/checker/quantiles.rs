//! Quantiles as Jepsen computes them (spec
//! 12.1): a quantile is always one of the samples, without interpolation.

/// The quantiles that results report, each with its label.
pub const USUAL: [(&str, f64); 5] = [("0", 0.0), ("0.5", 0.5), ("0.95", 0.95), ("0.99", 0.99), ("1", 1.0)];

/// Returns the `fraction` quantile of samples that are sorted in ascending order. `None` if there are no samples.
pub fn quantile(sorted: &[u64], fraction: f64) -> Option<u64> {
    let rank = (sorted.len() as f64 * fraction) as usize;
    sorted.get(rank.min(sorted.len().checked_sub(1)?)).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quantile_is_one_of_the_samples() {
        let samples = [1, 2, 3, 10];
        assert_eq!(USUAL.map(|(_, fraction)| quantile(&samples, fraction)), [1, 3, 10, 10, 10].map(Some));
        assert_eq!(quantile(&[], 0.5), None);
    }
}
