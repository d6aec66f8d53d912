//! Records when a run first reaches each situation, such as an assertion or a kind of message exchange, so
//! that a search can continue from the rare ones.

use rustc_hash::FxHashMap;

use super::coverage::feature;

/// The cap on the counts that distinguish situations, which keeps the number of situations small.
const MAX_COUNT: u32 = 4;

/// The kinds of situations. A search gives each kind the same share, however many situations it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// The nodes reach a state that an assertion marks, for the n-th time.
    Assertion,
    /// A node begins its n-th burst of sending one shape of message, or of syncing a given number of writes.
    Episode,
    /// A node reacts to one shape of message with another, or with a sync.
    Exchange,
}

/// The first time that a run reached a situation.
#[derive(Clone, Copy, Debug)]
pub struct Visit {
    /// The kind of situation.
    pub class: Class,
    /// A number that identifies the assertion or message pattern across runs.
    pub situation: u64,
    /// Nanoseconds since the load began.
    pub time_ns: u64,
    /// The number of events that the run had processed by then.
    pub events: u64,
}

/// A point in a run: the nanoseconds since the load began, and the events so far.
pub(crate) type Moment = (u64, u64);

/// The situations of one run.
pub(crate) struct Visits {
    firsts: FxHashMap<(Class, u64), Moment>,
    /// The idle time after which repeating an action begins a new episode (a burst of that action).
    pause_ns: u64,
    /// For each node and action, the number of bursts so far and the time of the latest action.
    episodes: FxHashMap<(usize, u64), (u32, u64)>,
    assertion_counts: FxHashMap<u64, u32>,
}

impl Visits {
    pub fn new(pause_ns: u64) -> Visits {
        let (firsts, episodes, assertion_counts) = Default::default();
        Visits { firsts, pause_ns, episodes, assertion_counts }
    }

    fn add(&mut self, class: Class, situation: u64, moment: Moment) {
        self.firsts.entry((class, situation)).or_insert(moment);
    }

    /// Records the situations that a message of this `shape` reaches. `cause` is the shape of the message
    /// that the node reacted to.
    pub fn add_message(&mut self, node: usize, cause: Option<u64>, shape: u64, moment: Moment) {
        self.add(Class::Exchange, feature((cause, shape)), moment);
        let (time_ns, _) = moment;
        let (count, last_ns) = self.episodes.entry((node, shape)).or_default();
        let is_new = *count == 0 || time_ns - *last_ns >= self.pause_ns;
        (*count, *last_ns) = (*count + u32::from(is_new), time_ns);
        if is_new && *count <= MAX_COUNT {
            let episode = feature((shape, *count));
            self.add(Class::Episode, episode, moment);
        }
    }

    /// Records a disk sync that covers `writes` writes.
    pub fn add_sync(&mut self, node: usize, cause: Option<u64>, writes: u32, moment: Moment) {
        self.add_message(node, cause, feature(("sync", writes.min(MAX_COUNT))), moment);
    }

    /// Adds an assertion that a node has reached.
    pub fn add_assertion(&mut self, name: &str, moment: Moment) {
        let count = self.assertion_counts.entry(feature(name)).or_default();
        *count = MAX_COUNT.min(*count + 1);
        let situation = feature((name, *count));
        self.add(Class::Assertion, situation, moment);
    }

    /// All first visits, in order of time.
    pub fn into_list(self) -> Vec<Visit> {
        let visit = |((class, situation), (time_ns, events))| Visit { class, situation, time_ns, events };
        let mut visits: Vec<Visit> = self.firsts.into_iter().map(visit).collect();
        visits.sort_unstable_by_key(|visit| (visit.time_ns, visit.class, visit.situation));
        visits
    }
}
