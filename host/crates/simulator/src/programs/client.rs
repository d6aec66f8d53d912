//! The client program of a simulated server. It is an ordinary Maelstrom program on a separate machine, which
//! faults never target.

use glomers_programs::{self as program, DiskRequest, Options, Process, SharedStack, Stop};
use glomers_runtime::guest::TrapCause;
use glomers_runtime::node::disk::Contents;
use smol_str::SmolStr;

use super::clock::Clock;
use super::streams::{Ending, Streams};
use super::{Server, SimulatedProgram};
use crate::cluster::{Death, Output};
use crate::log::Line;

pub(super) struct Client {
    /// The host name of the client's machine.
    pub name: SmolStr,
    pub stack: SharedStack,
    pub streams: Streams,
    /// The number of events that the client has handled.
    pub events: u64,
    process: Option<Process>,
    clock: Clock,
    output: program::Output,
}

impl Client {
    /// A client that has not run yet.
    pub fn new(
        name: SmolStr,
        program: &SimulatedProgram,
        options: &Options,
        seed: u64,
        stack: SharedStack,
    ) -> Client {
        let mut process = Process::new(&program.executable, options, seed, &Contents::new(options.disk));
        process.attach(stack.clone());
        let (streams, output) = Default::default();
        Client { name, stack, streams, events: 0, process: Some(process), clock: Clock::new(0), output }
    }

    /// Applies an event, and runs the program until it blocks. It never restarts, so its syncs need no disk.
    pub fn run(&mut self, now_ns: u64, event: impl FnOnce(&mut Process)) {
        let Some(process) = &mut self.process else { return };
        self.events += 1;
        event(process);
        let mut has_synced = true;
        while std::mem::take(&mut has_synced) {
            process.run(self.clock.read(now_ns), &mut self.output);
            for request in self.output.disk.drain(..) {
                if let DiskRequest::Sync(call, _) = request {
                    process.synced(call);
                    has_synced = true;
                }
            }
        }
        self.streams.read_stderr(&self.output.stderr, process.exit().is_some(), &self.name, now_ns);
        self.output.stderr.clear();
    }

    pub fn next_alarm_ns(&self) -> Option<u64> {
        self.clock.time_of(self.process.as_ref()?.next_alarm_ns()?)
    }

    pub fn limitation(&self) -> Option<String> {
        self.process.as_ref()?.limitation()
    }

    /// Passes the client's messages to `take`. If the client has exited, returns the reason as a phrase that
    /// follows the node's name.
    pub fn drain(&mut self, server: &Server, take: &mut dyn FnMut(Output<'_>)) -> Option<Death> {
        let exit = self.process.as_ref().and_then(Process::exit);
        self.streams.read_stdout(&self.output.stdout, exit.is_some(), take);
        self.output.stdout.clear();
        let Ending { predicate, details, .. } = self.streams.ending(exit?, &server.client);
        // The built-in client exits with status 1 if a check fails, and its last line names the check.
        let is_mismatch = server.has_built_in_client && matches!(exit?.stop, Stop::Status(1));
        if let Some(line) = self.streams.log.last().filter(|_| is_mismatch) {
            self.process = None;
            let reason = format!("failed a check of [server.client] before the load: {}", line.text);
            return Some(Death { reason, details: Vec::new(), cause: Some(TrapCause::Unsupported) });
        }
        let cause = self.limitation().map(|clause| format!(". Before that, it {clause}")).unwrap_or_default();
        self.process = None;
        Some(Death {
            reason: format!("lost its client program, which {predicate}{cause}"),
            details,
            cause: Some(TrapCause::Unsupported),
        })
    }

    /// Merges the client's log into its node's log, in chronological order.
    pub fn add_log(self, node: &SmolStr, log: &mut Vec<Line>) {
        let label = |line: Line| Line { node: node.clone(), text: format!("client: {}", line.text), ..line };
        log.extend(self.streams.log.into_iter().map(label));
        log.sort_by_key(|line| line.time_ns);
    }
}
