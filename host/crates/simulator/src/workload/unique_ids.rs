//! The `unique-ids` workload: nodes must generate globally unique IDs (spec §9.2).

use std::collections::BTreeSet;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid, unique_ids};
use glomers_checker::history::{History, Value};

use super::probes::Opaque;
use super::reply::Type;
use super::{
    Checked, Clients, Descriptor, Draws, Invocation, Malformed, OperationKind, RPC_TIMEOUT_MS, Schema, Step,
    Workload,
};

pub(super) const DESCRIPTOR: Descriptor = Descriptor::new("unique-ids", &Opaque, |_| Ok(Box::new(UniqueIds)));

static OPERATIONS: [OperationKind; 1] = [OperationKind::writing("generate", Type::Null)];

static GENERATE_OK: Schema = Schema::with("generate_ok", "id", Type::Any);

/// The number of IDs sampled from one client to estimate their entropy.
const SAMPLE: usize = 200;

/// Random IDs with more bits than this rarely collide among 100,000.
const MAX_RISKY_BITS: f64 = 38.0;

pub(super) struct UniqueIds;

impl Workload for UniqueIds {
    fn operations(&self) -> &[OperationKind] {
        &OPERATIONS
    }

    fn clients(&self) -> Clients {
        Clients { reusable: true, timeout_ms: RPC_TIMEOUT_MS, maps_errors: true }
    }

    fn next(&mut self, _worker: usize, _elapsed_ms: u64, _rng: &mut Draws) -> Option<Invocation> {
        Some(Invocation::new("generate", Value::Null))
    }

    fn begin(&mut self, _worker: usize, _invocation: &Invocation) -> Step {
        Step::Request(r#"{"type":"generate"}"#.to_owned())
    }

    fn reply(&mut self, _worker: usize, _invocation: &Invocation, body: Value) -> Result<Step, Malformed> {
        GENERATE_OK.accept(body).map(Step::Ok)
    }

    fn check(&self, history: &History) -> Checked {
        let result = unique_ids::check(history);
        let mut checked = Checked::new(result.valid, &result);
        checked.warnings.extend(collision_risk(history).filter(|_| result.valid == Valid::True));
        checked
    }
}

/// A warning if the IDs look like short random numbers. It is no proof, because a shuffled counter looks the
/// same.
fn collision_risk(history: &History) -> Option<Finding> {
    let process = history.oks("generate").next()?.process;
    let ids = history.oks("generate").filter(|op| op.process == process).take(SAMPLE);
    let ids: Vec<Vec<u8>> = ids.map(|op| op.value.to_string().into_bytes()).collect();
    // Counters and timestamps mostly increase, whereas half of all random IDs are below their predecessor.
    let descents =
        ids.windows(2).filter(|pair| (pair[1].len(), &pair[1]) < (pair[0].len(), &pair[0])).count();
    (ids.len() == SAMPLE && descents > SAMPLE / 4).then_some(())?;
    let symbols = |at: usize| ids.iter().filter_map(|id| id.get(at)).collect::<BTreeSet<_>>().len();
    let bits: f64 = (0..ids.iter().map(Vec::len).max()?).map(|at| (symbols(at) as f64).log2()).sum();
    let text = format!(
        "the IDs look random and have only about {bits:.0} bits, so a longer run may repeat one; join the node's ID and a counter, or use \
         128 random bits"
    );
    (bits <= MAX_RISKY_BITS).then(|| Finding::overall(Anomaly::DuplicateId, text))
}

#[cfg(test)]
mod tests {
    use glomers_checker::checker::Valid;

    use super::super::simulation::{Answer, Simulation};

    /// Simulates a server that returns the given IDs in order.
    fn generating(ids: &[&str]) -> Simulation {
        let mut ids = ids.iter();
        Simulation::of("unique-ids").run(ids.len(), |_, _| {
            Answer::Reply(format!(r#"{{"type":"generate_ok","id":{}}}"#, ids.next().unwrap()))
        })
    }

    #[test]
    fn different_ids_are_valid() {
        let simulation = generating(&["1", "2", "1.0", "3"]);
        assert_eq!(simulation.check().valid, Valid::True);
        assert!(simulation.requests.iter().all(|request| request == r#"{"type":"generate"}"#));
    }

    #[test]
    fn a_repeated_id_is_invalid_and_reported() {
        let checked = generating(&[r#""a""#, r#""b""#, r#""a""#]).check();
        assert_eq!(checked.valid, Valid::False);
        assert!(checked.violations[0].text.contains(r#""a""#), "{}", checked.violations[0].text);
    }

    #[test]
    fn only_short_random_ids_get_a_warning() {
        let is_risky = |id: fn(u64, u64) -> String| {
            let scrambled = |count: u64| {
                count.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(23).wrapping_mul(0x9e37_79b9_7f4a_7c15)
            };
            let ids: Vec<String> = (1..=2_000).map(|count| id(count, scrambled(count))).collect();
            let checked = generating(&ids.iter().map(String::as_str).collect::<Vec<_>>()).check();
            assert_eq!(checked.valid, Valid::True);
            !checked.warnings.is_empty()
        };
        assert!(is_risky(|_, random| (random % 1_000_000_000).to_string()));
        assert!(is_risky(|_, random| format!(r#""n1-{:08x}""#, random >> 32)));
        assert!(!is_risky(|_, random| random.to_string()));
        assert!(!is_risky(|count, _| format!(r#""n1-{count}""#)));
    }

    #[test]
    fn ids_keep_all_their_digits_in_the_result() {
        let checked = generating(&["1180591620717411303424", "1180591620717411303425"]).check();
        let range = r#""range":[1180591620717411303424,1180591620717411303425]"#;
        assert!(serde_json::to_string(&checked).unwrap().contains(range));
    }
}
