//! Ends a run: examines the nodes for the last time, stops them, and builds the [`Run`].

use glomers_checker::history::{Contacts, History};

use super::{Loop, notes};
use crate::cluster::SwapIncident;
use crate::inspection::state_check;
use crate::liveness::Recovery;
use crate::outcome::{Limitation, LocalRefusal};
use crate::readiness::server::Start;
use crate::schedule::Entry;
use crate::{Run, readiness};

/// The totals of the recorded run. They are saved before follow-up requests, which would change them in the
/// scheduler and the cluster.
#[derive(Clone, Copy)]
pub(super) struct Totals {
    events: u64,
    /// Whether any node has used its disk.
    has_written: bool,
}

impl Loop<'_> {
    pub(super) fn totals(&mut self) -> Totals {
        let has_written = (0..self.nodes.len())
            .any(|node| self.nodes.cluster.disk(node).is_some_and(|disk| disk.is_used()));
        Totals { events: self.world.planned(), has_written }
    }

    /// Records the evidence that only running nodes can provide.
    pub(super) fn record_final_state(&mut self) {
        self.sample_states();
        let limitation = self.on_machines(|machines| machines.limitation()).flatten();
        self.world.observed.limitation =
            limitation.map(|(node, reason)| Limitation { node: self.nodes.names[node].clone(), reason });
        let refusal = self.on_machines(|machines| machines.local_refusal()).flatten();
        self.world.observed.local_refusal = refusal.map(|(node, reason, advice)| LocalRefusal {
            node: self.nodes.names[node].clone(),
            reason,
            advice,
        });
        self.record_short_timers();
        self.record_cycle();
        if self.world.observed.crash_loop.is_none() {
            (0..self.nodes.len()).for_each(|node| self.report_if_unready(node));
            self.record_waiting();
            self.follow_up();
            // This must come last, because the check for unflushed output terminates a node.
            self.report_unresponsive_nodes();
        }
    }

    pub(super) fn into_run(mut self, start: Start, recovery: Option<Recovery>) -> Run {
        // Do not diagnose servers that started if the run was cut short: they may have had no time to serve.
        let is_explained = self.world.has_clients && (start != Start::Complete || !self.is_ended());
        let ports = is_explained.then(|| self.on_machines(|machines| machines.ports())).flatten();
        let Totals { events, has_written } = self.recorded.unwrap_or_else(|| self.totals());
        let has_follow_up = self.recorded.is_some();
        let Loop { test, load_ns, mut world, nodes, operations, mut incidents, inside, .. } = self;
        world.observed.live_turns = inside.live_turns;
        world.observed.has_omitted_states = inside.has_omitted_states;
        if incidents.aborted.is_none() {
            world.observed.state_warnings = state_check::collect(test, nodes.cluster);
        }
        let last_ns = if has_follow_up { world.now_ns as i64 } else { i64::MAX };
        let logs = nodes
            .cluster
            .stop()
            .into_iter()
            .map(|log| log.until(last_ns).since(world.load_began_ns))
            .collect();
        let mut swap_incidents = nodes.cluster.take_swap_incidents();
        // A swap that completed during the follow-up is not recorded, so neither is its warning.
        swap_incidents.retain(|(_, incident)| !has_follow_up || !matches!(incident, SwapIncident::Forced(_)));
        incidents.note_swap_incidents(swap_incidents, None, (nodes.names, nodes.cluster), &mut world);
        let (mut decisions, idle) = world.decisions.finish();
        let notes = notes::of_decisions(test, &decisions, world.load_began_ns, &world.journal);
        world.journal.notes.extend(notes);
        let mut exchanges = operations.exchanges;
        exchanges.sort_unstable();
        let contacts = Contacts { nodes: nodes.names.to_vec(), workers: test.options.concurrency };
        let spans = incidents.faults.all().iter().map(|fault| incidents.span(fault, nodes.names)).collect();
        decisions.extend(incidents.faults.into_all().into_iter().map(Entry::Fault));
        let mut run = Run {
            history: History::of_run(operations.records)
                .expect("the run loop records operations in pairs")
                .between(contacts),
            exchanges: exchanges.into(),
            crashes: incidents.crashes,
            offences: incidents.offences.into_all(),
            swaps: incidents.swaps,
            lifecycle: incidents.lifecycle,
            assertions: incidents.assertions,
            breaches: inside.breaches,
            turns: inside.turns,
            coverage: inside.coverage,
            faults: spans,
            disks: incidents.disks,
            has_written,
            decided: decisions,
            idle,
            aborted: incidents.aborted,
            logs,
            load_began_ns: world.load_began_ns,
            load_ended_ns: load_ns,
            ended_ns: world.now_ns,
            events,
            recovery,
            declaration: incidents.declaration,
            journal: world.journal,
            measured: world.measured,
            fakes: test.options.fakes.clone(),
            observed: world.observed,
        };
        if let Some(ports) = ports {
            readiness::server::explain(&mut run, &test.options.nodes, &ports, start);
        }
        run
    }
}
