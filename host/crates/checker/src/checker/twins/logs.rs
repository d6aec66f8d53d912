//! Compares the Kafka checker with direct implementations of its anomaly definitions (spec
//! 9.8). Cycles are excluded, because the cycle search has its own reference test.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::{Step, cases, history, steps};
use crate::checker::kafka;
use crate::history::{History, Kind, Op, Value};

/// A message that was sent or polled.
#[derive(Clone, Copy)]
struct Message<'h> {
    op: &'h Op,
    key: &'h Value,
    /// The message's offset. `None` if the send was not acknowledged.
    offset: Option<i64>,
    value: &'h Value,
}

/// The messages that the completed operations named `f` sent or polled.
fn messages<'h>(history: &'h History, f: &str) -> Vec<Message<'h>> {
    let mut messages = Vec::new();
    for op in history.completions().filter(|op| op.f == f) {
        let [step] = op.value.as_list().unwrap() else { panic!("{op:?}") };
        let message = |key, pair: &'h Value| match pair.as_list() {
            Some([offset, value]) => Message { op, key, offset: offset.as_i64(), value },
            _ => Message { op, key, offset: None, value: pair },
        };
        match step.as_list().unwrap() {
            [_, key, sent] => messages.push(message(key, sent)),
            [_, polled] => {
                for (key, pairs) in polled.as_map().unwrap() {
                    messages.extend(pairs.as_list().unwrap().iter().map(|pair| message(key, pair)));
                }
            }
            _ => {}
        }
    }
    messages
}

/// The names of the errors in a history, each computed directly from its definition.
fn errors(history: &History) -> BTreeSet<&'static str> {
    let (sent, polled) = (messages(history, "send"), messages(history, "poll"));
    let is_read = |message: &Message| polled.iter().any(|read| read.value == message.value);
    let is_certain = |sent: &Message| match sent.op.kind {
        Kind::Ok => true,
        Kind::Info => is_read(sent),
        _ => false,
    };
    let mut placed: Vec<Message> =
        polled.iter().copied().chain(sent.iter().copied().filter(|sent| is_certain(sent))).collect();
    placed.retain(|message| message.offset.is_some());
    placed.sort_by_key(|message| message.op.index);
    // A message's rank is its position among the occupied offsets of its key, so gaps do not count.
    let rank = |of: &Message| {
        let offsets =
            placed.iter().filter(|it| it.key == of.key).map(|it| it.offset).collect::<BTreeSet<_>>();
        offsets.iter().position(|offset| *offset == of.offset).unwrap() as i64
    };
    let ranks =
        |of: &Message| placed.iter().filter(|it| it.value == of.value).map(rank).collect::<BTreeSet<_>>();
    // If several messages share an offset, the offset belongs to the first one seen.
    let is_first = |it: &Message| {
        let first = placed.iter().find(|other| (other.key, other.offset) == (it.key, it.offset));
        first.unwrap().value == it.value
    };
    let place =
        |of: &Message| placed.iter().filter(|it| it.value == of.value && is_first(it)).map(rank).max();
    let step = |from: &Message, to: &Message| match (place(from), place(to)) {
        (Some(from), Some(to)) => to - from,
        _ => 1,
    };
    let mut errors = BTreeSet::new();
    let mut note = |name, is_there: bool| {
        if is_there {
            errors.insert(name);
        }
    };
    note("duplicate", placed.iter().any(|message| ranks(message).len() > 1));
    note("inconsistent-offsets", placed.iter().any(|message| !is_first(message)));
    note("G1a", sent.iter().any(|sent| sent.op.kind == Kind::Fail && is_read(sent)));
    let is_lost = |sent: &Message| {
        let read = polled.iter().filter(|read| read.key == sent.key);
        let furthest = read.filter_map(|read| ranks(read).first().copied()).max();
        is_certain(sent)
            && !is_read(sent)
            && ranks(sent).last().copied().is_some_and(|last| Some(last) <= furthest)
    };
    note("lost-write", sent.iter().any(is_lost));
    for (first, second) in polled.iter().zip(polled.iter().skip(1)) {
        if (first.op.index, first.key) == (second.op.index, second.key) {
            note("int-poll-skip", step(first, second) > 1);
            note("int-nonmonotonic-poll", step(first, second) < 1);
        }
    }
    for (last, first) in neighbours(history, &polled, |_| true) {
        note("poll-skip", step(&last, &first) > 1);
        note("nonmonotonic-poll", step(&last, &first) < 1);
    }
    for (last, first) in neighbours(history, &sent, |kind| kind != Kind::Fail) {
        note("nonmonotonic-send", step(&last, &first) < 1);
    }
    errors
}

/// For consecutive operations of one process on one key, pairs the last message of the earlier operation with the first
/// message of the later one. A pair is omitted if an `assign` between the two operations unassigned the key.
fn neighbours<'h>(
    history: &'h History,
    messages: &[Message<'h>],
    counts: impl Fn(Kind) -> bool,
) -> Vec<(Message<'h>, Message<'h>)> {
    let mut by_client: BTreeMap<_, Vec<Message>> = BTreeMap::new();
    for message in messages.iter().filter(|message| counts(message.op.kind)) {
        by_client.entry((message.op.process.to_string(), message.key)).or_default().push(*message);
    }
    let gives_up = |op: &Op, of: &Message| {
        op.f == "assign"
            && op.kind != Kind::Fail
            && op.process == of.op.process
            && !op.value.as_list().unwrap().contains(of.key)
    };
    let is_kept = |last: &Message, first: &Message| {
        !history
            .completions()
            .any(|op| (last.op.index..first.op.index).contains(&op.index) && gives_up(op, last))
    };
    let pairs = by_client
        .into_values()
        .flat_map(|of_one| of_one.iter().copied().zip(of_one.iter().copied().skip(1)).collect::<Vec<_>>());
    pairs.filter(|(last, first)| last.op.index != first.op.index && is_kept(last, first)).collect()
}

/// Generates a history of sends and polls. Sends use increasing numbers as values, and normally get that number as
/// their offset. Each poll returns a few consecutive messages.
fn sends_and_polls(steps: &[Step]) -> History {
    let key = |number: i64| number % 2;
    let begin = |number: usize, step: &Step| match step.what % 16 {
        0 => ("assign", r#"["0"]"#.to_owned()),
        1 => ("assign", r#"["0","1"]"#.to_owned()),
        2..9 => ("poll", r#"[["poll"]]"#.to_owned()),
        _ => ("send", format!(r#"[["send","{}",{number}]]"#, key(number as i64))),
    };
    history(steps, begin, |f, argument, step| match f {
        "send" => {
            let number: i64 = argument[13..argument.len() - 2].parse().unwrap();
            let offset = if step.luck == 2 { i64::from(step.shown % 8) } else { number };
            format!(r#"[["send","{}",[{offset},{number}]]]"#, key(number))
        }
        "poll" => {
            let first = i64::from(step.shown % 8);
            let polled = (0..=step.value % 3).map(|place| first + 2 * place);
            let offset = |number: i64| if step.luck == 2 { number ^ 2 } else { number };
            let polled: Vec<String> = polled.map(|number| format!("[{},{number}]", offset(number))).collect();
            format!(r#"[["poll",{{"{}":[{}]}}]]"#, key(first), polled.join(","))
        }
        _ => argument.to_owned(),
    })
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn a_log_has_the_errors_that_their_definitions_say(steps in steps(40)) {
        let history = sends_and_polls(&steps);
        let result = kafka::check(&history, &kafka::Options::default());
        let mut found: BTreeSet<&str> = result.error_types().into_iter().collect();
        let is_cyclic = |name: &str| name.starts_with("G1c") || name.contains("cycle") || name.contains("graph");
        found.retain(|name| !is_cyclic(name) && !matches!(*name, "unseen" | "unwritten-read"));
        prop_assert_eq!(found, errors(&history));
    }
}
