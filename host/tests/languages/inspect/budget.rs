//! A failing test prints its verdict first, and then records only as many states as it can afford.

use std::io::BufRead;
use std::path::Path;
use std::process::Command;

use glomers_report::store;
use glomers_simulator::inspection::difference;
use glomers_simulator::inspection::turns::Turn;
use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;
use serde_json::Value;

use crate::support::{build_source, host};

const TEST: &str = "test -w echo --plugin mine --node-count 1 --time-limit 2 --seed 1 --no-report";

/// Wrong echo servers whose states change only in every tenth event.
const JS: &str = "import { node } from 'glomers';
const state = node.state({ tens: 0, padding: 'x'.repeat(500) });
let count = 0;
node.on('echo', () => { state.tens = Math.floor(++count / 10); return { type: 'echo_ok', echo: 0 }; });
";
const PYTHON: &str = "import dataclasses, itertools
from glomers import node
@dataclasses.dataclass
class State:
    tens: int = 0
    padding: str = 'x' * 500
state, count = node.state(State()), itertools.count(1)
@node.handler('echo')
async def echo(message):
    state.tens = next(count) // 10
    return {'type': 'echo_ok', 'echo': 0}
";

/// The state that a reader of the stored run sees after each turn.
fn states(place: &Path, flags: &str) -> Vec<Value> {
    let output = host(place, &TEST.split(' ').chain(flags.split(' ')).collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let mut state = None;
    let apply = |line: String| {
        let turn: Turn = serde_json::from_str(&line).unwrap();
        turn.change.iter().for_each(|change| difference::apply(&mut state, change));
        state.clone().unwrap_or_default()
    };
    store::file::open(&place.join("store/latest/turns.jsonl"))
        .unwrap()
        .lines()
        .map(Result::unwrap)
        .map(apply)
        .collect()
}

fn check(language: &Language) {
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path();
    build_source(place, "mine", language, if language.name == "js" { JS } else { PYTHON });
    assert_eq!(states(place, "--rate 10"), states(place, "--rate 10 --inspect"));
    let all = states(place, "--rate 200 --inspect");
    assert!(!all.iter().any(Value::is_string));
    for flags in ["--rate 200", "--rate 200 --seeds 1 --no-shrink"] {
        let some = states(place, flags);
        let is_omitted = |state: &Value| state.as_str().is_some_and(|text| text.starts_with("omitted: "));
        assert!(some.iter().filter(|state| is_omitted(state)).count() > all.len() / 2);
        assert!(some.iter().zip(&all).all(|(shown, actual)| shown == actual || is_omitted(shown)));
        assert!(some.starts_with(&all[..10]) && some.ends_with(&all[all.len() - 10..]));
    }
}

crate::each_language!(@suites check js "suite: js" python "suite: python");

#[test]
#[ignore = "suite: js"]
fn the_verdict_does_not_wait_for_inspection() {
    with_language("js", |language| {
        let place = tempfile::tempdir().unwrap();
        build_source(place.path(), "mine", language, &format!("{JS}node.inspect(() => {{ for (;;); }});"));
        let mut command = Command::new(host_executable());
        command.args(TEST.split(' ')).arg("--event-timeout=1h").current_dir(&place);
        assert_eq!(Process::start(&mut command).hear(), "echo on 1 node: INVALID");
    });
}
