//! Chooses the compiler for a command or an interpreter. New code starts on the baseline tier, and is optimized once the work
//! repays the compilation. Both tiers behave alike, so the choice never changes a run.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use anyhow::Result;

use super::engines::sandbox;
use crate::sandbox::cache::Counter;
use crate::sandbox::{Cache, Tier};

/// Compiles WebAssembly with the engine of a tier, or takes the result from the cache.
pub(super) type Compiler<Code> = fn(&Cache, &Source<'_>, Tier) -> Result<Code>;

/// The WebAssembly of a command or an interpreter.
pub(super) struct Source<'a> {
    pub wasm: &'a [u8],
    pub has_threads: bool,
}

/// When code is optimized.
#[derive(Clone, Copy)]
pub(super) struct Policy {
    /// The number of events on which baseline code loses about the time that optimizing takes.
    pub break_even_events: u64,
    /// Whether the events of earlier host processes count too. That suits code which is never edited.
    pub is_cumulative: bool,
}

/// Compiled code in one or both tiers.
pub(super) struct Tiers<Code> {
    /// The code that was available first.
    first: Code,
    /// `None` if that code is optimized.
    upgrade: Option<Upgrade<Code>>,
}

struct Upgrade<Code> {
    cache: Cache,
    wasm: Vec<u8>,
    has_threads: bool,
    compile: Compiler<Code>,
    break_even_events: u64,
    /// The events that have run so far in this process.
    events: AtomicU64,
    /// The events of all processes, if the policy is cumulative.
    stored_events: Option<Counter>,
    /// Holds `None` if the compilation failed.
    optimized: OnceLock<Option<Code>>,
}

impl<Code> Tiers<Code> {
    pub fn load(cache: &Cache, source: &Source<'_>, policy: Policy, compile: Compiler<Code>) -> Result<Self> {
        let &Source { wasm, has_threads } = source;
        let optimizing = sandbox(Tier::Optimized, has_threads)?.engine();
        // Winch lacks some proposals, and the tests cover it only on x86-64.
        if cfg!(target_arch = "x86_64")
            && !cache.contains(optimizing, wasm)
            && let Ok(first) = compile(cache, source, Tier::Baseline)
        {
            let upgrade = Upgrade {
                cache: cache.clone(),
                wasm: wasm.to_vec(),
                has_threads,
                compile,
                break_even_events: policy.break_even_events,
                events: AtomicU64::new(0),
                stored_events: policy.is_cumulative.then(|| Counter::of(cache, optimizing, wasm)).flatten(),
                optimized: OnceLock::new(),
            };
            return Ok(Tiers { first, upgrade: Some(upgrade) });
        }
        Ok(Tiers { first: compile(cache, source, Tier::Optimized)?, upgrade: None })
    }

    /// The best code that is available now.
    pub fn current(&self) -> &Code {
        self.upgrade.as_ref().and_then(|upgrade| upgrade.optimized.get()?.as_ref()).unwrap_or(&self.first)
    }

    /// Records events that have run.
    pub fn count(&self, events: u64) {
        if let Some(upgrade) = self.pending_upgrade() {
            upgrade.events.fetch_add(events, Relaxed);
            upgrade.stored_events.iter().for_each(|counter| counter.add(events));
        }
    }

    /// Optimizes the code now, if the events so far and those that are expected justify it.
    pub fn prepare_for(&self, expected_events: u64) {
        let Some(upgrade) = self.pending_upgrade() else { return };
        let stored = upgrade.stored_events.as_ref().map_or(0, Counter::get);
        let events = upgrade.events.load(Relaxed).max(stored);
        if events.saturating_add(expected_events) >= upgrade.break_even_events {
            let source = Source { wasm: &upgrade.wasm, has_threads: upgrade.has_threads };
            upgrade
                .optimized
                .get_or_init(|| (upgrade.compile)(&upgrade.cache, &source, Tier::Optimized).ok());
        }
    }

    fn pending_upgrade(&self) -> Option<&Upgrade<Code>> {
        self.upgrade.as_ref().filter(|upgrade| upgrade.optimized.get().is_none())
    }
}
