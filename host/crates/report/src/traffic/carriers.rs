//! Infers which message fields carry broadcast values. The values are small integers, so counters, offsets
//! and IDs look the same.
//!
//! A field is ruled out if a node or service ever sent a number in it that it had not received as a value.
//! The remaining fields must account for every value that a read returned. Otherwise values also travel in an
//! unknown encoding, and no path can be trusted.

use super::fields::{Field, READ, REQUEST};
use super::sightings::{Log, Sighting};
use super::value_set::ValueSet;

/// The maximum number of doubtful fields to test. Each test replays the whole log.
const MAX_TRIALS: usize = 32;

/// Returns the first arrival of each value at each node or service key, in journal order. Returns `None` if a
/// read returned a value that no message delivered.
pub(super) fn first_arrivals(log: &Log) -> Option<Vec<Sighting>> {
    // Encoders such as Go's `omitempty` omit zeros, so the value 0 may be delivered without appearing in any
    // message.
    let zero = log.values.iter().position(|value| *value == 0).filter(|_| log.values.len() > 1);
    let all = || Hypothesis::refine(log, log.is_refuted.clone(), None);
    let mut best = all().or_else(|| Hypothesis::refine(log, log.is_refuted.clone(), Some(zero? as u32)))?;
    let mut tried = vec![REQUEST];
    while let Some(field) = best.doubtful_field(log, &tried).filter(|_| tried.len() <= MAX_TRIALS) {
        tried.push(field);
        let mut excluded = best.is_excluded.clone();
        excluded[field as usize] = true;
        // Keep the field if some read cannot be explained without it.
        best = Hypothesis::refine(log, excluded, best.unseen).unwrap_or(best);
    }
    Some(best.arrivals)
}

/// A set of fields that are assumed to carry values, and the arrivals that follow from that assumption.
struct Hypothesis {
    is_excluded: Vec<bool>,
    /// A value that is left out of the trace.
    unseen: Option<u32>,
    arrivals: Vec<Sighting>,
}

impl Hypothesis {
    /// Excludes fields until every node and service sends only values that it has received. Returns `None` if
    /// the remaining fields cannot explain a read.
    fn refine(log: &Log, mut is_excluded: Vec<bool>, unseen: Option<u32>) -> Option<Hypothesis> {
        loop {
            let mut known = vec![ValueSet::default(); log.places.all().len()];
            let (mut arrivals, mut is_settled) = (Vec::new(), true);
            for &sighting in &log.sightings {
                let Sighting { field, place, value, .. } = sighting;
                let known = &mut known[place as usize];
                if is_excluded[field as usize] || Some(value) == unseen || known.contains(value) {
                    continue;
                }
                match (sighting.is_sent(), field) {
                    (true, READ) => return None,
                    (true, _) => (is_excluded[field as usize], is_settled) = (true, false),
                    (false, _) => {
                        known.insert(value);
                        arrivals.push(sighting);
                    }
                }
            }
            if is_settled {
                return Some(Hypothesis { is_excluded, unseen, arrivals });
            }
        }
    }

    /// Finds an untested field that appears to deliver values but may not. Either a later read lacked a value
    /// from the field, which suggests a digest, or the field held only early values, which suggests a
    /// counter.
    fn doubtful_field(&self, log: &Log, tried: &[Field]) -> Option<Field> {
        let mut has_late_values = vec![false; self.is_excluded.len()];
        for sighting in
            log.sightings.iter().filter(|sighting| sighting.value as usize >= log.values.len() / 2)
        {
            has_late_values[sighting.field as usize] = true;
        }
        let mut untried = self.arrivals.iter().filter(|arrival| !tried.contains(&arrival.field));
        let is_doubtful = |arrival: &&Sighting| {
            !has_late_values[arrival.field as usize]
                || (log.late_read_ns(**arrival).is_some() && !log.has_restarted(arrival.place))
        };
        untried.find(is_doubtful).map(|arrival| arrival.field)
    }
}
