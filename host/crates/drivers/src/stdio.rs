//! Driver: one node on standard input and output, in real time (spec §3.1, §4).
//!
//! One thread runs one loop: it waits for input or the next alarm, passes the events to the node, and writes
//! the node's outbox. It handles all complete lines of a read and then writes once. This batching adds no
//! latency, because no output is buffered while the loop waits. A node that is waiting only for input blocks
//! in `read` instead of `poll`, so a batch costs two system calls.

mod heartbeat;
mod input;
mod pauses;

use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;

use glomers_protocol::{Envelope, json};
use glomers_runtime::guest::{Level, Plugin};
use glomers_runtime::node::{Environment, Node};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{Errno, retry_on_intr};

use self::input::{Input, Line};
use self::pauses::{Filtered, Pauses};
use crate::keyboard::{self, Keyboard};
use crate::process::{self, Fatal, Stop, fallback, finish_syncs, fire, swap};

// These re-exports keep the paths of the first release working.
#[doc(hidden)]
pub use crate::process::{End, Load, Options, Process, Reload};

/// Runs a node until its input ends, SIGTERM or SIGINT arrives, the reader closes standard output, or the
/// plugin traps.
pub fn run(plugin: &Plugin, options: Options) -> io::Result<End> {
    let mut stop = Stop::on_signals()?;
    let request_timeout = options.timeouts.request_timeout;
    let Some((mut node, reload)) = process::start(plugin, options) else { return Ok(End::Trapped) };
    match serve(&mut node, &mut stop, &reload, Pauses::watch(request_timeout)?) {
        Ok(end) => Ok(end),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(End::Finished),
        Err(error) => Err(error),
    }
}

/// The event loop.
fn serve(
    node: &mut Node<Process>,
    stop: &mut Stop,
    reload: &Reload,
    mut pauses: Option<Pauses>,
) -> io::Result<End> {
    let mut input = Input::default();
    let mut woken = Woken::Alarm;
    let mut keyboard = Keyboard::detect();
    if keyboard.is_some() {
        node.log(Level::Info, keyboard::HINT);
    }
    loop {
        let handled = match woken {
            Woken::Version => swap(node, reload).map(drop),
            _ => Ok(()),
        };
        let handled = handled
            .and_then(|()| finish_syncs(node))
            .and_then(|()| handle_lines(node, &mut input, reload, &mut keyboard))
            .and_then(|()| fire(node));
        fallback::record(node, reload);
        write_outbox(node, &mut input, pauses.as_mut())?;
        if let Err((occasion, trap)) = handled {
            let id = node.id().to_owned();
            node.environment().report(&id, &occasion, &trap);
            return Ok(End::Trapped);
        }
        if input.has_ended() {
            warn_if_uninitialised(node);
            return Ok(End::Finished);
        }
        if waits_for_input_only(node, reload) {
            match stop.while_idle(|| input.read(rustix::stdio::stdin()))? {
                None => return Ok(End::Finished),
                Some(true) => continue,
                Some(false) if pauses.as_ref().is_some_and(Pauses::is_pending) => continue,
                Some(false) => {}
            }
        }
        woken = wait(node, stop, reload)?;
        match woken {
            Woken::Input => drop(input.read(rustix::stdio::stdin())?),
            Woken::Alarm | Woken::Version => {}
            Woken::Stop => return Ok(End::Finished),
        }
    }
}

/// Writes and clears the outbox, without the replies that a pause has made late.
fn write_outbox(node: &mut Node<Process>, input: &mut Input, pauses: Option<&mut Pauses>) -> io::Result<()> {
    let all = node.outbox().bytes();
    let filtered = pauses.and_then(|pauses| pauses.filter(input.take_returned(), all));
    write_all(rustix::stdio::stdout(), filtered.as_ref().map_or(all, |filtered| &filtered.output))?;
    node.outbox().clear();
    if let Some(Filtered { dropped: count @ 1.., .. }) = filtered {
        let replies = if count == 1 { "1 reply".to_owned() } else { format!("{count} replies") };
        let text =
            format!("dropped {replies} that a pause of this process may have delayed past --request-timeout");
        node.log(Level::Warn, &text);
    }
    Ok(())
}

/// Warns about messages that are still queued for `init`. Otherwise the node would appear to have ignored
/// them.
fn warn_if_uninitialised(node: &mut Node<Process>) {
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

/// Passes every complete line to the node. An error holds the trap and describes what the node was doing.
fn handle_lines(
    node: &mut Node<Process>,
    input: &mut Input,
    reload: &Reload,
    keyboard: &mut Option<Keyboard>,
) -> Result<(), Fatal> {
    let (mut gathered, mut now_ns) = (0..0, 0);
    while let Some(Line { number, text }) = input.next_line() {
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
        // No plugin code runs between the lines of a batch, so they share one reading of the clock.
        if gathered.is_empty() {
            now_ns = node.environment().now_ns();
        }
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
    receive_gathered(node, gathered)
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
    node.environment().file_disk().is_none()
        && !reload.is_ready()
        && node.next_alarm_ns().is_none()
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
    let timeout = node.next_alarm_ns().map(|alarm_ns| {
        let wait_ns = alarm_ns.saturating_sub(node.environment().now_ns());
        Timespec { tv_sec: (wait_ns / 1_000_000_000) as i64, tv_nsec: (wait_ns % 1_000_000_000) as i64 }
    });
    let disk = node.environment().file_disk().map(|disk| disk.ready());
    let mut fds = [
        PollFd::from_borrowed_fd(rustix::stdio::stdin(), PollFlags::IN),
        PollFd::from_borrowed_fd(stop.signals(), PollFlags::IN),
        PollFd::from_borrowed_fd(rustix::stdio::stdout(), PollFlags::empty()),
        PollFd::from_borrowed_fd(reload.ready(), PollFlags::IN),
        // Without a disk, this slot repeats the previous descriptor. Its result is never read.
        PollFd::from_borrowed_fd(disk.unwrap_or(reload.ready()), PollFlags::IN),
    ];
    match poll(&mut fds, timeout.as_ref()) {
        Ok(0) | Err(Errno::INTR) => return Ok(Woken::Alarm),
        Ok(_) => {}
        Err(error) => return Err(error.into()),
    }
    let [stdin, signals, stdout, version, _] = fds.map(|fd| fd.revents());
    if !signals.is_empty() || stdout.contains(PollFlags::ERR) {
        return Ok(Woken::Stop);
    }
    if !version.is_empty() {
        return Ok(Woken::Version);
    }
    Ok(if stdin.is_empty() { Woken::Alarm } else { Woken::Input })
}

fn write_all(fd: BorrowedFd<'_>, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        match rustix::io::write(fd, bytes) {
            Ok(written) => bytes = &bytes[written..],
            Err(Errno::INTR) => {}
            Err(Errno::AGAIN) => {
                retry_on_intr(|| poll(&mut [PollFd::from_borrowed_fd(fd, PollFlags::OUT)], None))?;
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
