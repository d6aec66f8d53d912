//! Connects a shell to standard input and output.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;
use std::{mem, thread};

use anyhow::{Error, Result, ensure};
use glomers_campaign::shell::{Console, Input, continues_body, has_open_body};
use glomers_checker::input::decoded;
use glomers_protocol::excerpt;
use glomers_simulator::versions::Version;
use signal_hook::consts::{SIGINT, SIGTERM};

use super::builder::{BUILDING, Builder};
use super::verdicts::Verdicts;
use crate::cli::limit::flag_on_signal;
use crate::cli::status;
use crate::cli::terminal::prompt::{self, Prompt};
use crate::cli::terminal::{has_keyboard, note, print_line, print_verbatim};

/// The real time between two steps of an interactive cluster.
const TICK: Duration = Duration::from_millis(100);

/// The file in the store that keeps the typed commands.
const HISTORY: &str = ".shell-history";

const MAX_LINE_BYTES: usize = 1 << 20;

/// The most lines that are read ahead of a running command.
const MAX_QUEUED: usize = 1_000;

pub(super) struct Stdio {
    builder: Builder,
    /// The input from the threads that read and build, or a failure to read.
    events: Receiver<Result<Input>>,
    /// The input that waits for the current command.
    queue: VecDeque<Input>,
    _prompt: Option<Prompt>,
    is_interactive: bool,
    is_signalled: Arc<AtomicBool>,
    /// Set by a SIGINT that has not ended the run or a wait yet.
    is_interrupted: Arc<AtomicBool>,
    /// The numbers of the current command's first and last line.
    lines: (usize, usize),
    verdicts: Arc<Verdicts>,
}

impl Stdio {
    /// Starts to read commands. Also returns the sender for the other input.
    pub fn open(
        builder: Builder,
        nodes: &[String],
        store: &Path,
        verdicts: Arc<Verdicts>,
    ) -> Result<(Stdio, SyncSender<Result<Input>>)> {
        let ((sender, events), [is_signalled, is_interrupted]) =
            (sync_channel(MAX_QUEUED), <[Arc<AtomicBool>; 2]>::default());
        signal_hook::flag::register(SIGINT, Arc::clone(&is_interrupted))?;
        for signal in [SIGINT, SIGTERM] {
            flag_on_signal(signal, status::INTERRUPTED, &is_signalled)?;
        }
        // A terminal that closes can send this signal twice.
        #[cfg(unix)]
        signal_hook::flag::register(libc::SIGHUP, Arc::clone(&is_signalled))?;
        let (keys, lines) = (sender.clone(), sender.clone());
        let prompt =
            Prompt::open(nodes.to_vec(), store.join(HISTORY), move |input| drop(keys.send(Ok(input))));
        if prompt.is_none() {
            thread::spawn(move || drop(lines.send(read_commands(&lines).map(|()| Input::End))));
        }
        let (queue, is_interactive, lines) = (VecDeque::new(), has_keyboard(), (0, 0));
        let console = Stdio {
            builder,
            events,
            queue,
            _prompt: prompt,
            is_interactive,
            is_signalled,
            is_interrupted,
            lines,
            verdicts,
        };
        Ok((console, sender))
    }

    /// Returns the input that must not wait for the current command, and queues any other.
    fn receive(&mut self, event: Result<Input>) -> Option<Input> {
        match event {
            Ok(input @ (Input::Line(_) | Input::End)) => self.queue.push_back(input),
            Ok(saved @ (Input::Built(_) | Input::Configured(_))) => return Some(saved),
            Ok(Input::Interrupt) => {
                self.queue.clear();
                self.inform("cancelled; `quit` or Ctrl-D ends the shell");
                return Some(Input::Interrupt);
            }
            Err(error) => {
                note(format_args!("cannot read standard input: {error:#}"));
                self.verdicts.fail();
                self.queue.push_back(Input::End);
            }
        }
        None
    }
}

fn read_commands(events: &SyncSender<Result<Input>>) -> Result<()> {
    let (mut input, mut command) = (BufReader::new(decoded(io::stdin().lock())), String::new());
    let send =
        |command: &mut String| command.is_empty() || events.send(Ok(Input::Line(mem::take(command)))).is_ok();
    for number in 1_u64.. {
        let mut line = String::new();
        let bytes = input.by_ref().take(MAX_LINE_BYTES as u64 + 1).read_line(&mut line)?;
        if !continues_body(&line) && !send(&mut command) || bytes == 0 {
            break;
        }
        // Only a line with a closing bracket can end a body, which keeps the work linear for most bodies.
        let may_end = command.is_empty() || line.contains(['}', ']']);
        command += &line;
        ensure!(
            command.len() <= MAX_LINE_BYTES,
            "line {number} exceeds the limit of 1 MiB; send a smaller request"
        );
        if may_end && !has_open_body(&command) && !send(&mut command) {
            break;
        }
    }
    Ok(())
}

// Output errors are ignored, so that the run is still stored.
impl Console for Stdio {
    fn is_interactive(&self) -> bool {
        self.is_interactive
    }

    fn input(&mut self, is_idle: bool) -> Option<Input> {
        if self.is_signalled.load(Relaxed) {
            self.is_interrupted.store(false, Relaxed);
            return Some(Input::End);
        }
        let Some(input) = self.queue.pop_front_if(|_| is_idle) else {
            let event = (is_idle || self.is_interactive).then(|| self.events.recv_timeout(TICK).ok())??;
            return self.receive(event);
        };
        if let Input::Line(command) = &input {
            let lines: Vec<_> = command.lines().map(str::trim).collect();
            self.lines = (self.lines.1 + 1, self.lines.1 + lines.len());
            if !self.is_interactive && !command.trim().is_empty() {
                self.print(&[format!("> {}", excerpt(&lines.join(" "), usize::MAX))]);
            }
        }
        Some(input)
    }

    fn print(&mut self, lines: &[String]) {
        if !lines.is_empty() {
            let _ = print_verbatim(&lines.join("\n"));
        }
    }

    fn inform(&mut self, text: &str) {
        let _ = print_line(text);
    }

    fn reject(&mut self, error: &Error) {
        if self.is_interactive {
            return self.inform(&format!("{error:#}"));
        }
        self.verdicts.fail();
        note(format_args!("line {}: {error:#}", self.lines.0));
    }

    fn show_status(&mut self, status: &str) {
        prompt::set_status(&format!(
            "{}{status}",
            if BUILDING.try_lock().is_err() { "building | " } else { "" }
        ));
    }

    fn build(&mut self, plugin: &str) -> Receiver<Result<Version>> {
        self.builder.clone().start(plugin.to_owned())
    }

    fn is_cancelled(&mut self) -> bool {
        match self.events.recv_timeout(TICK / 10) {
            Ok(Ok(Input::Interrupt)) => return true,
            Ok(Ok(input)) => self.queue.push_back(input),
            Ok(failure) => drop(self.receive(failure)),
            Err(_) => {}
        }
        self.is_interrupted.swap(false, Relaxed)
    }
}
