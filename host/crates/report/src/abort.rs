//! What the terminal says of a run that could not begin, instead of a verdict.

use std::fmt::Write;

use glomers_protocol::excerpt;
use glomers_simulator::Aborted;

/// Why, in one line.
pub fn headline(aborted: &Aborted) -> String {
    one_line(&aborted.sentence())
}

/// What to do about it, and the last things that the node wrote.
pub fn details(aborted: &Aborted) -> String {
    let mut text = String::new();
    for advice in aborted.failure.advice() {
        writeln!(text, "  {}", one_line(&advice)).expect("a string takes everything");
    }
    for line in &aborted.details {
        writeln!(text, "      {}", one_line(line)).expect("a string takes everything");
    }
    text
}

fn one_line(text: &str) -> String {
    excerpt(text, usize::MAX)
}
