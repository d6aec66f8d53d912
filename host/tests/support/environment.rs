//! Prepares a test process before its first test starts. Every test target that starts programs includes this file and `tools.rs`.

pub mod once;
mod plugin_profile;

#[cfg(unix)]
ctor::declarative::ctor! {
    #[ctor(unsafe)]
    fn prepare() {
        super::tools::hide_all();
        // A shell starts a background job with SIGINT ignored. The hosts that tests interrupt would inherit that.
        // SAFETY: the default action needs no handler, and no other thread exists before `main`.
        unsafe { libc::signal(libc::SIGINT, libc::SIG_DFL) };
    }
}
