//! Runs a stdio program as a sandboxed node in real time: the host's standard streams become the program's.
//! Its files stay in memory.

use std::io::{self, BufRead, Read, Write};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use glomers_programs::{DiskRequest, Executable, Exit, Options, Output, Process, Time};
use glomers_protocol::{Envelope, diagnostics, json};
use glomers_runtime::node::disk::Contents;
use glomers_stdio::keyboard::{self, Keyboard};

/// Runs a program until it exits. `seed` should be random.
pub(super) fn run(executable: &Executable, options: &Options, seed: u64) -> io::Result<Exit> {
    let mut process = Process::new(executable, options, seed, &Contents::default());
    let (mut input, started) = (Some(read_input()?), Instant::now());
    let mut output = Output::default();
    loop {
        process.run(now(started), &mut output);
        forward(&mut output.stdout, io::stdout().lock())?;
        // A closed log must not stop a node.
        let _ = forward(&mut output.stderr, io::stderr().lock());
        if let Some(exit) = process.exit() {
            return Ok(exit.clone());
        }
        let syncs = output.disk.drain(..).filter_map(|request| match request {
            DiskRequest::Sync(call, _) => Some(call),
            DiskRequest::Write(_) | DiskRequest::Repair(_) | DiskRequest::Writeback(_) => None,
        });
        if syncs.map(|call| process.synced(call)).count() > 0 {
            continue;
        }
        let alarm_ns = process.next_alarm_ns().unwrap_or(u64::MAX);
        let timeout = Duration::from_nanos(alarm_ns.saturating_sub(now(started).monotonic_ns));
        match input.as_ref().map(|input| input.recv_timeout(timeout)) {
            Some(Ok(bytes)) => process.write_input(&bytes),
            Some(Err(RecvTimeoutError::Timeout)) => {}
            Some(Err(RecvTimeoutError::Disconnected)) => {
                input = None;
                process.close_input();
            }
            None => thread::sleep(timeout),
        }
    }
}

fn now(started: Instant) -> Time {
    let wall = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Time {
        monotonic_ns: Time::UPTIME_NS + started.elapsed().as_nanos() as u64,
        wall_ns: wall.as_nanos() as u64,
    }
}

fn forward(bytes: &mut Vec<u8>, mut stream: impl Write) -> io::Result<()> {
    let written = stream.write_all(bytes).and_then(|()| stream.flush());
    bytes.clear();
    written
}

/// Reads standard input on another thread. The channel closes at the end of the input.
fn read_input() -> io::Result<Receiver<Vec<u8>>> {
    let (sender, receiver) = sync_channel(16);
    thread::Builder::new().name("stdin".into()).spawn(move || {
        if let Some(keyboard) = Keyboard::detect() {
            return read_typed_lines(keyboard, &sender);
        }
        let mut buffer = vec![0; 64 << 10];
        loop {
            match io::stdin().read(&mut buffer) {
                Ok(count @ 1..) if sender.send(buffer[..count].to_vec()).is_ok() => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                _ => return,
            }
        }
    })?;
    Ok(receiver)
}

/// Sends each typed line as a whole message, until the input or the program ends.
fn read_typed_lines(mut keyboard: Keyboard, sender: &SyncSender<Vec<u8>>) {
    keyboard::HINT.lines().for_each(diagnostics::note);
    let mut node = String::new();
    for line in io::stdin().lock().split(b'\n').map_while(Result::ok) {
        let messages = match Envelope::parse(&line) {
            Ok(_) => Ok(vec![String::from_utf8_lossy(&line).into_owned()]),
            Err(reason) => keyboard.messages(&line, &reason.to_string(), &node),
        };
        for message in messages.inspect_err(|hint| diagnostics::note(hint)).unwrap_or_default() {
            node = initialized_node(&message).unwrap_or(node);
            if sender.send((message + "\n").into_bytes()).is_err() {
                return;
            }
        }
    }
}

/// The name that a message gives to its node, if it is an `init`.
fn initialized_node(message: &str) -> Option<String> {
    let init = Envelope::parse(message.as_bytes()).ok().filter(|message| message.fields.is("init"))?;
    serde_json::from_str(json::field(init.body, "node_id")?).ok()
}
