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
//! Waiting:
//!
//! - A **wait** lasts for as long as there is a request or an unresolved crash. Its **goal** is a swap, a
//!   rollback, or a **reload**, in which a degraded node swaps its version for itself.
//! - An **attempt** tries to reach the goal. It succeeds, fails for good, or meets an **obstacle**.
//! - At the **deadline**, an obstacle is reported or overruled. The attempts may continue after it.
//! - During a **hold**, new requests are queued, so that the guest's work can end. During the **pause**
//!   between two holds, the node serves as usual. The **drain** is the schedule of both.
//! - A **window** is a part of a hold. At its end, the queued requests of peers are delivered.
//! - A **turn** is a hold of one window, timed so that neighbours do not hold together.
//! - To **withhold** a poll is to keep its call in the node, so that a swap can drop it unsent. Timers are
//!   deferred meanwhile. This stops loops that would otherwise have a call open at all times.
//! - A **job** is work inside `uninterrupted`. The **barrier** makes new jobs wait until they are
//!   **admitted**.
//!
//! Finding lost work:
//!
//! - A **copy** is a temporary instance without effects. The **running copy** has the guest's memory. A
//!   **reloaded copy** has only loaded the saved state, as a successor would.
//! - A **forecast** is what a copy sends, writes and changes when it runs ahead in virtual time.
//! - A **comparison** of the two forecasts may yield a **finding**: work that only the running copy does.
//! - A **suspect** is a task that may hold that work, because the reloaded copy has fewer tasks of its name.
//! - A **control** is a further copy that shows which differences arise anyway. In a comparison, it has other
//!   clocks and random numbers. In the verification of a state, it is the old version loading its own state.
//!
//! Recovering:
//!
//! - A **fallback** is an earlier version to which a node on probation can return.
//! - The **recording** has the guest's events, and the **tape** has the results of its imports. A **replica**
//!   is an instance that has replayed them. The **standby** is a replica that is kept nearly up to date.
//! - A **crashed task** waits in the rebuilt instance for the event on which it crashed, and never gets it.
//! - A **cure** is a swap of a degraded node to another file. It may abandon some work, but no healthy job.
//!
//! # Code
//!
//! There are three parts. The [`Swapper`] holds the states, and never calls a guest. The [`Runner`] holds the
//! instances, and never sees the states. The steps are functions on the node that connect the two: they
//! collect facts, leave the choice to a pure function, and apply its result. Read `state` and `attempt`
//! first.
//!
//! | job | modules |
//! |---|---|
//! | the entry for a driver; for the rest of the node | `api`, `outcome`, `reports`; `dispatch` |
//! | states and transitions; the rules of each model | `state`, `invariants`; `model`, `compat` |
//! | wait for the guest | `attempt`, `wait` |
//! | find work that the state lacks | `lost_work` |
//! | swap or refuse | `request` |
//! | start and verify a successor | `handover` |
//! | handle a crash | `recovery` |
//! | read, copy and rebuild an instance | `runner`, `instances` |
//!
//! A step that returns a `Trap` has ended the node. Steps are re-entrant: an event that one of them delivers
//! can crash, and a whole rollback can run before the delivery returns. Read the states again after it.

mod api;
mod attempt;
mod compat;
mod dispatch;
mod handover;
mod history;
pub(super) mod hooks;
mod invariants;
mod lost_work;
mod model;
mod outcome;
mod recovery;
mod reports;
mod request;
mod saving;
mod state;
mod wait;

pub use self::api::{has_pending_upgrade, withdraw_upgrade};
pub use self::handover::restart::{require_restartable, try_restart};
pub use self::handover::state_warnings::final_state_warnings;
pub(super) use self::history::History;
pub use self::invariants::check_swap_invariants;
pub use self::model::SwapModel;
pub use self::outcome::{Handover, Otherwise, SwapEvent, SwapOptions, Swapped};
pub(super) use self::state::Swapper;
