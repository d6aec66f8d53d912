//! Runs every command with a passing and a failing subject, on a terminal and with its output redirected.
//! Both must give the same status and the same text, and the last screen must have the answer.

use std::fs;
use std::path::Path;

use glomers_protocol::without_numbers;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{eventually, output};
use glomers_test_support::servers::Servers;
use glomers_test_support::terminal::{CTRL_C, CTRL_D, Terminal, unwrapped};
use glomers_test_support::{root, tools};

use super::{BAD, GOOD, open};
use crate::cluster::Hosts;
use crate::conversation::host;

struct Case {
    /// What follows `host`. The shell expands `$GOOD` and `$BAD`.
    arguments: &'static str,
    status: i32,
    /// Phrases of the last screen.
    shows: &'static [&'static str],
    /// The key that ends the command once it shows its phrases.
    stop_key: Option<&'static str>,
    /// Whether a terminal has another layout, so that only the phrases can be compared.
    has_own_layout: bool,
}

const fn case(arguments: &'static str, status: i32, shows: &'static [&'static str]) -> Case {
    Case { arguments, status, shows, stop_key: None, has_own_layout: false }
}

impl Case {
    const fn until(self, key: &'static str) -> Case {
        Case { stop_key: Some(key), ..self }
    }

    const fn with_own_layout(self) -> Case {
        Case { has_own_layout: true, ..self }
    }

    fn check(&self, dir: &Path, terminal: &mut Terminal) {
        let (last_phrase, file) = (*self.shows.last().unwrap_or(&""), dir.join(".output"));
        terminal.run("rm -rf made plugins .output");
        terminal.start(&format!("host {} > .output 2>&1", self.arguments));
        if let Some(key) = self.stop_key {
            eventually(last_phrase, || fs::read_to_string(&file).is_ok_and(|it| it.contains(last_phrase)));
            terminal.press(key);
        }
        terminal.finish().assert_status(self.status);
        let redirected = fs::read_to_string(&file).unwrap();
        assert!(!redirected.contains(['\x1b', '\r']), "{redirected:?}");

        terminal.run("rm -rf made plugins");
        terminal.start(&format!("host {}", self.arguments));
        if let Some(key) = self.stop_key {
            self.shows.iter().for_each(|phrase| drop(terminal.wait_for(phrase)));
            terminal.press(key);
        }
        let screen = terminal.finish();
        screen.assert_status(self.status).assert_shows(self.shows);
        for phrase in self.shows {
            assert!(unwrapped(&redirected).contains(phrase), "no `{phrase}` in:\n{redirected}");
        }
        assert!(!screen.all.contains("] project"), "a path is absolute");
        let shown = unwrapped(&screen.all);
        let shown_without_numbers = without_numbers(&shown);
        for line in redirected.lines().map(unwrapped) {
            // Wall times and the names of stored runs vary, but the evidence does not.
            let is_shown = if line.starts_with("operation ") {
                shown.contains(&line)
            } else {
                self.has_own_layout || shown_without_numbers.contains(&without_numbers(&line))
            };
            assert!(is_shown, "the terminal lacks: {line}");
        }
    }
}

#[rustfmt::skip]
const WRITING: &[Case] = &[
    case("", 2, &["Usage: host", "Explain a failure: report, shrink", "`host -h`"]),
    case("--plugin echo", 0, &["Ctrl-D stops it"]).until(CTRL_D),
    case("--plugin typo.wat", 1, &["typo.wat"]),
    case("new made --lang rust", 0, &["created a Rust plugin", "Next: cd made"]),
    case("new Made", 1, &["lower-case"]),
    case("build ids.wat", 0, &["plugins/ids.wasm"]),
    case("build typo.wat", 1, &["typo.wat"]),
    case("dev ids.wat -w unique-ids", 0, &["pass -w unique-ids", "all pass"]).until(CTRL_C),
    case("dev same.wat -w unique-ids", 0, &["timeline:", "Duplicate ID", "next: host debug", "FAIL", "0 of 1 pass"]).until(CTRL_C),
    case("dev missing", 1, &["cannot find missing"]),
    case("shell -w g-set --plugin g-set --seed 1", 2, &["type `help`"]).until(CTRL_D).with_own_layout(),
    case("shell -w g-set --plugin g-set --seed 1 <add.txt", 0, &["looks good"]).with_own_layout(),
    case("shell --plugin missing", 1, &["missing"]),
    case("converse init.txt --plugin echo", 0, &["passed"]),
    case("converse wrong.txt --plugin echo", 1, &["wrong.txt", "init_ok"]),
    case("inspect echo", 0, &["compatible with glomers:node"]),
    case("inspect ./init.txt", 1, &["incompatible"]),
];

#[rustfmt::skip]
const FINDING: &[Case] = &[
    case("test $GOOD --seed 1", 0, &["echo on 2 nodes: valid", "report: store/", "Everything looks good!"]),
    case("test $BAD --seed 1", 1, &["on 1 node: INVALID", "Lost element", "(missing)", "next: host shrink store/"]),
    case("test --set fault=die $BAD --seed 1", 1, &["on 1 node: INVALID", "sabotage", "next: host shrink"]),
    case("test $BAD --seed 1 --shrink", 1, &["INVALID: Lost element", "n0: read →", "next: host debug"]),
    case("test $GOOD --seeds 3", 0, &["all valid"]),
    case("test $BAD --seeds 1", 1, &["INVALID: Lost element", "n0: read →", "next: host debug", "1 of 1 seed failed"]),
    case("hunt $GOOD --runs 3 --for 1h", 0, &["no violations found", "replay any run:"]),
    case("hunt $BAD --nemesis pause --jobs 1 --first --for 1h", 1, &["INVALID", "Lost element", "next: host shrink"]),
    case("hunt $BAD --nemesis pause --jobs 1 --runs 1 --for 1h", 1, &["INVALID: Lost element", "next: host debug"]).with_own_layout(),
    case("challenges 1 --plugin echo --no-cache", 0, &["Echo", "1 of 1 pass"]).with_own_layout(),
    case("challenges 3a --plugin saboteur --set fault=lose", 1, &["INVALID", "(missing)", "replay:", "0 of 1 pass"]).with_own_layout(),
    case("check good/latest", 0, &["echo: valid"]),
    case("check bad/latest", 1, &["broadcast: INVALID", "(missing)", "more"]),
];

#[rustfmt::skip]
const EXPLAINING: &[Case] = &[
    case("report bad/latest", 0, &["bad/broadcast/", "report.html"]),
    case("report good/latest --trace", 0, &["in_reply_to"]),
    case("report missing", 255, &["`host runs`"]),
    case("shrink bad/latest --budget 1h", 0, &["n0: read →", "INVALID: Lost element", "next: host debug"]),
    case("shrink good/latest", 255, &["nothing to shrink"]),
    case("why bad/latest --budget 1h", 0, &["the bug needs no fault", "report: bad/"]),
    case("why good/latest", 255, &["nothing to explain"]),
    case("debug bad/latest", 0, &["s >"]).until(CTRL_D).with_own_layout(),
    case("debug missing", 1, &["missing"]),
    case("runs bad", 0, &["bad/broadcast/", "saboteur", "INVALID", "1 run"]).with_own_layout(),
    case("runs missing", 1, &["run `host test` first"]),
];

#[rustfmt::skip]
const SETTING_UP: &[Case] = &[
    case("doctor", 0, &["Tests can run"]).with_own_layout(),
    case("doctor extra", 2, &["unexpected argument"]),
    case("toolchains rust", 0, &["tested with"]),
    case("toolchains zig", 1, &["missing; run: host toolchains --install zig"]),
    case("completions fish", 0, &["complete -c host"]).with_own_layout(),
    case("completions dos", 2, &["possible values"]),
    case("man made", 0, &[]),
    case("man init.txt", 1, &["init.txt"]),
];

#[rustfmt::skip]
const WITH_NATS: &[Case] = &[
    case("serve --plugin echo --node n1 --nodes n1 --cluster other", 0, &["serving"]).until(CTRL_C),
    case("serve --plugin echo --node n1 --nodes n1,n2,n3", 1, &["is already running"]),
    case(r#"call n1 '{"type":"read"}'"#, 0, &["read_ok"]),
    case(r#"call n9 '{"type":"read"}'"#, 1, &["running nodes: n1, n2, n3"]),
    case("cluster status", 0, &["n1 broadcast", "n3 broadcast", "last swap"]).with_own_layout(),
    case("cluster status --cluster none", 1, &["check --cluster"]),
    case("cluster upgrade --check", 0, &["n1", "n3"]),
    case("cluster upgrade --cluster none", 1, &["check --cluster"]),
    // Each case runs twice.
    case("cluster import --node n$((LAST += 1)) --data $OLD", 0, &["the stream DISK_glomers+n"]),
    case("cluster import --node n7 --data $OLD", 1, &["delete it first"]),
    case("cluster export --node n7 --data made", 0, &["DISK_glomers+n7"]),
    case("cluster export --node n9 --data made", 1, &["there is no stream"]),
];

/// Writes the files that the cases name, and checks each case.
fn check_all(cases: &[Case], prepare: impl FnOnce(&mut Terminal)) {
    let (dir, mut terminal) = open();
    let module = fs::read_to_string(root().join("host/examples/without-sdk/ids.wat")).unwrap();
    let init = r#"> {"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}
< {"src":"n1","dest":"c1","body":{"type":"init_ok","in_reply_to":1}}"#;
    for (name, text) in [
        ("ids.wat", module.as_str()),
        ("same.wat", &module.replace("(call $random)", "(i64.const 0)")),
        ("typo.wat", &module.replace("i64.add", "i64.ad")),
        ("add.txt", "call n1 add element=1\n"),
        ("init.txt", init),
        ("wrong.txt", &init.replace("init_ok", "ready")),
    ] {
        fs::write(dir.path().join(name), text).unwrap();
    }
    terminal.export("GOOD", GOOD);
    terminal.export("BAD", BAD);
    prepare(&mut terminal);
    cases.iter().for_each(|case| case.check(dir.path(), &mut terminal));
}

fn store_runs(terminal: &mut Terminal) {
    terminal.run("host test $GOOD --seed 1 -q --store good").assert_status(0);
    terminal.run("host test $BAD --seed 1 -q --store bad").assert_status(1);
}

#[test]
fn writing_a_node() {
    check_all(WRITING, |_| {});
}

#[test]
fn finding_bugs() {
    check_all(FINDING, store_runs);
}

#[test]
fn explaining_a_failure() {
    check_all(EXPLAINING, store_runs);
}

#[test]
fn setting_up() {
    check_all(SETTING_UP, |_| {});
}

#[test]
#[ignore = "suite: nats"]
fn running_a_cluster() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let _nodes = ["n1", "n2", "n3"].map(|name| server.node(name, &plugin("broadcast"), &[]));
        for node in ["n7", "n8"] {
            glomers_stdio::process::create_disk(&server.data().join("glomers"), node, Vec::new()).unwrap();
        }
        check_all(WITH_NATS, |terminal| {
            terminal.export("OLD", server.data());
            terminal.export("LAST", "6");
            for (name, value) in server.host(&[]).get_envs() {
                terminal.export(name.to_str().unwrap(), value.unwrap());
            }
        });
    });
}

#[test]
fn every_command_has_a_passing_and_a_failing_case() {
    // The man pages come from the parser's definition, and include nested commands.
    let pages = tempfile::tempdir().unwrap();
    assert!(output(host().arg("man").arg(pages.path())).status.success());
    let files = fs::read_dir(&pages).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    let commands: Vec<_> = files
        .filter_map(|file| Some(file.strip_prefix("host-")?.strip_suffix(".1")?.replace('-', " ")))
        .collect();
    assert!(commands.contains(&"cluster status".to_owned()), "{commands:?}");
    for command in commands {
        let cases = [WRITING, FINDING, EXPLAINING, SETTING_UP, WITH_NATS].into_iter().flatten();
        let own = cases.filter(|case| format!("{} ", case.arguments).starts_with(&format!("{command} ")));
        let (passing, failing): (Vec<_>, Vec<_>) = own.partition(|case| case.status == 0);
        assert!(!passing.is_empty() && !failing.is_empty(), "add cases for `host {command}`");
    }
}
