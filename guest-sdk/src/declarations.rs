//! Tells the simulator which settings a hunt should vary and which invariants it should check.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::node::Node;

/// The receiver of declarations, and the sender of operator actions.
pub(crate) const OPERATOR: &str = "operator";

impl<S> Node<S> {
    /// Declares the values that `host hunt` should try for each setting. Call it in
    /// [`Handler::start`](crate::Handler::start).
    ///
    /// Give each threshold a tiny value next to its default, so that short runs reach the code behind it.
    pub fn declare_settings(&self, settings: &[(&str, &[&str])]) {
        #[derive(Serialize)]
        #[serde(rename_all = "snake_case")]
        enum Body<'a> {
            Declare { settings: BTreeMap<&'a str, &'a [&'a str]> },
        }
        self.send(OPERATOR, &Body::Declare { settings: settings.iter().copied().collect() });
    }

    /// Declares the disk format that this version writes, and the other ones that it reads. Call it at the beginning
    /// of [`Handler::start`](crate::Handler::start).
    ///
    /// The host then refuses to run a version that does not read the disk. A plugin without a declaration has
    /// format 1.
    pub fn declare_disk_format(&self, writes: u32, reads: &[u32]) {
        #[derive(Serialize)]
        struct Format<'a> {
            writes: u32,
            reads: &'a [u32],
        }
        #[derive(Serialize)]
        #[serde(rename_all = "snake_case")]
        enum Body<'a> {
            Declare { disk: Format<'a> },
        }
        self.send(OPERATOR, &Body::Declare { disk: Format { writes, reads } });
    }

    /// Declares named invariants that `host hunt` should check. Call it in
    /// [`Handler::start`](crate::Handler::start).
    ///
    /// Each is an expression over the [inspected](crate::inspect) states of all running nodes, as for
    /// `--invariant`, such as `nodes.filter(n, n.state.holds_lock).size() <= 1`.
    pub fn declare_invariants(&self, invariants: &[(&str, &str)]) {
        #[derive(Serialize)]
        #[serde(rename_all = "snake_case")]
        enum Body<'a> {
            Declare { invariants: BTreeMap<&'a str, &'a str> },
        }
        self.send(OPERATOR, &Body::Declare { invariants: invariants.iter().copied().collect() });
    }
}
