//! Formats the terminal message for a run that could not start and therefore has no verdict.

use std::fmt::Write;

use glomers_protocol::excerpt;
use glomers_simulator::Aborted;

/// Returns the reason why the run could not start, on one line.
pub fn headline(aborted: &Aborted) -> String {
    one_line(&aborted.sentence())
}

/// Returns advice on how to fix a run that could not start, followed by the failed node's last output.
pub fn details(aborted: &Aborted) -> String {
    let mut text = String::new();
    for advice in aborted.failure.advice() {
        writeln!(text, "  {}", one_line(&advice)).expect("writing to a string cannot fail");
    }
    for line in &aborted.details {
        writeln!(text, "      {}", one_line(line)).expect("writing to a string cannot fail");
    }
    text
}

fn one_line(text: &str) -> String {
    excerpt(text, usize::MAX)
}
