//! Connects a shell to standard input and output, and derives its exit status.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use anyhow::{Error, Result, ensure};
use glomers_campaign::shell::{Conclusion, Console, Input};
use glomers_campaign::verdict::Verdict;
use glomers_checker::input::decoded;
use glomers_protocol::excerpt;
use glomers_report::{abort, verdict};
use glomers_simulator::versions::Version;
use glomers_toolchains::{Inputs, from_here};
use signal_hook::consts::{SIGINT, SIGTERM};

use super::builder::{BUILDING, Builder};
use crate::cli::limit::flag_on_signal;
use crate::cli::terminal::prompt::{self, Prompt};
use crate::cli::terminal::{has_keyboard, note, print_line, print_verbatim};
use crate::cli::{host_test, status, tested};

/// The real time between two steps of an interactive cluster.
const TICK: Duration = Duration::from_millis(100);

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
    line_number: usize,
    /// Whether any run had a violation, or a command from a pipe failed.
    has_failed: bool,
    last_verdict: Option<Verdict>,
}

impl Stdio {
    /// Starts to read commands, and to watch the `inputs` of `plugin`.
    pub fn open(builder: Builder, nodes: &[String], plugin: &str, inputs: Inputs) -> Result<Stdio> {
        let ((lines, events), is_signalled) = (sync_channel(MAX_QUEUED), Arc::default());
        for signal in [SIGINT, SIGTERM] {
            flag_on_signal(signal, status::INTERRUPTED, &is_signalled)?;
        }
        // A terminal that closes can send this signal twice.
        #[cfg(unix)]
        signal_hook::flag::register(libc::SIGHUP, Arc::clone(&is_signalled))?;
        builder.clone().watch(plugin.to_owned(), inputs, lines.clone());
        let keys = lines.clone();
        let prompt = Prompt::open(nodes.to_vec(), move |input| drop(keys.send(Ok(input))));
        if prompt.is_none() {
            thread::spawn(move || drop(lines.send(read_lines(&lines).map(|()| Input::End))));
        }
        Ok(Stdio {
            builder,
            events,
            queue: VecDeque::new(),
            _prompt: prompt,
            is_interactive: has_keyboard(),
            is_signalled,
            line_number: 0,
            has_failed: false,
            last_verdict: None,
        })
    }

    pub fn status(&self) -> ExitCode {
        self.last_verdict.filter(|_| !self.has_failed).map_or(ExitCode::FAILURE, status::of_verdict)
    }

    /// Returns the input that must not wait for the current command, and queues any other.
    fn receive(&mut self, event: Result<Input>) -> Option<Input> {
        match event {
            Ok(input @ (Input::Line(_) | Input::End)) => self.queue.push_back(input),
            Ok(built @ Input::Built(_)) => return Some(built),
            Ok(Input::Interrupt) => {
                self.queue.clear();
                self.inform("cancelled; `quit` or Ctrl-D ends the shell");
                return Some(Input::Interrupt);
            }
            Err(error) => {
                note(format_args!("cannot read standard input: {error:#}"));
                self.has_failed = true;
                self.queue.push_back(Input::End);
            }
        }
        None
    }
}

fn read_lines(events: &SyncSender<Result<Input>>) -> Result<()> {
    let mut input = BufReader::new(decoded(io::stdin().lock()));
    for number in 1_u64.. {
        let mut line = String::new();
        let bytes = input.by_ref().take(MAX_LINE_BYTES as u64 + 1).read_line(&mut line)?;
        ensure!(bytes <= MAX_LINE_BYTES, "line {number} exceeds the limit of 1 MiB; send a smaller request");
        if bytes == 0 || events.send(Ok(Input::Line(line))).is_err() {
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
            return Some(Input::End);
        }
        let Some(input) = self.queue.pop_front_if(|_| is_idle) else {
            let event = (is_idle || self.is_interactive).then(|| self.events.recv_timeout(TICK).ok())??;
            return self.receive(event);
        };
        self.line_number += 1;
        if let Input::Line(line) = &input
            && !self.is_interactive
            && !line.trim().is_empty()
        {
            self.print(&[format!("> {}", excerpt(line.trim(), usize::MAX))]);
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
        self.has_failed = true;
        note(format_args!("line {}: {error:#}", self.line_number));
    }

    fn show_status(&mut self, status: &str) {
        prompt::set_status(&format!(
            "{}{status}",
            if BUILDING.try_lock().is_err() { "building | " } else { "" }
        ));
    }

    fn build(&mut self, plugin: &str) -> Result<Version> {
        self.builder.build(plugin).0
    }

    fn conclude(&mut self, conclusion: Conclusion) -> Result<()> {
        let (verdict, results) = (conclusion.result.verdict, &conclusion.result.outcome.results);
        let last_words =
            results.aborted.is_none().then(|| verdict::last_words(results.valid, results.doubt.as_deref()));
        let latest = conclusion.plan.keeping.store.join("latest");
        self.inform(&describe(&conclusion));
        self.has_failed |= verdict.is_failure();
        self.last_verdict = Some(verdict);
        let kept = conclusion.store()?;
        // The name of the directory contains the time, and a script's output must depend only on its seed.
        let folder = if self.is_interactive || kept.latest.is_err() { kept.folder } else { latest };
        let next =
            host_test::replay::next_step(if verdict.is_failure() { "shrink" } else { "report" }, &folder);
        let (files, last_words) = (from_here(&folder), last_words.unwrap_or_default());
        self.inform(&format!("{}\n  files: {files}\n{next}{last_words}", tested::line()));
        Ok(())
    }
}

/// The verdict with its findings and metrics.
fn describe(Conclusion { plan, result }: &Conclusion) -> String {
    let (test, outcome) = (&plan.trial.test, &result.outcome);
    if let Some(aborted) = &outcome.results.aborted {
        return format!("{}\n{}", abort::headline(aborted), abort::details(aborted).trim_end());
    }
    let cluster = (test.workload.name(), test.options.nodes.len());
    let findings =
        verdict::title_and_findings(result.verdict, cluster, &outcome.results, Some(&outcome.run.history));
    format!("{findings}  {}", verdict::figures(&outcome.results).join("\n  "))
}
