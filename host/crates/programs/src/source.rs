//! Chooses the compiler tier on which a command or an interpreter starts.

use anyhow::Result;
use glomers_runtime::sandbox::for_tools::{Compilation, Counter, Tier, Tiers};
use glomers_runtime::sandbox::{Cache, shared_engines};

/// Compiles WebAssembly with the engine of a tier, or takes the result from the cache.
pub(super) type Compiler<Code> = fn(&Cache, &Source<'_>, Tier) -> Result<Code>;

/// The WebAssembly of a command or an interpreter.
pub(super) struct Source<'a> {
    pub wasm: &'a [u8],
    pub has_threads: bool,
}

impl Source<'_> {
    /// Returns optimized code if the cache has it or the baseline compiler fails, and otherwise baseline
    /// code.
    pub fn load<Code: Send + Sync + 'static>(
        &self,
        cache: &Cache,
        compile: Compiler<Code>,
    ) -> Result<Tiers<Code>> {
        let &Source { wasm, has_threads } = self;
        let optimizing = shared_engines::for_programs(Tier::Optimized, has_threads)?.engine();
        if cache.contains(optimizing, wasm) {
            return compile(cache, self, Tier::Optimized).map(Tiers::single);
        }
        let baseline = || {
            let load = || compile(cache, self, Tier::Baseline);
            let is_cached =
                cache.contains(shared_engines::for_programs(Tier::Baseline, has_threads)?.engine(), wasm);
            if is_cached { load() } else { Compilation::of(wasm, Tier::Baseline).show(load) }
        };
        let optimization = Compilation::of(wasm, Tier::Optimized);
        // Winch lacks some proposals, and the tests cover it only on x86-64.
        let Some(Ok(first)) = cfg!(target_arch = "x86_64").then(baseline) else {
            return optimization.show(|| compile(cache, self, Tier::Optimized)).map(Tiers::single);
        };
        let stored = Counter::of(cache, optimizing, wasm);
        let (cache, wasm) = (cache.clone(), wasm.to_vec());
        let optimize = move || compile(&cache, &Source { wasm: &wasm, has_threads }, Tier::Optimized).ok();
        Ok(Tiers::upgradable(first, optimization, stored, optimize))
    }
}
