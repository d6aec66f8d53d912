//! Notices a guest without an SDK that sets its timers again in `load`, and also renews those of its
//! predecessor. Each swap then adds a loop. The host cannot drop the old timers, because a guest may have
//! saved their IDs.

pub const WARNING: &str = "the plugin set a timer in `load`, and another when a timer of its predecessor fired, \
    so each swap may add a loop; ignore any timer whose ID this instance did not get from `set-timer`";

/// What a node knows about the timers that its guest has inherited.
#[derive(Default)]
pub struct OldTimers {
    /// The ID of the newest one, if `load` has set timers too. Otherwise 0, which no timer has.
    pub newest: u64,
    /// Whether any version has set a timer while it handled one of them.
    pub were_renewed: bool,
}
