//! Recognizes the causes and the advice in a grade, as its reader sees them.

/// The name by which a mistake declares a cause, and words that only this cause prints.
const PHRASES: &[(&str, &str)] = &[
    ("background", "`heartbeat`"),
    ("background", "`status`"),
    ("deadlock", "the calls form a cycle"),
    ("dropped-call", "the network dropped that"),
    ("dropped-message", " was dropped "),
    ("exception", "logged an exception"),
    ("exception", "logged an uncaught exception"),
    ("failed-cas", "although its `cas` had failed"),
    ("hang", "never replied to the"),
    ("ignored-message", ", but no read of "),
    ("livelock", "as in a livelock"),
    ("localhost", "of its own machine"),
    ("message-loop", "in a seemingly endless loop"),
    ("missing-handler", "check that the node handles"),
    ("missing-handler", "did not handle the"),
    ("missing-reply", "check that every path of that handler replies"),
    ("missing-reply", "nodes call each other in a cycle"),
    ("no-messages", "no node sent a message"),
    ("overwritten-update", "overwrote an update after a stale read"),
    ("overwritten-update", "lowered a count in seq-kv"),
    ("positions", "does not use positions as values"),
    ("rounded-ids", "rounded to a float64"),
    ("service-error", "keeps answering the"),
    ("slow-server", "raise `timeout`"),
    ("stale-read", "read a stale value from seq-kv"),
    ("timer-unit", "keeps setting timers"),
    ("unanswered-call", "and never answered it"),
    ("unflushed-output", "flush standard output"),
    ("wrong-address", "no node or service had the name"),
];

pub fn is_known(name: &str) -> bool {
    PHRASES.iter().any(|(known, _)| *known == name)
}

pub fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The names of the causes in a text, whose lines may be wrapped.
pub fn named_in(text: &str) -> Vec<&'static str> {
    let text = unwrapped(text);
    let mut names: Vec<_> =
        PHRASES.iter().filter(|(_, phrase)| text.contains(phrase)).map(|(name, _)| *name).collect();
    names.dedup();
    names
}
