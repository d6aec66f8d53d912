//! Driver: one node on standard input and output, in real time (spec §3.1, §4).
//!
//! One thread runs one loop: it waits for input or the next alarm, passes the events to the node, and writes
//! the node's outbox. It handles all complete lines of a read and then writes once, unless they take long.
//! No output is buffered while the loop waits. A node that is waiting only for input blocks
//! in `read` instead of `poll`, so a batch costs two system calls.

#![cfg(unix)]

mod ages;
mod arrivals;
mod input;
pub mod keyboard;
mod observer;
mod output;
pub mod process;
mod swap_reports;

use std::io;
use std::ops::Range;
use std::time::Duration;

use glomers_protocol::{Envelope, json};
use glomers_runtime::guest::{Level, Plugin};
use glomers_runtime::node::{Environment, Node};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::{Errno, retry_on_intr};

use self::input::{Input, Line};
use self::keyboard::Keyboard;
use self::output::Output;
use self::process::{
    End, Fatal, Options, Process, READER_CLOSED, Reload, Stop, fallback, file_disk, finish_syncs, fire,
    report_fatal, swap, take_version, version_ready,
};
use self::swap_reports::Reporter;
pub use self::swap_reports::{Crash, SwapReport};

/// Runs a node until its input ends, SIGTERM or SIGINT arrives, the reader closes standard output, or the
/// plugin traps.
pub fn run(plugin: &Plugin, options: Options) -> io::Result<End> {
    run_with(plugin, options, Mode { ages_requests: true, reports_swaps: false }, None::<fn()>)
}

/// What the caller of a node needs.
#[derive(Clone, Copy)]
pub struct Mode {
    /// Whether the time that a request waits in the pipe counts towards its timeout.
    pub ages_requests: bool,
    /// Whether to write a [`SwapReport`] for each outcome of a swap.
    pub reports_swaps: bool,
}

/// Like [`run`], in any mode. `after_init` runs on another thread once the node has replied to `init`, or its
/// input has ended.
pub fn run_with(
    plugin: &Plugin,
    options: Options,
    mode: Mode,
    after_init: Option<impl FnOnce() + Send + 'static>,
) -> io::Result<End> {
    let mut stop = Stop::on_signals()?;
    let request_timeout = if mode.ages_requests { options.timeouts.request_timeout } else { Duration::ZERO };
    let environment = Process::new(options.log, options.data.clone());
    let Some(mut node) = process::start(plugin, &options, environment) else { return Ok(End::Trapped) };
    let reload = options.reload;
    let output = Output::new(node.environment(), request_timeout)?;
    let reporter = mode.reports_swaps.then(Reporter::default);
    let end = serve(&mut node, &mut stop, &reload, output, reporter, after_init);
    fallback::record_before_exit(&mut node, &reload);
    match end {
        Ok(end) => Ok(end),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(End::Finished),
        Err(error) => Err(error),
    }
}

/// Whether another program writes the input, as opposed to a file or a terminal.
pub fn has_piped_input() -> bool {
    let kind = fstat(rustix::stdio::stdin()).map(|input| FileType::from_raw_mode(input.st_mode));
    matches!(kind, Ok(FileType::Fifo | FileType::Socket))
}

/// Waits until there is input, without reading it. Returns false if the input has been closed instead.
pub fn await_input() -> bool {
    let mut input = [PollFd::from_borrowed_fd(rustix::stdio::stdin(), PollFlags::IN)];
    retry_on_intr(|| poll(&mut input, None)).is_ok() && input[0].revents() == PollFlags::IN
}

/// The event loop.
fn serve(
    node: &mut Node<Process>,
    stop: &mut Stop,
    reload: &Reload,
    mut output: Output,
    mut reporter: Option<Reporter>,
    mut after_init: Option<impl FnOnce() + Send + 'static>,
) -> io::Result<End> {
    let mut input = Input::default();
    let (mut woken, mut thread_after_init) = (Woken::Alarm, None);
    let mut keyboard = Keyboard::detect();
    if keyboard.is_some() {
        node.log(Level::Info, keyboard::HINT);
    }
    loop {
        let mut handled = match woken {
            Woken::Version => take_version(reload).map_or(Ok(()), |version| swap(node, reload, version)),
            _ => Ok(()),
        };
        handled = handled.and_then(|()| finish_syncs(node));
        let mut has_lines = true;
        while has_lines && handled.is_ok() {
            handled =
                handle_lines(node, &mut input, reload, &mut keyboard, &output).map(|more| has_lines = more);
            // Write before the timers fire, because their handlers may be slow.
            if output.may_write_early(node) {
                output.flush(node, reload)?;
            }
        }
        handled = handled.and_then(|()| fire(node));
        output.flush(node, reload)?;
        reporter.iter_mut().try_for_each(|reporter| reporter.report(node))?;
        if let Err(fatal) = handled {
            let id = node.id().to_owned();
            report_fatal(node, &id, &fatal);
            return Ok(End::Trapped);
        }
        if let Some(run) = after_init.take_if(|_| !node.id().is_empty() || input.has_ended()) {
            thread_after_init =
                std::thread::Builder::new().name("after-init".into()).stack_size(8 << 20).spawn(run).ok();
        }
        if input.has_ended() {
            warn_of_abandoned_requests(node);
            let _ = thread_after_init.map(|thread| thread.join());
            return Ok(End::Finished);
        }
        output.before_wait();
        if waits_for_input_only(node, reload) {
            match stop.while_idle(|| output.read(node, &mut input))? {
                None => return Ok(End::Finished),
                Some(true) => continue,
                Some(false) => output.before_wait(),
            }
        }
        woken = wait(node, stop, reload)?;
        match woken {
            Woken::Input => drop(output.read(node, &mut input)?),
            Woken::Alarm | Woken::Version => {}
            Woken::Stop => return Ok(End::Finished),
        }
    }
}

/// Warns about requests that are open, or still queued for `init`. Otherwise the node would appear to have
/// ignored them.
fn warn_of_abandoned_requests(node: &mut Node<Process>) {
    if node.is_awaited() {
        let text = "the input ended while a request was open, so it gets no reply; keep the input open until all replies have arrived";
        node.log(Level::Warn, text);
    }
    let lost = match node.uninitialised() {
        0 => return,
        1 => "1 message was".to_owned(),
        count => format!("{count} messages were"),
    };
    let init =
        r#"{"src":"c0","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#;
    let text =
        format!("the input ended without an init message, so {lost} not handled; send this first: {init}");
    node.log(Level::Warn, &text);
}

/// Passes the complete lines to the node. Returns true if it has stopped early because the output is due. An
/// error holds the trap and describes what the node was doing.
fn handle_lines(
    node: &mut Node<Process>,
    input: &mut Input,
    reload: &Reload,
    keyboard: &mut Option<Keyboard>,
    output: &Output,
) -> Result<bool, Fatal> {
    let (mut gathered, mut now_ns) = (0..0, 0);
    loop {
        // No plugin code runs between the lines of a batch, so they share one reading of the clock.
        if gathered.is_empty() {
            now_ns = node.environment().now_ns();
            if output.is_due(now_ns) && output.may_write_early(node) {
                return Ok(true);
            }
        }
        let Some(Line { number, text }) = input.next_line() else { break };
        let message = match text.map(Envelope::parse) {
            Some(Ok(message)) => message,
            Some(Err(reason)) => {
                let typed = match keyboard.as_mut().zip(text) {
                    Some((keyboard, text)) => keyboard.messages(text, &reason.to_string(), node.id()),
                    None => Err(format!("input line {number} dropped: {reason}")),
                };
                let Ok(lines) = typed.inspect_err(|warning| node.log(Level::Warn, warning)) else { continue };
                receive_gathered(node, std::mem::take(&mut gathered))?;
                for message in lines.iter().filter_map(|line| Envelope::parse(line.as_bytes()).ok()) {
                    let now_ns = node.environment().now_ns();
                    receive(node, reload, now_ns, &message, number)?;
                }
                continue;
            }
            None => {
                let limit = input::MAX_LINE >> 20;
                node.log(Level::Warn, &format!("input line {number} dropped: {limit} MiB or longer"));
                continue;
            }
        };
        if node.gather(now_ns, &message) {
            gathered = if gathered.is_empty() { number..number + 1 } else { gathered.start..number + 1 };
            if node.has_gathered_enough() {
                receive_gathered(node, std::mem::take(&mut gathered))?;
            }
            continue;
        }
        receive_gathered(node, std::mem::take(&mut gathered))?;
        receive(node, reload, now_ns, &message, number)?;
    }
    receive_gathered(node, gathered).map(|()| false)
}

/// Passes the message on line `number` to the node. The node's name, and so its data directory, is known only
/// from `init`.
fn receive(
    node: &mut Node<Process>,
    reload: &Reload,
    now_ns: u64,
    message: &Envelope<'_>,
    number: u64,
) -> Result<(), Fatal> {
    if node.id().is_empty()
        && message.fields.is("init")
        && let Some(name) =
            json::field(message.body, "node_id").and_then(|name| serde_json::from_str::<String>(name).ok())
    {
        fallback::restore(node, reload, &name)?;
    }
    node.receive(now_ns, message).map_err(|trap| (on_line(number, &message.src), trap))
}

fn on_line(number: u64, src: &str) -> String {
    format!("on input line {number}, from {src}")
}

/// Delivers the node's pending batch to the guest. `lines` are the batch's line numbers, for the error
/// message.
fn receive_gathered(node: &mut Node<Process>, lines: Range<u64>) -> Result<(), Fatal> {
    node.receive_gathered().map_err(|trap| {
        let occasion = match node.fatal_sender() {
            Some(src) => on_line(lines.start, src),
            None => format!("on one of the input lines {} to {}", lines.start, lines.end - 1),
        };
        (occasion, trap)
    })
}

/// Whether the loop can block in `read` instead of `poll`. That needs a second thread to notice when standard
/// output is closed. Speed does not matter before `init`, so until then the loop polls and does not start
/// that thread.
fn waits_for_input_only(node: &mut Node<Process>, reload: &Reload) -> bool {
    // A disk can finish a sync, or fail, at any time.
    file_disk(node.environment()).is_none()
        && !reload.is_ready()
        && fallback::next_alarm_ns(node, reload).is_none()
        && !node.id().is_empty()
}

enum Woken {
    Input,
    Alarm,
    /// There is a new version of the plugin.
    Version,
    Stop,
}

/// Waits for input, the next alarm, the disk, a new version of the plugin, a signal, or a closed standard
/// output.
fn wait(node: &mut Node<Process>, stop: &Stop, reload: &Reload) -> io::Result<Woken> {
    let timeout = fallback::next_alarm_ns(node, reload).map(|alarm_ns| {
        let wait_ns = alarm_ns.saturating_sub(node.environment().now_ns());
        Timespec { tv_sec: (wait_ns / 1_000_000_000) as i64, tv_nsec: (wait_ns % 1_000_000_000) as i64 }
    });
    let disk = file_disk(node.environment()).map(|disk| disk.ready());
    let mut fds = [
        PollFd::from_borrowed_fd(rustix::stdio::stdin(), PollFlags::IN),
        PollFd::from_borrowed_fd(stop.signals(), PollFlags::IN),
        stop.output(),
        PollFd::from_borrowed_fd(version_ready(reload), PollFlags::IN),
        PollFd::from_borrowed_fd(disk.unwrap_or(version_ready(reload)), PollFlags::IN),
    ];
    // Without a disk, the last entry is a placeholder and must not be polled: if a descriptor appears twice,
    // macOS reports its events in only one of the entries.
    let count = fds.len() - usize::from(disk.is_none());
    match poll(&mut fds[..count], timeout.as_ref()) {
        Ok(0) | Err(Errno::INTR) => return Ok(Woken::Alarm),
        Ok(_) => {}
        Err(error) => return Err(error.into()),
    }
    let [stdin, signals, stdout, version, _] = fds.map(|fd| fd.revents());
    if !signals.is_empty() || stdout.contains(READER_CLOSED) {
        return Ok(Woken::Stop);
    }
    if !version.is_empty() {
        return Ok(Woken::Version);
    }
    Ok(if stdin.is_empty() { Woken::Alarm } else { Woken::Input })
}
