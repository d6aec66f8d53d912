//! Runs a debugging session on standard input. If the input is not a terminal, each command is echoed, so
//! that the output reads as a transcript.

use std::io::{self, BufRead, BufReader, IsTerminal, Write};
use std::sync::atomic::Ordering::Relaxed;

use glomers_checker::input::decoded;
use glomers_protocol::excerpt;

use super::commands::Reply;
use super::{Session, telling};

/// Reads commands from standard input until `quit` or the end of the input, and executes each with `obey`.
/// Returns false if a command failed and the input is not a terminal.
pub fn talk(
    session: &mut Session,
    obey: impl Fn(&mut Session, &str) -> anyhow::Result<Reply>,
) -> io::Result<bool> {
    let is_terminal = io::stdin().is_terminal();
    let (mut is_done, mut before) = (true, String::new());
    tell(&session.greeting())?;
    let input: Box<dyn BufRead> = match is_terminal {
        true => Box::new(io::stdin().lock()),
        false => Box::new(BufReader::new(decoded(io::stdin().lock()))),
    };
    let mut lines = input.lines();
    loop {
        if is_terminal {
            let mut out = io::stdout().lock();
            write!(out, "{} > ", telling::moment(session.track().time_ns(session.place)))?;
            out.flush()?;
        }
        let Some(mut line) = lines.next().transpose()? else { return Ok(is_done) };
        // Discard a Ctrl-C that was pressed at the prompt, so that it does not cancel this command.
        session.is_cancelled.store(false, Relaxed);
        match is_terminal {
            // An empty line repeats the previous command, which makes stepping easier.
            true if line.trim().is_empty() => line.clone_from(&before),
            true => {}
            false => tell(&[format!("> {line}")])?,
        }
        let reply = obey(session, &line);
        // A second Ctrl-C exits only while the flag is set.
        session.is_cancelled.store(false, Relaxed);
        match reply {
            Ok(reply) if reply.is_over => return Ok(is_done),
            Ok(reply) => tell(&reply.lines)?,
            Err(error) => {
                tell(&[format!("{error:#}")])?;
                is_done &= is_terminal;
            }
        }
        before = line;
    }
}

/// Prints each entry as exactly one line, even if it contains line breaks or control characters from a node.
fn tell(lines: &[String]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    lines.iter().try_for_each(|line| writeln!(out, "{}", excerpt(line, usize::MAX)))?;
    out.flush()
}
