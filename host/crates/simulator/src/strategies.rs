//! The strategies by which a search varies its runs beyond swarm testing, and what they choose for one run.
//! None of them knows a protocol.

use std::fmt;
use std::str::FromStr;

use rand::RngExt;

use super::inspection::budget::StateBudget;
use super::nemesis::Fault;
use super::network::LinkMode;
use super::random::Seed;
use super::rejection::ProtocolViolations;
use super::single_message::Target;
#[cfg(feature = "wasm")]
use super::versions::Versions;

/// One in this many seeds uses [`Strategy::Requests`], if that strategy is enabled.
const TIMED_ONE_IN: u32 = 3;

/// A way to steer runs towards bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strategy {
    /// Short runs in which one fault follows another without healing, under sparse load.
    Rounds,
    /// A round ends when a node sends a rare message, syncs its disk, acknowledges a write or reaches an
    /// assertion.
    Triggers,
    /// Nodes restart at once, and receive the messages that were in flight. Some runs have pairs of crashes.
    Restarts,
    /// Messages, or copies of them, arrive when a round ends.
    Holds,
    /// A hunt continues runs from their rare situations with other seeds.
    Continuations,
    /// A round slows down the disk or the links of one node while it disrupts others.
    Overlaps,
    /// Clients send requests during a sync, and right after an acknowledgement, a rare message or a fault.
    Requests,
    /// Some clients give up early, and some send a failed request again.
    Clients,
    /// Some runs have one outage of up to several minutes, and some cut nodes off until others take over.
    Outages,
    /// In some runs, the only fault hits one message.
    Messages,
}

impl Strategy {
    /// Every strategy, including those of a whole hunt.
    pub const ALL: [Strategy; 10] = [
        Strategy::Rounds,
        Strategy::Triggers,
        Strategy::Restarts,
        Strategy::Holds,
        Strategy::Continuations,
        Strategy::Overlaps,
        Strategy::Requests,
        Strategy::Clients,
        Strategy::Outages,
        Strategy::Messages,
    ];

    /// The strategy's name on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Strategy::Rounds => "rounds",
            Strategy::Triggers => "triggers",
            Strategy::Restarts => "restarts",
            Strategy::Holds => "holds",
            Strategy::Continuations => "continuations",
            Strategy::Overlaps => "overlaps",
            Strategy::Requests => "requests",
            Strategy::Clients => "clients",
            Strategy::Outages => "outages",
            Strategy::Messages => "messages",
        }
    }
}

/// A set of strategies, and the plugin settings to vary. As text, a comma list of the strategies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Strategies {
    enabled: Vec<Strategy>,
    /// Plugin settings, each with the values that a run chooses from.
    pub settings: Vec<(String, Vec<String>)>,
    /// A program's environment variables, each with the values that a run chooses from.
    pub environment: Vec<(String, Vec<String>)>,
}

impl Strategies {
    /// The set of all strategies, with no settings to vary.
    pub fn all() -> Strategies {
        Strategies { enabled: Strategy::ALL.into(), ..Strategies::default() }
    }

    /// Whether a strategy is enabled.
    pub fn contain(&self, strategy: Strategy) -> bool {
        self.enabled.contains(&strategy)
    }
}

/// Whether the rounds of this seed use [`Strategy::Requests`].
pub fn has_timed_requests(strategies: &Strategies, seed: Seed) -> bool {
    strategies.contain(Strategy::Requests) && seed.stream("rounds/requests", 0).random_ratio(1, TIMED_ONE_IN)
}

impl FromStr for Strategies {
    type Err = String;

    fn from_str(text: &str) -> Result<Strategies, String> {
        let known = Strategy::ALL.map(Strategy::as_str);
        let names: Vec<&str> = text.split(',').filter(|name| *name != "none").collect();
        if let Some(unknown) = names.iter().find(|name| !known.contains(name)) {
            return Err(format!("`{unknown}` is not one of {}, none", known.join(", ")));
        }
        let enabled =
            Strategy::ALL.into_iter().filter(|strategy| names.contains(&strategy.as_str())).collect();
        let strategies = Strategies { enabled, ..Strategies::default() };
        let needs_rounds = |strategy: &Strategy| !matches!(strategy, Strategy::Rounds | Strategy::Restarts);
        match Strategy::ALL.into_iter().filter(needs_rounds).find(|strategy| strategies.contain(*strategy)) {
            Some(strategy) if !strategies.contain(Strategy::Rounds) => {
                Err(format!("`{}` needs the strategy `rounds`; add it", strategy.as_str()))
            }
            _ => Ok(strategies),
        }
    }
}

impl fmt::Display for Strategies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.enabled.iter().map(|strategy| strategy.as_str()).collect();
        if names.is_empty() { f.write_str("none") } else { f.write_str(&names.join(",")) }
    }
}

/// What happens at the first evidence of a message loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MessageLoops {
    /// End the run without a verdict.
    Stop,
    /// Continue up to the fixed limits on messages.
    Allow,
    /// Continue, and delay long chains of messages so that they take fewer events.
    Slow,
}

/// A delay that a search can choose. Each has the name of the flag that sets it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Delay {
    /// The delay of a message.
    Latency,
    /// The wait for a processor.
    SchedulingJitter,
    /// The duration of a disk sync.
    SyncLatency,
}

/// A run ends once it has taken `events`, and its nodes have sent more than `messages` to each other and to
/// services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The number of events below which a run is always completed.
    pub events: u64,
    /// The number of messages that a run may send if it takes more events.
    pub messages: usize,
}

impl Budget {
    /// Whether a run with these totals has exceeded the budget and must end.
    pub fn is_spent(&self, events: u64, messages: usize) -> bool {
        events >= self.events && messages > self.messages
    }
}

/// A moment from which the rounds of a run draw their choices from another seed. Up to that moment the run is
/// unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Branch {
    /// The time of the branch, in nanoseconds since the load began.
    pub at_ns: u64,
    /// The seed that takes over.
    pub seed: Seed,
}

/// The plan of a run whose sparse load has a fixed sequence of faults instead of rounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plot {
    /// One long outage.
    Outage {
        /// The length of the outage, unless it exceeds a budget of events.
        length_ms: u64,
    },
    /// One fault that hits a single message.
    SingleMessage {
        /// How late the message is, or how long its sender or receiver stops.
        delay_ms: u64,
    },
    /// Isolations that outlast a failover, with steps of the wall clocks.
    Takeovers {
        /// The length of each isolation.
        length_ms: u64,
    },
    /// Crashes that leave a hole in the unsynced writes, each followed by writes and another crash.
    Crashes,
}

impl Plot {
    /// How many long rounds of ordinary load precede the main fault at most, and how many follow it.
    pub(crate) const ROUNDS: u64 = 3;

    /// The length of the load in milliseconds, if a long round lasts `scale_ms`.
    pub fn load_ms(self, scale_ms: u64) -> u64 {
        let main_ms = match self {
            Plot::Outage { length_ms: main_ms } | Plot::SingleMessage { delay_ms: main_ms } => main_ms,
            Plot::Takeovers { length_ms } => Plot::ROUNDS * length_ms,
            Plot::Crashes => 0,
        };
        main_ms + 2 * Plot::ROUNDS * scale_ms
    }
}

/// The settings that strategies or flags have chosen for one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Variation {
    /// If rounds replace the steady load and the nemesis, the length of a long round in milliseconds.
    pub rounds: Option<u64>,
    /// The sequence of faults, if the run has one in place of rounds.
    pub plot: Option<Plot>,
    /// The fault that restarts all nodes late in the load, and again at its end.
    pub final_crash: Option<Fault>,
    /// Whether the run ends with its load, because it only shows which messages a fault can hit.
    pub(crate) is_census: bool,
    /// The message that such a run has chosen for [`Plot::SingleMessage`].
    pub(crate) target: Option<Target>,
    /// Whether some clients of the sparse load give up early.
    pub clients_give_up: bool,
    /// Whether some clients of the sparse load send a failed request again.
    pub clients_retry: bool,
    /// The largest difference between two wall clocks during the load, in milliseconds.
    pub max_skew_ms: u64,
    /// Whether a message between nodes is still delivered if its receiver restarts while it is in flight.
    pub keeps_in_flight: bool,
    /// Nodes whose timers are late, each with the factor by which its waits are longer.
    pub slow_timers: Vec<(String, u32)>,
    /// The delays that end with the faults.
    pub transient_delays: Vec<Delay>,
    /// Whether requests carry scattered integers in place of consecutive keys and values.
    pub scatters_values: bool,
    /// Plugin settings in addition to those of every run.
    pub settings: Vec<(String, String)>,
    /// Environment variables of a program, in addition to those of every run.
    pub environment: Vec<(String, String)>,
    /// Whether the timers of all nodes start with the load. Otherwise those of each node start with its first
    /// message.
    pub starts_timers: bool,
    /// The operator actions to generate.
    pub actions: Vec<String>,
    /// What the links between nodes guarantee.
    pub links: LinkMode,
    /// What happens at the first evidence of a message loop, unless the default applies.
    pub message_loops: Option<MessageLoops>,
    /// When output that Maelstrom rejects makes the run invalid, unless the default applies.
    pub protocol_violations: Option<ProtocolViolations>,
    /// Ends a long run that has sent too many messages.
    pub budget: Option<Budget>,
    /// Whether a run that measures coverage checks invariants only every few events.
    pub samples_states: bool,
    /// The limit on recorded states, if the user did not request them.
    pub(crate) state_budget: Option<StateBudget>,
    /// Whether the run ends with the [check of saved states](crate::inspection::state_check).
    pub(crate) checks_state: bool,
    /// Whether a user chose the operations and faults in `host shell`.
    pub is_shell: bool,
    /// The points at which other seeds take over the rounds, in order of time.
    pub branches: Vec<Branch>,
    /// How long the cluster needs to serve requests again after it has lost a node, if that is known.
    /// Otherwise 0.
    pub failover_ns: u64,
    /// The failover time after a process crash, if it is known to be much shorter than `failover_ns`.
    pub crash_failover_ns: Option<u64>,
    /// Whether the run only measures the failover time, instead of applying a load.
    pub measures_failover: bool,
    /// The other plugins of the run: those with which some nodes start, and the upgrade.
    #[cfg(feature = "wasm")]
    pub versions: Versions,
}

impl Variation {
    /// The factor by which a node's waits are longer.
    pub(crate) fn timer_slowness(&self, node: &str) -> u64 {
        let slow = self.slow_timers.iter().rfind(|(name, _)| name == node);
        slow.map_or(1, |(_, factor)| u64::from(*factor).max(1))
    }
}
