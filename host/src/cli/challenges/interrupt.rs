//! Prints the finished rows when a signal, such as that of Ctrl-C, ends `host challenges`.

use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use anyhow::Result;
use glomers_grading::Row;

use super::output;
use crate::cli::terminal::{end_progress, note};

/// The rows that have a verdict so far.
#[derive(Clone, Default)]
pub(super) struct FinishedRows(Arc<Mutex<Vec<Row>>>);

impl FinishedRows {
    pub fn add(&self, row: &Row) {
        if row.verdict.is_graded() {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).push(row.clone());
        }
    }

    /// The first challenge that has failed.
    pub fn first_failure(&self) -> Option<&'static str> {
        let rows = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        rows.iter().find(|row| row.reason.is_some()).map(|row| row.challenge)
    }

    /// From now on, a signal kills all builds and native nodes, and ends the process.
    pub fn handle_signals(self, prints_table: bool) -> Result<()> {
        Ok(glomers_processes::end_on_signals(move |signal| {
            end_progress();
            let mut rows = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            if rows.is_empty() || !prints_table {
                return note(format_args!("interrupted by {signal} before a verdict"));
            }
            rows.sort_by(|a, b| (a.challenge, &a.plugin).cmp(&(b.challenge, &b.plugin)));
            // Ignore a write error, because the same signal may have ended the process that reads the output.
            let _ = output::print_rows(&rows, "");
            note(format_args!("interrupted by {signal}; the table has only the rows that were finished"));
        })?)
    }
}

/// Never returns once a signal has arrived. Builds and runs then fail because their processes were killed,
/// and those failures must not be reported.
pub(super) fn halt_if_signalled() {
    while glomers_processes::is_ending() {
        thread::park();
    }
}
