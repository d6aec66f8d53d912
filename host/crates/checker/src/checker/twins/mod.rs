//! For each checker a slow and obvious twin: what the verdict is by its definition, by trying every pair, every subset or
//! every order. Both judge the same small histories of clients who are now and then lied to, and must agree.
//!
//! `cargo test` compares ten thousand histories each, `PROPTEST_CASES=1000000 cargo test --release -p glomers-checker --lib twins` a
//! million. Twins that need the inside of their checker stand in its own tests: those of cycles, of sets with reads all along
//! and of kafka's lag.

mod collections;
mod logs;
mod reads;
mod transactions;

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::verdict::Explain;
use crate::history::{History, written};

/// `PROPTEST_CASES` histories. The default is lower in the unoptimized build that `cargo test` runs, which has debug assertions.
pub(super) fn cases() -> ProptestConfig {
    let config = ProptestConfig { failure_persistence: None, ..ProptestConfig::default() };
    match std::env::var_os("PROPTEST_CASES") {
        Some(_) => config,
        None => ProptestConfig { cases: if cfg!(debug_assertions) { 500 } else { 10_000 }, ..config },
    }
}

/// A client's next step: it ends the operation that it has in hand, or begins one.
#[derive(Clone, Copy, Debug)]
struct Step {
    client: u64,
    /// What it begins, and with what.
    what: u8,
    value: i64,
    /// What it is shown in the end.
    shown: u8,
    /// How it ends.
    luck: u8,
}

const CLIENTS: u64 = 3;

fn steps(most: usize) -> impl Strategy<Value = Vec<Step>> {
    let step = (0..CLIENTS, any::<u8>(), 0..4i64, any::<u8>(), 0..10u8);
    let step = step.prop_map(|(client, what, value, shown, luck)| Step { client, what, value, shown, luck });
    prop::collection::vec(step, 0..most)
}

/// The history of these steps. `begin` says what the operation of this number is: its name and its argument; `end` what it
/// returns if it succeeds.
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

/// The numbers whose bits are set, as a list.
fn listed(bits: u8) -> String {
    let numbers: Vec<String> =
        (0..8).filter(|bit| bits & (1 << bit) != 0).map(|bit| bit.to_string()).collect();
    format!("[{}]", numbers.join(","))
}

/// The operations in which a checker finds something.
fn found(result: &impl Explain) -> BTreeSet<usize> {
    result.violations().iter().filter_map(|finding| finding.op_index).collect()
}
