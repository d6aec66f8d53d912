//! The checkers. A checker reads a history of client operations and decides whether the system met its guarantees. This
//! module does not depend on WebAssembly, networks or clocks, so it checks histories from other tools in the same way.
//!
//! Verdicts match those of the original checkers (Maelstrom, Jepsen, Knossos and Elle), as the cases in `tests/vectors`
//! verify. The main exception is a history that proves an anomaly, but for which the original checker's verdict is
//! unknown. This crate reports such a history as *invalid*, and also reports the part that it could not check:
//!
//! | Checker | What the history shows | Original | Here |
//! |---|---|---|---|
//! | unique-ids | a duplicate ID, among IDs that Clojure cannot compare | unknown | invalid |
//! | broadcast, g-set | a lost element, and a read that is not a list | unknown | invalid |
//! | g-counter, pn-counter | a final read that is not an integer, and a delta that is too large or not an integer | unknown | invalid |
//! | lin-kv | a key that is not linearizable, and another key whose search hit its limit | unknown if the limit is hit first | invalid |
//! | lin-kv | a read or compare-and-set that saw a value no client can have written, in a history with too many crashed operations for a full search | unknown | invalid |
//! | txn-list-append | an element that no client tried to append | unknown | invalid: `unwritten-read` |
//! | txn-list-append | an anomaly on one key, plus either a malformed operation or an element appended twice to another key | unknown | invalid |
//! | txn-rw-register | an anomaly on one key, plus either a malformed operation or a read of a value that was written twice to another key | unknown | invalid |
//! | kafka | a polled message that no client tried to send | unknown | invalid: `unwritten-read` |
//! | kafka | an anomaly, plus one of these: a polled key without messages, a negative offset, or a malformed operation | unknown | invalid |
//!
//! If a transaction reads `null` and then a value from the same key, this crate reports the anomaly `internal`. This
//! rule follows Elle 0.2.7, rather than the version of Elle that produced the test vectors' expected verdicts.
//!
//! If no later operation could have observed a missing value, `set` and `total-queue` return an unknown verdict. The
//! original checkers report a loss.
//!
//! Two more differences do not affect the verdict:
//!
//! | Checker | Difference |
//! |---|---|
//! | txn, kafka | A cycle may fit two anomaly classes if one of its edges has several dependency types. This crate reports the more severe class. Elle's search is incomplete, and may report only a weaker class, such as a `-realtime` variant, or only `X-cycle-exists`. |
//! | all | Warnings report problems that the original checkers accept. [`Checked::hold_strictly`] turns those about wrong results into violations. |
//!
//! The manual lists the main differences from the original checkers. These are the minor ones:
//!
//! - An edge with two dependency types is labelled with the type that gives the more severe anomaly.
//! - Only the first 1,000 cases of G1a and G1b are listed. The others are counted.
//! - `kafka` accepts any 64-bit offset. A negative one makes the verdict unknown.
//! - `bank` infers its accounts from the first correct read and the transfers.
//! - `set` and `bank` results have lists instead of strings, and `first` and `last` instead of `worst`,
//!   `lowest` and `highest`.
//! - After a crashed drain, `total-queue` still rejects a dequeued value that was never enqueued.

pub mod anomaly;
pub mod availability;
pub mod bank;
pub mod catalog;
mod checked;
pub mod comments;
pub mod counter;
pub mod counter_reads;
pub mod cycles;
pub mod echo;
pub mod independent;
pub mod kafka;
pub mod linear;
pub mod phantoms;
mod places;
pub mod quantiles;
pub mod queue;
pub mod sequential;
pub mod set;
pub mod set_full;
pub mod skipped;
pub mod stats;
#[cfg(test)]
mod twins;
pub mod txn;
pub mod unique_ids;
pub mod verdict;

pub use anomaly::Anomaly;
pub use checked::Checked;
pub use verdict::{Problem, Valid};
