//! Names the WebAssembly proposals that a refused file uses and the host does not support.

use wasmparser::{Validator, WasmFeatures};

/// Each proposal with its name and the way to avoid it.
const PROPOSALS: [(WasmFeatures, &str, &str); 14] = [
    (
        WasmFeatures::LEGACY_EXCEPTIONS,
        "legacy exception handling",
        "emit the standard `try_table` instructions (Kotlin: -Xwasm-use-new-exception-proposal; Clang: -mllvm \
         -wasm-use-legacy-eh=false), or convert it with `wasm-opt --translate-to-exnref`",
    ),
    (WasmFeatures::THREADS, "threads", "build it without shared memory and atomics"),
    (WasmFeatures::SHARED_EVERYTHING_THREADS, "shared-everything threads", "build it without threads"),
    (
        WasmFeatures::STACK_SWITCHING,
        "stack switching",
        "have the compiler turn coroutines into state machines",
    ),
    (WasmFeatures::MEMORY64, "memory64", "build it for wasm32"),
    (WasmFeatures::CUSTOM_PAGE_SIZES, "custom page sizes", "build it with pages of 64 KiB"),
    (WasmFeatures::WIDE_ARITHMETIC, "wide arithmetic", DISABLE),
    (WasmFeatures::MEMORY_CONTROL, "memory control", DISABLE),
    (WasmFeatures::CUSTOM_DESCRIPTORS, "custom descriptors", DISABLE),
    (WasmFeatures::COMPACT_IMPORTS, "compact imports", DISABLE),
    (
        WasmFeatures::CM_ASYNC,
        "component model async",
        "generate synchronous bindings for every export, or build it for wasm32-wasip2",
    ),
    (WasmFeatures::CM_THREADING, "component model threading", "build it for wasm32-wasip2"),
    (WasmFeatures::CM_ERROR_CONTEXT, "component model error context", "build it for wasm32-wasip2"),
    (WasmFeatures::CM_GC, "component model GC", "pass values through linear memory"),
];

const DISABLE: &str = "disable that feature in the compiler";

/// The proposals outside `supported` that a valid module or component needs, as a phrase that starts with
/// "uses". It validates the file many times, so call it only after a failure.
pub fn unsupported(wasm: &[u8], supported: WasmFeatures) -> Option<String> {
    let is_valid = |features| Validator::new_with_features(features).validate_all(wasm).is_ok();
    if is_valid(supported) || !is_valid(WasmFeatures::all()) {
        return None;
    }
    let used = PROPOSALS.iter().filter(|(proposal, ..)| {
        !supported.contains(*proposal) && !is_valid(WasmFeatures::all().difference(*proposal))
    });
    let phrases: Vec<_> = used
        .map(|(_, name, advice)| {
            format!("uses the {name} proposal, which the host does not support; {advice}")
        })
        .collect();
    (!phrases.is_empty()).then(|| phrases.join(". It also "))
}
