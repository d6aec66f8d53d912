//! Compares two branches of a debugging session: finds the first message event that differs, the operations
//! with different results, and the differences in node state.

use glomers_checker::history::{Kind, Op, Process};
use glomers_simulator::journal::{Happening, Moment};
use rustc_hash::FxHashMap;
use serde_json::Value;

use super::track::Track;

/// The differences between two runs.
pub struct Comparison {
    /// The first message event that differs. `None` if all message events are the same.
    pub first: Option<Parting>,
    /// The operations that have different results, or that occur in only one run. Each entry holds the index
    /// of the invocation in each run's history.
    pub operations: Vec<[Option<usize>; 2]>,
}

/// The point at which two runs diverge.
pub struct Parting {
    /// The time of the first difference, in nanoseconds since the load began.
    pub time_ns: i64,
    /// For each run, the index of the differing event in [`Track::moments`]. `None` if that run has no
    /// further events.
    pub moments: [Option<usize>; 2],
}

/// Compares two runs of the same test.
pub fn compare(runs: [&Track; 2]) -> Comparison {
    Comparison { first: parting(runs), operations: operations(runs) }
}

fn parting(runs: [&Track; 2]) -> Option<Parting> {
    let [one, other] = runs.map(Track::moments);
    let is_same = |(one, other): (&Moment, &Moment)| {
        one.time_ns == other.time_ns
            && one.message == other.message
            && what(runs[0], one) == what(runs[1], other)
    };
    let same = one.iter().zip(other).take_while(|pair| is_same(*pair)).count();
    let moments = [one, other].map(|moments| (same < moments.len()).then_some(same));
    let times = [one, other].map(|moments| moments.get(same).map(|moment| moment.time_ns));
    let time_ns = times.into_iter().flatten().min()?;
    Some(Parting { time_ns: runs[0].since_load_ns(time_ns), moments })
}

/// Returns a key for comparing message events: the event's type, with the addresses and body of a sent
/// message, or the reason why a message was lost.
fn what<'a>(run: &'a Track, moment: &Moment) -> (u8, &'a str, &'a str, String) {
    let messages = &run.recording.messages;
    match moment.happening {
        Happening::Sent => {
            let (src, dest, _) = run.ends(moment.message).expect("it was recorded");
            (0, src, dest, messages.body(moment.message).to_string())
        }
        Happening::Received => (1, "", "", String::new()),
        Happening::Lost(reason) => (2, &messages.reasons()[reason as usize], "", String::new()),
    }
}

/// Finds the operations that differ between two runs. Two operations correspond if each is the nth identical
/// request of the same worker.
fn operations(runs: [&Track; 2]) -> Vec<[Option<usize>; 2]> {
    let [ours, theirs] = runs.map(named);
    let outcome = |run: &Track, index: usize| {
        let end = run.recording.history.completion_of(index);
        end.map_or((Kind::Info, None), |end| (end.kind, (end.kind == Kind::Ok).then(|| end.value.clone())))
    };
    let mut pairs: Vec<[Option<usize>; 2]> = ours
        .iter()
        .filter_map(|(name, index)| match theirs.get(name) {
            None => Some([Some(*index), None]),
            Some(other) if outcome(runs[0], *index) != outcome(runs[1], *other) => {
                Some([Some(*index), Some(*other)])
            }
            Some(_) => None,
        })
        .collect();
    let only_theirs = theirs.iter().filter(|(name, _)| !ours.contains_key(*name));
    pairs.extend(only_theirs.map(|(_, index)| [None, Some(*index)]));
    let time_ns = |pair: &[Option<usize>; 2]| {
        let of = |run: usize| Some(runs[run].recording.history.ops()[pair[run]?].time_ns);
        (of(0).or(of(1)), *pair)
    };
    pairs.sort_by_key(time_ns);
    pairs
}

/// Maps each invocation's key to its index in the history. The key is the worker, the request, and the number
/// of times that the worker has sent this request so far.
fn named(run: &Track) -> FxHashMap<(u64, String, usize), usize> {
    let mut asked: FxHashMap<(u64, String), usize> = FxHashMap::default();
    let name = |op: &Op| {
        let Process::Client(process) = op.process else { return None };
        let name = (process % run.recording.about.concurrency as u64, format!("{} {}", op.f, op.value));
        let nth = asked.entry(name.clone()).or_default();
        *nth += 1;
        Some(((name.0, name.1, *nth), op.index))
    };
    run.recording.history.invocations().filter_map(name).collect()
}

/// Returns the path and both values of each field in which two JSON values differ. Objects and arrays are
/// compared recursively, so their equal parts are left out.
pub fn fields(one: Option<&Value>, other: Option<&Value>) -> Vec<(String, Option<Value>, Option<Value>)> {
    let mut found = Vec::new();
    collect(String::new(), one, other, &mut found);
    found
}

fn collect(
    path: String,
    one: Option<&Value>,
    other: Option<&Value>,
    found: &mut Vec<(String, Option<Value>, Option<Value>)>,
) {
    let below = |key: &str| if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") };
    match (one, other) {
        (one, other) if one == other => {}
        (Some(Value::Object(one)), Some(Value::Object(other))) => {
            let only_theirs = other.keys().filter(|key| !one.contains_key(*key));
            for key in one.keys().chain(only_theirs) {
                collect(below(key), one.get(key), other.get(key), found);
            }
        }
        (Some(Value::Array(one)), Some(Value::Array(other))) => {
            for place in 0..one.len().max(other.len()) {
                collect(below(&place.to_string()), one.get(place), other.get(place), found);
            }
        }
        (one, other) => found.push((path, one.cloned(), other.cloned())),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_what_differs_is_told() {
        let (one, other) =
            (json!({"a": {"b": 1, "c": 2}, "log": [1, 2]}), json!({"a": {"b": 1}, "log": [1, 3, 4]}));
        let told: Vec<_> = fields(Some(&one), Some(&other)).into_iter().map(|(path, ..)| path).collect();
        assert_eq!(told, ["a.c", "log.1", "log.2"]);
        assert!(fields(Some(&one), Some(&one)).is_empty());
        assert_eq!(fields(None, Some(&json!(1))), [(String::new(), None, Some(json!(1)))]);
    }
}
