//! History → verdict. A checker reads the history of what clients saw and says whether the system kept its
//! promise. Nothing here knows wasm, networks or clocks: a history made elsewhere is judged in the same way.
//!
//! Verdicts are those of the original checkers (Maelstrom's, Jepsen's, Knossos and Elle); `tests/vectors` proves it. The
//! exceptions are histories that prove an anomaly and contain something else on which the original fails, so that it
//! gives no verdict. Here they are *invalid*, and what could not be judged is reported as well:
//!
//! | Checker | What the history shows | Original | Here |
//! |---|---|---|---|
//! | unique-ids | an id handed out twice, among ids that Clojure cannot compare | unknown | invalid |
//! | broadcast, g-set | a lost element, and a read that is not a list | unknown | invalid |
//! | g-counter, pn-counter | a final read that is not an integer, and a delta that is not one or is too large | unknown | invalid |
//! | lin-kv | a key that is not linearizable, and one whose search was given up | unknown where the search came first | invalid |
//! | lin-kv | a read or compare-and-set of what nobody can have written, among too many crashed operations to search | unknown | invalid |
//! | txn-list-append | an element that nobody tried to append | unknown | invalid: `unwritten-read` |
//! | txn-list-append | an anomaly on one key, an element appended twice on another, or a malformed operation | unknown | invalid |
//! | txn-rw-register | an anomaly on one key, a value that was written twice and read on another, or a malformed operation | unknown | invalid |
//! | kafka | a polled message that nobody tried to send | unknown | invalid: `unwritten-read` |
//! | kafka | errors, and polls that list a key without messages, a negative offset, or a malformed operation | unknown | invalid |
//!
//! One correction follows Elle 0.2.7 rather than the version that labelled the vectors: a transaction that reads `null`
//! and then a value from one key has the anomaly `internal`.
//!
//! `set` and `total-queue` give no verdict, where the originals report a loss, if nothing looked for the value afterwards.
//!
//! Two more differences do not affect the verdict:
//!
//! | Checker | Difference |
//! |---|---|
//! | txn, kafka | A cycle may have two names, because an edge has several reasons. It has the stronger name here; Elle's search is incomplete and may find only a weaker one, such as a `-realtime` variant, or only as `X-cycle-exists`. |
//! | all | Warnings report what the originals let pass. `--strict` treats some of them as violations: see [`Finding::is_strict`](verdict::Finding::is_strict). |
//!
//! The manual lists the main differences from the original checkers. These are the minor ones:
//!
//! - An edge with two dependency types gets the stronger name.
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
