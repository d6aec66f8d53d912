//! Earlier values of a type's counters. They give an upgrade a recent baseline, which an old outage or a bulk
//! load does not distort. A repeated upgrade gets the baseline of its first run.

use std::time::{Duration, Instant};

use super::shares::Tally;

const INTERVAL: Duration = Duration::from_secs(1);
const MAX_POINTS: usize = 24;

/// The points are oldest first, and their distances grow with their age.
#[derive(Default)]
pub(super) struct Timeline(Vec<(Instant, Tally)>);

impl Timeline {
    /// Adds a point if one is due. Call it before an outcome is counted.
    pub fn extend(&mut self, now: Instant, tally: impl FnOnce() -> Tally) {
        let points = &mut self.0;
        if points.last().is_some_and(|(at, _)| now - *at < INTERVAL) {
            return;
        }
        points.push((now, tally()));
        if points.len() > MAX_POINTS {
            let gap = |at: usize| (points[at + 1].0 - points[at - 1].0).div_duration_f64(now - points[at].0);
            let densest = (1..MAX_POINTS).min_by(|one, other| gap(*one).total_cmp(&gap(*other)));
            points.remove(densest.unwrap_or(0));
        }
    }

    /// Each point with its age in milliseconds.
    pub fn aged(&self, now: Instant) -> Vec<(u64, Tally)> {
        self.0.iter().map(|(at, tally)| ((now - *at).as_millis() as u64, tally.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_a_day_each_age_has_a_point_nearby() {
        let (mut timeline, start) = (Timeline::default(), Instant::now());
        (0..=86_400).for_each(|second| timeline.extend(start + INTERVAL * second, Tally::default));
        let points = timeline.aged(start + INTERVAL * 86_400);
        assert_eq!(points.len(), MAX_POINTS);
        assert!(points.windows(2).all(|pair| pair[0].0 <= 3 * pair[1].0 + 1000), "{points:?}");
    }
}
