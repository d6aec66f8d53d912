//! Reference implementations of the checkers that compare the values added to a collection with the values returned.

use proptest::prelude::*;

use super::{cases, history, listed, steps};
use crate::checker::{Checked, Valid, independent, phantoms, queue, set, unique_ids};
use crate::history::{History, Kind, Op, Value};

/// The arguments of the operations named `f`. If `kind` is given, only operations with that outcome are included.
fn arguments(history: &History, f: &str, kind: Option<Kind>) -> Vec<Value> {
    let ended_so = |op: &&Op| kind.is_none() || history.completion_of(op.index).map(|end| end.kind) == kind;
    history.invocations().filter(|op| op.f == f).filter(ended_so).map(|op| op.value.clone()).collect()
}

/// The sorted multiset difference: `things`, with one occurrence removed for each element of `others`.
fn without(mut things: Vec<Value>, others: &[Value]) -> Vec<Value> {
    for other in others {
        if let Some(place) = things.iter().position(|thing| thing == other) {
            things.remove(place);
        }
    }
    things.sort();
    things
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn a_set_shows_in_the_end_what_was_added_and_nothing_that_was_not_tried(steps in steps(24)) {
        let history = history(
            &steps,
            |_, step| if step.what % 4 == 0 { ("read", "null".to_owned()) } else { ("add", step.value.to_string()) },
            |f, argument, step| if f == "read" { listed(step.shown & 31) } else { argument.to_owned() },
        );
        let result = set::check(&history);
        let Some(read) = history.oks("read").last() else {
            prop_assert_eq!(result.valid, Valid::Unknown);
            return Ok(());
        };
        let shown = read.value.as_list().unwrap();
        let tried = arguments(&history, "add", None);
        let began = |read: &Op| history.invocation_of(read.index).unwrap().index;
        let latest = history.oks("read").max_by_key(|read| began(read)).unwrap();
        let of_add = |add: &Op| {
            let first = history.oks("add").find(|other| other.value == add.value).unwrap();
            let is_in_latest = latest.value.as_list().unwrap().contains(&add.value);
            match (shown.contains(&add.value), began(read) > first.index, is_in_latest) {
                (true, ..) | (_, false, true) => Valid::True,
                _ if began(latest) > first.index => Valid::False,
                _ => Valid::Unknown,
            }
        };
        let are_tried = Valid::from(shown.iter().all(|it| tried.contains(it)));
        prop_assert_eq!(result.valid, Valid::worst(history.oks("add").map(of_add).chain([are_tried])));
    }

    #[test]
    fn what_went_into_a_queue_comes_out_and_nothing_else(steps in steps(30)) {
        let history = history(
            &steps,
            |_, step| match step.what % 8 {
                0 => ("drain", "null".to_owned()),
                1..4 => ("dequeue", "null".to_owned()),
                _ => ("enqueue", step.value.to_string()),
            },
            |f, argument, step| match f {
                "drain" => listed(step.shown & 15),
                "dequeue" => (step.shown % 5).to_string(),
                _ => argument.to_owned(),
            },
        );
        let (added, tried) = (arguments(&history, "enqueue", Some(Kind::Ok)), arguments(&history, "enqueue", None));
        let mut out: Vec<Value> = history.oks("dequeue").map(|op| op.value.clone()).collect();
        out.extend(history.oks("drain").flat_map(|op| op.value.as_list().unwrap().to_vec()));
        let result = queue::check(&history);
        let finds_empty = |op: &&Op| matches!((&*op.f, op.kind), ("drain", Kind::Ok) | ("dequeue", Kind::Fail));
        let is_swept = |add: &&Op| history.completions().filter(finds_empty).any(|op| history.partner(op.index) > Some(add.index));
        let swept = history.oks("enqueue").filter(is_swept).map(|op| op.value.clone()).collect();
        let (missing, lost, surplus) = (without(added, &out), without(swept, &out), without(out, &tried));
        let (unexpected, duplicated): (Vec<_>, Vec<_>) = surplus.into_iter().partition(|it| !tried.contains(it));
        let is_open = !arguments(&history, "drain", Some(Kind::Info)).is_empty();
        prop_assert_eq!((&result.lost, &result.unexpected, &result.duplicated), (&lost, &unexpected, &duplicated));
        let valid = match (unexpected.is_empty(), lost.is_empty(), is_open) {
            (true, true, false) if missing.is_empty() => Valid::True,
            (true, true, _) | (true, _, true) => Valid::Unknown,
            _ => Valid::False,
        };
        prop_assert_eq!(result.valid, valid);
    }

    #[test]
    fn no_two_ids_are_the_same(steps in steps(12)) {
        let history = history(&steps, |_, _| ("generate", "null".to_owned()), |_, _, step| (step.shown % 32).to_string());
        let ids: Vec<&Op> = history.oks("generate").collect();
        let twice = ids.iter().any(|a| ids.iter().any(|b| a.index < b.index && a.value == b.value));
        prop_assert_eq!(unique_ids::check(&history).valid, Valid::from(!twice));
    }

    #[test]
    fn no_key_is_taken_twice(steps in steps(12)) {
        let history = history(&steps, |number, step| ("insert", format!("[{},{number}]", step.value)), |_, argument, _| argument.to_owned());
        let taken: Vec<Value> = arguments(&history, "insert", Some(Kind::Ok));
        let key = |insert: &Value| insert.as_list().unwrap()[0].clone();
        let is_twice = |of: &Value| taken.iter().filter(|insert| key(insert) == *of).count() > 1;
        let mut twice: Vec<Value> = taken.iter().map(key).filter(is_twice).collect();
        twice.sort();
        twice.dedup();
        prop_assert_eq!(phantoms::check(&history).illegal, twice);
    }

    #[test]
    fn independent_keys_are_judged_as_if_there_were_no_others(steps in steps(24)) {
        let history = history(
            &steps,
            |_, step| ("generate", format!("[{},null]", step.value)),
            |_, argument, step| argument.replace("null", &(step.shown % 8).to_string()),
        );
        let result = independent::check(&history, |of_key| {
            let result = unique_ids::check(of_key);
            Checked::new(result.valid, &result)
        });
        let ids: Vec<&Op> = history.oks("generate").collect();
        let twice = ids.iter().any(|a| ids.iter().any(|b| a.index < b.index && a.value == b.value));
        prop_assert_eq!(result.valid, Valid::from(!twice));
    }
}
