//! One run of a shell: acts on the cluster, and lets virtual time pass.

use std::time::Instant;

use anyhow::{Result, ensure};
use glomers_protocol::excerpt;
use glomers_simulator::nemesis::{FaultAction, SwapOrder, Targets};
use glomers_simulator::versions::{Builds, Version};
use glomers_simulator::workload::none;
use glomers_simulator::{Test, live::Live};

use super::news::Reporter;
use super::{Console, Input, Sequel, Shell};
use crate::Plan;
use crate::debug::faults::{DEFAULT_DURATION_MS, FaultCommand};

/// The most virtual time between two reads of the input. A cluster that is slower than the clock falls behind it.
const STEP_NS: u64 = 250_000_000;

/// The most steps that pending swaps get at the end of a run.
const FINAL_SWAP_STEPS: usize = 60;

/// The builds that outlast a run.
pub(super) struct Plugins {
    /// The last build that was meant for all nodes.
    pub latest: Version,
    /// Whether some nodes have had a later swap.
    pub is_mixed: bool,
    /// The last build of `--plugin`.
    pub own: Option<Version>,
}

pub(super) struct Session<'s, 't> {
    pub shell: &'s Shell,
    pub plan: &'s Plan,
    pub live: Live<'t>,
    pub plugins: &'s mut Plugins,
    pub console: &'s mut dyn Console,
    pub reporter: Reporter,
    /// The real time up to which virtual time has followed the clock.
    pub clock: Instant,
    pub sequel: Option<Sequel>,
}

impl Session<'_, '_> {
    pub fn run(mut self) -> Result<Option<Version>> {
        self.builds().push(self.plugins.latest.clone());
        self.live.set_rate(if self.plan.spec.is_set("rate") { self.plan.spec.rate } else { 0.0 });
        let (Test { workload, seed, .. }, nodes) = (&self.plan.trial.test, self.shell.nodes.join(", "));
        self.console.inform(&format!("{workload} on {nodes}, seed {seed}; type `help` for the commands"));
        self.report();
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
        self.console.show_status("checking the run");
        self.console.conclude(self.check()?)?;
        let latest = Some(&self.plugins.latest);
        Ok(match self.sequel {
            Some(Sequel::Fresh) => latest.cloned(),
            None if self.console.is_interactive() => self.shell.await_fix(latest, self.console),
            _ => None,
        })
    }

    pub fn builds(&self) -> &Builds {
        Builds::of(&self.plan.trial.test.variation.versions)
    }

    fn is_running(&self) -> bool {
        self.sequel.is_none() && !self.live.is_over()
    }

    /// Whether the last swap gave this build to all nodes, and none has refused it or crashed since.
    fn is_current(&self, build: &Version) -> bool {
        let is_uniform = !self.plugins.is_mixed && !self.reporter.has_refusal;
        *build == self.plugins.latest && is_uniform && self.crashed().is_empty()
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
                self.plugins.own = Some(build.clone());
                self.swap(build, (0..self.shell.nodes.len()).collect(), false);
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
        let reply = self.live.take_reply();
        self.print_for(node, reply.as_deref().unwrap_or("no reply; the request may still have taken effect"));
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

    pub fn print_state(&mut self, node: usize) {
        let state = self.live.state(node);
        let why = if self.live.is_running(node) { "does not export `inspect`" } else { "is not running" };
        self.print_for(node, &state.unwrap_or_else(|| format!("no state: the plugin {why}")));
    }

    fn print_for(&mut self, node: usize, text: &str) {
        self.console.print(&[format!("{}  {}", self.shell.nodes[node], excerpt(text, usize::MAX))]);
    }

    pub fn trace(&mut self, nodes: &[usize]) {
        let mode = if nodes.is_empty() { "off" } else { "on, until `trace off`" };
        self.console.inform(&format!("the trace is {mode}"));
        self.reporter.traced = nodes.iter().map(|node| self.shell.nodes[*node].clone()).collect();
    }

    pub fn swap(&mut self, build: Version, nodes: Vec<usize>, is_forced: bool) {
        self.reporter.report_swaps(self.console);
        self.reporter.has_refusal = false;
        self.plugins.is_mixed = nodes.len() < self.shell.nodes.len();
        if !self.plugins.is_mixed {
            self.plugins.latest.clone_from(&build);
        }
        for &node in nodes.iter().filter(|node| !self.live.is_running(**node)) {
            let has_crashed = self.live.has_crashed(node);
            let fate = if has_crashed { "restarts with this build" } else { "swaps when it runs again" };
            self.console.inform(&format!("{} {fate}", self.shell.nodes[node]));
        }
        let order = SwapOrder { build: self.builds().push(build), is_forced };
        self.live.act(FaultAction::SwapTo(Targets { share: None, nodes }, order));
    }

    /// Lets time pass until `until_ns`, the end of the current call, or an interrupt.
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
            }
        }
        self.report();
        self.reporter.report_swaps(self.console);
    }

    fn report(&mut self) {
        self.reporter.report(&mut self.live, self.console);
        if self.console.is_interactive() {
            self.console.show_status(&self.status());
        }
    }

    fn crashed(&self) -> Vec<String> {
        let nodes = self.shell.nodes.iter().enumerate().filter(|(node, _)| self.live.has_crashed(*node));
        nodes.map(|(_, name)| format!("{name} crashed")).collect()
    }

    pub fn status(&self) -> String {
        let faults = [self.live.faults(), self.crashed()].concat().join(", ");
        let faults = if faults.is_empty() { "no faults" } else { &faults };
        let swap = if self.live.is_swapping() { " | swapping" } else { "" };
        format!("{} | load {} | {faults}{swap}", self.reporter.window.summary(), self.live.rate())
    }
}
