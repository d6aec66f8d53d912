//! Which Python exceptions count as a crash of a new version.

use glomers_runtime::node::SwapEvent;
use glomers_test_support::tools::with_language;
use serde_json::json;

use super::assert_contains;
use super::rig::{Rig, Versions, start, start_with};

/// Each design, and the milliseconds from its request to its exception.
const DEFECTS: [(&str, u64); 7] = [
    ("in-handler", 0),
    ("after-await", 100),
    ("in-task", 100),
    ("in-first-step", 0),
    ("in-kept-task", 100),
    ("in-callback", 100),
    ("in-group", 100),
];

/// Each design, and the error code of its reply.
const ORDINARY_FAILURES: [(&str, Option<u64>); 10] = [
    ("error-reply", Some(14)),
    ("malformed", Some(12)),
    ("failed-call", Some(0)),
    ("failed-call-in-task", None),
    ("failed-call-in-group", Some(13)),
    ("timeout", Some(13)),
    ("cancelled", Some(13)),
    ("caught", None),
    ("caught-later", None),
    ("gathered", None),
];

/// The reason and the frames of the first crash.
fn crash(rig: &mut Rig) -> Option<String> {
    let reported = std::iter::from_fn(|| rig.node.take_swap_event()).find_map(|event| match event {
        SwapEvent::RolledBack { trap, .. } | SwapEvent::Degraded { trap, .. } => Some(trap),
        _ => None,
    });
    let trap = reported.as_ref().or(rig.node.first_crash())?;
    Some(format!("{} {:?}", trap.reason, trap.frames))
}

#[test]
#[ignore = "suite: python"]
fn an_uncaught_exception_is_a_crash_only_during_probation() {
    with_language("python", |language| {
        let versions = Versions::build(language, "");
        for (design, delay_ms) in DEFECTS {
            let mut rig = start(&versions.old, design);
            rig.request(json!({"type": "fail"}));
            rig.pass_ms(61_000);
            assert_eq!(crash(&mut rig), None);

            let mut rig = start_with(&versions.old, &[("design", design), ("typo", "new")]);
            assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
            rig.request(json!({"type": "fail"}));
            rig.pass_ms(delay_ms);
            let crash = crash(&mut rig).expect("it traps in the event of the exception");
            assert_contains(&crash, "NameError: name 'stat' is not defined");
            assert_contains(&crash, &versions.place("typo"));
            rig.pass_ms(5000);
            let state = rig.ask("read");
            assert_eq!(json!([state["release"], state["total"]]), json!([1, 7]));
        }

        let mut rig = start(&versions.old, "typo-at-start");
        assert_contains(&rig.try_swap(&versions.new, false).unwrap_err(), &versions.place("typo"));

        let mut rig = start(&versions.old, "in-handler");
        assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
        for _ in 0..1100 {
            rig.request(json!({"type": "read"}));
            rig.pass_ms(60);
        }
        assert!(!rig.node.is_on_probation());
        let request = rig.request(json!({"type": "fail"}));
        assert_eq!(json!([rig.reply_to(request)["code"], rig.ask("read")["release"]]), json!([13, 2]));
    });
}

#[test]
#[ignore = "suite: python"]
fn error_replies_cancellations_and_caught_exceptions_are_not_crashes() {
    with_language("python", |language| {
        let versions = Versions::build(language, "");
        for (design, code) in ORDINARY_FAILURES {
            let mut rig = start(&versions.old, design);
            assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
            let request = rig.request(json!({"type": "fail"}));
            rig.pass_ms(2000);
            assert_eq!((crash(&mut rig), rig.reply_to(request)["code"].as_u64()), (None, code));
            assert_eq!(rig.ask("read")["release"], 2);
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn an_exception_that_the_previous_version_raises_too_undoes_no_edit() {
    with_language("python", |language| {
        let versions = Versions::build(language, "");
        for (design, _) in DEFECTS {
            let mut rig = start(&versions.old, design);
            let fail = |rig: &mut Rig| {
                let request = rig.request(json!({"type": "fail"}));
                rig.pass_ms(61_000);
                rig.reply_to(request)["code"].clone()
            };
            let code = fail(&mut rig);
            assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
            for _ in 0..10 {
                assert_eq!((fail(&mut rig), crash(&mut rig)), (code.clone(), None));
            }
            assert_eq!(rig.ask("read")["release"], 2);
            assert_eq!(rig.log().matches("the previous version fails there too").count(), 8);
        }

        let mut rig = start(&versions.old, "in-handler");
        assert_eq!(rig.try_swap(&versions.new, false), Ok(()));
        assert_eq!(rig.ask("fail")["code"], 13);
        assert_eq!(rig.ask("regress")["type"], "regress_ok", "a new exception is still rolled back");
    });
}
