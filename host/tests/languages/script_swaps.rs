//! Hot swaps of hard designs in JavaScript and Python. Each language has one source, and the setting `design` selects a part of it.

mod loops;
mod probation;
mod rig;

use std::fs;

use glomers_test_support::tools::with_language;
use serde_json::{Value, json};

use self::rig::{Rig, Versions, start};
use super::support::{host, new_project};

/// Runs each check in both languages, on the source with the given suffix.
macro_rules! in_both_languages {
    ($($check:ident $suffix:literal,)*) => {$(
        mod $check {
            use super::*;

            #[test]
            #[ignore = "suite: js"]
            fn js() {
                with_language("js", |language| $check(&Versions::build(language, $suffix)));
            }

            #[test]
            #[ignore = "suite: python"]
            fn python() {
                with_language("python", |language| $check(&Versions::build(language, $suffix)));
            }
        }
    )*};
}

in_both_languages! {
    a_rollback_undoes_the_types_of_the_start_hook_unless_a_handler_has_changed_one "-retyping",
    work_that_comes_back_does_not_block_a_swap "",
    work_that_would_be_lost_is_named_and_awaited "",
    force_abandons_work_and_logs_its_name "",
    only_expired_entries_may_vanish_at_the_start "",
    init_is_repeated_without_effects_or_skipped_with_a_warning "",
    new_fields_get_initial_values_and_renamed_ones_are_refused "",
    a_start_hook_that_precedes_load_still_works "-early",
    a_corrected_version_gets_in_at_the_latest_by_force "-types",
    all_unsavable_fields_are_named_once "-types",
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "expected {part:?} in {text:?}");
}

fn work_that_comes_back_does_not_block_a_swap(versions: &Versions) {
    for design in [
        "election-timer",
        "election-loop",
        "gossip",
        "polling",
        "timestamps",
        "sequence-numbers",
        "random-samples",
    ] {
        let mut rig = start(&versions.old, design);
        assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
        // The peer is down, so the swap may have to give up a poll.
        let warnings = rig.take_warnings();
        let has_given_up = design == "polling" && warnings.contains("gave up an overdue call to n2");
        assert!(warnings.is_empty() || has_given_up && !warnings.contains("forced"), "{warnings}");
        rig.sent.clear();
        rig.pass_ms(2500);
        assert!(!rig.sent_to("n2").is_empty(), "the work continues");
        let state = rig.ask("read");
        assert_eq!(json!([state["release"], state["queue"]]), json!([2, [3, 4]]));
    }
}

fn work_that_would_be_lost_is_named_and_awaited(versions: &Versions) {
    let swapped_later = |design: &str, loss: &str| {
        let mut rig = start(&versions.old, design);
        let reason = rig.try_swap(&versions.new, false).unwrap_err();
        assert_contains(&reason, loss);
        assert_contains(&reason, " at plugin.");
        rig.network.is_peer_up = true;
        rig.pass_ms(20_000);
        assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
        rig
    };
    assert_eq!(
        swapped_later("local-batch", "[3,4]").sent_to("n2"),
        [json!({"type": "news", "values": [3, 4]})]
    );
    assert_eq!(swapped_later("lease", &versions.place("lease")).ask("read")["cache"], json!({}));
    let deposits = swapped_later("idempotency-key", "key").sent_to("n2");
    assert!(deposits.len() > 2 && deposits.iter().all(|body| body["key"] == deposits[0]["key"]));
}

fn force_abandons_work_and_logs_its_name(versions: &Versions) {
    let mut rig = start(&versions.old, "lease");
    assert_eq!(rig.try_swap(&versions.new, true), Ok(()));
    assert_contains(&rig.take_warnings(), &versions.place("lease"));
    assert_eq!(rig.ask("read")["total"], 7);

    let mut rig = start(&versions.old, "plain");
    rig.request(json!({"type": "wait"}));
    assert_contains(&rig.try_swap(&versions.new, false).unwrap_err(), &versions.place("wait"));
    rig.take_warnings();
    let request = rig.request(json!({"type": "wait"}));
    assert_eq!(rig.try_swap(&versions.new, true), Ok(()));
    assert_contains(&rig.take_warnings(), &versions.place("wait"));
    assert_eq!(rig.reply_to(request)["code"], 13);
}

fn only_expired_entries_may_vanish_at_the_start(versions: &Versions) {
    let keys =
        |rig: &mut Rig| rig.ask("read")["cache"].as_object().unwrap().keys().cloned().collect::<Vec<_>>();
    let mut rig = start(&versions.old, "expiring-cache");
    assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
    assert_eq!(keys(&mut rig), ["4"]);

    let mut rig = start(&versions.old, "wiped-cache");
    assert_contains(&rig.try_swap(&versions.new, false).unwrap_err(), "cache");
    assert_eq!(keys(&mut rig), ["3", "4"]);
}

fn init_is_repeated_without_effects_or_skipped_with_a_warning(versions: &Versions) {
    let repeated = ["init-reads", "init-writes", "init-sends", "init-recovers", "init-seeds"];
    let skipped = ["init-merges", "init-draws-a-key", "init-leaves-work", "init-asks-more"];
    for design in repeated.into_iter().chain(skipped) {
        let mut rig = start(&versions.old, design);
        let before = rig.ask("read");
        // The second swap has a predecessor that did not start fresh.
        for _ in 0..2 {
            rig.sent.clear();
            assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
            rig.pass_ms(2000);
            assert_eq!(rig.sent, []);
            let after = rig.ask("read");
            for field in ["total", "queue", "cache", "seats", "free", "token"] {
                assert_eq!(after[field], before[field], "{field}");
            }
            // Only `init` sets the name, which is not in the state.
            match &after["name"] {
                Value::Null if skipped.contains(&design) => assert_contains(&rig.take_warnings(), "`init`"),
                name => assert_eq!((name, &*rig.take_warnings()), (&json!("n1"), "")),
            }
        }
    }
}

fn new_fields_get_initial_values_and_renamed_ones_are_refused(versions: &Versions) {
    let mut rig = start(&versions.old, "new-fields");
    for _ in 0..2 {
        assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
        let state = rig.ask("read");
        assert_eq!(["total", "bonus", "limit"].map(|field| state[field].clone()), [7, 5, 9]);
        assert_eq!(state["count"], 2, "`load` sees that this field is missing, and derives it");
    }
    let mut rig = start(&versions.old, "renamed-field");
    assert_contains(&rig.try_swap(&versions.new, false).unwrap_err(), "no longer a field");
}

/// These plugins have no `node.onStart`, or no `on_init`.
fn a_start_hook_that_precedes_load_still_works(versions: &Versions) {
    for (design, total) in [("plain", 7), ("init-reads", 107)] {
        let mut rig = start(&versions.old, design);
        rig.sent.clear();
        assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
        rig.pass_ms(500);
        assert_eq!(rig.sent_to("n2"), vec![json!({"type": "news", "total": total}); 2]);
        let state = rig.ask("read");
        assert_eq!(json!([state["total"], state["seen"], state["bonus"]]), json!([total, total, 5]));
        assert_eq!(rig.take_warnings(), "");
    }
}

fn a_corrected_version_gets_in_at_the_latest_by_force(versions: &Versions) {
    let mut rig = start(&versions.old, "corrected");
    assert_eq!((rig.try_swap(&versions.new, false), &*rig.take_warnings()), (Ok(()), ""));
    rig.request(json!({"type": "add", "value": 5}));
    assert_eq!(rig.ask("read")["seen"], json!([5, 6, 7]));

    for design in ["uncorrected", "only-save", "copies"] {
        let reason = start(&versions.old, design).try_swap(&versions.new, false).unwrap_err();
        ["would lose state", "seen", "last"].iter().for_each(|part| assert_contains(&reason, part));
    }

    let mut rig = start(&versions.old, "bad-value");
    // Force accepts only a loss that a refusal has named.
    assert_contains(&rig.try_swap(&versions.new, true).unwrap_err(), "odd");
    rig.take_warnings();
    assert_eq!(rig.try_swap(&versions.new, true), Ok(()));
    assert_contains(&rig.take_warnings(), "odd");
    assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
    assert_eq!(rig.ask("read")["seen"], json!([6, 7]));
}

fn all_unsavable_fields_are_named_once(versions: &Versions) {
    let reason = start(&versions.old, "unsavable").try_swap(&versions.new, false).unwrap_err();
    assert_eq!(
        ["first", "nested", "second", "seen"].map(|name| reason.matches(name).count()),
        [1, 1, 1, 0],
        "{reason}"
    );
}

#[test]
#[ignore = "suite: python"]
fn the_build_warns_of_a_start_hook_that_precedes_load() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let project = new_project(place.path(), "early", "python");
        let declared = fs::read_to_string(project.join("plugin.py")).unwrap().replace("@node.on_init", "");
        let explicit = include_str!("script_swaps/explicit_set.txt").to_owned();
        let early = explicit.replace("@node.on_init", "");
        let without_load = early.replace("@node.on_load", "");
        for (source, warns) in
            [(&declared, false), (&explicit, false), (&early, true), (&early, true), (&without_load, false)]
        {
            fs::write(project.join("plugin.py"), source).unwrap();
            let output = host(&project, &["build"]);
            let text = String::from_utf8_lossy(&output.stderr);
            assert!(output.status.success() && text.contains("`@node.on_init`") == warns, "{text}");
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_conversion_is_refused_only_if_it_empties_the_state() {
    with_language("js", |language| {
        let versions = Versions::build(language, "-conversion");
        let swap = |design| start(&versions.old, design).try_swap(&versions.new, false);
        assert_contains(
            &swap("wrong-name").unwrap_err(),
            "the conversion from version 1 leaves an empty state",
        );
        assert_eq!(["correct", "no-data"].map(swap), [Ok(()), Ok(())]);
    });
}

fn a_rollback_undoes_the_types_of_the_start_hook_unless_a_handler_has_changed_one(versions: &Versions) {
    // The first save of a large state takes a shorter path.
    for count in [10, 10_000] {
        for (request, are_lists) in [("kinds", true), ("retype", false)] {
            let mut rig = Rig::started(&versions.old, &[]);
            rig.request(json!({"type": "fill", "count": count}));
            assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
            rig.ask(request);
            assert_eq!(rig.ask("fail")["type"], "fail_ok");
            assert_eq!(rig.ask("kinds")["lists"], json!([are_lists, are_lists]), "{count}, {request}");
        }
    }
}
