//! Detects event storms: nodes that generate events endlessly, which would hang a test.

use std::sync::atomic::Ordering;

use super::{CLIENT, Cluster, Event};
use crate::handler::Handler;

/// The limit on events at one instant, or scheduled at once, is this base plus an allowance for each link
/// between nodes. An all-to-all broadcast needs four per link.
const BASE_EVENTS: u64 = 100_000;
const EVENTS_PER_LINK: u64 = 100;

/// How much each message from the test raises the limit.
const EVENTS_PER_MESSAGE: u64 = 100;
const EVENTS_PER_MESSAGE_AND_LINK: u64 = 10;

/// How many characters of a message body the panic quotes.
const MAX_QUOTED_CHARS: usize = 100;

/// The counters for detecting a storm.
#[derive(Default)]
pub(super) struct StormCounters {
    /// How many messages the test has sent.
    client_messages: u64,
    /// How many events have run at the current instant of virtual time.
    events: u64,
    moment: u64,
}

impl<S: Handler> Cluster<S> {
    /// Counts an event towards the limit.
    ///
    /// # Panics
    /// If too many events have run at this instant, or are scheduled.
    #[track_caller]
    pub(super) fn count_event(&mut self, event: &Event) {
        let (now, links) = (self.now.load(Ordering::Relaxed), (self.names.len() as u64).pow(2));
        let storm = &mut self.storm;
        if storm.moment != now {
            (storm.moment, storm.events) = (now, 0);
        }
        storm.events += 1;
        storm.client_messages += u64::from(matches!(event, Event::Message { src, .. } if src == CLIENT));
        let limit = BASE_EVENTS
            + EVENTS_PER_LINK * links
            + storm.client_messages * (EVENTS_PER_MESSAGE + EVENTS_PER_MESSAGE_AND_LINK * links);
        if storm.events.max(self.queue.len() as u64) > limit {
            panic!("{}", describe_storm(event));
        }
    }
}

fn describe_storm(event: &Event) -> String {
    match event {
        Event::Message { src, dest, body, .. } => {
            let body: String = body.chars().take(MAX_QUOTED_CHARS).collect();
            format!(
                "nodes send each other messages without end, such as this from {src} to {dest}: {body}; pass on only what \
                 is new to a node"
            )
        }
        Event::Timer { name, .. } => {
            format!("{name} sleeps again and again, and no time passes; let it sleep for longer than 0 ms")
        }
        _ => "nodes ask each other, a service or their disk without end, and no time passes".to_owned(),
    }
}
