//! Consistency checkers for histories of distributed systems: linearizability, transactional isolation, sets, queues
//! and logs. They work with any test harness, and need neither WebAssembly nor an async runtime.
//!
//! Record what the clients observe with a [`Recorder`], then run a [`Checker`]:
//!
//! ```
//! use glomers_checker::{Anomaly, Checker, Recorder, Valid};
//!
//! let recorder = Recorder::new();
//! recorder.invoke(0, "write", 1).ok(1);
//! recorder.invoke(0, "write", 2).ok(2);
//! recorder.invoke(1, "read", ()).ok(1); // A stale read.
//!
//! let result = Checker::named("register")?.check(&recorder.history()?)?;
//! assert_eq!(result.valid, Valid::False);
//! assert_eq!(result.violations[0].kind, Anomaly::NotLinearizable);
//! # Ok::<(), glomers_checker::Error>(())
//! ```
//!
//! | Task | API |
//! |---|---|
//! | Check a JSON or EDN file, such as Jepsen's `history.edn` | [`Checker::check_reader`] |
//! | Check linearizability against your own data type | [`Model`], [`check_model`] |
//! | Fail a test and print the findings | [`Checked::assert_valid`] |
//!
//! The modules [`checker`] and [`history`] are the lower-level interface, with each checker's detailed result.
//!
//! # Coming from Porcupine
//!
//! | task | `glomers-checker` | Porcupine |
//! |---|---|---|
//! | record a history | `Recorder`, `Checker::check_reader` | build `[]Operation` or `[]Event` |
//! | define a model | `Model::step` returns the expected result | `Model.Step` accepts or rejects a result |
//! | check keys separately | `Model::partition` | `Model.Partition` |
//! | define a nondeterministic model | `checker::linear::object::Model` | `NondeterministicModel` |
//! | check linearizability | `check_model` | `CheckOperations`, `CheckEvents` |
//! | limit the search | `check_model_within` | `CheckOperationsTimeout` |
//! | explain a failure | `Finding` | `Visualize` |

#![forbid(unsafe_code)]

mod builtin;
pub mod checker;
mod error;
pub mod history;
pub mod input;
mod model;
mod recorder;

pub use builtin::Checker;
pub use checker::catalog::Options;
pub use checker::linear::Budget;
pub use checker::verdict::Finding;
pub use checker::{Anomaly, Checked, Valid};
pub use error::Error;
pub use history::{History, Value};
pub use model::{Model, check_model, check_model_within};
pub use recorder::{Invocation, Recorder};
