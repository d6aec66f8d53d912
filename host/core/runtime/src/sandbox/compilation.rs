//! Estimates what a compilation costs, and lets a front end show it while it lasts.

use std::sync::OnceLock;
use std::time::Duration;

use wasmparser::{Parser, Payload};

use super::Tier;
use super::reservation::has_room;

/// The CPU time for a byte of code, as measured on Go programs. Other languages use the same rates.
const BASELINE_NS_PER_BYTE: u64 = 300;
const OPTIMIZED_NS_PER_BYTE: u64 = 1_400;

/// The memory to leave for Cranelift, per byte of code. A Go server with bounds checks took 40 on two threads; the rest is a margin.
const MEMORY_PER_BYTE: usize = 150;

/// Shows an activity with its estimated CPU time, and calls the function that does the work once.
pub type CompilationDisplay = fn(&str, Duration, &mut dyn FnMut());

static DISPLAY: OnceLock<CompilationDisplay> = OnceLock::new();

/// Passes all later compilations of programs through `display`. Only the first call has an effect.
pub fn show_compilations(display: CompilationDisplay) {
    DISPLAY.get_or_init(|| display);
}

/// The compilation of a module or a component for one tier.
#[derive(Clone, Copy)]
pub struct Compilation {
    /// The size of its code sections.
    pub code_bytes: usize,
    /// The compiler.
    pub tier: Tier,
}

impl Compilation {
    /// Measures the code in `wasm`.
    pub fn of(wasm: &[u8], tier: Tier) -> Compilation {
        let sizes = Parser::new(0).parse_all(wasm).map_while(Result::ok).map(|payload| match payload {
            Payload::CodeSectionStart { range, .. } => range.len(),
            _ => 0,
        });
        Compilation { code_bytes: sizes.sum(), tier }
    }

    /// The estimated CPU time.
    pub fn cpu_time(self) -> Duration {
        let per_byte_ns =
            if self.tier == Tier::Baseline { BASELINE_NS_PER_BYTE } else { OPTIMIZED_NS_PER_BYTE };
        Duration::from_nanos(self.code_bytes as u64 * per_byte_ns)
    }

    /// Whether the limits of the process leave room for it. A failed allocation would abort the host.
    pub fn fits_memory(self) -> bool {
        let bytes = self.code_bytes.saturating_mul(MEMORY_PER_BYTE);
        has_room(bytes, bytes)
    }

    /// Calls `work`, which compiles or waits for the compiler.
    pub fn show<T>(self, mut work: impl FnMut() -> T) -> T {
        let Some(display) = DISPLAY.get() else { return work() };
        let verb = if self.tier == Tier::Baseline { "compiling" } else { "optimizing" };
        let activity = format!("{verb} {:.1} MB of WebAssembly", self.code_bytes as f64 / 1e6);
        let mut result = None;
        display(&activity, self.cpu_time(), &mut || result = Some(work()));
        result.expect("the display calls the work")
    }
}
