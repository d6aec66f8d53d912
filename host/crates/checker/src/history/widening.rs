//! Reconciles a file's record order with its timestamps when some records are misplaced. An invocation that was logged
//! late moves earlier, and a completion that was logged early moves later, each to match its timestamp. These moves can
//! widen an operation's interval, but never narrow it. Afterwards, one operation precedes another only if both the file
//! order and the timestamps say so.

use rustc_hash::FxHashMap;

use super::{History, Kind, Op, Process};

/// Widening can make consecutive operations of one process overlap. If there is more than one such conflict per this
/// many records, widening is abandoned. The file then probably concatenates separate logs, whose clocks may differ.
const CONFLICT_SHARE: usize = 10;

impl History {
    /// Returns this history with the intervals of misplaced operations widened. [`History::original_index`] gives each
    /// record's index in the file. Returns `None` if the file seems to hold several runs or separate logs.
    #[doc(hidden)]
    pub fn widened(&self) -> Option<History> {
        let mut ranks = self.ranks();
        self.keep_process_order(&mut ranks)?;
        let mut order: Vec<usize> = (0..self.len()).collect();
        order.sort_by_key(|place| ranks[*place]);
        let moved = |place: usize| Op { index: self.file_index(place), ..self.ops()[place].clone() };
        let widened = self.derive(order.into_iter().map(moved).collect()).ok()?;
        Some(History { contacts: self.contacts.clone(), notes: self.notes.clone(), ..widened })
    }

    fn file_index(&self, place: usize) -> usize {
        self.original_index(place).unwrap_or(place)
    }

    /// Computes a sort key for each record. The key is either the record's own timestamp or the time implied by its
    /// position in the file, whichever makes the operation longer.
    fn ranks(&self) -> Vec<u64> {
        let mut anchors = longest_ordered(self.client_ops()).into_iter().peekable();
        let mut place_ns = 0;
        let rank = |op: &Op| {
            if anchors.next_if_eq(&op.index).is_some() {
                place_ns = op.time_ns;
            }
            match (op.process, op.kind) {
                (Process::Nemesis, _) => place_ns,
                (_, Kind::Invoke) => place_ns.min(op.time_ns),
                _ => place_ns.max(op.time_ns),
            }
        };
        self.ops().iter().map(rank).collect()
    }

    /// Adjusts `ranks` so that the operations of one process do not overlap. Where widening would cause an overlap, the
    /// timestamps decide the order. Returns `None` if the file is not a single log of one run.
    fn keep_process_order(&self, ranks: &mut [u64]) -> Option<()> {
        let (mut conflicts, mut last_of) = (0, FxHashMap::default());
        for op in self.client_ops() {
            let Some(before) = last_of.insert(op.process, op) else { continue };
            let end_ns = self.completion_of(op.index).unwrap_or(op).time_ns;
            // The index or the time jumps backwards, so another run starts here.
            if self.file_index(op.index) < self.file_index(before.index)
                || op.kind == Kind::Invoke && end_ns < before.time_ns
            {
                return None;
            }
            if op.kind == Kind::Invoke
                && ranks[op.index] < ranks[before.index]
                && before.time_ns <= op.time_ns
            {
                conflicts += usize::from(before.kind == Kind::Ok);
                ranks[before.index] = before.time_ns.max(ranks[self.partner(before.index)?]);
            }
            ranks[op.index] = ranks[op.index].max(ranks[before.index]);
        }
        (conflicts * CONFLICT_SHARE <= self.len()).then_some(())
    }
}

/// The indices of a longest subsequence of records whose times never decrease.
fn longest_ordered<'h>(ops: impl Iterator<Item = &'h Op>) -> Vec<usize> {
    // Among the records that end an ordered subsequence of length `n + 1`, `ends[n]` has the earliest time.
    let mut ends: Vec<&Op> = Vec::new();
    let mut previous = FxHashMap::default();
    for op in ops {
        let length = ends.partition_point(|end| end.time_ns <= op.time_ns);
        previous.extend(ends[..length].last().map(|end| (op.index, end.index)));
        match ends.get_mut(length) {
            Some(end) => *end = op,
            None => ends.push(op),
        }
    }
    let last = ends.last().map(|end| end.index);
    let mut indices: Vec<usize> = std::iter::successors(last, |index| previous.get(index).copied()).collect();
    indices.reverse();
    indices
}

#[cfg(test)]
mod tests {
    use crate::history::written;

    /// Widens a history of `(process, time)` records, and returns their original indices in the new order. Each
    /// process's records alternate between invocation and completion.
    fn order(records: &[(u8, u64)]) -> Option<Vec<usize>> {
        let line = |(place, (process, _)): (usize, &(u8, u64))| {
            let earlier = records[..place].iter().filter(|(other, _)| other == process).count();
            format!("{process} {} read null", ["invoke", "ok"][earlier % 2])
        };
        let lines: Vec<String> = records.iter().enumerate().map(line).collect();
        let history = written(&lines.iter().map(String::as_str).collect::<Vec<_>>());
        let widened = history.with_times(|op| records[op.index].1).widened()?;
        Some((0..records.len()).map(|place| widened.file_index(place)).collect())
    }

    #[test]
    fn a_late_invocation_moves_up_and_an_early_completion_moves_down() {
        assert_eq!(order(&[(0, 1), (0, 2), (0, 4), (0, 5), (1, 3), (1, 6)]), Some(vec![0, 1, 4, 2, 3, 5]));
        assert_eq!(order(&[(1, 1), (1, 5), (0, 2), (0, 3), (0, 6), (0, 7)]), Some(vec![0, 2, 3, 1, 4, 5]));
    }

    #[test]
    fn a_late_completion_stays() {
        assert_eq!(order(&[(1, 1), (0, 3), (0, 4), (0, 5), (0, 6), (1, 2)]), Some(vec![0, 1, 2, 3, 4, 5]));
    }

    #[test]
    fn an_invocation_stays_behind_the_previous_operation_of_its_process() {
        assert_eq!(order(&[(0, 2), (0, 3), (1, 4), (1, 5), (0, 1), (0, 6)]), Some(vec![0, 1, 4, 2, 3, 5]));
    }

    #[test]
    fn separate_runs_and_separate_logs_are_not_merged() {
        assert_eq!(order(&[(0, 1), (0, 2), (0, 3), (0, 4), (0, 1), (0, 2)]), None);
        let log =
            |process: u8, count: u64| (0..count).map(move |nth| (process, 2 * nth + u64::from(process)));
        assert_eq!(order(&Vec::from_iter(log(0, 20).chain(log(1, 20)))), None);
        assert!(order(&Vec::from_iter(log(0, 20).chain(log(1, 4)))).is_some());
    }
}
