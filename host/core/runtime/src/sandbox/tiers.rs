//! Holds the compiled code of a program or a plugin. Code that starts on the baseline tier has an
//! [`Upgrade`], which replaces it with optimized code.

use std::sync::{Arc, OnceLock};

use wasmtime::Trap;

use super::cache::Counter;
use super::compilation::Compilation;
use super::upgrade::Upgrade;

/// Whether a call ran out of stack or CPU time. The same call might succeed on optimized code.
pub fn depends_on_tier(error: &wasmtime::Error) -> bool {
    matches!(error.downcast_ref(), Some(Trap::StackOverflow | Trap::Interrupt))
}

/// Compiled code in one or both tiers.
pub struct Tiers<Code> {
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

    /// The best code that is available now.
    pub fn current(&self) -> &Code {
        self.optimized.get().unwrap_or(&self.first)
    }

    /// Notes that an instance has reached a limit that depends on the tier. Another thread may have finished
    /// the upgrade since that instance started, so this applies to a finished one too.
    pub fn require_optimized(&self) {
        self.upgrade.iter().for_each(Upgrade::require);
    }

    /// The upgrade, unless there is none or it has finished.
    pub fn pending_upgrade(&self) -> Option<&Upgrade> {
        self.upgrade.as_ref().filter(|upgrade| !upgrade.is_done())
    }
}
