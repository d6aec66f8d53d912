//! Compares the checker with a brute-force search, on histories of simulated clients.

use proptest::prelude::*;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::super::object::tests::Registers;
use super::super::object::{self, Freshness};
use super::*;
use crate::checker::twins::cases;
use crate::history::{Kind, Op, Process};

/// One random step of the simulated clients: the worker, the operation, two values, and a number that decides the
/// outcome.
type Decision = (u64, u8, u8, u8, u8);

/// Simulates a few workers on a register that is usually correct. A worker invokes an operation in one step, and the
/// operation takes effect atomically in a later step of that worker. Some results are wrong, and some outcomes are
/// unknown. If `distinct` is set, no value is written twice.
fn simulated(decisions: &[Decision], distinct: bool) -> History {
    let mut lines = Vec::new();
    let mut state = "null".to_owned();
    let workers = 1 + decisions.iter().map(|decision| decision.0).max().unwrap_or_default();
    let mut open: Vec<Option<(&str, String, Option<String>)>> = vec![None; workers as usize];
    let (mut retired, mut written) = (vec![0; workers as usize], 0);
    for (worker, f, a, b, luck) in decisions {
        let worker = *worker as usize;
        let (a, b) = if distinct { (written.min(*a), written + 1) } else { (*a, *b) };
        let process = worker as u64 + workers * retired[worker];
        let Some((f, argument, result)) = open[worker].take() else {
            let (f, argument) = match f % 3 {
                0 => ("read", "null".to_owned()),
                1 => ("write", if distinct { b } else { a }.to_string()),
                _ => ("cas", format!("[{},{b}]", if distinct { state.clone() } else { a.to_string() })),
            };
            written += u8::from(distinct && f != "read");
            lines.push(format!("{process} invoke {f} [0,{argument}]"));
            open[worker] = Some((f, argument, None));
            continue;
        };
        let Some(result) = result else {
            let from = argument.trim_matches(['[', ']']).split(',').next().unwrap_or_default();
            let result = match f {
                "read" if *luck == 0 => a.to_string(),
                "read" => state.clone(),
                "cas" if state != from && *luck != 0 => "refused".to_owned(),
                _ => argument.clone(),
            };
            match f {
                "write" => state = argument.clone(),
                "cas" if state == from => {
                    state = argument.trim_matches(['[', ']'])[from.len() + 1..].to_owned()
                }
                _ => {}
            }
            open[worker] = Some((f, argument, Some(result)));
            continue;
        };
        let kind = match luck {
            1 => "info",
            2 => "fail",
            _ if result == "refused" => "fail",
            _ => "ok",
        };
        retired[worker] += u64::from(kind == "info");
        let value = if kind == "ok" { result } else { argument };
        lines.push(format!("{process} {kind} {f} [0,{value}]"));
    }
    history(&lines)
}

/// An operation in the form that the brute-force search uses.
#[derive(Clone, Copy)]
struct Plain<'h> {
    f: &'h str,
    value: &'h Value,
    process: Process,
    invoked: usize,
    /// The index of the `ok` completion. `None` if the outcome is unknown.
    returned: Option<usize>,
}

impl Plain<'_> {
    /// Whether this operation must be linearized before `other`.
    fn is_before(&self, other: &Plain, freshness: Freshness) -> bool {
        let is_earlier = |than: usize| self.returned.is_some_and(|returned| returned < than);
        match freshness {
            _ if other.f != "read" => is_earlier(other.invoked),
            Freshness::Fresh => is_earlier(other.invoked),
            // Consecutive records are 1 ms apart, so the lag converts directly to a number of records.
            Freshness::Stale(lag_ns) => is_earlier(other.invoked.saturating_sub(lag_ns as usize / 1_000_000)),
            Freshness::BySession => self.process == other.process && is_earlier(other.invoked),
        }
    }
}

/// Whether the operations in `remaining` have a valid order that starts in `state`. Tries every order.
fn can_be_ordered(remaining: &[Plain], state: &Value, freshness: Freshness) -> bool {
    if remaining.iter().all(|operation| operation.returned.is_none()) {
        return true;
    }
    let is_next = |next: &Plain| !remaining.iter().any(|other| other.is_before(next, freshness));
    (0..remaining.len()).filter(|next| is_next(&remaining[*next])).any(|next| {
        let Plain { f, value, .. } = remaining[next];
        let others = [&remaining[..next], &remaining[next + 1..]].concat();
        match (f, value) {
            ("write", value) => can_be_ordered(&others, value, freshness),
            ("read", value) => {
                (value.is_null() || value == state) && can_be_ordered(&others, state, freshness)
            }
            (_, Value::List(pair)) => pair[0] == *state && can_be_ordered(&others, &pair[1], freshness),
            _ => unreachable!("{f} {value}"),
        }
    })
}

/// The index of the first completion at which the history stops being linearizable.
fn failing_op_by_brute_force(history: &History, freshness: Freshness) -> Option<usize> {
    let returns = history.completions().filter(|op| op.kind == Kind::Ok);
    returns.map(|op| op.index).find(|end| {
        let invocations = history.invocations().filter(|op| op.index < *end);
        let plain = invocations.filter_map(|invocation| {
            let completion = history.completion_of(invocation.index);
            if completion.is_some_and(|op| op.kind == Kind::Fail) {
                return None;
            }
            let ok = completion.filter(|op| op.kind == Kind::Ok && op.index <= *end);
            let Op { f, process, index, .. } = invocation;
            let value = &ok.unwrap_or(invocation).value.as_list()?[1];
            Some(Plain { f, value, process: *process, invoked: *index, returned: ok.map(|op| op.index) })
        });
        !can_be_ordered(&plain.collect::<Vec<_>>(), &Value::Null, freshness)
    })
}

/// Generates a history of three processes on a mutex, written as compare-and-sets between `null` and 1. The outcomes
/// are random.
fn on_a_mutex(decisions: &[(u64, bool, u8)]) -> Vec<String> {
    let mut lines = Vec::new();
    let mut open: [Option<&str>; 3] = [None; 3];
    let mut retired = [0; 3];
    for (worker, is_acquired, luck) in decisions {
        let worker = *worker as usize;
        let process = worker as u64 + 3 * retired[worker];
        if let Some(cas) = open[worker].take() {
            let kind = ["info", "fail", "ok"][usize::from(*luck).min(2)];
            lines.push(format!("{process} {kind} cas [0,{cas}]"));
            retired[worker] += u64::from(kind == "info");
        } else {
            let cas = if *is_acquired { "[null,1]" } else { "[1,null]" };
            lines.push(format!("{process} invoke cas [0,{cas}]"));
            open[worker] = Some(cas);
        }
    }
    lines
}

#[test]
#[cfg_attr(debug_assertions, ignore = "suite: checker")]
fn a_hundred_workers_and_fifty_open_calls_on_one_register_are_no_obstacle() {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let mut decision = |place: usize| {
        let luck = if place.is_multiple_of(600) { 1 } else { 3 };
        (
            rng.random_range(0..100),
            rng.random_range(0..3),
            rng.random_range(0..5),
            rng.random_range(0..5),
            luck,
        )
    };
    let history = simulated(&(0..30_000).map(&mut decision).collect::<Vec<_>>(), false);
    assert_eq!(check(&history, &Budget::default()).valid, Valid::True);
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn verdict_and_failing_operation_are_those_of_brute_force(
        decisions in prop::collection::vec((0..3u64, 0..3u8, 0..3u8, 0..3u8, 0..12u8), 0..30),
    ) {
        let history = simulated(&decisions, false);
        let result = check(&history, &Budget::default());
        prop_assert_eq!(failing_op(&result), failing_op_by_brute_force(&history, Freshness::Fresh));
        prop_assert!(result.valid != Valid::Unknown);
    }

    #[test]
    fn who_only_knows_a_model_judges_as_by_brute_force_however_late_reads_may_be(
        decisions in prop::collection::vec((0..3u64, 0..3u8, 0..3u8, 0..3u8, 0..6u8), 0..30),
        freshness in prop::sample::select(vec![
            Freshness::Fresh,
            Freshness::Stale(2_000_000),
            Freshness::Stale(5_000_000),
            Freshness::BySession,
        ]),
    ) {
        // Let each client keep its process number, even after an operation with an unknown outcome.
        let renamed = |op: &Op| match op.process {
            Process::Client(process) => Op { process: Process::Client(process % 3), ..op.clone() },
            Process::Nemesis => op.clone(),
        };
        let all = (0..3).map(|worker| (worker, 0, 0, 0, 3)).chain(decisions);
        let history = simulated(&all.collect::<Vec<_>>(), false);
        let history = History::new(history.ops().iter().map(renamed).collect()).unwrap();
        let result = object::check(&history, &mut Registers, freshness, &Budget::default());
        prop_assert_eq!(failing_op(&result), failing_op_by_brute_force(&history, freshness));
    }

    #[test]
    fn where_no_value_is_written_twice_the_verdict_is_that_of_brute_force(
        decisions in prop::collection::vec((0..3u64, 0..3u8, 0..12u8, 0..3u8, 0..12u8), 0..40),
    ) {
        let history = simulated(&decisions, true);
        let keys = Calls::by_key(&history, NegativeReplies::Ignored).unwrap();
        prop_assert!(keys.iter().all(|(_, calls)| distinct::judge(calls).is_some()));
        let result = check(&history, &Budget::default());
        prop_assert_eq!(failing_op(&result), failing_op_by_brute_force(&history, Freshness::Fresh));
    }

    #[test]
    fn a_mutex_is_judged_as_by_brute_force(
        decisions in prop::collection::vec((0..3u64, any::<bool>(), 0..6u8), 0..24),
    ) {
        let swaps = on_a_mutex(&decisions);
        let rename = |line: &String| line.replace("cas [0,[null,1]]", "acquire null").replace("cas [0,[1,null]]", "release null");
        let result = check_one(&history(&swaps.iter().map(rename).collect::<Vec<_>>()), &Object::Mutex, &Budget::default());
        prop_assert_eq!(failing_op(&result), failing_op_by_brute_force(&history(&swaps), Freshness::Fresh));
    }
}
