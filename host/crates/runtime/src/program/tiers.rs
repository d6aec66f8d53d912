//! Chooses the compiler for a command. A program that was just edited starts on baseline code, and gets optimized code once the
//! work ahead repays the compilation. Both behave alike, so the choice never changes a run.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use anyhow::{Result, anyhow, bail};

use super::command::Command;
use super::engines::sandbox;
use super::rewrite;
use crate::sandbox::{Cache, Tier, proposals, shortage};

/// The number of events on which baseline code loses about the time that optimizing a Go program takes.
const BREAK_EVEN_EVENTS: u64 = 80_000;

/// A command in one or both tiers.
pub(super) struct Tiers {
    /// The code that was available first.
    first: Command,
    /// `None` if that code is optimized.
    upgrade: Option<Upgrade>,
}

struct Upgrade {
    cache: Cache,
    wasm: Vec<u8>,
    /// The events that have run so far.
    events: AtomicU64,
    /// Holds `None` if the compilation failed.
    optimized: OnceLock<Option<Command>>,
}

impl Tiers {
    pub fn load(cache: &Cache, wasm: &[u8]) -> Result<Tiers> {
        match wasm {
            [0, b'a', b's', b'm', 1, 0, 0, 0, ..] => {}
            [0, b'a', b's', b'm', _, _, 1, 0, ..] => bail!(
                "this is a WebAssembly component. If it is a plugin, pass it to --plugin; otherwise build it for WASI \
                 preview 1 (wasm32-wasip1)"
            ),
            _ => bail!("this is not a WebAssembly module"),
        }
        let rewrite::Prepared { wasm, has_threads } = rewrite::prepare(wasm).map_err(invalid)?;
        // Winch lacks some proposals, and the tests cover it only on x86-64.
        if cfg!(target_arch = "x86_64")
            && !cache.contains(sandbox(Tier::Optimized, has_threads)?.engine(), &wasm)
            && let Ok(first) = compile(cache, &wasm, Tier::Baseline, has_threads)
        {
            let (cache, wasm) = (cache.clone(), wasm.into_owned());
            let upgrade = Upgrade { cache, wasm, events: AtomicU64::new(0), optimized: OnceLock::new() };
            return Ok(Tiers { first, upgrade: Some(upgrade) });
        }
        Ok(Tiers { first: compile(cache, &wasm, Tier::Optimized, has_threads)?, upgrade: None })
    }

    /// The best code that is available now.
    pub fn current(&self) -> &Command {
        self.upgrade.as_ref().and_then(|upgrade| upgrade.optimized.get()?.as_ref()).unwrap_or(&self.first)
    }

    /// Records events that have run.
    pub fn count(&self, events: u64) {
        if let Some(upgrade) = &self.upgrade {
            upgrade.events.fetch_add(events, Relaxed);
        }
    }

    /// Optimizes the command now, if the events so far and those that are expected justify it.
    pub fn prepare_for(&self, expected_events: u64) {
        let Some(Upgrade { cache, wasm, events, optimized }) = &self.upgrade else { return };
        if events.load(Relaxed).saturating_add(expected_events) >= BREAK_EVEN_EVENTS {
            optimized.get_or_init(|| compile(cache, wasm, Tier::Optimized, self.first.has_threads()).ok());
        }
    }
}

fn compile(cache: &Cache, wasm: &[u8], tier: Tier, has_threads: bool) -> Result<Command> {
    let sandbox = sandbox(tier, has_threads)?;
    let explain = |error| {
        // A failure of the baseline tier is never shown.
        let features = (tier == Tier::Optimized).then(|| sandbox.engine().get_wasm_features());
        let unsupported = || Some(format!("this module {}", proposals::unsupported(wasm, features?)?));
        shortage::explain(&error).or_else(unsupported).map_or_else(|| invalid(&error), anyhow::Error::msg)
    };
    Command::link(sandbox, cache.module(sandbox.engine(), wasm).map_err(explain)?)
}

fn invalid(error: impl std::fmt::Display) -> anyhow::Error {
    anyhow!("this module is invalid: {error:#}")
}
