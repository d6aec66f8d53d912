//! Write a workload: the operations that clients send to the nodes under test, and the checks on their
//! results. `host test -w lock --plugin …` runs it.
//!
//! The workload below is a lock with a *sequential model*, which specifies how the lock behaves when only one
//! client uses it at a time. Clients run concurrently and under faults, and the checker searches for an order
//! of their operations that the model allows.
//!
//! ```
//! use std::time::Duration;
//!
//! use guest_sdk::workload::{Check, Context, Description, Draws, Model, Reply, Step, Workload};
//! use serde::{Deserialize, Serialize};
//! use serde_json::{Value, json};
//!
//! struct Lock {
//!     has_lock: Vec<bool>,
//! }
//!
//! // The history records a variant's name as `f`, and its content as the value.
//! #[derive(Serialize, Deserialize)]
//! #[serde(rename_all = "snake_case")]
//! enum Operation {
//!     Acquire(usize),
//!     Release(usize),
//! }
//!
//! impl Workload for Lock {
//!     type Operation = Operation;
//!
//!     fn describe() -> Description {
//!         Description::new().write("acquire").write("release").check("mutex", Check::Linearizable)
//!     }
//!
//!     fn start(context: &Context) -> Result<Lock, String> {
//!         Ok(Lock { has_lock: vec![false; context.workers] })
//!     }
//!
//!     fn next(&mut self, worker: usize, _: Duration, _: &mut Draws) -> Option<Operation> {
//!         Some(if self.has_lock[worker] { Operation::Release(worker) } else { Operation::Acquire(worker) })
//!     }
//!
//!     fn begin(&mut self, _: usize, operation: &Operation) -> Step {
//!         Step::request(&match operation {
//!             Operation::Acquire(owner) => json!({"type": "acquire", "owner": owner}),
//!             Operation::Release(owner) => json!({"type": "release", "owner": owner}),
//!         })
//!     }
//!
//!     fn reply(&mut self, worker: usize, operation: &Operation, reply: &Reply) -> Result<Step, String> {
//!         let is_acquire = matches!(operation, Operation::Acquire(_));
//!         reply.acknowledges(if is_acquire { "acquire_ok" } else { "release_ok" })?;
//!         self.has_lock[worker] = is_acquire;
//!         Ok(Step::ok(&()))
//!     }
//! }
//!
//! impl Model for Lock {
//!     /// The worker that holds the lock, if any.
//!     type State = Option<usize>;
//!
//!     fn initial(&self, _: &Value) -> Option<usize> {
//!         None
//!     }
//!
//!     fn step(
//!         &self,
//!         owner: Self::State,
//!         operation: &Operation,
//!         _: Option<&Value>,
//!     ) -> Vec<(Self::State, Value)> {
//!         match *operation {
//!             Operation::Acquire(who) if owner.is_none() => vec![(Some(who), Value::Null)],
//!             Operation::Release(who) if owner == Some(who) => vec![(None, Value::Null)],
//!             _ => vec![],
//!         }
//!     }
//! }
//!
//! guest_sdk::export_workload!(Lock, model);
//! ```
//!
//! This module needs the crate's `workload` feature. A workload keeps its state only in memory and takes all
//! randomness from [`Draws`], so that the simulator can replay, shrink and search its runs.

#[cfg(target_arch = "wasm32")]
pub mod component;
mod description;
mod draws;
mod entry;
mod step;

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use description::{Check, Description};
pub use draws::Draws;
pub use entry::{Entry, Event, Finding, Kind, Message};
pub use rand;
pub use step::{Clients, Reply, Step};

use crate::error::Error;

/// The configuration of a run.
#[derive(Clone, Debug, Default)]
pub struct Context {
    /// The nodes, in the cluster's order. Worker `w` talks to node `w` modulo their number.
    pub nodes: Vec<String>,
    /// The number of concurrent clients. They are numbered from 0.
    pub workers: usize,
    /// Mean one-way latency between nodes.
    pub latency: Duration,
    options: Vec<(String, String)>,
}

impl Context {
    /// The value of an option that [`Workload::describe`] names. Returns an error message if it does not
    /// parse as a `T`.
    pub fn option<T: std::str::FromStr>(&self, name: &str) -> Result<T, String> {
        let value = self.options.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str());
        let value = value.ok_or_else(|| format!("`describe` names no option {name}"))?;
        value.parse().map_err(|_| format!("--option {name}: {value} makes no sense"))
    }
}

/// A workload. Workers are numbered from 0; each has at most one operation in flight.
pub trait Workload: Sized + 'static {
    /// An enum of the clients' operations. In a history, the variant's name is `f` and its content is the
    /// value.
    type Operation: Serialize + DeserializeOwned;

    /// Describes the workload's operations, options and checks.
    fn describe() -> Description;

    /// Starts a run. An error explains in one line why the workload cannot run with this configuration.
    fn start(context: &Context) -> Result<Self, String>;

    /// Configures the clients' timeout, their reuse and their handling of errors.
    fn clients(&self) -> Clients {
        Clients::default()
    }

    /// Builds the setup request for `node`, such as `topology`, or returns `None` if it needs none. The node
    /// must reply before the load begins, and [`set_up`](Self::set_up) then checks that reply.
    fn setup(&self, node: &str) -> Option<Value> {
        let _ = node;
        None
    }

    /// Checks that `node` is now set up, given its reply to the request from [`setup`](Self::setup). An error
    /// explains why the reply is invalid. The default accepts any successful reply.
    fn set_up(&self, node: &str, reply: &Reply) -> Result<(), String> {
        let _ = (node, reply);
        Ok(())
    }

    /// Generates the next operation for an idle worker, or `None` if it has nothing to do now. `elapsed` is
    /// the time since the load began.
    fn next(&mut self, worker: usize, elapsed: Duration, draws: &mut Draws) -> Option<Self::Operation>;

    /// Generates a worker's next operation in the final phase, with the delay before it, or `None` if the
    /// worker is done. Called only if [`Description::final_phase`] is set.
    fn next_final(&mut self, worker: usize, elapsed: Duration) -> Option<(Self::Operation, Duration)> {
        let _ = (worker, elapsed);
        None
    }

    /// Starts an operation, which comes from `next`, `next_final` or a recorded run. In a shrunk run, an
    /// operation may refer to a result that never arrived, such as a token from an earlier operation. A real
    /// client would not send such a request, so return [`Step::Fail`].
    fn begin(&mut self, worker: usize, operation: &Self::Operation) -> Step;

    /// Handles a successful reply to a worker's request. An error explains why the reply is invalid.
    fn reply(&mut self, worker: usize, operation: &Self::Operation, reply: &Reply) -> Result<Step, String>;

    /// Handles an error reply to a worker's request. Return `None` to end the operation according to the
    /// error code.
    fn refuse(&mut self, worker: usize, operation: &Self::Operation, error: &Error) -> Option<Step> {
        let _ = (worker, operation, error);
        None
    }

    /// Called when a worker's operation completes, with any outcome.
    fn observe(&mut self, worker: usize, completion: &Entry) {
        let _ = (worker, completion);
        #[cfg(target_arch = "wasm32")]
        component::observe_nothing();
    }

    /// Called when a worker gets a new client, which has no state from the previous one.
    fn reconnect(&mut self, worker: usize) {
        let _ = worker;
    }
}

/// A workload with a sequential model, which specifies how its operations behave when they run one at a time.
/// See [`Check::Linearizable`].
pub trait Model: Workload {
    /// The model's state. Equal states must serialize identically, so it must not contain a `HashMap`.
    type State: Serialize + DeserializeOwned;

    /// The independent part of the system that an operation affects, such as a key. The operation's effect
    /// and result must depend on no other part. Each part has its own model state, which makes the search
    /// much faster.
    fn part(&self, operation: &Self::Operation) -> Value {
        let _ = operation;
        Value::Null
    }

    /// Returns the initial model state of a [part](Self::part).
    fn initial(&self, part: &Value) -> Self::State;

    /// Every possible outcome of an operation in a state, as the next state and the client's result. Empty if
    /// the operation is impossible. `seen` is the result that the client received, if any; use it when the
    /// state does not determine the result.
    fn step(
        &self,
        state: Self::State,
        operation: &Self::Operation,
        seen: Option<&Value>,
    ) -> Vec<(Self::State, Value)>;
}

/// A workload with its own history checker. See [`Check::Judge`].
pub trait Judge: Workload {
    /// Returns all violations, the most serious first.
    fn judge(&self, history: &[Entry]) -> Vec<Finding>;
}

/// A workload that transforms the history for some of its checks. See [`Description::projected_check`].
pub trait Projection: Workload {
    /// Maps an entry to the `f` and value that the named check sees. `None` hides the entry from that check.
    fn project(&self, check: &str, entry: &Entry) -> Option<(String, Value)>;
}

/// A workload that checks the cluster's messages or node states. See [`Description::watch_messages`] and
/// [`Description::watch_states`].
pub trait Monitor: Workload {
    /// Handles the next event. `time_ns` counts from the start of the load, and is negative before it.
    /// Returns any violations; only the first one of each rule counts.
    fn watch(&mut self, time_ns: i64, event: &Event) -> Vec<Finding>;
}

/// Exports a [`Workload`] from this component, with its optional parts: `model`, `judge`, `projection`,
/// `monitor`. Use it once per component. A native build only checks the type.
#[macro_export]
macro_rules! export_workload {
    ($workload:ty $(, $part:ident)* $(,)?) => {
        $crate::__export_workload!(workload: $workload, $crate::workload::Workload, export_workload);
        $($crate::__export_workload!($part: $workload);)*
    };
}

/// Exports the interfaces of one module in `bindings`.
#[doc(hidden)]
#[macro_export]
macro_rules! __export_workload {
    (model: $workload:ty) => {
        $crate::__export_workload!(modelling: $workload, $crate::workload::Model, export_model);
    };
    (judge: $workload:ty) => {
        $crate::__export_workload!(judging: $workload, $crate::workload::Judge, export_judge);
    };
    (projection: $workload:ty) => {
        $crate::__export_workload!(projecting: $workload, $crate::workload::Projection, export_projection);
    };
    (monitor: $workload:ty) => {
        $crate::__export_workload!(monitoring: $workload, $crate::workload::Monitor, export_monitor);
    };
    ($module:ident: $workload:ty, $trait:path, $export:ident) => {
        const _: () = {
            const fn is_fit<W: $trait>() {}
            is_fit::<$workload>();
        };
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            type Exported = $crate::workload::component::Component<$workload>;
            $crate::bindings::$module::$export!(Exported with_types_in $crate::bindings::$module);
        };
    };
}
