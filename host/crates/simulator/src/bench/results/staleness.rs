//! What `seq-kv` answered some versions late. It may do so, and nothing else in a verdict shows it.

use rustc_hash::FxHashMap;

use crate::bench::Run;
use crate::bench::schedule::Entry;
use crate::checker::verdict::{Finding, seconds};
use crate::history::Process;
use crate::workload::Options;

/// Adds to each finding in an operation what its node had been told last, if that was old.
pub(super) fn explain(findings: &mut [Finding], run: &Run, options: &Options) {
    if findings.is_empty() {
        return;
    }
    let old = run.decided.iter().filter_map(|entry| match entry {
        Entry::Message(message) if message.fate.versions_back > 0 => {
            Some(((message.name.dest as usize, message.name.nth as usize), message.fate.versions_back))
        }
        _ => None,
    });
    let old: FxHashMap<(usize, usize), u64> = old.collect();
    let link = |node: usize| ("seq-kv".into(), options.nodes[node].as_str().into());
    let answers = run.journal.counted(old.keys().map(|(node, _)| link(*node)));
    for finding in findings {
        let op = finding.op_index.and_then(|index| run.history.op(index));
        let Some((Process::Client(process), time_ns)) = op.map(|op| (op.process, op.time_ns)) else {
            continue;
        };
        let node = options.node_of(options.worker_of(process));
        let Some(answers) = answers.get(&link(node)) else { continue };
        let known = answers.partition_point(|answer| answer.time_ns <= run.load_began_ns + time_ns);
        let Some(versions) = old.get(&(node, known)) else { continue };
        let when = seconds(answers[known - 1].time_ns.saturating_sub(run.load_began_ns));
        let (name, plural) = (&options.nodes[node], if *versions == 1 { "" } else { "s" });
        finding.details.push(format!(
            "{name} read a stale value from seq-kv at {when}, {versions} version{plural} old; sequential \
             consistency allows this, so write a new value to seq-kv before a read that must be current"
        ));
    }
}
