//! A running program. The driver passes in input and the time; the process runs until every thread is blocked.

use std::collections::BTreeMap;
use std::task::{Context, Poll, Waker};

use glomers_protocol::interface::Origin;
use glomers_runtime::node::disk::Contents;
use glomers_runtime::sandbox::for_tools::depends_on_tier;

use super::descriptors::Stream;
use super::executable::{Executable, Fiber, Launcher};
use super::exit::{Exit, Stop};
use super::goroutines::{GoroutineStack, Probe};
use super::kernel::{Kernel, Options, Output, Thread, Time};
use super::scheduler::{MAIN, ThreadId};
use super::sockets::SharedStack;

/// One incarnation of a program. Dropping it kills the program.
pub struct Process {
    main: Thread,
    executable: Executable,
    launcher: Launcher,
    fibers: BTreeMap<ThreadId, Fiber>,
    exit: Option<Exit>,
}

impl Process {
    /// Creates a process whose files are those on `disk`. The seed decides its random numbers and its thread interleaving.
    /// Nothing runs before [`Process::run`].
    pub fn new(executable: &Executable, options: &Options, seed: u64, disk: &Contents) -> Process {
        let launcher = executable.launcher();
        let deadline = launcher.sandbox().deadline(options.limits.event_timeout);
        let main = Thread::main(Kernel::new(options, executable.environment(), seed, disk, deadline));
        let fibers = BTreeMap::from([(MAIN, launcher.launch(main.clone(), None))]);
        Process { main, executable: executable.clone(), launcher, fibers, exit: None }
    }

    /// Gives the process its machine's network stack, before it first runs. Software with sockets is written for Linux
    /// servers, so it also gets the guarantee that all their file systems add to POSIX.
    pub fn attach(&mut self, stack: SharedStack) {
        let mut kernel = self.main.kernel();
        kernel.attach(stack);
        kernel.files.syncs_paths = true;
    }

    /// Reports that the driver has changed the state of its sockets.
    pub fn wake_sockets(&mut self) {
        self.main.kernel().scheduler.input_arrived();
    }

    /// Creates a durable file before the process first runs, unless the path exists. If that fails, the process ends.
    pub fn provide_file(&mut self, path: &str, bytes: &[u8]) {
        let provided = self.main.kernel().files.provide(path, bytes);
        if let Err(reason) = provided {
            self.end(Exit { stop: Stop::Unsupported(reason), frames: Vec::new() });
        }
    }

    /// The first thing that the program was refused and that may work natively, as a clause after "it".
    pub fn limitation(&self) -> Option<String> {
        self.main.kernel().limitation.clone()
    }

    /// Appends to standard input.
    pub fn write_input(&mut self, bytes: &[u8]) {
        let written = self.main.kernel().add_input(bytes);
        if let Err(stop) = written {
            self.end(Exit { stop, frames: Vec::new() });
        }
    }

    /// Ends standard input.
    pub fn close_input(&mut self) {
        let mut kernel = self.main.kernel();
        kernel.is_input_closed = true;
        kernel.scheduler.input_arrived();
    }

    /// Reports that the disk has finished a [sync](super::DiskRequest::Sync).
    pub fn synced(&mut self, call: u64) {
        let mut kernel = self.main.kernel();
        kernel.unfinished_syncs.remove(&call);
        kernel.scheduler.synced(call);
    }

    /// Runs the program until all its threads are blocked or it exits, and appends what it produced to `output`.
    pub fn run(&mut self, time: Time, output: &mut Output) {
        let mut kernel = self.main.kernel();
        kernel.advance(time);
        std::mem::swap(&mut kernel.output, output);
        drop(kernel);
        while self.exit.is_none() && self.step() {}
        let mut kernel = self.main.kernel();
        kernel.advance_sockets();
        std::mem::swap(&mut kernel.output, output);
        output.disk.append(&mut kernel.files.requests);
    }

    /// Whether the program has read a file that was on the disk when it started.
    pub fn has_read_back(&self) -> bool {
        self.main.kernel().files.has_read_back
    }

    /// When the process must run again, on its monotonic clock, if no input arrives.
    pub fn next_alarm_ns(&self) -> Option<u64> {
        let kernel = self.main.kernel();
        let sockets_ns = kernel.sockets.as_ref().and_then(|stack| stack.lock().next_alarm_ns());
        kernel.scheduler.next_alarm_ns().into_iter().chain(sockets_ns).min().filter(|_| self.exit.is_none())
    }

    /// How the program ended, if it has.
    pub fn exit(&self) -> Option<&Exit> {
        self.exit.as_ref()
    }

    /// The streams that it wrote to in its last run, in order, each with the number of bytes.
    pub fn output_order(&self) -> Vec<(Origin, usize)> {
        let origin = |stream| if stream == Stream::Stdout { Origin::Stdout } else { Origin::Stderr };
        self.main.kernel().output_order.iter().map(|&(stream, length)| (origin(stream), length)).collect()
    }

    /// How long a Go program has asked to sleep. It is `None` while the simulator delays one of its goroutines.
    pub fn goroutine_sleep_ns(&self) -> Option<u64> {
        self.main.kernel().goroutines.own_sleep_ns
    }

    /// Where the goroutines of a Go program wait for each other. The program does not run.
    pub fn goroutine_stacks(&mut self) -> Vec<GoroutineStack> {
        let mut kernel = self.main.kernel();
        let can_answer = kernel.goroutines.is_go
            && matches!(kernel.goroutines.probe, Probe::Available)
            && !self.executable.has_shared_memory();
        let Some(fiber) = self.fibers.get_mut(&MAIN).filter(|_| can_answer) else { return Vec::new() };
        kernel.goroutines.probe = Probe::Requested;
        drop(kernel);
        // The fiber answers, and suspends itself again.
        let _ = fiber.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        match std::mem::replace(&mut self.main.kernel().goroutines.probe, Probe::Available) {
            Probe::Answered(stacks) => stacks,
            _ => Vec::new(),
        }
    }

    /// Runs one thread until it blocks or yields. Returns false if no thread can run.
    fn step(&mut self) -> bool {
        let Some(id) = self.main.kernel().scheduler.choose_runnable() else { return false };
        let fiber = self.fibers.get_mut(&id).expect("every thread has a fiber");
        match fiber.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Pending => {}
            Poll::Ready(Err(error)) => {
                if self.main.kernel().deadline.has_expired || depends_on_tier(&error) {
                    self.executable.require_optimized();
                }
                self.end(Exit::of(&error, id == MAIN));
            }
            Poll::Ready(Ok(())) if id == MAIN => self.end(Exit { stop: Stop::Status(0), frames: Vec::new() }),
            Poll::Ready(Ok(())) => {
                self.fibers.remove(&id);
                self.main.kernel().scheduler.remove(id);
            }
        }
        let mut kernel = self.main.kernel();
        kernel.scheduler.stepped(id);
        for (id, argument) in kernel.spawned.drain(..) {
            self.fibers.insert(id, self.launcher.launch(self.main.sibling(id), Some(argument)));
        }
        true
    }

    fn end(&mut self, mut exit: Exit) {
        self.main.kernel().note_exit();
        if let (Stop::Status(1..) | Stop::Abort, Some(path)) =
            (&exit.stop, self.main.kernel().missing_file.take())
        {
            exit.stop = Stop::MissingFile(path);
        }
        self.exit.get_or_insert(exit);
        self.fibers.clear();
    }
}
