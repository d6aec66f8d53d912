//! Hot-swaps the nodes of a shell session. Every running node first checks that it can swap to the new build,
//! so that either all nodes swap or none does.

use std::fs;

use glomers_protocol::excerpt;
use glomers_runtime::guest::{is_interpreted, producers};
use glomers_runtime::node::Otherwise;
use glomers_runtime::node::shell::Hindrance;
use glomers_simulator::Swap;
use glomers_simulator::live::News;
use glomers_simulator::nemesis::{FaultAction, SwapMode, SwapOrder, Targets};
use glomers_simulator::versions::Version;

use super::session::Session;

/// The most characters of a plugin's text that a message quotes.
const MAX_REASON: usize = 400;

/// The latest swap that the user has asked for.
pub(super) struct Rollout {
    pub build: Version,
    nodes: Vec<usize>,
    /// The number by which the schedule refers to the build.
    number: usize,
    is_reset: bool,
    /// The nodes that have not passed the pre-swap check yet. Each entry holds the node's index, and whether
    /// the node has refused the swap. `None` once the swap itself has begun.
    unchecked: Option<Vec<(usize, bool)>>,
}

impl Rollout {
    /// Returns the initial state, in which all nodes run `build` and no swap is pending.
    pub fn complete(build: Version, nodes: usize) -> Rollout {
        Rollout { build, nodes: (0..nodes).collect(), number: 1, is_reset: false, unchecked: None }
    }

    /// Whether the rollout is still in its pre-swap checks, so that no node has been ordered to swap yet.
    pub fn is_checking(&self) -> bool {
        self.unchecked.is_some()
    }
}

impl Session<'_, '_> {
    pub fn swap(&mut self, build: Version, nodes: Vec<usize>, mode: SwapMode) {
        self.report_swaps();
        if nodes.len() == self.shell.nodes.len() {
            self.sources.latest.clone_from(&build);
        }
        let number = self.plan.trial.test.variation.versions.builds.push(build.clone());
        let running: Vec<_> = nodes.iter().copied().filter(|node| self.live.is_running(*node)).collect();
        let may_refuse = mode == SwapMode::Plain && self.plan.spec.setup().otherwise == Otherwise::Refuse;
        let unchecked = (may_refuse && nodes.len() > 1 && !running.is_empty())
            .then(|| running.iter().map(|node| (*node, false)).collect());
        self.rollout =
            Rollout { build, nodes, number, is_reset: matches!(mode, SwapMode::Reset(_)), unchecked };
        self.reporter.stacks = Default::default();
        self.reporter.checked_warnings = self.rollout.is_checking().then(Default::default);
        if self.rollout.is_checking() { self.order(running, SwapMode::Check) } else { self.install(mode) }
    }

    /// Repeats the latest swap, and resets the given state fields and all fields that are incompatible with
    /// the new build.
    pub fn reset(&mut self, fields: Vec<String>) {
        self.swap(self.rollout.build.clone(), self.rollout.nodes.clone(), SwapMode::Reset(fields));
    }

    /// Begins the swap once all running nodes have passed their checks. Returns true if this call began the
    /// swap. A node that refused because it was busy can still pass later.
    pub fn follow_checks(&mut self, news: &News) -> bool {
        let Some(unchecked) = &mut self.rollout.unchecked else { return false };
        unchecked.retain(|(node, _)| !news.passed_checks.contains(node));
        for (node, has_refused) in unchecked.iter_mut() {
            *has_refused |= news.swaps.iter().any(|swap| swap.node == self.shell.nodes[*node]);
        }
        let is_clear =
            unchecked.iter().all(|(node, has_refused)| !has_refused && !self.live.is_running(*node));
        if is_clear {
            self.rollout.unchecked = None;
            self.install(SwapMode::Plain);
        }
        is_clear
    }

    fn install(&mut self, mode: SwapMode) {
        for &node in self.rollout.nodes.iter().filter(|node| !self.live.is_running(**node)) {
            let has_crashed = self.live.has_crashed(node);
            let fate = if has_crashed { "restarts with this build" } else { "swaps when it runs again" };
            self.console.inform(&format!("{} {fate}", self.shell.nodes[node]));
        }
        self.order(self.rollout.nodes.clone(), mode);
    }

    fn order(&mut self, nodes: Vec<usize>, mode: SwapMode) {
        let order = SwapOrder { build: self.rollout.number, mode };
        self.live.act(FaultAction::SwapTo(Targets { share: None, nodes }, order));
    }

    /// Prints the outcomes of the nodes' swaps. A refusal ends with what to do next.
    pub fn report_swaps(&mut self) {
        let refused = self.reporter.report_swaps(self.console);
        let Some(Swap { node, outcome: Err(reason), .. }) = refused.first() else { return };
        let node = self.shell.nodes.iter().position(|name| name == node).unwrap_or_default();
        let names = Vec::from_iter(refused.iter().map(|swap| &*swap.node)).join(", ");
        let hindrance = self.live.condition(node).hindrance;
        let scope = if self.rollout.is_checking() { " on all nodes" } else { "" };
        self.console.inform(&match hindrance {
            Hindrance::Wait => format!("{names} cannot swap yet: {reason}"),
            _ => format!("{names} refused the swap, so the old plugin keeps running{scope}: {reason}"),
        });
        let trial = self.live.try_fresh(node, self.rollout.number);
        let starts = trial.is_some() || !self.live.is_running(node);
        let fresh = match self.rollout.build == self.sources.latest {
            true => "`fresh`",
            false => "`swap` with this plugin and no node, and then `fresh`",
        };
        self.console.inform(&match hindrance {
            _ if !starts => "This build does not start on an empty node either. Correct it, and save the file.".to_owned(),
            Hindrance::Start if !self.rollout.is_reset => format!("Correct that error, and save the file. If the old state caused it, type {fresh}."),
            // No conversion helps if the new state has a value that cannot be kept.
            Hindrance::State if !self.rollout.is_reset && trial != Some(Ok(Vec::new())) => "To discard the fields that do not fit, type `reset`.".to_owned(),
            Hindrance::State if !self.rollout.is_reset => format!(
                "To keep the data, increase the state's version and {}. To discard the fields that do not fit, type `reset`.",
                way_to_convert(&self.rollout.build)
            ),
            _ => format!("To run this build on empty nodes now, type {fresh}."),
        });
    }

    /// Says if the nodes' state cannot be saved, so that every swap will be refused.
    pub fn check_state(&mut self) {
        let may_refuse = self.plan.spec.setup().otherwise == Otherwise::Refuse;
        match may_refuse.then(|| self.live.try_fresh(0, self.rollout.number)).flatten() {
            Some(Err(reason)) => self.console.inform(&format!(
                "this plugin cannot save its state, so type `fresh` after each edit: {}",
                excerpt(&reason, MAX_REASON)
            )),
            Some(Ok(warnings)) => {
                warnings.iter().for_each(|it| self.console.inform(&format!("warning: {it}")))
            }
            None => {}
        }
    }

    /// The names of the nodes that are not running the build of the latest swap.
    pub fn outdated_nodes(&self) -> Vec<&str> {
        let version = self.rollout.build.plugin.version();
        let nodes = self.shell.nodes.iter().enumerate();
        nodes
            .filter(|(node, _)| self.live.condition(*node).version != version)
            .map(|(_, name)| &**name)
            .collect()
    }
}

fn way_to_convert(build: &Version) -> &'static str {
    let wasm = fs::read(&build.name).unwrap_or_default();
    let is_written_in =
        |name: &str| producers(&wasm).iter().any(|it| it.role == "language" && it.name == name);
    match is_interpreted(&build.plugin) {
        true if memchr::memmem::find(&wasm, b"libpython").is_some() => {
            "add a function with `@node.on_convert`"
        }
        true => "pass the option `convert` to `node.state`",
        false if is_written_in("Go") => "give the state a `Convert` method",
        false if is_written_in("Rust") => "implement `Migrate::convert`",
        false => "convert the old state when the plugin loads it",
    }
}
