//! Reference implementations of the checkers that validate each read separately.

use proptest::prelude::*;

use super::{cases, found, history, listed, steps};
use crate::checker::{Valid, bank, comments, counter, counter_reads, sequential};
use crate::history::{History, Kind, Op, Value};

/// The sums of all subsets of `numbers`.
fn sums(numbers: &[i64]) -> Vec<i64> {
    let chosen = |subset: u32| (0..numbers.len()).filter(move |place| subset & (1 << place) != 0);
    (0..1 << numbers.len()).map(|subset| chosen(subset).map(|place| numbers[place]).sum()).collect()
}

/// The invocation, completion and delta of each addition. The completion is `None` if the outcome is unknown.
fn additions(history: &History) -> Vec<(&Op, Option<&Op>, i64)> {
    let of_add = |add: &'_ Op| history.completion_of(add.index).filter(|end| end.kind != Kind::Info);
    let added = history.invocations().filter(|op| op.f == "add");
    added.map(|add| (add, of_add(add), add.value.as_i64().unwrap())).collect()
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn a_bank_shows_the_same_sum_each_time(steps in steps(20)) {
        let history = history(&steps, |_, _| ("read", "null".to_owned()), |_, _, step| {
            let own = i64::from(step.shown % 4);
            match step.shown / 4 {
                0 => format!(r#"{{"a":{own},"b":{}}}"#, 4 - own),
                1 => format!(r#"{{"a":{own},"b":null}}"#),
                2 => format!(r#"{{"a":{own},"c":{}}}"#, 3 - own),
                3 => format!(r#"{{"a":{},"b":{}}}"#, own + 2, 1 - own),
                _ => format!(r#"{{"a":{own},"b":{}}}"#, 3 - own),
            }
        });
        let result = bank::check(&history, &bank::Options::default());
        let reads: Vec<&Op> = history.oks("read").collect();
        let names = |read: &Op| read.value.as_map().unwrap().iter().map(|(name, _)| name.clone()).collect::<Vec<_>>();
        let balances = |read: &Op| read.value.as_map().unwrap().iter().map(|(_, it)| it.as_i64()).collect::<Vec<_>>();
        let sum = |read: &Op| balances(read).into_iter().flatten().sum::<i64>();
        let is_right = |read: &&&Op| {
            let first = reads.iter().find(|read| !balances(read).contains(&None)).unwrap_or(&reads[0]);
            names(read).iter().zip(balances(read)).all(|(name, balance)| balance == Some(0) || names(first).contains(name))
                && balances(read).iter().all(|balance| balance.is_some_and(|balance| balance >= 0))
                && sum(read) == sum(first)
        };
        prop_assert_eq!(found(&result), reads.iter().filter(|read| !is_right(read)).map(|read| read.index).collect());
    }

    #[test]
    fn a_counter_shows_what_was_added_and_some_of_what_is_being_added(steps in steps(24)) {
        let history = history(
            &steps,
            |_, step| match step.what % 3 {
                0 => ("read", "null".to_owned()),
                1 => ("add", "-1".to_owned()),
                _ => ("add", "1".to_owned()),
            },
            |f, argument, step| if f == "read" { (i64::from(step.shown % 5) - 1).to_string() } else { argument.to_owned() },
        );
        let is_wrong = |read: &&Op| {
            let began = history.invocation_of(read.index).unwrap().index;
            let (mut certain, mut possible) = (0, Vec::new());
            for (add, end, delta) in additions(&history) {
                match end {
                    Some(end) if end.kind == Kind::Fail => {}
                    Some(end) if end.index < began => certain += delta,
                    _ if add.index < read.index => possible.push(delta),
                    _ => {}
                }
            }
            !sums(&possible).contains(&(read.value.as_i64().unwrap() - certain))
        };
        let wrong = history.oks("read").filter(is_wrong).map(|read| read.index).collect();
        prop_assert_eq!(found(&counter_reads::check(&history)), wrong);
    }

    #[test]
    fn a_counter_shows_in_the_end_what_was_added_and_some_of_what_may_have_been(steps in steps(24)) {
        let history = history(
            &steps,
            |_, step| if step.what % 3 == 0 { ("read!", "null".to_owned()) } else { ("add", (step.value - 1).to_string()) },
            |f, argument, step| if f == "read!" { (step.shown % 8).to_string() } else { argument.to_owned() },
        );
        let deltas = |kind: Kind| {
            let ends = history.completions().filter(|op| op.f == "add" && op.kind == kind);
            ends.map(|end| end.value.as_i64().unwrap()).collect::<Vec<_>>()
        };
        let certain: i64 = deltas(Kind::Ok).iter().sum();
        let possible = sums(&deltas(Kind::Info));
        let is_wrong = |read: &&Op| !possible.contains(&(read.value.as_i64().unwrap() - certain));
        let wrong = history.oks("read").filter(is_wrong).map(|read| read.index).collect();
        prop_assert_eq!(found(&counter::check(&history)), wrong);
    }

    #[test]
    fn an_answer_is_seen_with_all_that_was_known_when_it_was_written(steps in steps(30)) {
        let history = history(
            &steps,
            |number, step| if step.what % 3 == 0 { ("read", "null".to_owned()) } else { ("write", number.to_string()) },
            |f, argument, step| if f == "read" { listed(step.shown) } else { argument.to_owned() },
        );
        let writes: Vec<&Op> = history.invocations().filter(|op| op.f == "write").collect();
        let is_wrong = |read: &&Op| {
            let is_seen = |write: &Op| read.value.as_list().unwrap().contains(&write.value);
            let is_before = |a: &Op, b: &Op| {
                history.completion_of(a.index).is_some_and(|end| end.kind == Kind::Ok && end.index < b.index)
            };
            writes.iter().any(|a| writes.iter().any(|b| is_before(a, b) && is_seen(b) && !is_seen(a)))
        };
        let wrong = history.oks("read").filter(is_wrong).map(|read| read.index).collect();
        prop_assert_eq!(found(&comments::check(&history)), wrong);
    }

    #[test]
    fn no_part_is_seen_without_those_written_before(steps in steps(12)) {
        let history = history(&steps, |_, _| ("read", "[0,null]".to_owned()), |_, _, step| {
            let part = |place: u8| if step.shown & (1 << place) == 0 { "null" } else { "1" };
            format!("[0,[{},{},{},{}]]", part(0), part(1), part(2), part(3))
        });
        let is_wrong = |read: &&Op| {
            let Some([_, Value::List(parts)]) = read.value.as_list() else { panic!("{read:?}") };
            (0..4).any(|earlier| (0..earlier).any(|later| !parts[later].is_null() && parts[earlier].is_null()))
        };
        let result = sequential::check(&history);
        let wrong = history.oks("read").filter(is_wrong).map(|read| read.index).collect();
        prop_assert_eq!(found(&result), wrong);
        prop_assert_eq!(result.valid == Valid::False, result.bad_count > 0);
    }
}
