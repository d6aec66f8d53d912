//! Recognizes failures that come from a Go package's own stubs. Some packages compile for WASI by returning `ENOSYS` or `ENOTSUP`
//! where Linux would work, as Badger's `mmap` does. The simulator sees no call, so the patched library reports when it turns such
//! an error into text.
//!
//! Many programs log such an error and work regardless, so it counts as a limitation only if it concerns a mapping, or if the
//! program then fails to start.

use wasmtime::{Caller, Linker, Result};

use crate::memory::Guest;
use crate::threads::MODULE;

/// A program that fails this soon after the error may have failed because of it.
const GRACE_NS: u64 = 1_000_000_000;

/// When a process last described the error of a stub.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StubErrors {
    last_ns: Option<u64>,
}

impl StubErrors {
    /// The limitation that this output shows, as a clause after "it".
    pub fn explain_output(self, now_ns: u64, bytes: &[u8]) -> Option<&'static str> {
        let names_mapping = || bytes.windows(4).any(|word| word.eq_ignore_ascii_case(b"mmap"));
        (self.last_ns == Some(now_ns) && names_mapping()).then_some(
            "used a memory mapping (mmap), which one of its packages does not provide on WebAssembly",
        )
    }

    /// The limitation that may explain a failure at this time, as a clause after "it".
    pub fn explain_failure(self, now_ns: u64) -> Option<&'static str> {
        (now_ns - self.last_ns? <= GRACE_NS).then_some(
            "called a function, such as mmap, that one of its packages does not provide on WebAssembly",
        )
    }
}

pub(super) fn link(linker: &mut Linker<Guest>) -> Result<()> {
    linker.func_wrap(MODULE, "stub_error", |caller: Caller<'_, Guest>| {
        let mut kernel = caller.data().thread().kernel();
        kernel.stub_errors.last_ns = Some(kernel.run_ns());
    })?;
    Ok(())
}
