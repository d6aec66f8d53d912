//! Test helpers for the list and register checkers. They check short histories that are written as one line per
//! transaction.

use super::transaction::Shape;
use super::{TxnResult, list_append, rw_register};
use crate::checker::cycles::scenario::{Line, history};

impl Shape {
    /// Checks transactions of this shape against a consistency model.
    pub(super) fn judge(self, lines: &[Line], model: &str) -> TxnResult {
        let (history, options) = (history(lines), model.parse().unwrap());
        match self {
            Shape::List => list_append::check(&history, &options),
            Shape::Register => rw_register::check(&history, &options),
        }
    }

    /// The space-separated names of the anomalies that these transactions show under a consistency model.
    pub(super) fn found(self, lines: &[Line], model: &str) -> String {
        names(&self.judge(lines, model)).join(" ")
    }
}

/// The names of the anomalies that are reported.
pub(super) fn names(result: &TxnResult) -> Vec<&'static str> {
    result.anomaly_types.iter().map(|anomaly| anomaly.name()).collect()
}
