//! Replays a run's messages and node states to a workload's monitor. This happens after the run, so
//! monitoring cannot change it.

use serde_json::Value;

use crate::Run;
use crate::inspection::difference;
use crate::journal::Happening;
use crate::workload::monitor::{Event, Message, Watched, Watcher};

/// Passes the messages and state changes that `watched` selects to `watcher`, in time order.
pub(super) fn replay(run: &Run, nodes: &[String], watched: Watched, watcher: &mut Watcher<'_>) {
    let since_load = |time_ns: u64| time_ns as i64 - run.load_began_ns as i64;
    let mut states: Vec<Option<Value>> = vec![None; nodes.len()];
    let mut turns = run.turns.iter().filter(|turn| watched.states && turn.change.is_some()).peekable();
    let mut states_before = |before_ns: u64, watcher: &mut Watcher<'_>| {
        while let Some(turn) = turns.next_if(|turn| turn.time_ns < before_ns) {
            let state = &mut states[turn.node];
            if let Some(change) = &turn.change {
                difference::apply(state, change);
            }
            let shown = state.as_ref().map_or_else(|| "null".to_owned(), Value::to_string);
            watcher(since_load(turn.time_ns), Event::Changed { node: &nodes[turn.node], state: &shown });
        }
    };
    for moment in run.journal.moments().filter(|_| watched.messages) {
        states_before(moment.time_ns, watcher);
        let (src, dest) = (run.journal.src(moment.message), run.journal.dest(moment.message));
        let body = run.journal.body(moment.message);
        let message = Message { src, dest, body: &body };
        match moment.happening {
            Happening::Sent => watcher(since_load(moment.time_ns), Event::Sent(message)),
            Happening::Received => watcher(since_load(moment.time_ns), Event::Received(message)),
            Happening::Lost(_) => {}
        }
    }
    states_before(u64::MAX, watcher);
}
