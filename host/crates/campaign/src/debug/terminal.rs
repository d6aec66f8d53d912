//! The session on a terminal, or from a file of commands: then every line is repeated, so that what comes out can be read.

use std::io::{self, BufRead, BufReader, IsTerminal, Write};

use glomers_checker::input::decoded;
use glomers_protocol::excerpt;

use super::commands::Reply;
use super::{Session, telling};

/// Talks with whoever is at standard input until they have had enough; `obey` has the session do what a line says. Says whether
/// everything could be done that was said.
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
        // Ctrl-C at the prompt was not meant for this.
        session.work.begin();
        match is_terminal {
            // Nobody wants to type `step` a hundred times.
            true if line.trim().is_empty() => line.clone_from(&before),
            true => {}
            false => tell(&[format!("> {line}")])?,
        }
        match obey(session, &line) {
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

/// Prints each entry as exactly one line, whatever a node has put into it.
fn tell(lines: &[String]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    lines.iter().try_for_each(|line| writeln!(out, "{}", excerpt(line, usize::MAX)))?;
    out.flush()
}
