//! Compares each checker with a "twin": a slow reference implementation that follows the definition by trying every
//! pair, subset or order. Both check the same small random histories, which sometimes contain wrong results, and they
//! must agree.
//!
//! Each test compares 500 histories in a debug build, and 10,000 in a release build. To compare a million, run
//! `PROPTEST_CASES=1000000 cargo test --release -p glomers-checker --lib twins`. The twins for the cycle search,
//! `set_full` and Kafka's lag are in those modules' own tests, because they need private items.

mod collections;
mod logs;
mod reads;
mod transactions;

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::verdict::Explain;
use crate::history::{History, written};

/// The proptest configuration. `PROPTEST_CASES` sets the number of histories, and the default is lower in debug builds.
pub(super) fn cases() -> ProptestConfig {
    let config = ProptestConfig { failure_persistence: None, ..ProptestConfig::default() };
    match std::env::var_os("PROPTEST_CASES") {
        Some(_) => config,
        None => ProptestConfig { cases: if cfg!(debug_assertions) { 500 } else { 10_000 }, ..config },
    }
}

/// A client's next step. If the client has an open operation, the step completes it. If not, the step invokes one.
#[derive(Clone, Copy, Debug)]
struct Step {
    client: u64,
    /// Selects the operation to invoke.
    what: u8,
    /// The argument of the operation to invoke.
    value: i64,
    /// Selects the result that a completion returns.
    shown: u8,
    /// Selects the type of a completion: 0 is `fail`, 1 is `info`, and any other value is `ok`.
    luck: u8,
}

const CLIENTS: u64 = 3;

fn steps(most: usize) -> impl Strategy<Value = Vec<Step>> {
    let step = (0..CLIENTS, any::<u8>(), 0..4i64, any::<u8>(), 0..10u8);
    let step = step.prop_map(|(client, what, value, shown, luck)| Step { client, what, value, shown, luck });
    prop::collection::vec(step, 0..most)
}

/// Builds a history from these steps. `begin` returns the name and argument of the operation with a given sequence
/// number. `end` returns the result of an operation that succeeds.
fn history(
    steps: &[Step],
    begin: impl Fn(usize, &Step) -> (&'static str, String),
    end: impl Fn(&str, &str, &Step) -> String,
) -> History {
    let mut lines = Vec::new();
    let mut open: [Option<(&str, String)>; CLIENTS as usize] = Default::default();
    let mut process_of: Vec<u64> = (0..CLIENTS).collect();
    let mut numbers = 0..;
    for step in steps {
        let process = &mut process_of[step.client as usize];
        let Some((f, argument)) = open[step.client as usize].take() else {
            let (f, argument) = begin(numbers.next().unwrap_or_default(), step);
            lines.push(format!("{process} invoke {f} {argument}"));
            open[step.client as usize] = Some((f, argument));
            continue;
        };
        match step.luck {
            0 => lines.push(format!("{process} fail {f} {argument}")),
            1 => {
                lines.push(format!("{process} info {f} {argument}"));
                *process += CLIENTS;
            }
            _ => lines.push(format!("{process} ok {f} {}", end(f, &argument, step))),
        }
    }
    written(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Formats the positions of the set bits as a JSON list.
fn listed(bits: u8) -> String {
    let numbers: Vec<String> =
        (0..8).filter(|bit| bits & (1 << bit) != 0).map(|bit| bit.to_string()).collect();
    format!("[{}]", numbers.join(","))
}

/// The indices of the operations at which a checker reports violations.
fn found(result: &impl Explain) -> BTreeSet<usize> {
    result.violations().iter().filter_map(|finding| finding.op_index).collect()
}
