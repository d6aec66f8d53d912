//! Infers which message fields carry the values that clients asked the cluster to broadcast. These values are
//! small integers, so they are easily confused with counters, offsets and IDs.
//!
//! A field is ruled out if a sender ever put a number in it that the sender had not received as a broadcast
//! value. If a client then reads a value that none of the remaining fields delivered, the nodes must be using
//! an unknown encoding, and the inference fails.

use super::fields::{Field, READ, REQUEST};
use super::sightings::{Log, Sighting};
use super::value_set::ValueSet;

/// The maximum number of message fields that are tested for whether they really carry broadcast values. Each
/// test traces the values again without one field, to see if their spread can still be explained.
const MAX_TRIALS: usize = 32;

/// Returns the first arrival of each broadcast value at each node and at each key of a key-value service, in
/// chronological order. Returns `None` if a client read a value from a node to which no message had delivered
/// it.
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
        // Repeat the analysis without this message field. If the other fields cannot explain the values that
        // clients read, keep the previous result.
        best = Hypothesis::refine(log, excluded, best.unseen).unwrap_or(best);
    }
    Some(best.arrivals)
}

/// An assumption about which message fields carry broadcast values, and the first arrivals of the values that
/// follow from that assumption.
struct Hypothesis {
    is_excluded: Vec<bool>,
    /// The index of a broadcast value to ignore. This is used for the value 0, which some JSON encoders omit
    /// from messages.
    unseen: Option<u32>,
    arrivals: Vec<Sighting>,
}

impl Hypothesis {
    /// Excludes each message field in which a sender sent a broadcast value before receiving it, and repeats
    /// until no such field remains. Returns `None` if a client read a value that none of the remaining fields
    /// delivered.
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

    /// Finds a message field, not in `tried`, whose integers may be mistaken for delivered broadcast values.
    /// The field may be a mere announcement if a node received a value in it but omitted that value from a
    /// later read. It may be a counter if it never held a value that was broadcast in the second half of the
    /// sequence `log.values`.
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
