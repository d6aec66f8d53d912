//! One session of a shell: applies the user's commands to the cluster, and advances virtual time.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use glomers_protocol::{excerpt, json};
use glomers_simulator::nemesis::{FaultAction, SwapMode};
use glomers_simulator::versions::Version;
use glomers_simulator::workload::none;
use glomers_simulator::{Test, live::Live};

use super::news::Reporter;
use super::rollout::Rollout;
use super::{Console, Input, Sequel, Shell};
use crate::Plan;
use crate::debug::faults::{DEFAULT_DURATION_MS, FaultCommand};
use crate::debug::telling::short;

/// The maximum virtual time to simulate between two checks for input. If the simulation is slower than real
/// time, virtual time falls behind instead of catching up.
const STEP_NS: u64 = 250_000_000;

/// The maximum number of steps of `STEP_NS` to wait for pending swaps at the end of a run.
const FINAL_SWAP_STEPS: usize = 120;

/// How often a non-interactive session checks for an interrupt while it waits for another thread.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The maximum number of characters of a service's data that the `state` command prints.
const MAX_STATE_CHARS: usize = 1 << 20;

/// The most bytes of a node's state that a terminal shows without abbreviating its fields.
const MAX_TYPED_STATE: usize = 600;

/// The configuration and the builds with which the next run starts.
pub(super) struct Sources {
    pub shell: Arc<Shell>,
    /// The latest build that the user tried to swap all nodes to. Before the first such swap, it is the
    /// initial build.
    pub latest: Version,
    /// The latest build of the plugin that `--plugin` names.
    pub own: Option<Version>,
}

pub(super) struct Session<'s, 't> {
    pub shell: &'s Shell,
    pub plan: &'s Plan,
    pub live: Live<'t>,
    pub sources: &'s mut Sources,
    pub console: &'s mut dyn Console,
    pub reporter: Reporter,
    pub rollout: Rollout,
    /// The real time at which virtual time was last advanced.
    clock: Instant,
    pub sequel: Option<Sequel>,
}

impl<'s, 't> Session<'s, 't> {
    pub fn new(
        shell: &'s Shell,
        plan: &'s Plan,
        live: Live<'t>,
        sources: &'s mut Sources,
        console: &'s mut dyn Console,
    ) -> Session<'s, 't> {
        plan.trial.test.variation.versions.builds.push(sources.latest.clone());
        let rollout = Rollout::complete(sources.latest.clone(), shell.nodes.len());
        let (reporter, clock) = (Reporter::default(), Instant::now());
        Session { shell, plan, live, sources, console, reporter, rollout, clock, sequel: None }
    }

    /// Runs the session until it ends. Returns the live run, before its final phases, and the user's choice
    /// of what follows. That choice is `None` if the nodes could not continue.
    pub fn run(mut self) -> (Live<'t>, Option<Sequel>) {
        self.live.set_rate(if self.plan.spec.is_set("rate") { self.plan.spec.rate } else { 0.0 });
        let (Test { workload, seed, .. }, nodes) = (&self.plan.trial.test, self.shell.nodes.join(", "));
        self.console.inform(&format!("{workload} on {nodes}, seed {seed}; type `help` for the commands"));
        self.report();
        self.check_state();
        while self.is_running() {
            let input = self.console.input(true);
            if self.console.is_interactive() {
                self.step(u64::MAX);
            }
            self.handle(input);
        }
        if let Some(limit) = self.live.reached_limit() {
            self.console.inform(&format!("the run has reached its limit of {limit}, so it ends here"));
            self.sequel = Some(Sequel::Quit);
        }
        self.settle();
        (self.live, self.sequel)
    }

    fn is_running(&self) -> bool {
        self.sequel.is_none() && !self.live.is_over()
    }

    /// Whether all nodes run `build` as a result of the latest swap, and no node is crashed or degraded.
    fn is_current(&self, build: &Version) -> bool {
        *build == self.rollout.build && self.outdated_nodes().is_empty() && self.broken_nodes().is_empty()
    }

    fn has_workload(&self) -> bool {
        self.shell.workload.name() != none::NAME
    }

    fn handle(&mut self, input: Option<Input>) {
        match input {
            None | Some(Input::Interrupt) => return,
            Some(Input::End) => self.sequel = Some(Sequel::Quit),
            Some(Input::Built(Err(error))) => {
                self.console.print(&[format!("{error:#}")]);
                self.console.inform("the old version keeps running until the next save");
            }
            Some(Input::Built(Ok(build))) if self.is_current(&build) => {
                self.console.inform("the build has not changed the plugin");
            }
            Some(Input::Built(Ok(build))) => {
                self.sources.own = Some(build.clone());
                self.swap(build, (0..self.shell.nodes.len()).collect(), SwapMode::Plain);
            }
            Some(Input::Configured(Err(error))) => self.console.inform(&format!("{error:#}")),
            Some(Input::Configured(Ok(shell))) => {
                self.console.inform(match shell.request.spec.to_string() == self.shell.request.spec.to_string() {
                    true => "host.toml has changed, but the shell takes only its workload and settings; pass other flags to the shell",
                    false => "host.toml has changed; type `fresh` to start nodes with its workload and settings",
                });
                self.sources.shell = shell;
            }
            Some(Input::Line(line)) => self.execute(&line).unwrap_or_else(|it| self.console.reject(&it)),
        }
        self.report();
    }

    pub fn load(&mut self, rate: f64) -> Result<()> {
        ensure!(self.has_workload(), "`load` needs a workload; start the shell with -w, as in `-w echo`");
        self.live.set_rate(rate);
        Ok(())
    }

    pub fn call(&mut self, node: usize, body: String) {
        let omission = self.live.call(node, body).filter(|_| self.has_workload());
        self.wait(u64::MAX);
        let (is_complete, reply) = (self.live.is_call_complete(), self.live.take_reply());
        self.print_for(node, reply.as_deref().unwrap_or("no reply; the request may still have taken effect"));
        if reply.is_none()
            && is_complete
            && let Some(why) = self.live.why_unanswered(node)
        {
            self.console.inform(&why);
        }
        if let Some(reason) = omission {
            self.console.inform(&format!("this request is not in the history: {reason}"));
        }
    }

    pub fn begin_fault(&mut self, FaultCommand { label, action, duration_ms }: FaultCommand) {
        let is_cut = matches!(action, FaultAction::StartPartition(..));
        let duration_ms = duration_ms.or((!is_cut).then_some(DEFAULT_DURATION_MS));
        let end = duration_ms.map_or_else(|| "until `heal`".to_owned(), |ms| format!("for {ms} ms"));
        self.console.inform(&format!("{label} {end}"));
        self.live.begin_fault(label, action, duration_ms.map(|ms| ms * 1_000_000));
    }

    /// Prints a node's state, or one top-level field of it. On a terminal, a long state is shortened.
    pub fn print_state(&mut self, node: usize, field: Option<&str>) {
        let name = &self.shell.nodes[node];
        let state = self.live.state(node).map(|state| match field {
            Some(field) => json::field(&state, field).unwrap_or("no such field").to_owned(),
            None if self.console.is_interactive()
                && state.len() > MAX_TYPED_STATE
                && state.starts_with('{') =>
            {
                let mut fields = Vec::new();
                let _ = json::scan_object(&state, |it| fields.push(short(&state[it.span])));
                format!("{{{}}}  (`state {name} FIELD` prints a whole field)", fields.join(","))
            }
            None => state,
        });
        let why = if self.live.is_running(node) { "does not export `inspect`" } else { "is not running" };
        self.print_for(node, &state.unwrap_or_else(|| format!("no state: the plugin {why}")));
    }

    /// Prints a service's data. For an empty service, prints "no data" only if the user asked for that
    /// service by name.
    pub fn print_service(&mut self, service: &str, is_named: bool) {
        if let Some(state) = self.live.service_state(service).or(is_named.then(|| "no data".to_owned())) {
            self.console.print(&[format!("{service}  {}", excerpt(&state, MAX_STATE_CHARS))]);
        }
    }

    fn print_for(&mut self, node: usize, text: &str) {
        self.console.print(&[format!("{}  {}", self.shell.nodes[node], excerpt(text, usize::MAX))]);
    }

    pub fn trace(&mut self, nodes: &[usize]) {
        let mode = if nodes.is_empty() { "off" } else { "on, until `trace off`" };
        self.console.inform(&format!("the trace is {mode}"));
        self.reporter.traced = nodes.iter().map(|node| self.shell.nodes[*node].clone()).collect();
    }

    /// Advances virtual time until `until_ns`, until the current `call` completes, or until the user
    /// interrupts.
    pub fn wait(&mut self, until_ns: u64) {
        loop {
            self.step(until_ns);
            if !self.is_running() || self.live.is_call_complete() || self.live.now_ns() >= until_ns {
                return;
            }
            match self.console.input(false) {
                Some(Input::Interrupt) => return,
                input => self.handle(input),
            }
        }
    }

    /// Waits for a result from another thread. Returns `None` if the user interrupts. During the wait,
    /// virtual time advances only in an interactive session.
    pub fn wait_for<T>(&mut self, receiver: &Receiver<T>) -> Option<T> {
        let is_interactive = self.console.is_interactive();
        loop {
            match receiver.recv_timeout(if is_interactive { Duration::ZERO } else { POLL_INTERVAL }) {
                Err(RecvTimeoutError::Timeout) if self.sequel.is_none() => {}
                result => break result.ok(),
            }
            if is_interactive {
                self.step(u64::MAX);
            }
            match self.console.input(false) {
                Some(Input::Interrupt) => break None,
                input => self.handle(input),
            }
        }
    }

    fn step(&mut self, until_ns: u64) {
        let elapsed_ns = std::mem::replace(&mut self.clock, Instant::now()).elapsed().as_nanos() as u64;
        let step_ns = if self.console.is_interactive() { elapsed_ns.min(STEP_NS) } else { STEP_NS };
        self.live.advance(until_ns.min(self.live.now_ns() + step_ns));
        self.report();
    }

    /// Ends the load and the faults, and lets pending swaps finish.
    fn settle(&mut self) {
        self.live.set_rate(0.0);
        self.live.heal();
        for _ in 0..FINAL_SWAP_STEPS {
            if self.live.is_swapping() {
                self.live.advance(self.live.now_ns() + STEP_NS);
                self.report();
            }
        }
        self.report();
        self.report_swaps();
    }

    fn report(&mut self) {
        let news = self.live.news(!self.reporter.traced.is_empty());
        let has_begun_swap = self.follow_checks(&news);
        self.reporter.report(news, &mut self.live, &self.shell.nodes, self.console);
        if has_begun_swap {
            return self.report();
        }
        if !self.live.is_swapping() {
            self.report_swaps();
        }
        if self.console.is_interactive() {
            self.console.show_status(&self.status());
        }
    }

    fn broken_nodes(&self) -> Vec<String> {
        let describe = |(node, name)| match self.live.has_crashed(node) {
            true => Some(format!("{name} crashed")),
            false => self.live.condition(node).is_degraded.then(|| format!("{name} degraded")),
        };
        self.shell.nodes.iter().enumerate().filter_map(describe).collect()
    }

    pub fn status(&self) -> String {
        let outdated = self.outdated_nodes();
        let versions = match outdated.len() {
            count if count == 0 || self.live.is_swapping() => None,
            count if count == self.shell.nodes.len() => Some("old version".to_owned()),
            _ => Some(format!("mixed versions ({} old)", outdated.join(" "))),
        };
        let problems =
            [self.broken_nodes(), Vec::from_iter(versions), self.live.faults()].concat().join(", ");
        let problems = if problems.is_empty() { "no faults" } else { &problems };
        let swap = if self.live.is_swapping() { " | swapping" } else { "" };
        format!("{} | load {} | {problems}{swap}", self.reporter.window.summary(), self.live.rate())
    }
}
