//! Decides which fields carry values. Values are small integers, so counters, offsets and IDs look the same.
//!
//! A field cannot be a carrier if a place ever sent a number in it that the place had not received as a value. The remaining
//! fields must account for every value that a read returned. If they do not, values also travel in a form that cannot be read,
//! and no path can be trusted.

use super::fields::{Field, READ, REQUEST};
use super::sightings::{Log, Sighting};
use super::value_set::ValueSet;

/// Each trial replays the log.
const MAX_TRIALS: usize = 32;

/// For each place and value, the sighting that first brought the value there, in the journal's order.
/// `None` if the messages do not explain the reads.
pub(super) fn first_arrivals(log: &Log) -> Option<Vec<Sighting>> {
    // Encoders such as Go's `omitempty` leave out a zero, so that one value may travel unseen.
    let zero = log.values.iter().position(|value| *value == 0).filter(|_| log.values.len() > 1);
    let all = || Hypothesis::settle(log, log.is_refuted.clone(), None);
    let mut best = all().or_else(|| Hypothesis::settle(log, log.is_refuted.clone(), Some(zero? as u32)))?;
    let mut tried = vec![REQUEST];
    while let Some(field) = best.doubtful_field(log, &tried).filter(|_| tried.len() <= MAX_TRIALS) {
        tried.push(field);
        let mut excluded = best.is_excluded.clone();
        excluded[field as usize] = true;
        // A field that the reads cannot be explained without is a carrier after all.
        best = Hypothesis::settle(log, excluded, best.unseen).unwrap_or(best);
    }
    Some(best.arrivals)
}

/// A choice of carriers that is consistent with the log.
struct Hypothesis {
    is_excluded: Vec<bool>,
    /// A value that is left out of the trace.
    unseen: Option<u32>,
    arrivals: Vec<Sighting>,
}

impl Hypothesis {
    /// Excludes further fields until places send only what they have received. `None` if a read is then unexplained.
    fn settle(log: &Log, mut is_excluded: Vec<bool>, unseen: Option<u32>) -> Option<Hypothesis> {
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

    /// A field that seems to bring values first, but may not hold any: reads lacked what it had brought, as after a digest, or it
    /// held only the run's early values, as a slow counter does.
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
