//! Decides when to check again for work that a swap would lose.
//!
//! Comparing copies of the guest is expensive, but listing its tasks is cheap. The result of a comparison, a
//! finding, therefore stays valid until the task list or the guest's output suggests that the work has ended,
//! or until an interval has passed.

#[cfg(test)]
mod tests;

use glomers_protocol::json;
use serde::{Deserialize, Serialize};

use super::forecast::Forecast;
use crate::node::core::Core;
use crate::node::outbox::Outbox;
use crate::node::swap::schedule::{Occasion, Peers};
use crate::node::task_names::{Counts, count_of, summarize};

/// The initial intervals between comparisons. The short one applies after weak evidence that the work has
/// ended. The long one applies if the task list is expected to show when it ends.
const SHORT_INTERVAL_NS: u64 = 50_000_000;
const INTERVAL_NS: u64 = 1_000_000_000;
const LONG_INTERVAL_NS: u64 = 8_000_000_000;

/// Doubles the interval between comparisons each time that one finds lost work.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Backoff {
    since_ns: u64,
    doublings: u32,
}

impl Backoff {
    const MAX_DOUBLINGS: u32 = 5;
    /// The longest interval. It bounds the delay of a swap if the blocking work ends unnoticed.
    const MAX_INTERVAL_NS: u64 = 32_000_000_000;

    fn new(since_ns: u64) -> Backoff {
        Backoff { since_ns, doublings: 0 }
    }

    fn doubled(self, since_ns: u64) -> Backoff {
        Backoff { since_ns, doublings: Self::MAX_DOUBLINGS.min(self.doublings + 1) }
    }

    fn has_elapsed(self, first_interval_ns: u64, now_ns: u64) -> bool {
        now_ns.saturating_sub(self.since_ns) >= Self::MAX_INTERVAL_NS.min(first_interval_ns << self.doublings)
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub enum LostWork {
    /// Only the running copy sends this message or makes this disk write.
    Message { dest: String, body: String },
    /// Only the running copy changes the state at this path.
    Change(String),
    /// Only the reloaded copy erases the value at this path.
    Erasure(String),
    /// A top-level variable has changed, and the running copy may reset it.
    Variable,
    /// Only the running copy has some tasks, whose effects are unknown.
    Tasks,
    /// Only the running copy has some tasks, which never end.
    EndlessTasks,
}

/// Work that a swap would lose, and what the node has seen of it since the comparison.
///
/// In its methods, `peers` refers to the destination of the missing message; see [`LostWork::peers`].
#[derive(Clone, Serialize, Deserialize)]
pub struct Finding {
    pub work: LostWork,
    /// The tasks that may hold the work, for the log.
    pub names: Option<String>,
    /// The names of the tasks that may hold the work, each with the number of such tasks in the reloaded
    /// copy.
    suspects: Counts,
    /// How many more suspect tasks the running instance had than the reloaded copy, at the time of the
    /// comparison.
    surplus: usize,
    /// The surplus of suspect tasks when the guest last listed its tasks.
    last_surplus: usize,
    retries: Retries,
    prospect: Prospect,
    /// Whether the guest has sent a message like the missing one, or that message is for an unreachable peer.
    has_sent: bool,
    backoff: Backoff,
    /// When the tasks were last listed, if the peer was unreachable then.
    unreachable_ns: Option<u64>,
}

/// Whether the tasks that a swap would lose are retrying the missing message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Retries {
    None,
    /// The running copy has extra tasks, and sends the message repeatedly.
    Likely,
    /// The number of extra tasks also varies over time, so the task list will show when the retries have
    /// ended.
    Confirmed,
}

/// Whether queueing new requests can help the blocking work to finish.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Prospect {
    MayEnd,
    Futile,
}

/// The evidence that the work has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sign {
    None,
    Weak,
    Strong,
}

impl LostWork {
    /// Whether the destination of a missing message is reachable. Other kinds of work need no peer, and count
    /// as reachable.
    pub fn peers<E>(&self, core: &Core<E>) -> Peers {
        match self {
            LostWork::Message { dest, .. } if core.calls.is_unreachable(dest, core.now_ns) => {
                Peers::Unreachable
            }
            _ => Peers::Reachable,
        }
    }
}

impl Finding {
    /// Creates a finding. `tasks` are those of the running instance, and `running` is the forecast of its
    /// copy.
    pub fn new(
        work: LostWork,
        suspects: Counts,
        tasks: &Counts,
        running: &Forecast,
        peers: Peers,
    ) -> Finding {
        let [first, soon, _] = &running.tasks;
        let names = first.iter().flat_map(|(name, count)| std::iter::repeat_n(&**name, *count));
        let is_brief = |(name, count): (&String, &usize)| {
            count_of(soon, name) <= *count || running.callers.contains(name)
        };
        let may_end = !matches!(work, LostWork::EndlessTasks) && suspects.iter().all(is_brief);
        let surplus = surplus(&suspects, tasks);
        let is_repeated =
            matches!(&work, LostWork::Message { dest, body } if running.traffic.repeats(dest, body));
        Finding {
            names: summarize(names.filter(|name| suspects.is_empty() || suspects.contains_key(*name))),
            surplus,
            last_surplus: surplus,
            retries: if surplus > 0 && is_repeated { Retries::Likely } else { Retries::None },
            prospect: if may_end { Prospect::MayEnd } else { Prospect::Futile },
            work,
            suspects,
            has_sent: peers == Peers::Unreachable,
            backoff: Backoff::new(0),
            unreachable_ns: None,
        }
    }

    /// Starts the interval until the next comparison. It is twice that of an `earlier` finding.
    pub fn valid_from(self, since_ns: u64, earlier: Option<&Finding>) -> Finding {
        let backoff = earlier.map_or(Backoff::new(since_ns), |earlier| earlier.backoff.doubled(since_ns));
        Finding { backoff, ..self }
    }

    pub fn is_endless(&self) -> bool {
        matches!(self.work, LostWork::EndlessTasks)
    }

    pub fn is_retried(&self) -> bool {
        self.retries != Retries::None
    }

    /// Whether queueing requests can help. `awaits_calls` is set if open calls have blocked the last attempt.
    pub fn prospect(&self, awaits_calls: bool, peers: Peers, now_ns: u64) -> Prospect {
        match peers {
            // Another comparison is due, but it cannot run until a hold has let the open calls finish.
            _ if awaits_calls && self.has_expired(peers, now_ns) => Prospect::MayEnd,
            Peers::Reachable => self.prospect,
            Peers::Unreachable => Prospect::Futile,
        }
    }

    /// Returns true the first time that the guest sends a message with the missing one's type and
    /// destination. It has probably just flushed its buffer, so this is a good moment to swap.
    pub fn note_output(&mut self, outbox: &Outbox) -> bool {
        let LostWork::Message { dest, body } = &self.work else { return false };
        let is_alike =
            |(to, sent): (&str, &str)| to == dest && json::field(sent, "type") == json::field(body, "type");
        let is_new = !self.has_sent && outbox.messages().any(is_alike);
        self.has_sent |= is_new;
        is_new
    }

    /// Whether the tasks were listed recently and their peer is still unreachable, so that listing them again
    /// would show nothing new.
    pub fn is_recent(&self, peers: Peers, now_ns: u64) -> bool {
        peers == Peers::Unreachable && self.unreachable_ns.is_some_and(|at_ns| now_ns < at_ns + INTERVAL_NS)
    }

    /// Updates the finding with a new list of the guest's tasks.
    pub fn note_tasks(&mut self, tasks: &Counts, peers: Peers, now_ns: u64) {
        let surplus = surplus(&self.suspects, tasks);
        // Retries never finish in a copy, which has no network. If the number of real tasks varies, they do
        // finish.
        if surplus != self.surplus && matches!(self.work, LostWork::Message { .. }) {
            self.prospect = Prospect::MayEnd;
        }
        if peers == Peers::Unreachable {
            self.unreachable_ns = Some(now_ns);
        } else if self.unreachable_ns.take().is_some() {
            // The peer is reachable again. Restart the interval, so that the retries have time to succeed.
            self.backoff = Backoff::new(now_ns);
        } else if self.is_retried() && surplus != self.last_surplus {
            // A varying number confirms retries only while the peer is reachable. During an outage, the
            // callbacks of lost calls would change it too.
            self.retries = Retries::Confirmed;
        }
        self.last_surplus = surplus;
    }

    /// Whether the finding may be stale, so that the copies must be compared again.
    pub fn is_outdated(&self, tasks: &Counts, peers: Peers, occasion: Occasion, now_ns: u64) -> bool {
        match self.sign(tasks, peers, occasion) {
            Sign::Strong => true,
            Sign::Weak => self.backoff.doublings == 0 || self.backoff.has_elapsed(SHORT_INTERVAL_NS, now_ns),
            Sign::None => self.has_expired(peers, now_ns),
        }
    }

    fn sign(&self, tasks: &Counts, peers: Peers, occasion: Occasion) -> Sign {
        // If the running copy has no extra tasks, the work must be data that is buffered in a loop that both
        // copies run.
        let is_batch = self.surplus == 0;
        if !is_batch && surplus(&self.suspects, tasks) == 0 {
            return Sign::Strong;
        }
        if peers == Peers::Unreachable {
            return Sign::None;
        }
        if is_batch && occasion == Occasion::EndOfHold {
            return Sign::Strong;
        }
        if is_batch && self.has_sent {
            return Sign::Weak;
        }
        // Do not wait for all suspects to end. Some may be harmless and long-lived, such as the callbacks of
        // lost calls.
        let has_one_ended = self.suspects.keys().any(|name| !tasks.contains_key(name));
        if has_one_ended { Sign::Weak } else { Sign::None }
    }

    fn has_expired(&self, peers: Peers, now_ns: u64) -> bool {
        let interval_ns = match (self.retries, peers) {
            (Retries::Confirmed, _) => LONG_INTERVAL_NS,
            // Retries are unlikely to finish while their peer is unreachable, so compare rarely. If they do
            // finish, the guest's task list shows it.
            (_, Peers::Unreachable) if self.surplus > 0 => LONG_INTERVAL_NS,
            _ => INTERVAL_NS,
        };
        self.backoff.has_elapsed(interval_ns, now_ns)
    }
}

fn surplus(suspects: &Counts, tasks: &Counts) -> usize {
    suspects.iter().map(|(name, restarted)| count_of(tasks, name).saturating_sub(*restarted)).sum()
}
