//! Hot swap: replaces the guest of a running node, and recovers if the new version crashes. The node keeps
//! its name, requests, calls and timers. `host/docs/swapping.md` describes what a user sees.
//!
//! Only the saved state passes from one instance to the next, and every task of the old instance ends. The
//! guarantee is that **a swap never ends a protected job, or a handler within 5 s of its request**. Any other
//! task ends where it sleeps, waits for work, polls, or waits for a peer that does not answer. The node
//! therefore waits until no handler, job or call is open, except for polls and overdue calls. As a safety
//! net, it then looks for work that the state lacks, and verifies that the new instance has kept the state.
//!
//! A rollback is the same operation towards the previous version. Before it, the node rebuilds the instance
//! that crashed by replaying its events, so that the state is current.
//!
//! # States
//!
//! A [`Swapper`] has two states, because a new file can arrive in any health. Each arrow is one of its
//! methods. The manual's "serving" is `Stable` without a request.
//!
//! ```text
//! request    None ──set_request──► Waiting ──block_request──► Blocked
//!             ▲                     │   ▲                      │   │
//!             │                     │   └─────restart_wait─────┘   │
//!             └─────end_request─────┴──────────────────────────────┘
//!
//! health     Stable ─────swap_in────► Probation ──crash──► RollingBack ──degrade──► Degraded
//!             ▲  ▲                     │     ▲                  │                    │    │
//!             │  └────end_probation────┘     └──────────────────│──────swap_in───────┘    │
//!             └──────────────────roll_back──────────────────────┴─────────────────────────┘
//! ```
//!
//! `swap_in` and `roll_back` lead to `Probation` if a fallback remains, and to `Stable` if none does.
//!
//! # Terms
//!
//! - A **wait** lasts for as long as there is a request or an unresolved crash.
//! - An **attempt** tries to replace the guest. It succeeds, fails for good, or meets an **obstacle**.
//! - At the **deadline**, an obstacle is reported or overruled. The attempts may continue after it.
//! - During a **hold**, new requests are queued, so that the guest's work can end.
//! - To **withhold** a poll is to keep its call in the node, so that a swap can drop it unsent. Timers are
//!   deferred meanwhile. This stops loops that would otherwise have a call open at all times.
//! - A **job** is work inside `uninterrupted`.
//! - A **copy** is a temporary instance without effects. Its **forecast** is what it sends, writes and changes
//!   when it runs ahead in virtual time.
//! - A **fallback** is an earlier version to which a node on probation can return.
//! - A **crashed task** waits in the rebuilt instance for the event on which it crashed, and never gets it.
//!
//! # Open calls
//!
//! Calls belong to the node, not to the guest. `wait/readiness` waits for their outcomes, unless they are
//! polls or **overdue**: unanswered for a second, or for two round trips (`calls/links`). An overdue call
//! stays open under its ID, and the new version gets its outcome, which an SDK ignores. A withheld poll is
//! dropped unsent. A refusal leaves every call with the old version, and a swap without the state closes them
//! all (`handover::begin_instance`).
//!
//! # Code
//!
//! The [`Swapper`] holds the states, and never calls a guest. The node's [`Runner`](super::Runner) holds the
//! instances, and knows nothing of this module. The steps are functions that connect the two: they collect
//! facts, leave the choice to a pure function, and apply its result. Read `state` and `attempt` first.
//!
//! | job | modules |
//! |---|---|
//! | the entry for the rest of the node; for a driver | `hooks`; `api`, `outcome`, `reports`, `shell` |
//! | states and transitions | `state`, `history`, `invariants` |
//! | wait for the guest, and save its state | `attempt`, `wait`, `saving` |
//! | find work that the state lacks | `lost_work` |
//! | swap or refuse; on a real node, rehearse and audit | `request`, `background` |
//! | start and verify a successor | `handover` |
//! | handle a crash | `recovery` |
//!
//! A step that returns a `Trap` has ended the node. Steps are re-entrant: an event that one of them delivers
//! can crash, and a whole rollback can run before the delivery returns. Read the states again after it.

mod api;
mod attempt;
mod background;
mod handover;
mod history;
pub(super) mod hooks;
mod invariants;
mod lost_work;
mod outcome;
mod recovery;
mod reports;
mod request;
mod saving;
pub mod shell;
mod state;
mod wait;

pub use self::api::{has_pending_upgrade, replace_request, withdraw_rehearsal, withdraw_upgrade};
pub use self::handover::restart::require_restartable;
pub use self::handover::state_warnings::final_state_warnings;
pub use self::handover::watched::{FailedRestart, try_restart};
pub(super) use self::history::History;
pub use self::invariants::check_swap_invariants;
pub use self::outcome::{Handover, Otherwise, SwapEvent, SwapOptions, Swapped};
pub use self::request::audit::{FailedAudit, poll_audit};
pub(super) use self::state::Swapper;
