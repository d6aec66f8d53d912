//! Hot swap: replaces the guest of a running node, and recovers if the new version crashes. The node keeps
//! its name, requests, calls and timers. `host/docs/swapping.md` describes what a user sees, and
//! `host/docs/architecture.md` follows a swap and a rollback through this code.
//!
//! Only the saved state passes from one instance to the next, and every task of the old instance ends. The
//! guarantee is that **a swap never ends a protected job, or a handler that has not replied**. Any other task
//! ends where it sleeps, waits for work, polls, or waits for a peer that does not answer.
//!
//! [`Swap::next`] chooses a step, and `Node::settle` performs it. Nothing here sees the node or delivers an
//! event: a step puts what the guest must get on a queue, and returns a `Trap` if the node must end.
//!
//! # States
//!
//! A request and the running version's health are independent, because a new file can arrive at any time.
//!
//! ```text
//! request    none ──begin_request──► waiting ──block_request──► blocked
//!             ▲                       │   ▲                      │   │
//!             │                       │   └─────restart_wait─────┘   │
//!             └──────end_request──────┴──────────────────────────────┘
//!
//! health     stable ─────swap_in────► probation ──crash──► rolling back ──degrade──► degraded
//!             ▲  ▲                     │     ▲                  │                     │    │
//!             │  └────it has passed────┘     └──────────────────│───────swap_in───────┘    │
//!             └──────────────────roll_back──────────────────────┴──────────────────────────┘
//! ```
//!
//! `swap_in` and `roll_back` lead to a probation only if a fallback remains.
//!
//! # Terms
//!
//! - A **wait** lasts for as long as there is a request or an unresolved crash. Its **goal** is a swap, a
//!   rollback, or a **refresh**, in which a degraded node swaps its version for itself.
//! - An **attempt** tries to replace the guest. It succeeds, is refused, or meets an **obstacle**.
//! - At the **deadline**, an obstacle is reported or overruled. The attempts may continue after it.
//! - During a **hold**, new requests are queued, so that the guest's work can end.
//! - A **job** is work inside `uninterrupted`.
//! - A **copy** is a temporary instance without effects. Its **forecast** is what it sends, writes and changes
//!   when it runs ahead in virtual time.
//! - A **fallback** is an earlier version to which a node on probation can return.
//! - A **crashed task** waits in the rebuilt instance for the event on which it crashed, and never gets it.
//!
//! # Open calls
//!
//! Calls belong to the node, not to the guest. `drain` waits for their outcomes, unless they are polls or
//! **overdue**: unanswered for a second, or for two round trips (`calls/links`). An overdue call stays open
//! under its ID, and the new version gets its outcome, which an SDK ignores.
//!
//! # Code
//!
//! A module imports only from the rows below its own.
//!
//! | job | modules |
//! |---|---|
//! | attempt a goal; contain a crash | `request`, `recovery` |
//! | wait for the guest; rehearse; report; check the invariants | `drain`, `rehearsal`, `reports`, `invariants` |
//! | hold the states, and choose the next step | `state`, `next` |
//! | check a successor, and commit it | `handover` |
//! | examine instances | `disk`, `saving`, `crashed`, `polls`, `lost_work` |
//! | plain data | `refusal`, `obstacle`, `outcome`, `schedule`, `admission`, `diff` |

mod admission;
mod crashed;
mod diff;
pub(super) mod disk;
pub(super) mod drain;
pub(super) mod handover;
pub(super) mod invariants;
mod lost_work;
pub(super) mod next;
mod obstacle;
mod outcome;
pub(super) mod polls;
pub(super) mod recovery;
mod refusal;
pub(super) mod rehearsal;
pub(super) mod reports;
pub(super) mod request;
pub(super) mod saving;
mod schedule;
pub(super) mod state;

pub use self::diff::keeps_data;
pub use self::outcome::{Handover, Otherwise, SwapEvent, SwapOptions, Swapped};
pub use self::refusal::Hindrance;
pub(super) use self::state::Swap;
