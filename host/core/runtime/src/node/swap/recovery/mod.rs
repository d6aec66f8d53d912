//! Keeps a node serving after a crash during probation.
//!
//! `crash` takes back the event, and rebuilds the instance from its recording. `rollback` then hands over to
//! the previous version. If that is not safe, `degraded` keeps the version that crashed serving.

pub(in crate::node) mod crash;
pub(in crate::node) mod degraded;
pub(in crate::node) mod probation;
pub(in crate::node) mod remains;
pub(in crate::node) mod rollback;
