//! The designs of a background worker, and the situations in which it is swapped.

use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};

/// The steps that have an effect: a call, a compare-and-set, a one-way message, and a disk write with its
/// sync. None is idempotent. The other steps are a `read` of a service and a `sleep`.
pub const EFFECTS: [&str; 4] = ["call", "cas", "send", "write"];

/// A step that makes a call and a compare-and-set at the same time. It ignores their failures.
pub const PARALLEL: &str = "parallel";

/// Each field is a setting of the plugin.
#[derive(Clone, Debug)]
pub struct Design {
    /// What the worker does between jobs:
    ///
    /// - `loop` sleeps before each job, and `eager` sleeps after it.
    /// - `interval` sleeps, and then does all jobs. `probe` also needs a successful read first.
    /// - `woken` waits for a request, and then does all jobs.
    /// - `poll` calls its peer, and then does all jobs. It never sleeps.
    pub driver: &'static str,
    pub steps: Vec<&'static str>,
    /// The state counts a step `before` or `after` it, or loses the job at its `end`, or has `removed` it first.
    pub progress: &'static str,
    pub workers: usize,
    /// Whether to `skip` a failed step, or to note it in the state, sleep and `retry`.
    pub failure: &'static str,
    /// Whether the messages of each job are `unique`, or the `same` as those of the others.
    pub body: &'static str,
    /// A `heartbeat` keeps a call open at all times.
    pub traffic: &'static str,
    /// What runs inside `uninterrupted`: `nothing`, each `job`, or each job and, `nested` in it, each step.
    pub protection: &'static str,
}

impl Design {
    /// Draws a design that meets the guarantee's condition.
    pub fn draw(random: &mut impl Rng) -> Design {
        loop {
            let (steps, workers) = (random.random_range(1..=3), random.random_range(1..=2));
            let mut one_of = |values: &[&'static str]| *values.choose(random).unwrap();
            let design = Design {
                driver: one_of(&["loop", "eager", "interval", "probe", "woken", "poll"]),
                steps: (0..steps).map(|_| one_of(&[&EFFECTS[..], &["read", "sleep"]].concat())).collect(),
                progress: one_of(&["before", "after", "end", "end", "removed", "removed"]),
                workers,
                failure: one_of(&["skip", "retry"]),
                body: one_of(&["unique", "same"]),
                traffic: one_of(&["none", "none", "heartbeat"]),
                protection: "nothing",
            };
            let is_exact = matches!(design.progress, "before" | "after") || !design.steps.contains(&"sleep");
            if is_exact && design.steps.iter().any(|step| EFFECTS.contains(step)) {
                return design;
            }
        }
    }

    /// Draws a design with protected jobs, which need not save their progress. With several workers, they overlap.
    pub fn draw_protected(random: &mut impl Rng) -> Design {
        let mut design = Design::draw(random);
        for step in ["sleep", PARALLEL] {
            if random.random_bool(0.5) {
                design.steps.insert(random.random_range(0..=design.steps.len()), step);
            }
        }
        let protection = ["job", "nested"].choose(random).unwrap();
        Design { workers: random.random_range(1..=3), protection, ..design }
    }

    pub fn flags(&self) -> String {
        let Design { driver, steps, progress, workers, failure, body, traffic, protection } = self;
        format!(
            "--set driver={driver} --set steps={} --set progress={progress} --set workers={workers} \
             --set failure={failure} --set body={body} --set traffic={traffic} --set protection={protection}",
            steps.join("-")
        )
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Situation {
    Healthy,
    /// The peer takes this long to handle a call.
    SlowReplies {
        delay_ms: u64,
    },
    Partitions,
    /// Partitions, and a loss of 20% of the messages between the nodes.
    PartitionsAndLoss,
    /// The new version crashes in a `request` or after a `step`, when it gets there for the `pass`th time.
    /// If the `replay` of its events in the old version `fails`, that version cannot finish a crashed task.
    Crash {
        place: &'static str,
        pass: u32,
        replay: &'static str,
    },
}

impl Situation {
    /// The situations take turns, so that a small sample has each kind.
    pub fn draw(index: u64, random: &mut impl Rng) -> Situation {
        let (pass, replay) = (random.random_range(1..=6), *["works", "fails"].choose(random).unwrap());
        match index % 6 {
            0 | 1 => Situation::Healthy,
            2 => Situation::SlowReplies { delay_ms: *[150, 600, 1500].choose(random).unwrap() },
            3 => Situation::Partitions,
            4 => Situation::Crash { place: "request", pass, replay },
            _ => Situation::Crash { place: "step", pass, replay },
        }
    }

    pub fn flags(self) -> String {
        match self {
            Situation::Healthy | Situation::Partitions | Situation::PartitionsAndLoss => {
                "--set timeout=1000".to_owned()
            }
            Situation::SlowReplies { delay_ms } => format!("--set timeout=5000 --set delay={delay_ms}"),
            Situation::Crash { place, pass, replay } => {
                format!("--set timeout=1000 --set crash={place} --set pass={pass} --set replay={replay}")
            }
        }
    }
}
