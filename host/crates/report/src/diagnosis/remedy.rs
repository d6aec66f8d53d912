//! Chooses the one remedy that a failure's `help:` line offers.

use glomers_checker::checker::Anomaly;
use glomers_simulator::results::Results;

use super::{CYCLE, DROPPED, EMPTIED, UNHANDLED, causes, split_advice};
use crate::findings::line;

const SILENT: &str = "no node sent a message";

const OWN_OFFSET: &str = "give each message of a key its own offset; with several nodes, let one assign them, or reserve each with `cas`";

/// The line with a remedy for a run that has failed. It is empty if none is known.
pub fn help(results: &Results) -> String {
    let (finding, reason) = (results.gravest().or(results.unjudged.first()), results.reason());
    if reason.contains("as if writes were not replicated") {
        return labelled(Some("send the writes of each transaction to the other nodes, and apply them there under the same keys".to_owned()));
    }
    labelled(finding.and_then(|it| remedy(it.kind, &reason, &causes(results))))
}

/// The line with a remedy for a test that cannot start for this reason. It is empty if none is known.
pub fn help_with_start(reason: &str) -> String {
    let is_unhandled = reason.contains("got error 10 (not-supported)");
    labelled(is_unhandled.then(|| handler_for(between(reason, "expected type ", "_ok, "))))
}

/// The line with a remedy for an error that quotes a compiler. It is empty for any other error.
pub fn help_with_build(error: &str) -> String {
    labelled(error.split_once(" does not compile:\n").map(|(_, messages)| {
        let place = first_place(messages).map_or("above".to_owned(), |place| format!("at {place}"));
        format!("correct the error {place}, and run this command again")
    }))
}

fn labelled(remedy: Option<String>) -> String {
    remedy.map(|it| line("  help: ", &it)).unwrap_or_default()
}

/// The usual remedy for a cause, or else a cause's own advice, or else the remedy for the kind of failure.
pub(super) fn remedy(kind: Anomaly, reason: &str, causes: &[&str]) -> Option<String> {
    if let Some(cause) = causes.iter().find(|cause| cause.contains(UNHANDLED)) {
        return Some(handler_for(between(cause, UNHANDLED, "`")));
    }
    if let Some(request) = causes.iter().find_map(|cause| between(cause, "no node replied to any `", "`")) {
        return Some(format!("send a reply on every path of the `{request}` handler"));
    }
    let has = |words: &str| causes.iter().any(|cause| cause.contains(words));
    let own = || causes.iter().find_map(|cause| split_advice(cause).1);
    of_cause(kind, has).or_else(own).or_else(|| of_kind(kind, reason, causes)).map(str::to_owned)
}

/// The remedies that replace the advice of a cause, which may not be clear without that cause.
fn of_cause(kind: Anomaly, has: impl Fn(&str) -> bool) -> Option<&'static str> {
    Some(match kind {
        _ if CYCLE.into_iter().any(&has) => {
            "release every lock before you call another node, and reply on every path of the handler"
        }
        _ if has(EMPTIED) && !has(DROPPED) => {
            "convert that collection to an array or an object before it leaves the plugin"
        }
        _ if has(" overwrote an update ") => {
            "update the key with `cas` instead of `write`; if `cas` fails, read again and retry"
        }
        _ if has(" lost its memory in ") && !has(DROPPED) && !has(SILENT) => {
            "if the test passes with `--nemesis none`, keep each update on disk or in a service, and load it at the start"
        }
        Anomaly::DuplicateId if has("rounded to a float64") => "send the IDs as strings",
        _ => return None,
    })
}

fn of_kind(kind: Anomaly, reason: &str, causes: &[&str]) -> Option<&'static str> {
    let has = |words: &str| causes.iter().any(|cause| cause.contains(words));
    let is_silent = has(SILENT);
    Some(match kind {
        Anomaly::LostElement if has(DROPPED) => "send each value again until its receiver acknowledges it",
        Anomaly::LostElement if has("every `read` returned an empty list") => match is_silent {
            true => "store each value, send it to the other nodes, and return all stored values in `read`",
            false => "store each value, and return all stored values in `read`",
        },
        Anomaly::LostElement if is_silent => "send each new value to the other nodes",
        Anomaly::NodeDied if reason.contains("no answer from") => {
            "catch the error of that call, and call again after a timeout"
        }
        Anomaly::NodeDied if causes.iter().any(|it| it.starts_with("at ")) => {
            "correct the code at the first line of that stack, or catch the error there"
        }
        _ if reason.contains("Malformed RPC response") => {
            "reply with the type and the fields that the request expects"
        }
        Anomaly::DuplicateId if has(" was restarted at ") => {
            "add a part to each ID that differs after a restart, or keep the counter on disk"
        }
        Anomaly::DuplicateId if has(" repeated its own ID") => {
            "give each ID a counter, and increment and read it in one step"
        }
        Anomaly::DuplicateId => "make each ID from the node's name and a counter, as in `n1-42`",
        Anomaly::LostElement if has("returns it as the string") => {
            "return each value with the type that it came with"
        }
        Anomaly::LostElement
            if has("its own last read lacks")
                || causes.is_empty()
                    && ["appears in no read", "was last seen in a read"]
                        .iter()
                        .any(|it| reason.contains(it)) =>
        {
            "store each value before you acknowledge it, and never remove or replace stored values"
        }
        Anomaly::LostElement if has("no node forwarded ") => {
            "forward each new value without a long delay, also if it came from another node"
        }
        Anomaly::ImpossibleSum if has(" too high") => {
            "apply each addition once, even if a call or a message is repeated"
        }
        Anomaly::ImpossibleSum if has("the store lacks additions") => {
            "add each request's `delta` in one atomic step, such as a `cas` that you retry until it succeeds"
        }
        Anomaly::ImpossibleSum if has(" too low") => {
            "add each request's `delta` to a separate count for its node, and let `read` sum the counts of all nodes"
        }
        Anomaly::ImpossibleSum if has("the network lost messages") => {
            "send each node's count to the others again and again, and let `read` sum the counts of all nodes"
        }
        Anomaly::ImpossibleSum if has("different counts") => "let `read` include the additions of every node",
        Anomaly::LostWrite if has(" different messages: ") => OWN_OFFSET,
        _ if has("with error 20 (") && has(" keeps answering ") => {
            "treat error 20 as an empty value, and create the key with `create_if_not_exists`"
        }
        _ if has(" keeps answering ") => return None,
        _ if has(" never replied to the ") => "reply on every path of that handler",
        _ if is_silent => "share each update with the other nodes, by messages or through a service",
        Anomaly::InconsistentOffsets if has(" was restarted at ") => {
            "keep each key's log on disk or in a service"
        }
        _ => return rule_of(kind, reason),
    })
}

/// The rule that a failure breaks, for the kinds that have only one.
fn rule_of(kind: Anomaly, reason: &str) -> Option<&'static str> {
    Some(match kind {
        Anomaly::G1b => "apply all writes of a transaction in one step, on every node",
        Anomaly::G0 | Anomaly::G1c => {
            "apply each transaction in one step, and order its writes in the same way on every node"
        }
        Anomaly::G1a | Anomaly::DirtyUpdate => {
            "let a request that fails with a definite error change nothing"
        }
        Anomaly::InconsistentOffsets => OWN_OFFSET,
        // Queues and registers can lose a write too.
        Anomaly::LostWrite if !reason.contains("no poll returned") => return None,
        Anomaly::LostWrite | Anomaly::Unseen | Anomaly::PollSkip | Anomaly::IntPollSkip => {
            "keep every acknowledged message, and let `poll` return them from the requested offset without gaps"
        }
        Anomaly::NonmonotonicPoll | Anomaly::IntNonmonotonicPoll => {
            "let `poll` return messages in the order of their offsets, and none before the requested offset"
        }
        Anomaly::WrongEcho => "copy the request's `echo` field into the reply",
        _ => return None,
    })
}

fn handler_for(kind: Option<&str>) -> String {
    let kind = kind.map_or("that type of message".to_owned(), |kind| format!("`{kind}`"));
    format!("register a handler for {kind}")
}

fn between<'t>(text: &'t str, before: &str, after: &str) -> Option<&'t str> {
    Some(text.split_once(before)?.1.split_once(after)?.0)
}

/// The first file and line that a compiler names, as in `src/lib.rs:3`. A warning may come before the error, so
/// messages with one have no certain place.
fn first_place(messages: &str) -> Option<String> {
    let place = |word: &str| {
        let mut parts = word.trim_matches(['(', ')']).split(':');
        let (file, line) = (parts.next()?, parts.next()?.parse::<u32>().ok()?);
        let (_, extension) = file.rsplit_once('.')?;
        extension.starts_with(char::is_alphabetic).then(|| format!("{file}:{line}"))
    };
    messages.split_whitespace().find_map(place).filter(|_| !messages.to_lowercase().contains("warning"))
}
