//! Grades solutions to the Gossip Glomers [challenges](list), and holds their [`lessons`].
//!
//! A [`Pipeline`] finds the solutions, gives each its challenges, and grades each as soon as it is built.
//! Every run is an ordinary test: an [`Invocation`] becomes a plan, which a campaign runs. The result is a
//! [`Summary`] with a [`Row`] for each solution and challenge. This crate never prints; a [`Frontend`]
//! resolves names and receives the progress.

mod assignment;
mod cache;
mod discovery;
mod failed_run;
mod frontend;
mod grader;
mod invocation;
pub mod lessons;
pub mod list;
mod names;
mod partitions;
mod pins;
mod pipeline;
mod probe;
pub mod project;
mod row;
mod run;
mod selection;
mod slots;
mod solution;
mod summary;
mod toml_update;

pub use self::discovery::{foreign_extensions, plugins_below};
pub use self::failed_run::FailedRun;
pub use self::frontend::Frontend;
pub use self::invocation::{Code, Invocation};
pub use self::pipeline::Pipeline;
pub use self::row::{Grade, Metric, Row};
pub use self::selection::Origin;
pub use self::solution::Solution;
pub use self::summary::Summary;
