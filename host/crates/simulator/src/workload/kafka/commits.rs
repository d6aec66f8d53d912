//! Compares the replies to `list_committed_offsets` with the clients' commits, and warns about impossible
//! offsets. Maelstrom neither checks these replies nor records them in its history.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};

use super::{BTreeMap, Offsets, Op, Value};

/// The most warnings that are reported individually.
const MAX_WARNINGS: usize = 8;

/// How long a commit may take to reach the other nodes. No challenge requires a replica to be current, and
/// many gossip once a second.
const LAG_NS: u64 = 2_000_000_000;

/// The run is unproven if this many replies omit a committed offset and no reply returns one.
const MIN_QUESTIONS: usize = 5;

/// Tracks each key's commits, and the pending `list_committed_offsets` requests.
pub(super) struct Commits {
    /// A logical clock that advances with each commit request and acknowledgement.
    now: u64,
    /// When the latest operation ended.
    time_ns: u64,
    /// The number of nodes. Workers are assigned to them in turn.
    nodes: usize,
    /// For each key, the commits that may still be the latest on some node.
    current: BTreeMap<String, Vec<Commit>>,
    /// The highest offset of each key that any client tried to commit.
    highest: Offsets,
    /// Each worker's pending commit, with its logical start time and its offsets.
    pending: Vec<Option<(u64, Offsets)>>,
    /// For each worker's pending `list_committed_offsets`, the keys and the lowest acceptable offset of each.
    asked: Vec<Option<BTreeMap<String, Option<i64>>>>,
    /// Each worker's warnings about its pending operation. They are reported when the operation completes.
    pending_warnings: Vec<Vec<String>>,
    warnings: Vec<Finding>,
    more: usize,
    /// How many times a node was asked for a key that should have had a committed offset above 0.
    questions: usize,
    /// Whether any reply that `questions` counts returned an acceptable offset.
    has_recalled: bool,
}

/// One commit of one key.
struct Commit {
    offset: i64,
    node: usize,
    began: u64,
    began_ns: u64,
    acknowledged: Option<u64>,
    /// The time by which the commit must be visible on every node.
    due_ns: Option<u64>,
}

impl Commit {
    /// Whether the commit must be visible on `node` at `time_ns`. `None` stands for every node.
    fn is_due(&self, node: Option<usize>, time_ns: u64) -> bool {
        (node == Some(self.node) && self.acknowledged.is_some())
            || self.due_ns.is_some_and(|due| due <= time_ns)
    }

    /// Whether this commit had to be visible on `node` before `later` began.
    fn precedes(&self, later: &Commit, node: Option<usize>) -> bool {
        (node == Some(self.node) && self.acknowledged.is_some_and(|acknowledged| acknowledged < later.began))
            || self.is_due(None, later.began_ns)
    }
}

impl Commits {
    pub fn new(workers: usize, nodes: usize) -> Commits {
        Commits {
            now: 0,
            time_ns: 0,
            nodes: nodes.max(1),
            current: BTreeMap::new(),
            highest: Offsets::new(),
            pending: vec![None; workers],
            asked: vec![None; workers],
            pending_warnings: vec![Vec::new(); workers],
            warnings: Vec::new(),
            more: 0,
            questions: 0,
            has_recalled: false,
        }
    }

    /// Records that a worker has sent a commit.
    pub fn begin(&mut self, worker: usize, offsets: &Offsets) {
        self.now += 1;
        for (key, offset) in offsets {
            let commit = Commit {
                offset: *offset,
                node: worker % self.nodes,
                began: self.now,
                began_ns: self.time_ns,
                acknowledged: None,
                due_ns: None,
            };
            self.current.entry(key.clone()).or_default().push(commit);
            for floor in self.asked.iter_mut().flatten().filter_map(|asked| asked.get_mut(key)?.as_mut()) {
                *floor = (*floor).min(*offset);
            }
        }
        super::raise(&mut self.highest, offsets);
        self.pending[worker] = Some((self.now, offsets.clone()));
    }

    /// Records that a worker's commit was acknowledged. [`place`](Self::place) supplies the time afterwards.
    pub fn acknowledge(&mut self, worker: usize) {
        self.now += 1;
        let Some((began, offsets)) = &self.pending[worker] else { return };
        for key in offsets.keys() {
            if let Some(commit) = find(&mut self.current, key, *began) {
                commit.acknowledged = Some(self.now);
            }
        }
    }

    /// Records that a worker asks for the committed offsets of these keys. Its node must know the commits
    /// that it acknowledged itself, and those that any node acknowledged at least [`LAG_NS`] ago.
    pub fn ask<'k>(&mut self, worker: usize, keys: impl Iterator<Item = &'k str>) {
        let (node, time_ns) = (Some(worker % self.nodes), self.time_ns);
        let mut floor = |key: &str| {
            let commits = self.current.get_mut(key)?;
            if let Some(everywhere) = commits.iter().rfind(|commit| commit.is_due(None, time_ns)) {
                let began_ns = everywhere.began_ns;
                commits.retain(|commit| !commit.is_due(None, began_ns));
            }
            let latest = commits.iter().rfind(|commit| commit.is_due(node, time_ns))?;
            commits.iter().filter(|commit| !commit.precedes(latest, node)).map(|commit| commit.offset).min()
        };
        self.asked[worker] = Some(keys.map(|key| (key.to_owned(), floor(key))).collect());
    }

    /// Checks a reply to `list_committed_offsets`. Each offset must lie between the lowest commit that may be
    /// the latest and the highest attempted commit.
    pub fn answer(&mut self, worker: usize, listed: &Value) {
        for (key, floor) in self.asked[worker].take().unwrap_or_default() {
            let offset = listed.get(&key).and_then(Value::as_i64);
            let highest = self.highest.get(&key).copied();
            if let Some((floor, highest)) = floor.zip(highest).filter(|(floor, _)| *floor > 0) {
                self.questions += 1;
                // Some nodes store the offset of the next message, as Kafka does.
                self.has_recalled |=
                    offset.is_some_and(|offset| (floor..=highest.saturating_add(1)).contains(&offset));
            }
            let told = Value::from(key.as_str());
            let told = told.told();
            let text = match (offset, floor) {
                // Accept 0 for a key without commits, because clients start at that offset.
                (Some(offset), _) if offset > highest.unwrap_or(0) => match highest {
                    Some(highest) => format!(
                        "committed offset {offset} for key {told}, but the highest committed offset was {highest}"
                    ),
                    None => {
                        format!("committed offset {offset} for key {told}, but no offset had been committed")
                    }
                },
                (Some(offset), Some(floor)) if offset < floor => format!(
                    "committed offset {offset} for key {told}, but {floor} had already been committed"
                ),
                (None, Some(floor)) => {
                    format!("no committed offset for key {told}, but {floor} had been committed")
                }
                _ => continue,
            };
            self.pending_warnings[worker].push(text);
        }
    }

    /// Completes a worker's operation: sets its commit's visibility deadline, and attaches its warnings to
    /// `completion`.
    pub fn place(&mut self, worker: usize, completion: &Op) {
        self.time_ns = completion.time_ns;
        if let Some((began, offsets)) = self.pending[worker].take() {
            for key in offsets.keys() {
                if let Some(commit) = find(&mut self.current, key, began) {
                    commit.due_ns = commit.acknowledged.map(|_| self.time_ns.saturating_add(LAG_NS));
                }
            }
        }
        for text in self.pending_warnings[worker].drain(..) {
            if self.warnings.len() == MAX_WARNINGS {
                self.more += 1;
                continue;
            }
            let (process, time) = (completion.process, seconds(completion.time_ns));
            let text = format!("at {time}, process {process} received {text}");
            self.warnings.push(Finding::at(Anomaly::ImpossibleCommit, completion, text));
        }
    }

    pub fn warnings(&self) -> impl Iterator<Item = Finding> {
        let more = (self.more > 0).then(|| {
            let text = format!("{} more replies contain impossible committed offsets", self.more);
            Finding::overall(Anomaly::ImpossibleCommit, text)
        });
        let forgotten = (self.questions >= MIN_QUESTIONS && !self.has_recalled).then(|| {
            let text = format!(
                "`list_committed_offsets` was asked for {} committed offsets, and returned none of them; check that handler and `commit_offsets`",
                self.questions
            );
            // Only this warning is about the request as a whole, and `which` marks it as such.
            Finding { which: Some("list_committed_offsets".to_owned()), ..Finding::overall(Anomaly::ImpossibleCommit, text) }
        });
        forgotten.into_iter().chain(self.warnings.iter().cloned()).chain(more)
    }
}

fn find<'c>(current: &'c mut BTreeMap<String, Vec<Commit>>, key: &str, began: u64) -> Option<&'c mut Commit> {
    current.get_mut(key)?.iter_mut().rfind(|commit| commit.began == began)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complete(commits: &mut Commits, worker: usize, ms: u64) {
        let text = format!(r#"{{"type":"ok","process":{worker},"f":"poll","time":{}}}"#, ms * 1_000_000);
        commits.place(worker, &Op::from_value(Value::from_json(&text).unwrap(), 0).unwrap());
    }

    /// Whether a reply at `ms` is suspicious, after worker 0 of node 0 committed 5 at 0 s and 9 at 3 s.
    fn is_suspicious(worker: usize, ms: u64, listed: &str) -> bool {
        let mut commits = Commits::new(4, 2);
        for (offset, ms) in [(5, 0), (9, 3_000)] {
            complete(&mut commits, 3, ms);
            commits.begin(0, &Offsets::from([("k".to_owned(), offset)]));
            commits.acknowledge(0);
            complete(&mut commits, 0, ms);
        }
        complete(&mut commits, 3, ms);
        commits.ask(worker, ["k"].into_iter());
        commits.answer(worker, &Value::from_json(listed).unwrap());
        complete(&mut commits, worker, ms);
        commits.warnings().count() > 0
    }

    #[test]
    fn another_node_may_lag_briefly_but_not_for_long() {
        assert!(!is_suspicious(1, 4_900, r#"{"k":5}"#) && !is_suspicious(1, 5_100, r#"{"k":9}"#));
        assert!(is_suspicious(1, 5_100, r#"{"k":5}"#) && is_suspicious(1, 3_001, "{}"));
    }

    #[test]
    fn the_node_that_acknowledged_a_commit_may_not_lag() {
        assert!(is_suspicious(2, 3_001, r#"{"k":5}"#) && !is_suspicious(2, 3_001, r#"{"k":9}"#));
    }
}
