//! The project's settings for the SDK. You may edit this file, and `host new .` keeps it.

/// Whether a hot swap repeats `Handler::init` before it loads the state. If not, loading takes its place,
/// which suits a plugin whose setup must run only once.
pub(crate) const REPEAT_INIT: bool = true;
