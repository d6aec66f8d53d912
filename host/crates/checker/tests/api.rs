//! The crate's top-level API, as another project's tests would use it.

use std::collections::BTreeMap;
use std::time::Duration;

use glomers_checker::{
    Anomaly, Budget, Checked, Checker, Error, Invocation, Model, Options, Recorder, Valid, Value,
    check_model, check_model_within,
};

/// A model with one counter per key.
#[derive(Clone, serde::Serialize)]
struct Counter(i64);

impl Model for Counter {
    type Input = String;
    type Output = i64;

    fn step(&mut self, _: &str, _: String) -> i64 {
        self.0 += 1;
        self.0
    }

    fn partition(_: &str, key: &String) -> Value {
        key.as_str().into()
    }
}

fn register() -> Checker {
    Checker::named("register").unwrap()
}

fn read_after_write(complete: fn(Invocation)) -> Checked {
    let recorder = Recorder::with_clock(|| Duration::from_millis(1500));
    complete(recorder.invoke(0, "write", 1));
    recorder.invoke(1, "read", ()).ok(1);
    register().check(&recorder.history().unwrap()).unwrap()
}

#[test]
fn a_write_may_be_visible_unless_it_failed() {
    read_after_write(Invocation::unknown).assert_valid();
    read_after_write(drop).assert_valid();
    assert_eq!(read_after_write(Invocation::fail).valid, Valid::False);
}

#[test]
#[should_panic(expected = "read → 1 (operation 3 at 1.500 s)")]
fn a_failed_assertion_prints_the_findings() {
    read_after_write(Invocation::fail).assert_valid();
}

#[test]
fn an_empty_history_never_passes() {
    let history = Recorder::new().history().unwrap();
    for name in Checker::names() {
        assert_eq!(Checker::named(name).unwrap().check(&history).unwrap().valid, Valid::Unknown, "{name}");
    }
    assert_eq!(check_model(Counter(0), &history).valid, Valid::Unknown);
}

#[test]
fn misuse_gives_typed_errors() {
    assert!(matches!(Checker::named("regster"), Err(Error::UnknownChecker(_))));
    let recorder = Recorder::new();
    let _pending = recorder.invoke(0, "get", ());
    let result = register().check(&recorder.history().unwrap());
    assert!(matches!(result, Err(Error::UnknownOperation { index: 0, .. })));
    recorder.invoke(0, "read", ()).ok(1);
    assert!(matches!(recorder.history(), Err(Error::History(_))));
    recorder.invoke(1, "read", ()).ok(BTreeMap::from([((1, 2), 3)]));
    assert!(matches!(recorder.history(), Err(Error::Value { index: 4, .. })));
}

#[test]
fn a_file_must_contain_exactly_one_history() {
    let check = |text: &str| register().check_reader(text.as_bytes());
    assert!(matches!(check(""), Err(Error::NoHistory)));
    assert!(matches!(check("{"), Err(Error::Read(_))));
    assert!(matches!(check(&"{\"history\":[]}\n".repeat(2)), Err(Error::MultipleHistories)));
}

#[test]
fn keys_in_a_file_are_never_mixed() {
    let edn = "{:process 0 :type :invoke :f :write :key 8 :value 1} {:process 0 :type :ok :f :write :value 1}
               {:process 0 :type :invoke :f :read :key 9} {:process 0 :type :ok :f :read :value 1}";
    assert!(matches!(register().check_reader(edn.as_bytes()), Err(Error::MultipleKeys)));
    let independent = register().with_options(Options { is_independent: true, ..Options::default() });
    assert_eq!(independent.check_reader(edn.as_bytes()).unwrap().valid, Valid::False);
}

#[test]
fn partitions_of_a_model_are_independent() {
    let recorder = Recorder::new();
    recorder.invoke(0, "increment", "x").ok(1);
    recorder.invoke(0, "increment", "y").ok(1);
    check_model(Counter(0), &recorder.history().unwrap()).assert_valid();
    recorder.invoke(0, "increment", "x").ok(1);
    assert_eq!(check_model(Counter(0), &recorder.history().unwrap()).violations[0].op_index, Some(5));
}

#[test]
fn an_argument_of_the_wrong_type_makes_the_verdict_unknown() {
    let recorder = Recorder::new();
    recorder.invoke(0, "increment", 5).ok(1);
    assert_eq!(check_model(Counter(0), &recorder.history().unwrap()).valid, Valid::Unknown);
}

#[test]
fn an_exhausted_budget_makes_the_verdict_unknown() {
    let recorder = Recorder::new();
    let pending: Vec<_> =
        (1..9).map(|client| (recorder.invoke(client, "increment", "x"), 9 - client)).collect();
    pending.into_iter().for_each(|(invocation, count)| invocation.ok(count));
    let budget = Budget { configurations: 1, ..Budget::default() };
    let result = check_model_within(Counter(0), &recorder.history().unwrap(), &budget);
    assert_eq!((result.valid, result.unjudged[0].kind), (Valid::Unknown, Anomaly::Undecided));
}

#[test]
fn missing_timestamps_are_omitted_without_altering_quoted_values() {
    let edn =
        r#"{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value "due at 0.000 s"}"#;
    let text = register().check_reader(edn.as_bytes()).unwrap().to_string();
    assert!(text.contains("due at 0.000 s") && !text.contains("returned at"), "{text}");
}
