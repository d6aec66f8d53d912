//! Lets the library crates print to standard error without knowing about the terminal.
//!
//! The command line installs a [`Sink`] that keeps this text apart from its progress display. In an embedding
//! program, the text goes straight to standard error. A caller that needs the text itself can [`redirect`]
//! it.

use std::cell::RefCell;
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
    /// A sentence that explains a delay, such as a wait for a lock. It is useful only while the delay lasts.
    Wait(&'a str),
    /// The current step of a long operation, such as the crate that Cargo compiles. Only a progress display
    /// shows it.
    Step(&'a str),
}

/// The receiver of all diagnostics.
pub type Sink = fn(Diagnostic<'_>);

type Redirection = Box<dyn FnMut(Diagnostic<'_>)>;

static SINK: OnceLock<Sink> = OnceLock::new();

thread_local! {
    /// This thread's redirections, the innermost last.
    static REDIRECTIONS: RefCell<Vec<Redirection>> = const { RefCell::new(Vec::new()) };
}

/// Sends all later diagnostics to `sink`. Only the first call has an effect.
pub fn install(sink: Sink) {
    SINK.get_or_init(|| sink);
}

/// Calls `work`, and passes the diagnostics that this thread reports meanwhile to `receiver`. Those that
/// `receiver` reports itself, for example with [`emit`], go where they would have gone without it.
pub fn redirect<T>(receiver: impl FnMut(Diagnostic<'_>) + 'static, work: impl FnOnce() -> T) -> T {
    struct Restore(usize);
    impl Drop for Restore {
        fn drop(&mut self) {
            REDIRECTIONS.with_borrow_mut(|all| all.truncate(self.0));
        }
    }
    let _restore = Restore(REDIRECTIONS.with_borrow(Vec::len));
    REDIRECTIONS.with_borrow_mut(|all| all.push(Box::new(receiver)));
    work()
}

/// Reports a [`Diagnostic::Note`], which is printed after the name of the command.
pub fn note(text: impl Display) {
    emit(Diagnostic::Note(&printable(&text.to_string())));
}

/// Reports [`Diagnostic::Output`].
pub fn output(text: impl Display) {
    emit(Diagnostic::Output(&printable(&text.to_string())));
}

/// Reports a [`Diagnostic::Wait`], which is printed like a note.
pub fn wait(text: impl Display) {
    emit(Diagnostic::Wait(&printable(&text.to_string())));
}

/// Reports a [`Diagnostic::Step`].
pub fn step(text: impl Display) {
    emit(Diagnostic::Step(&printable(&text.to_string())));
}

/// Reports a diagnostic whose text is already escaped.
pub fn emit(diagnostic: Diagnostic<'_>) {
    if let Some(mut receiver) = REDIRECTIONS.with_borrow_mut(Vec::pop) {
        receiver(diagnostic);
        return REDIRECTIONS.with_borrow_mut(|all| all.push(receiver));
    }
    if let Some(sink) = SINK.get() {
        return sink(diagnostic);
    }
    // A closed pipe must not stop the program.
    let _ = match diagnostic {
        Diagnostic::Note(text) | Diagnostic::Wait(text) => writeln!(io::stderr(), "{HOST}: {text}"),
        Diagnostic::Output(text) => writeln!(io::stderr(), "{text}"),
        Diagnostic::Step(_) => Ok(()),
    };
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn the_innermost_redirection_receives_a_diagnostic_and_can_pass_it_on() {
        let (outer, received) = channel();
        let pass_waits_on = |diagnostic: Diagnostic<'_>| {
            if matches!(diagnostic, Diagnostic::Wait(_)) {
                emit(diagnostic);
            }
        };
        redirect(
            move |diagnostic| outer.send(format!("{diagnostic:?}")).unwrap(),
            || {
                redirect(pass_waits_on, || [note, wait].map(|report| report("inner")));
                output("outer");
            },
        );
        assert_eq!(received.iter().collect::<Vec<_>>(), [r#"Wait("inner")"#, r#"Output("outer")"#]);
    }
}
