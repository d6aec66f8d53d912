//! Gives interpreters more stack than a thread may have. CPython needs about 2 KiB for each call that passes
//! through C, and allows a thousand of them.

use std::cell::Cell;

use corosensei::stack::DefaultStack;
use wasmtime::{Engine, Result};

/// The largest stack limit of an engine whose guests run on the caller's stack.
pub(super) const SHALLOW_BYTES: usize = 1 << 20;

/// How many times the usual stack an interpreter gets.
pub(super) const DEEP_FACTOR: usize = 8;

thread_local! {
    static STACK: Cell<Option<DefaultStack>> = const { Cell::new(None) };
}

pub(super) fn is_deep(engine: &Engine) -> bool {
    engine.get_max_wasm_stack() > SHALLOW_BYTES
}

/// Calls into a guest. A deep stack has room for the guest's imports too.
pub(super) fn call<R>(is_deep: bool, enter: impl FnOnce() -> Result<R>) -> Result<R> {
    if !is_deep {
        return enter();
    }
    let mut stack = STACK.take().map_or_else(|| DefaultStack::new((DEEP_FACTOR + 2) * SHALLOW_BYTES), Ok)?;
    let result = corosensei::on_stack(&mut stack, enter);
    STACK.set(Some(stack));
    result
}
