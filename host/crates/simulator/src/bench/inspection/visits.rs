//! Records when a run first reaches each kind of situation during its load, so that a search can continue from the rare ones.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::Invariant;
use super::coverage::feature;
use super::invariants::State;

/// A larger number in a state is taken for a hash or an ID, whose order means nothing.
const MAX_COUNTER: u64 = 1 << 24;

/// The kinds of situations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Class {
    /// A node reacts to one shape of message with another, or the nodes reach an assertion for the n-th time.
    Event,
    /// A node has two different exchanges in a row.
    Sequence,
    /// The nodes' states are in some relation to each other.
    State,
}

/// The first time that a run reached a situation.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Visit {
    /// The kind of situation.
    pub class: Class,
    /// A number that identifies the situation across runs.
    pub situation: u64,
    /// Nanoseconds since the load began.
    pub time_ns: u64,
}

/// A state field without its details.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Summary {
    /// A word, such as a role, or a boolean or null.
    Word(u64),
    /// Only its rank among the nodes counts.
    Counter(u64),
    Other,
}

impl Summary {
    fn of(json: &str) -> Summary {
        let is_in_word = |byte: u8| byte.is_ascii_alphabetic() || b"\"-_ ".contains(&byte);
        match json.parse() {
            Ok(number @ ..MAX_COUNTER) => Summary::Counter(number),
            _ if json.bytes().all(is_in_word) => Summary::Word(feature(json)),
            _ => Summary::Other,
        }
    }
}

/// The situations of one run.
pub(in crate::bench) struct Visits<'t> {
    first_ns: FxHashMap<(Class, u64), u64>,
    last_exchanges: Vec<u64>,
    assertion_counts: FxHashMap<u64, u32>,
    /// The fields that invariants read. The others tend to be deadlines and statistics.
    fields: BTreeSet<&'t str>,
    /// Those fields of each node. Empty while it shows no state.
    summaries: Vec<SmallVec<[Summary; 8]>>,
    has_changed: bool,
}

impl<'t> Visits<'t> {
    pub fn new(invariants: &'t [Invariant], nodes: usize) -> Visits<'t> {
        let fields = invariants.iter().filter_map(|invariant| invariant.condition.fields()).flatten();
        Visits {
            first_ns: FxHashMap::default(),
            last_exchanges: vec![0; nodes],
            assertion_counts: FxHashMap::default(),
            fields: fields.map(String::as_str).collect(),
            summaries: vec![SmallVec::new(); nodes],
            has_changed: false,
        }
    }

    fn add(&mut self, class: Class, situation: u64, time_ns: u64) {
        self.first_ns.entry((class, situation)).or_insert(time_ns);
    }

    /// Adds an exchange of a node, as a number of [`Coverage`](super::coverage::Coverage).
    pub fn add_exchange(&mut self, node: usize, exchange: u64, time_ns: u64) {
        let last = std::mem::replace(&mut self.last_exchanges[node], exchange);
        if last != exchange {
            self.add(Class::Event, exchange, time_ns);
            self.add(Class::Sequence, feature((last, exchange)), time_ns);
        }
    }

    /// Notes that a node has started again, which makes its next exchange special.
    pub fn add_restart(&mut self, node: usize) {
        self.last_exchanges[node] = 1;
    }

    /// Adds an assertion that a node has reached. Counts are told apart up to 4, and then by their logarithm.
    pub fn add_assertion(&mut self, name: &str, time_ns: u64) {
        let count = self.assertion_counts.entry(feature(name)).or_default();
        *count += 1;
        let bucket = (*count).min(2 + count.ilog2());
        self.add(Class::Event, feature((name, bucket)), time_ns);
    }

    /// Takes a node's new state.
    pub fn update_state(&mut self, node: usize, state: Option<State<'_>>) {
        let summary = |state: &State<'_>, field: &str| {
            let member = state.members.unwrap_or_default().iter().find(|member| member.key.is(field));
            member.map_or(Summary::Other, |member| Summary::of(&state.text[member.value.clone()]))
        };
        let summaries = state.iter().flat_map(|state| self.fields.iter().map(|field| summary(state, field)));
        let summaries = summaries.collect();
        self.has_changed |= self.summaries[node] != summaries;
        self.summaries[node] = summaries;
    }

    /// Adds the situation that the states of all nodes amount to. It does not depend on the order of the nodes.
    pub fn add_states(&mut self, time_ns: u64) {
        if !std::mem::take(&mut self.has_changed) {
            return;
        }
        let class_of = |(field, summary): (usize, &Summary)| match *summary {
            Summary::Word(word) => word,
            Summary::Counter(ours) => {
                let others = self.summaries.iter().filter_map(|other| other.get(field));
                others.filter(|other| matches!(other, Summary::Counter(theirs) if *theirs < ours)).count()
                    as u64
            }
            Summary::Other => 0,
        };
        let nodes = self.summaries.iter().map(|node| {
            node.iter().enumerate().map(class_of).fold(0, |hash, class| feature((hash, class, 1)))
        });
        let mut nodes: SmallVec<[u64; 8]> = nodes.collect();
        nodes.sort_unstable();
        self.add(Class::State, feature(nodes), time_ns);
    }

    /// All first visits, in order of time.
    pub fn into_list(self) -> Vec<Visit> {
        let visit = |((class, situation), time_ns)| Visit { class, situation, time_ns };
        let mut visits: Vec<Visit> = self.first_ns.into_iter().map(visit).collect();
        visits.sort_unstable_by_key(|visit| (visit.time_ns, visit.class, visit.situation));
        visits
    }
}
