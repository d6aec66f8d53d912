//! One run of a shell: carries out commands, and lets virtual time pass.

use std::time::Instant;

use anyhow::{Result, ensure};
use glomers_protocol::{HOST, excerpt};
use glomers_simulator::live::Live;
use glomers_simulator::nemesis::{FaultAction, SwapOrder, Targets};
use glomers_simulator::versions::{Builds, Version};
use glomers_simulator::workload::none;

use super::command::{Command, HELP};
use super::news::Reporter;
use super::{Console, Input, Sequel, Shell};
use crate::Plan;
use crate::debug::faults::{DEFAULT_DURATION_MS, FaultCommand};
use crate::trial::spec::shell::quoted_path;

/// The most virtual time between two reads of the input. A cluster that is slower than the clock falls behind it.
const STEP_NS: u64 = 250_000_000;

/// The most steps that pending swaps get at the end of a run.
const FINAL_SWAP_STEPS: usize = 60;

pub(super) struct Session<'s, 't> {
    shell: &'s Shell,
    plan: &'s Plan,
    live: Live<'t>,
    /// The last build that was meant for all nodes.
    latest: &'s mut Version,
    /// Whether some nodes have had a later swap.
    is_mixed: bool,
    /// The last build of `--plugin`.
    own: &'s mut Option<Version>,
    console: &'s mut dyn Console,
    reporter: Reporter,
    rate: f64,
    /// The real time up to which virtual time has followed the clock.
    clock: Instant,
    sequel: Option<Sequel>,
}

impl<'s, 't> Session<'s, 't> {
    pub fn new(
        shell: &'s Shell,
        plan: &'s Plan,
        mut live: Live<'t>,
        (latest, own): (&'s mut Version, &'s mut Option<Version>),
        console: &'s mut dyn Console,
    ) -> Self {
        let rate = if plan.spec.is_set("rate") { plan.spec.rate } else { 0.0 };
        live.set_rate(rate);
        let (reporter, clock) = (Reporter::default(), Instant::now());
        Session {
            shell,
            plan,
            live,
            latest,
            is_mixed: false,
            own,
            console,
            reporter,
            rate,
            clock,
            sequel: None,
        }
    }

    pub fn run(mut self) -> Result<Sequel> {
        self.builds().push(self.latest.clone());
        let (test, nodes) = (&self.plan.trial.test, self.shell.nodes.join(", "));
        self.console.inform(&format!(
            "{} on {nodes}, seed {}; type `help` for the commands",
            test.workload, test.seed
        ));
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
        self.console.conclude(self.shell.check(self.plan, &self.live)?)?;
        Ok(self.sequel.unwrap_or(if self.console.is_interactive() { Sequel::AwaitFix } else { Sequel::Quit }))
    }

    fn builds(&self) -> &Builds {
        Builds::of(&self.plan.trial.test.variation.versions)
    }

    fn is_running(&self) -> bool {
        self.sequel.is_none() && !self.live.is_over()
    }

    /// Whether the last swap gave this build to all nodes, and none has crashed since.
    fn is_current(&self, build: &Version) -> bool {
        build == self.latest && !self.is_mixed && self.crashed().is_empty()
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
                *self.own = Some(build.clone());
                self.swap(build, (0..self.shell.nodes.len()).collect(), false);
            }
            Some(Input::Line(line)) => {
                if let Err(error) = Command::parse(&line, &self.shell.nodes).and_then(|it| self.execute(it)) {
                    self.console.reject(&error);
                }
            }
        }
        self.report();
    }

    fn execute(&mut self, command: Command) -> Result<()> {
        let names = &self.shell.nodes;
        match command {
            Command::Nothing => {}
            Command::Call { node, body } => self.call(node, body),
            Command::Load(rate) => {
                ensure!(
                    self.has_workload(),
                    "`load` needs a workload; start the shell with -w, as in `-w broadcast`"
                );
                self.rate = rate;
                self.live.set_rate(rate);
            }
            Command::Wait { time_ns } => self.wait(self.live.now_ns() + time_ns),
            Command::Fault(fault) => self.begin_fault(fault),
            Command::Heal if self.live.faults().is_empty() => self.console.inform("no fault is active"),
            Command::Heal => self.live.heal(),
            Command::State(nodes) => nodes.into_iter().for_each(|node| self.print_state(node)),
            Command::Status => self.console.print(&[self.status()]),
            Command::ToggleTrace if self.reporter.traced.is_empty() => self.trace(names.clone()),
            Command::ToggleTrace => self.trace(Vec::new()),
            Command::Trace(nodes) => self.trace(nodes.into_iter().map(|node| names[node].clone()).collect()),
            Command::Swap { plugin, nodes, is_forced } => {
                self.console.show_status(&format!("building {plugin}"));
                let build = self.console.build(&plugin)?;
                self.swap(build, nodes, is_forced);
            }
            Command::Save(file) => {
                self.shell.save(
                    self.plan,
                    &self.live,
                    self.builds().to_vec() == self.own.as_slice(),
                    &file,
                )?;
                self.console.inform(&format!("replay: {HOST} test --schedule {}", quoted_path(&file)));
            }
            Command::Fresh => {
                self.console
                    .inform("the new nodes start with the latest build, even if a swap to it was refused");
                self.sequel = Some(Sequel::Fresh);
            }
            Command::Help => self.console.print(&[HELP.to_owned()]),
            Command::Quit => self.sequel = Some(Sequel::Quit),
        }
        Ok(())
    }

    fn call(&mut self, node: usize, body: String) {
        let omission = self.live.call(node, body).filter(|_| self.has_workload());
        self.wait(u64::MAX);
        let reply = self.live.take_reply();
        self.print_for(
            node,
            reply.as_deref().unwrap_or("no reply; the request may or may not have taken effect"),
        );
        if let Some(reason) = omission {
            self.console.inform(&format!("this request is not in the history: {reason}"));
        }
    }

    fn begin_fault(&mut self, FaultCommand { label, action, duration_ms }: FaultCommand) {
        let is_cut = matches!(action, FaultAction::StartPartition(..));
        let duration_ms = duration_ms.or((!is_cut).then_some(DEFAULT_DURATION_MS));
        let end = duration_ms.map_or_else(|| "until `heal`".to_owned(), |ms| format!("for {ms} ms"));
        self.console.inform(&format!("{label} {end}"));
        self.live.begin_fault(label, action, duration_ms.map(|ms| ms * 1_000_000));
    }

    fn print_state(&mut self, node: usize) {
        let state = self.live.state(node);
        let absent = if self.live.is_running(node) {
            "no state: the plugin does not export `inspect`"
        } else {
            "no state: the node is not running"
        };
        self.print_for(node, state.as_deref().unwrap_or(absent));
    }

    fn print_for(&mut self, node: usize, text: &str) {
        self.console.print(&[format!("{}  {}", self.shell.nodes[node], excerpt(text, usize::MAX))]);
    }

    fn trace(&mut self, nodes: Vec<String>) {
        self.console.inform(if nodes.is_empty() {
            "the trace is off"
        } else {
            "the trace is on, until `trace off`"
        });
        self.reporter.traced = nodes;
    }

    fn swap(&mut self, build: Version, nodes: Vec<usize>, is_forced: bool) {
        self.reporter.report_swaps(self.console);
        self.is_mixed = nodes.len() < self.shell.nodes.len();
        if !self.is_mixed {
            self.latest.clone_from(&build);
        }
        for &node in nodes.iter().filter(|node| !self.live.is_running(**node)) {
            let fate = if self.live.has_crashed(node) {
                "restarts with this build"
            } else {
                "swaps when it runs again"
            };
            self.console.inform(&format!("{} {fate}", self.shell.nodes[node]));
        }
        let order = SwapOrder { build: self.builds().push(build), is_forced };
        self.live.act(FaultAction::SwapTo(Targets { share: None, nodes }, order));
    }

    /// Lets time pass until `until_ns`, the end of the current call, or an interrupt.
    fn wait(&mut self, until_ns: u64) {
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

    fn status(&self) -> String {
        let faults = [self.live.faults(), self.crashed()].concat().join(", ");
        let faults = if faults.is_empty() { "no faults" } else { &faults };
        let swap = if self.live.is_swapping() { " | swapping" } else { "" };
        format!("{} | load {} | {faults}{swap}", self.reporter.window.summary(), self.rate)
    }
}
