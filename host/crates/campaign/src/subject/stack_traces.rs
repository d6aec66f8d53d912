//! Rewrites the file paths in a program's stack traces so that they can be opened from the working directory.
//! The compiled program contains no local paths, so that its build is identical on every machine.

use std::cell::OnceCell;
use std::path::Path;

use glomers_protocol::interface::DroppedReply;
use glomers_simulator::cluster::{Broker, Cluster, Condition, Delivery, Output, SwapIncident, Written};
use glomers_simulator::disks::SimulatedDisk;
use glomers_simulator::log::Log;
use glomers_simulator::machines::Machines;
use glomers_simulator::nemesis::{Skew, SwapOrder};
use glomers_toolchains::program::StackPaths;

/// Wraps a cluster, and rewrites the source paths in its crash reports and logs.
pub(super) struct WithSourcePaths<'p, C> {
    cluster: C,
    translator: Translator<'p>,
}

/// Rewrites the paths in stack frames. It reads the program's manifests lazily, when it sees the first stack
/// trace.
struct Translator<'p> {
    program: &'p Path,
    paths: OnceCell<StackPaths>,
}

impl Translator<'_> {
    fn translate(&self, line: &str) -> Option<String> {
        self.paths.get_or_init(|| StackPaths::of(self.program)).translate(line)
    }

    fn apply(&self, line: &mut String) {
        if let Some(translated) = self.translate(line) {
            *line = translated;
        }
    }
}

impl<'p, C> WithSourcePaths<'p, C> {
    /// Wraps `cluster`, whose nodes run the program at the path `program`.
    pub fn new(cluster: C, program: &'p Path) -> Self {
        WithSourcePaths { cluster, translator: Translator { program, paths: OnceCell::new() } }
    }
}

/// Whether a log line looks like a Go, JavaScript or Python stack frame, or like the first line of a Rust
/// panic.
fn is_frame(line: &str) -> bool {
    // Python prefixes the lines of an exception group with `|`.
    let text = line.trim_start_matches([' ', '|']);
    line.starts_with('\t') || ["at ", "File \"", "thread '"].iter().any(|start| text.starts_with(start))
}

macro_rules! forward {
    ($($name:ident($($argument:ident: $kind:ty),*) $(-> $result:ty)?;)*) => {
        $(fn $name(&mut self, $($argument: $kind),*) $(-> $result)? {
            self.cluster.$name($($argument),*)
        })*
    };
}

#[deny(clippy::missing_trait_methods)]
impl<C: Cluster> Cluster for WithSourcePaths<'_, C> {
    fn running_plugin(&self, node: usize) -> Option<String> {
        self.cluster.running_plugin(node)
    }

    fn requested_plugin(&self, node: usize) -> Option<String> {
        self.cluster.requested_plugin(node)
    }

    fn condition(&self, node: usize) -> Condition {
        self.cluster.condition(node)
    }

    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>)) {
        self.cluster.drain(&mut |node, mut output| {
            if let Output::Death(death) = &mut output {
                death
                    .details
                    .iter_mut()
                    .chain([&mut death.reason])
                    .for_each(|line| self.translator.apply(line));
            }
            take(node, output);
        });
    }

    fn written(&mut self, node: usize) -> Written {
        let mut written = self.cluster.written(node);
        let errors =
            written.tail.iter_mut().filter(|line| line.strip_prefix("stderr: ").is_some_and(is_frame));
        errors.for_each(|line| self.translator.apply(line));
        written
    }

    /// Returns the blocked tasks with only the stack frames of the user's own code. If the source is
    /// unavailable, the frames of Go's package `main` count as the user's.
    fn blocked_tasks(&mut self, node: usize) -> Vec<(String, Vec<String>)> {
        let own = |frame: String| {
            self.translator.translate(&frame).or_else(|| frame.starts_with("main.").then_some(frame))
        };
        let mut tasks = self.cluster.blocked_tasks(node);
        tasks.retain_mut(|(_, frames)| {
            *frames = std::mem::take(frames).into_iter().filter_map(own).collect();
            !frames.is_empty()
        });
        tasks
    }

    fn stop(&mut self) -> Vec<Log> {
        let mut logs = self.cluster.stop();
        for log in &mut logs {
            if let Log::Lines(lines) = log {
                let frames = lines.iter_mut().filter(|line| is_frame(&line.text));
                frames.for_each(|line| self.translator.apply(&mut line.text));
            }
        }
        logs
    }

    fn may_have_output(&self) -> bool {
        self.cluster.may_have_output()
    }

    forward! {
        start(node: usize, now_ns: u64);
        kill(node: usize);
        pause(node: usize, paused: bool);
        skew(node: usize, skew: Option<Skew>, now_ns: u64);
        swap(node: usize, again: bool, now_ns: u64);
        swap_back(node: usize, now_ns: u64);
        swap_to(node: usize, build: usize, is_forced: bool, now_ns: u64);
        order_swap(node: usize, order: &SwapOrder, now_ns: u64);
        open_handlers(node: usize, now_ns: u64) -> Option<String>;
        log(node: usize) -> &[glomers_simulator::log::Line];
        deliver(node: usize, now_ns: u64, message: Delivery<'_>);
        expect_more(node: usize);
        shorten_requests(node: usize, timeout: Option<std::time::Duration>);
        fire(node: usize, now_ns: u64);
        next_alarm_ns(node: usize) -> Option<u64>;
        requested_sleep_ns(node: usize, delay_ns: u64) -> Option<u64>;
        take_swap_incidents() -> Vec<(usize, SwapIncident)>;
        wait(until_ns: u64) -> u64;
        synced(node: usize, now_ns: u64, call: u64);
        start_timers(node: usize, now_ns: u64);
        choose_version(node: usize, is_upgraded: bool);
        disk(node: usize) -> Option<&mut SimulatedDisk>;
        inspect(node: usize, now_ns: u64) -> Option<String>;
        state_warnings(node: usize) -> Vec<String>;
        try_fresh(node: usize, build: usize) -> Option<Result<Vec<String>, String>>;
        broker() -> Option<&mut dyn Broker>;
        machines() -> Option<&mut dyn Machines>;
        dropped_reply(node: usize) -> Option<DroppedReply>;
        late_replies(node: usize) -> u64;
        timed_out_calls(node: usize) -> &[u64];
        end_input(node: usize);
    }
}
