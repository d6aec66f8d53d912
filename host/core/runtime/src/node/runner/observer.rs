//! Inspects a Go plugin in a second instance, so that inspection cannot change the running one.
//!
//! The allocations of `inspect` move Go's garbage collections, and a collection can reorder goroutines. The
//! observer replays the recorded events instead, and only it is inspected. If it then calls other imports
//! than the running instance did, a new observer replays the recording from the start.

use super::Runner;
use super::copies::Instance;
use super::standby::Replica;
use crate::guest::{Plugin, Trap};
use crate::node::{Environment, Node};
use crate::sandbox::Toolchain;

/// The events that a node replays in new observers. After that, it inspects the running instance.
const MAX_REPEATED_EVENTS: usize = 500_000;

pub(in crate::node) struct Observer<E> {
    /// Its guest has no host.
    replica: Option<Replica<E>>,
    /// The number of that replica. The recording that it has replayed has the same `observer_number`.
    number: u64,
    repeated_events: usize,
}

/// Whether even an `inspect` that only reads the state can change this plugin's behaviour.
pub fn is_changed_by_inspection(plugin: &Plugin) -> bool {
    plugin.toolchain == Toolchain::Go
}

/// Makes the node inspect such a plugin in a second instance, for as long as it records its events.
pub fn isolate_inspection<E: Environment>(node: &mut Node<E>) {
    node.runner.observer = Some(Box::new(Observer { replica: None, number: 0, repeated_events: 0 }));
}

impl<E: Environment> Runner<E> {
    /// The result of `query` in the observer. `None` if there is no observer, or if it has trapped.
    pub fn observe<T>(&mut self, query: fn(&mut Instance<E>) -> Result<T, Trap>) -> Option<T> {
        let mut observer = self.observer.take_if(|_| is_changed_by_inspection(&self.plugin))?;
        let state = self.updated_replica(&mut observer).and_then(|replica| {
            let mut guest = replica.guest.borrow_host(&mut self.guest);
            // The imports that `inspect` calls must not become a part of the recording.
            let tape = guest.host().tape.take();
            guest.host().core.begin_inspection();
            guest.host().core.begin_event();
            let state = query(&mut guest);
            (guest.host().tape, guest.host().core.is_inspecting) = (tape, false);
            let guest = guest.lend_host(&mut self.guest);
            observer.replica = state.is_ok().then_some(Replica { guest, ..replica });
            state.ok()
        });
        self.observer = Some(observer);
        state
    }

    /// An instance without a host that has replayed all recorded events.
    fn updated_replica(&mut self, observer: &mut Observer<E>) -> Option<Replica<E>> {
        let last = observer.replica.take();
        let (number, count) = self.recording.as_ref().map(|it| (it.observer_number, it.events.len()))?;
        let last = last.filter(|_| number == observer.number);
        if let Some(replica) = last.and_then(|replica| self.catch_up(Some(replica), count)) {
            return Some(replica);
        }
        observer.repeated_events += count;
        (observer.repeated_events <= MAX_REPEATED_EVENTS).then_some(())?;
        observer.number += 1;
        self.recording.as_mut()?.observer_number = observer.number;
        self.catch_up(None, count)
    }

    /// Replays the recording, which has `count` events. Returns `None` if the instance behaves differently.
    fn catch_up(&mut self, replica: Option<Replica<E>>, count: usize) -> Option<Replica<E>> {
        let Replica { guest, events, position } = self.replay_in(replica, count).ok()?;
        let guest = guest.lend_host(&mut self.guest);
        let tape = self.guest.host().tape.as_ref()?;
        tape.ends_at(position).then(|| Replica { guest, events, position: tape.imports.len() })
    }
}
