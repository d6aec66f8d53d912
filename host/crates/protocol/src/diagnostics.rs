//! Lets the library crates print to standard error without knowing about the terminal.
//!
//! The command line installs a [`Sink`] that keeps this text apart from its progress display. In an embedding
//! program, the text goes straight to standard error.

use std::fmt::Display;
use std::io::{self, Write};
use std::sync::OnceLock;

use crate::{HOST, printable};

/// A message for the user. Its text has no control sequences and no final newline.
#[derive(Clone, Copy, Debug)]
pub enum Diagnostic<'a> {
    /// A sentence from the host, which a terminal may wrap between words.
    Note(&'a str),
    /// Output of a compiler or a node, which must not be wrapped.
    Output(&'a str),
    /// The current step of a long operation, such as the crate that Cargo compiles. Only a progress display
    /// shows it.
    Step(&'a str),
}

/// The receiver of all diagnostics.
pub type Sink = fn(Diagnostic<'_>);

static SINK: OnceLock<Sink> = OnceLock::new();

/// Sends all later diagnostics to `sink`. Only the first call has an effect.
pub fn install(sink: Sink) {
    SINK.get_or_init(|| sink);
}

/// Reports a [`Diagnostic::Note`], which is printed after the name of the command.
pub fn note(text: impl Display) {
    emit(Diagnostic::Note(&printable(&text.to_string())));
}

/// Reports [`Diagnostic::Output`].
pub fn output(text: impl Display) {
    emit(Diagnostic::Output(&printable(&text.to_string())));
}

/// Reports a [`Diagnostic::Step`].
pub fn step(text: impl Display) {
    emit(Diagnostic::Step(&printable(&text.to_string())));
}

fn emit(diagnostic: Diagnostic<'_>) {
    if let Some(sink) = SINK.get() {
        return sink(diagnostic);
    }
    // A closed pipe must not stop the program.
    let _ = match diagnostic {
        Diagnostic::Note(text) => writeln!(io::stderr(), "{HOST}: {text}"),
        Diagnostic::Output(text) => writeln!(io::stderr(), "{text}"),
        Diagnostic::Step(_) => Ok(()),
    };
}
