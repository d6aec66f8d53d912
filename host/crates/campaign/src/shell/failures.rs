//! Reports only the first failure of each kind in a shell. A swap resets the list of reported kinds, because
//! the new version may fail for different reasons.

use std::collections::BTreeSet;

use glomers_protocol::{excerpt, json, quote, without_numbers};
use glomers_simulator::live::{Failure, Live};
use glomers_simulator::offence::{Kind, Offence};

/// Two failures are of the same kind if their texts agree in this many leading characters, ignoring numbers.
const KIND_CHARS: usize = 100;

/// The maximum number of failure kinds that are reported for one plugin version.
const MAX_KINDS: usize = 20;

/// The error codes that correct nodes also return, such as 22 (`precondition-failed`).
const ORDINARY_CODES: [&str; 4] = ["20", "21", "22", "30"];

#[derive(Default)]
pub(super) struct Failures {
    of_version: BTreeSet<String>,
    /// The reported kinds that have one of the `ORDINARY_CODES`. A swap does not reset this set.
    of_run: BTreeSet<String>,
}

impl Failures {
    pub fn begin_version(&mut self) {
        self.of_version.clear();
    }

    /// Returns one line for each failure of a new kind. Skips errors and timeouts of requests that the user
    /// typed, because `call` prints those itself.
    pub fn of_operations(
        &mut self,
        failures: Vec<Failure>,
        live: &mut Live<'_>,
        nodes: &[String],
    ) -> Vec<String> {
        let (mut lines, mut examined) = (Vec::new(), BTreeSet::new());
        for Failure { node, operation, is_typed, error, reply } in failures {
            let code = reply.as_deref().and_then(|reply| json::field(reply, "code"));
            let problem = match &reply {
                Some(_) if is_typed && code.is_some() => continue,
                Some(_) => format!("failed: {}", quote(&error)),
                None if is_typed || !live.is_running(node) || !examined.insert((node, operation.clone())) => {
                    continue;
                }
                None => live
                    .why_unanswered(node)
                    .map_or_else(|| "timed out".to_owned(), |why| format!("timed out; {why}")),
            };
            let is_ordinary = code.is_some_and(|code| ORDINARY_CODES.contains(&code));
            let known = if is_ordinary { &mut self.of_run } else { &mut self.of_version };
            // Remove the node's name, and the "(N times)" count that follows the name of an unfinished
            // handler. Otherwise the same failure would count as a new kind on another node or with another
            // count.
            let kind = without_numbers(&problem)
                .replace(" (# times)", "")
                .replace(&without_numbers(&nodes[node]), "");
            if is_new(known, &format!("{operation} {kind}")) {
                lines.push(format!("`{}` on {} {problem}", quote(&operation), nodes[node]));
            }
        }
        lines
    }

    /// Returns one line for each protocol violation of a new kind. Skips late replies, because they are
    /// already reported as timeouts.
    pub fn of_protocol(&mut self, offences: Vec<Offence>) -> Vec<String> {
        let offences = offences.into_iter().filter(|it| !matches!(it.kind, Kind::Late | Kind::TooLate));
        let new = offences.filter(|it| is_new(&mut self.of_version, &without_numbers(&it.text)));
        new.map(|it| format!("{} violated the protocol: {}", it.culprit, it.text)).collect()
    }
}

fn is_new(known: &mut BTreeSet<String>, text: &str) -> bool {
    known.len() < MAX_KINDS && known.insert(excerpt(text, KIND_CHARS))
}
