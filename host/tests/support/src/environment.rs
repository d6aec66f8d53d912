//! Prepares a test process before its first test starts. Benchmarks keep the machine's environment.

use std::env;

#[doc(hidden)]
pub use ctor;

/// Calls [`prepare`] before `main`. Every test target that starts programs uses this macro once.
#[macro_export]
macro_rules! prepare_process {
    () => {
        $crate::environment::ctor::declarative::ctor! {
            #[ctor(unsafe)]
            fn prepare_process() {
                // SAFETY: a constructor runs before `main`.
                unsafe { $crate::environment::prepare() }
            }
        }
    };
}

/// Hides the tools that need a declaration, and makes `host build` compile Rust plugins in half the time.
///
/// # Safety
/// The process must have only one thread, because this changes its environment.
pub unsafe fn prepare() {
    for (key, value) in [("LTO", "off"), ("CODEGEN_UNITS", "16"), ("OPT_LEVEL", "1")] {
        let name = format!("CARGO_PROFILE_PLUGIN_{key}");
        if env::var_os(&name).is_none() {
            // SAFETY: no other thread reads the environment.
            unsafe { env::set_var(name, value) };
        }
    }
    #[cfg(target_os = "macos")]
    {
        use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
        // The default temporary directory is behind a symbolic link, but the host prints resolved paths.
        // SAFETY: no other thread reads the environment.
        unsafe { env::set_var("TMPDIR", "/private/tmp") };
        // Concurrent tests share the limit on open files. It defaults to 256, and to 1024 on Linux.
        let limit = getrlimit(Resource::Nofile);
        let _ = setrlimit(
            Resource::Nofile,
            Rlimit { current: limit.current.map(|files| files.max(1024)), ..limit },
        );
    }
    #[cfg(unix)]
    {
        crate::tools::hide_all();
        // A shell starts a background job with SIGINT ignored. The hosts that tests interrupt would inherit that.
        // SAFETY: the default action needs no handler.
        unsafe { libc::signal(libc::SIGINT, libc::SIG_DFL) };
    }
}
