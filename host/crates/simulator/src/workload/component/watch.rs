//! Runs a workload component's monitor over the events of a run.

use std::sync::Arc;

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::Finding;

use super::Component;
use super::instance::Instance;
use super::types::{self, Finding as Found};
use crate::workload::monitor::{Event, Message, Watched, Watcher};
use crate::workload::{Checked, Options};

impl From<types::Watched> for Watched {
    fn from(watched: types::Watched) -> Watched {
        Watched {
            messages: watched.contains(types::Watched::MESSAGES),
            states: watched.contains(types::Watched::STATES),
        }
    }
}

/// Runs the monitor in a fresh instance. `tell` feeds the run's events to the watcher that it is given.
pub(super) fn watch(
    component: &Arc<Component>,
    options: &Options,
    tell: &mut dyn FnMut(&mut Watcher<'_>),
) -> Checked {
    let instance = match Instance::begun(component, options) {
        Ok((instance, _)) => instance,
        Err(reason) => return Checked::failed(reason, Vec::new()),
    };
    let mut findings: Vec<Finding> = Vec::new();
    tell(&mut |time_ns, event| {
        let event = lowered(event);
        let found = instance.call(|functions, store| {
            let observe = functions.monitor.as_ref().expect("`check` has seen it");
            observe.call(store, (time_ns, event))
        });
        for Found { rule, text, .. } in found.map(|(found,)| found).into_iter().flatten() {
            // Keep only each rule's first violation, because later ones are often its consequences.
            if findings.iter().all(|earlier| earlier.which.as_ref() != Some(&rule)) {
                let finding = Finding::overall(Anomaly::BrokenRule, text);
                findings.push(Finding { which: Some(rule), time_ns: u64::try_from(time_ns).ok(), ..finding });
            }
        }
    });
    match instance.failure() {
        Some(trap) => Checked::failed(trap.reason, trap.frames),
        None => Checked::found(findings),
    }
}

fn lowered(event: Event<'_>) -> types::Event<'_> {
    let message = |Message { src, dest, body }| types::Message { src, dest, body };
    match event {
        Event::Sent(sent) => types::Event::Sent(message(sent)),
        Event::Received(received) => types::Event::Received(message(received)),
        Event::Changed { node, state } => types::Event::Changed(types::NodeState { node, state }),
    }
}
