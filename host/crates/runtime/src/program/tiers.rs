//! Chooses the compiler for a command or an interpreter. New code starts on the baseline tier, and has an [`Upgrade`] to the
//! optimized one. Drafts of plugins use the same [`Tiers`].

use std::sync::{Arc, OnceLock};

use anyhow::Result;

use super::compilation::Compilation;
use super::engines::sandbox;
use super::upgrade::Upgrade;
use crate::sandbox::cache::Counter;
use crate::sandbox::{Cache, Tier};

/// Compiles WebAssembly with the engine of a tier, or takes the result from the cache.
pub(super) type Compiler<Code> = fn(&Cache, &Source<'_>, Tier) -> Result<Code>;

/// The WebAssembly of a command or an interpreter.
pub(super) struct Source<'a> {
    pub wasm: &'a [u8],
    pub has_threads: bool,
    /// Whether it outlasts the user's edits, so that its runs in all host processes count towards its upgrade.
    pub is_permanent: bool,
}

/// Compiled code in one or both tiers.
pub(crate) struct Tiers<Code> {
    /// The code that was available first.
    first: Code,
    /// `None` if that code is never replaced.
    upgrade: Option<Upgrade>,
    /// The result of the upgrade. It stays empty if the compilation fails.
    optimized: Arc<OnceLock<Code>>,
}

impl<Code: Send + Sync + 'static> Tiers<Code> {
    /// Code that is never replaced.
    pub fn single(code: Code) -> Self {
        Tiers { first: code, upgrade: None, optimized: Arc::default() }
    }

    /// Baseline code, which its upgrade replaces with the result of `optimize`.
    pub fn upgradable(
        first: Code,
        optimization: Compilation,
        stored_ns: Option<Counter>,
        optimize: impl FnOnce() -> Option<Code> + Send + 'static,
    ) -> Self {
        let optimized = Arc::<OnceLock<Code>>::default();
        let result = optimized.clone();
        let job = move || {
            if let Some(code) = optimize() {
                result.get_or_init(|| code);
            }
        };
        Tiers { first, upgrade: Some(Upgrade::new(optimization, stored_ns, Box::new(job))), optimized }
    }

    pub(super) fn load(cache: &Cache, source: &Source<'_>, compile: Compiler<Code>) -> Result<Self> {
        let &Source { wasm, has_threads, is_permanent } = source;
        let optimizing = sandbox(Tier::Optimized, has_threads)?.engine();
        if cache.contains(optimizing, wasm) {
            return compile(cache, source, Tier::Optimized).map(Tiers::single);
        }
        let baseline = || {
            let load = || compile(cache, source, Tier::Baseline);
            let is_cached = cache.contains(sandbox(Tier::Baseline, has_threads)?.engine(), wasm);
            if is_cached { load() } else { Compilation::of(wasm, Tier::Baseline).show(load) }
        };
        let optimization = Compilation::of(wasm, Tier::Optimized);
        // Winch lacks some proposals, and the tests cover it only on x86-64.
        let Some(Ok(first)) = cfg!(target_arch = "x86_64").then(baseline) else {
            return optimization.show(|| compile(cache, source, Tier::Optimized)).map(Tiers::single);
        };
        let stored = is_permanent.then(|| Counter::of(cache, optimizing, wasm)).flatten();
        let (cache, wasm) = (cache.clone(), wasm.to_vec());
        let optimize =
            move || compile(&cache, &Source { wasm: &wasm, has_threads, is_permanent }, Tier::Optimized).ok();
        Ok(Tiers::upgradable(first, optimization, stored, optimize))
    }

    /// The best code that is available now.
    pub fn current(&self) -> &Code {
        self.optimized.get().unwrap_or(&self.first)
    }

    /// Notes that an instance has reached a limit that depends on the tier. Another thread may have finished the upgrade since
    /// that instance started, so this applies to a finished one too.
    pub fn require_optimized(&self) {
        self.upgrade.iter().for_each(Upgrade::require);
    }

    pub fn pending_upgrade(&self) -> Option<&Upgrade> {
        self.upgrade.as_ref().filter(|upgrade| !upgrade.is_done())
    }
}
