//! Assertions about an algorithm: invariants that must always hold, and situations that the tests must cover.
//!
//! ```
//! use guest_sdk::assert;
//!
//! # let (committed, last_index, votes, majority) = (3, 7, 2, 2);
//! assert::always!(committed <= last_index, "only what is in the log is committed", {
//!     "committed": committed,
//!     "last_index": last_index,
//! });
//! assert::sometimes!(votes > majority, "an election is won with votes to spare");
//! if votes >= majority {
//!     assert::reachable!("an election is won", {"votes": votes});
//! } else if votes > 9 {
//!     assert::unreachable!("nine nodes have more than nine votes");
//! }
//! ```
//!
//! A failed assertion does not stop the node. `host test` reports it as an anomaly, with the time and the
//! node's state. At the end of a sweep, it also lists each [`sometimes!`] and [`reachable!`] that was never
//! satisfied. Outside `host test`, a failed assertion is an error in the node's log. In a unit test it
//! panics, and [`Cluster::has_seen`](crate::testing::Cluster::has_seen) reports whether a `sometimes!` or
//! `reachable!` was satisfied.
//!
//! The name identifies an assertion. Write it as a sentence that is true when the algorithm works. The
//! details, in braces, help with debugging. They can be any serializable values, and are evaluated only when
//! they are reported. An assertion with nothing new to report makes no host call, so assertions are cheap
//! enough for hot paths.
//!
//! An assertion in a library is declared by every plugin that links the library, even if it never calls that
//! function. So a library should use `sometimes!` and `reachable!` only for situations that all its users
//! encounter.
//!
//! Call the macros through this module, because its [`unreachable!`] differs from the standard library's,
//! which stops the node.

use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;

#[doc(inline)]
pub use crate::{
    __always as always, __reachable as reachable, __sometimes as sometimes, __unreachable as unreachable,
};

/// The kind of an assertion.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    Always,
    Sometimes,
    Reachable,
    Unreachable,
}

/// The static state of one assertion's call site.
#[doc(hidden)]
pub struct Assertion {
    claim: Claim,
    name: &'static str,
    is_reported: AtomicBool,
}

impl Assertion {
    pub const fn new(claim: Claim, name: &'static str) -> Self {
        Assertion { claim, name, is_reported: AtomicBool::new(false) }
    }

    /// Whether a success still needs to be reported. In unit tests it always does, because many nodes share
    /// one process.
    #[inline]
    pub fn is_news(&self) -> bool {
        cfg!(not(target_arch = "wasm32")) || !self.is_reported.load(Ordering::Relaxed)
    }

    /// Reports that the assertion holds.
    #[cold]
    pub fn hold(&self, details: impl FnOnce(&mut Details)) {
        self.is_reported.store(true, Ordering::Relaxed);
        backend::hold(self, details);
    }

    /// Reports that the assertion failed.
    #[cold]
    #[track_caller]
    pub fn fail(&self, details: impl FnOnce(&mut Details)) {
        backend::fail(self, Details::of(details));
    }
}

/// The details of an assertion as a JSON object, or an empty string if it has none.
#[doc(hidden)]
#[derive(Default)]
pub struct Details(String);

impl Details {
    fn of(write: impl FnOnce(&mut Details)) -> String {
        let mut details = Details::default();
        write(&mut details);
        if !details.0.is_empty() {
            details.0.push('}');
        }
        details.0
    }

    pub fn add(&mut self, key: &str, value: &(impl Serialize + ?Sized)) {
        self.0.push(if self.0.is_empty() { '{' } else { ',' });
        self.push(key);
        self.0.push(':');
        self.push(value);
    }

    fn push(&mut self, value: &(impl Serialize + ?Sized)) {
        match serde_json::to_string(value) {
            Ok(text) => self.0.push_str(&text),
            Err(error) => self.push(&format!("cannot be shown: {error}")),
        }
    }
}

#[cfg(target_arch = "wasm32")]
pub(crate) use backend::declare_all;

/// In a component, assertions are reported to the host.
#[cfg(target_arch = "wasm32")]
mod backend {
    use std::sync::Mutex;

    use super::{Assertion, Claim, Details};
    use crate::bindings::plugin::glomers::node::assert::{self, Kind};
    use crate::executor::lock;

    /// Every assertion in the component. Static constructors register them before the first event.
    static ALL: Mutex<Vec<&Assertion>> = Mutex::new(Vec::new());

    impl Assertion {
        pub fn register(&'static self) {
            lock(&ALL).push(self);
        }

        fn kind(&self) -> Kind {
            match self.claim {
                Claim::Always => Kind::Always,
                Claim::Sometimes => Kind::Sometimes,
                Claim::Reachable => Kind::Reachable,
                Claim::Unreachable => Kind::Unreachable,
            }
        }

        fn check(&self, holds: bool, details: &str) {
            let details = if details.is_empty() { "null" } else { details };
            assert::check(self.kind(), self.name, holds, details);
        }
    }

    /// Declares all assertions to the host, so that it can report those that are never reached.
    pub(crate) fn declare_all() {
        for assertion in std::mem::take(&mut *lock(&ALL)) {
            assert::declare(assertion.kind(), assertion.name);
        }
    }

    pub(super) fn hold(assertion: &Assertion, details: impl FnOnce(&mut Details)) {
        assertion.check(true, &Details::of(details));
    }

    pub(super) fn fail(assertion: &Assertion, details: String) {
        assertion.check(false, &details);
    }
}

#[cfg(not(target_arch = "wasm32"))]
pub(crate) use backend::take_seen;

/// Unit tests have no host. A failure panics, and the test cluster collects the successes.
#[cfg(not(target_arch = "wasm32"))]
mod backend {
    use std::cell::RefCell;
    use std::collections::BTreeSet;

    use super::{Assertion, Claim, Details};

    thread_local! {
        static SEEN: RefCell<BTreeSet<&'static str>> = const { RefCell::new(BTreeSet::new()) };
    }

    /// Takes the names of the `sometimes!` and `reachable!` assertions that this thread has satisfied since
    /// the last call.
    pub(crate) fn take_seen() -> BTreeSet<&'static str> {
        SEEN.take()
    }

    pub(super) fn hold(assertion: &Assertion, _: impl FnOnce(&mut Details)) {
        if assertion.claim != Claim::Always {
            SEEN.with_borrow_mut(|seen| seen.insert(assertion.name));
        }
    }

    #[track_caller]
    pub(super) fn fail(assertion: &Assertion, details: String) {
        let claim = if assertion.claim == Claim::Always { "always" } else { "unreachable" };
        let details = if details.is_empty() { details } else { format!(" ({details})") };
        let text = format!("broken assertion, {claim}: {}{details}", assertion.name);
        crate::testing::panics::record(text.clone());
        panic!("{text}");
    }
}

/// The static [`Assertion`] of a call site. The component's constructors register each one, even in libraries
/// and in functions that are never called.
#[doc(hidden)]
#[macro_export]
macro_rules! __assertion {
    ($claim:ident, $name:literal) => {{
        static ASSERTION: $crate::assert::Assertion =
            $crate::assert::Assertion::new($crate::assert::Claim::$claim, $name);
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            extern "C" fn register() {
                ASSERTION.register();
            }
            #[used]
            #[unsafe(link_section = ".init_array")]
            static REGISTER: extern "C" fn() = register;
        };
        &ASSERTION
    }};
}

/// A closure that writes the details.
#[doc(hidden)]
#[macro_export]
macro_rules! __details {
    () => { |_| {} };
    ({$($key:literal: $value:expr),* $(,)?}) => {
        |details: &mut $crate::assert::Details| { $(details.add($key, &$value);)* }
    };
}

/// Asserts that a condition holds every time: `always!(condition, "name", {"detail": value})`. The details
/// are optional.
#[doc(hidden)]
#[macro_export]
macro_rules! __always {
    ($condition:expr, $name:literal $(, $details:tt)? $(,)?) => {{
        let assertion = $crate::__assertion!(Always, $name);
        if !$condition {
            assertion.fail($crate::__details!($($details)?));
        } else if assertion.is_news() {
            assertion.hold($crate::__details!());
        }
    }};
}

/// Asserts that a condition holds at least once in a set of runs:
/// `sometimes!(condition, "name", {"detail": value})`. The details are optional.
#[doc(hidden)]
#[macro_export]
macro_rules! __sometimes {
    ($condition:expr, $name:literal $(, $details:tt)? $(,)?) => {{
        let assertion = $crate::__assertion!(Sometimes, $name);
        if $condition && assertion.is_news() {
            assertion.hold($crate::__details!($($details)?));
        }
    }};
}

/// Asserts that this is reached at least once in a set of runs: `reachable!("name", {"detail": value})`. The
/// details are optional.
#[doc(hidden)]
#[macro_export]
macro_rules! __reachable {
    ($name:literal $(, $details:tt)? $(,)?) => {{
        let assertion = $crate::__assertion!(Reachable, $name);
        if assertion.is_news() {
            assertion.hold($crate::__details!($($details)?));
        }
    }};
}

/// Asserts that this is never reached: `unreachable!("name", {"detail": value})`. The details are optional.
/// The node keeps running.
#[doc(hidden)]
#[macro_export]
macro_rules! __unreachable {
    ($name:literal $(, $details:tt)? $(,)?) => {
        $crate::__assertion!(Unreachable, $name).fail($crate::__details!($($details)?))
    };
}
