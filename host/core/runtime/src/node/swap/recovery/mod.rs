//! Keeps a node serving after a crash during probation.
//!
//! `crash` takes back the event, and rebuilds the instance from its recording. `rollback` then hands over to
//! the previous version. If that is not safe, `degraded` keeps the version that crashed serving.
//! `contained` handles the other crashes of a node that must survive them.

pub mod contained;
pub mod crash;
pub mod degraded;
pub mod probation;
pub mod remains;
pub mod rollback;
