//! Tests and swaps name the values in a state that a swap would split, or cannot save.

use std::process::Command;

use glomers_test_support::driver::Driver;
use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;

use crate::support::{build_source, host_ok, load_text};

const SOURCE: &str = include_str!("sharing/plugin.go");
const SHARED: &str = "state.Open and state.Segments[*] refer to the same value";
const FLAGS: &str = "-w echo --plugin mine --node-count 3 --time-limit 3 --seed 1";

#[test]
#[ignore = "suite: go"]
fn a_swap_is_refused_exactly_if_it_splits_a_value() {
    with_language("go", |language| {
        let plugin = load_text(language, SOURCE);
        for (flaw, is_split) in [("none", false), ("shared", true)] {
            let mut node: Driver = Driver::started(&plugin, &[("flaw", flaw)]);
            for _ in 0..2 {
                node.ask("echo");
                let outcome = node.try_swap(&plugin, false);
                assert_eq!(outcome.map_err(|reason| reason.contains(SHARED)).err(), is_split.then_some(true));
                assert_eq!(node.ask("joined")["value"], true);
                node.try_swap(&plugin, true).unwrap();
                assert_eq!(node.ask("joined")["value"], !is_split);
            }
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_test_warns_once_and_passes() {
    with_language("go", |language| {
        let place = tempfile::tempdir().unwrap();
        build_source(place.path(), "mine", language, SOURCE);
        let run = |command: &str, flaw: &str| {
            let words = format!("{command} {FLAGS} --set flaw={flaw}");
            host_ok(place.path(), &words.split(' ').collect::<Vec<_>>())
        };
        for command in ["test", "test --seeds 3"] {
            assert!(!run(command, "none").contains("swap"));
            for (flaw, warning) in [("shared", SHARED), ("nan", "a hot swap would fail: state.Means[")] {
                let output = run(command, flaw);
                assert!(output.matches(warning).count() == 1 && !output.contains(" more"), "{output}");
            }
        }
        assert!(!run("hunt --runs 2 --for 1h", "shared").contains(SHARED));

        let mut command = Command::new(host_executable());
        command.args("dev -w echo -- --set flaw=shared".split(' ')).current_dir(place.path().join("mine"));
        let mut dev = Process::start(&mut command);
        while !dev.hear().contains("all pass") {}
        assert!(dev.hear().starts_with(&format!("warning: {SHARED}")));
        assert_eq!(dev.hear(), "");
    });
}

fn no_state_is_no_warning(language: &Language) {
    let source = match language.name {
        "go" => &SOURCE.replace("n.Migrate(1, &s)", ""),
        "js" => {
            "import { node } from 'glomers';\nnode.on('echo', ({ body }) => ({ type: 'echo_ok', echo: body.echo }));"
        }
        _ => {
            "from glomers import node\n@node.handler('echo')\n\
             async def echo(message): return {'type': 'echo_ok', 'echo': message.body['echo']}"
        }
    };
    let place = tempfile::tempdir().unwrap();
    build_source(place.path(), "mine", language, source);
    let output = host_ok(place.path(), &format!("test {FLAGS}").split(' ').collect::<Vec<_>>());
    assert!(!output.contains("swap"), "{output}");
}

crate::each_language!(@suites no_state_is_no_warning go "suite: go" js "suite: js" python "suite: python");
