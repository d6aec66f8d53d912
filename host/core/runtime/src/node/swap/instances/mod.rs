//! Reads the running instance, and makes other instances from it: copies, replicas and the observer.

pub(super) mod copies;
pub(super) mod observer;
pub(super) mod recording;
pub(super) mod saving;
pub(super) mod standby;
