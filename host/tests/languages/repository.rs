//! `host challenges` and `host dev` in a user's repository: which programs they find, and which challenges each one gets.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::{Process, eventually};
use glomers_test_support::tools::with_language;
use rustix::process::Signal;
use serde_json::Value;

use super::support::{guest, host, host_ok};

const LIBRARY: &str = r#"
const node = { handlers: {}, peers: [] };
node.send = (dest, body) => console.log(JSON.stringify({ src: node.id, dest, body }));
node.handlers.init = body => { node.id = body.node_id; node.peers = body.node_ids.filter(id => id !== node.id); };
require('readline').createInterface({ input: process.stdin }).on('line', line => {
  const { src, body } = JSON.parse(line);
  const handler = node.handlers[body.type];
  const reply = handler ? { type: `${body.type}_ok`, ...handler(body) } : { type: 'error', code: 10 };
  if (body.msg_id) node.send(src, { ...reply, in_reply_to: body.msg_id });
});
module.exports = node;
"#;

const ECHO: &str = "require('./lib/node').handlers.echo = body => ({ echo: body.echo });";

/// Solves 3a. `SPREAD` is where a value could be passed on.
const BROADCAST: &str = "
const node = require('./lib/node'), values = new Set();
node.handlers.topology = () => {};
node.handlers.read = () => ({ messages: [...values] });
node.handlers.gossip = body => { for (const value of body.values) values.add(value); };
const spread = list => { for (const peer of node.peers) node.send(peer, { type: 'gossip', values: list }); };
node.handlers.broadcast = body => { values.add(body.message); /* SPREAD */ };
";

/// Solves 3b.
fn flood() -> String {
    BROADCAST.replace("/* SPREAD */", "spread([body.message]);")
}

/// Solves 3c.
fn gossip() -> String {
    format!("{BROADCAST}setInterval(() => spread([...values]), 1000);")
}

struct Repository(tempfile::TempDir);

impl Repository {
    fn with(files: &[(&str, &str)]) -> Repository {
        let repository = Repository(tempfile::tempdir().unwrap());
        [("lib/node.js", LIBRARY), (".git/HEAD", "")]
            .iter()
            .chain(files)
            .for_each(|(path, text)| repository.write(path, text));
        repository
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Runs `host challenges` in a directory of the repository, and returns both output streams.
    #[track_caller]
    fn run_in(&self, directory: &str, words: &str, status: i32) -> (String, String) {
        let words: Vec<_> = ["challenges"].into_iter().chain(words.split_whitespace()).collect();
        let output = host(&self.path().join(directory), &words);
        let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        assert_eq!(output.status.code(), Some(status), "{words:?}\n{stdout}{stderr}");
        (stdout, stderr)
    }

    /// The rows that have a solution, each as challenge, solution and verdict.
    #[track_caller]
    fn rows(&self, words: &str, status: i32) -> Vec<String> {
        let rows: Vec<Value> =
            serde_json::from_str(&self.run_in(".", &format!("--json {words}"), status).0).unwrap();
        let text =
            |row: &Value| ["challenge", "plugin", "verdict"].map(|key| row[key].as_str().unwrap()).join(" ");
        rows.iter().filter(|row| row["verdict"] != "not-started").map(text).collect()
    }
}

#[test]
#[ignore = "suite: js-programs"]
fn each_program_gets_the_challenges_of_its_name_or_of_its_requests() {
    with_language("js", |_| {
        let repository =
            Repository::with(&[("first.js", ECHO), ("ch3b.js", &flood()), ("plot.js", "console.log(1)")]);
        assert_eq!(repository.rows("", 0), ["1 first.js pass", "3a ch3b.js pass", "3b ch3b.js pass"]);
        let (table, notes) = repository.run_in(".", "--no-cache --junit report.xml", 0);
        assert_eq!(table.matches("| not started |").count(), 11, "{table}");
        // Any command may be the one that optimizes the shared interpreter.
        let others = notes.lines().filter(|line| !line.contains("MB of WebAssembly"));
        assert_eq!((others.count(), notes.matches("): pass").count()), (4, 3), "{notes}");
        assert!(notes.ends_with("\n3 of 3 pass\n"), "{notes}");
        assert!(
            fs::read_to_string(repository.path().join("report.xml"))
                .unwrap()
                .contains(r#"tests="3" failures="0""#)
        );

        // A challenge that the user asks for is tested on the nearest part, and is never green without a solution.
        assert_eq!(repository.rows("3c", 1), ["3c ch3b.js invalid"]);
        let (table, notes) = repository.run_in(".", "1 4", 1);
        assert!(
            table.contains("| not started |") && notes.contains("host new --challenge 4"),
            "{table}{notes}"
        );
        assert!(notes.ends_with("\n1 of 2 pass; not passed: 4\n"), "{notes}");

        repository.write("docs/notes.md", "");
        assert!(repository.run_in("docs", "1", 0).0.contains("first.js"));
        for programs in ["--program .", "--program ./...", "--program ch3b.js --program first.js"] {
            assert_eq!(
                repository.rows(&format!("1 3b {programs}"), 0),
                ["1 first.js pass", "3b ch3b.js pass"]
            );
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_program_without_a_part_in_its_name_is_tested_as_far_as_it_gets() {
    with_language("js", |_| {
        let repository = Repository::with(&[("broadcast.js", BROADCAST)]);
        assert_eq!(repository.rows("", 0), ["3a broadcast.js pass"]);
        assert_eq!(repository.rows("3b", 1), ["3b broadcast.js invalid"]);
        repository.write("broadcast.js", &BROADCAST.replace("values.add(body.message);", ""));
        assert_eq!(repository.rows("", 1)[..2], ["3a broadcast.js invalid", "3b broadcast.js skipped"]);
        repository.write("broadcast.js", &flood());
        let verdicts =
            [("3a", "pass"), ("3b", "pass"), ("3c", "invalid"), ("3d", "skipped"), ("3e", "skipped")];
        assert_eq!(
            repository.rows("", 1),
            verdicts.map(|(id, verdict)| format!("{id} broadcast.js {verdict}"))
        );
    });
}

#[test]
#[ignore = "suite: js"]
fn broken_programs_fail_their_own_rows_and_no_bundled_plugin_stands_in() {
    with_language("js", |_| {
        let crash = "require('./lib/node'); throw new Error('not written yet');";
        let unfinished = "require('./lib/node'); const reply = { type: 'send_ok'";
        let repository = Repository::with(&[("echo.js", ECHO), ("counter.js", crash), ("5a.js", unfinished)]);
        assert_eq!(repository.rows("", 1), ["1 echo.js pass", "4 counter.js unknown", "5a 5a.js not-run"]);
        let (text, _) = repository.run_in(".", "", 1);
        assert!(text.contains("not written yet") && text.contains("challenge 5a was not run: "), "{text}");

        let (_, notes) = Repository::with(&[("lib/node.js", "'init_ok'")]).run_in(".", "", 1);
        assert!(
            notes.contains("skipping lib/node.js: it does not handle the requests of any challenge"),
            "{notes}"
        );
    });
}

#[test]
#[ignore = "suite: js"]
fn neither_bundled_plugins_nor_maelstrom_s_demos_pass_for_a_missed_solution() {
    with_language("js", |_| {
        let demo = format!("{LIBRARY}node.handlers.echo = body => ({{ echo: body.echo }});");
        let repository =
            Repository::with(&[("lib/maelstrom.jar", ""), ("demo/js/echo.js", &demo), ("dist/a.js", "")]);
        fs::remove_file(repository.path().join("lib/node.js")).unwrap();
        for directory in [".", "demo/js"] {
            let (table, error) = repository.run_in(directory, "1 --junit report.xml", 254);
            assert!(table.is_empty() && error.contains("Maelstrom's own demos"), "{table}{error}");
            let report = fs::read_to_string(repository.path().join(directory).join("report.xml")).unwrap();
            assert!(report.contains(r#"errors="1""#), "{report}");
        }
        assert!(repository.run_in(".", "", 254).1.contains("dependencies or build output"));
        assert_eq!(repository.rows("1 --program demo/js/echo.js", 0), ["1 demo/js/echo.js pass"]);
        repository.write("mine/echo.js", &demo.replace("body.echo", "'wrong'"));
        assert_eq!(repository.rows("", 1), ["1 mine/echo.js invalid"]);
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn an_imported_script_is_graded_only_if_it_runs_as_a_node() {
    with_language("js", |_| {
        let handlers = "exports.reply = 'send_ok';\nObject.freeze(exports);";
        let imports = "require('./echo'); require('./kafka');\nconst node = require('./lib/node');";
        let ids = format!(
            "{imports} let count = 0; node.handlers.generate = () => ({{ id: node.id + '-' + count++ }});"
        );
        let repository = Repository::with(&[("echo.js", ECHO), ("kafka.js", handlers), ("ids.js", &ids)]);
        assert_eq!(repository.rows("1 5a", 1), ["1 echo.js pass"]);
        assert!(
            repository.run_in(".", "5a", 1).1.contains("skipping kafka.js: it is a part of other programs")
        );
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_node_that_does_not_build_fails_although_its_challenge_is_unknown() {
    with_language("js", |_| {
        let repository = Repository::with(&[("next.js", "require('./lib/node'); const = ;")]);
        let (table, notes) = repository.run_in(".", "", 1);
        assert!(table.contains("does not compile") && !notes.contains("told its workload"), "{table}{notes}");
        repository.write("echo.js", ECHO);
        assert_eq!(repository.rows("", 1), ["1 echo.js pass", "2 next.js not-run"]);
        assert_eq!(repository.rows("1", 0), ["1 echo.js pass"]);
    });
}

#[test]
#[ignore = "suite: rust-programs"]
fn cargo_features_select_challenges_in_the_table_in_pins_and_in_replays() {
    let manifest = "[package]\nname = 'node'\nedition = '2021'\n[features]\ndefault = ['ids']\nids = []\necho = []\nshout = []";
    let main = r##"
        #[cfg(all(feature = "ids", feature = "echo"))] compile_error!("choose one");
        fn main() {
            for line in std::io::stdin().lines().map(Result::unwrap) {
                let field = |key: &str| line.split(&format!("\"{key}\":")).nth(1).unwrap_or("0").split([',', '}']).next().unwrap();
                let kind = if field("type").contains("init") { "init" } else if cfg!(feature = "echo") { "echo" } else { "generate" };
                let echo = if cfg!(feature = "shout") { field("echo").to_uppercase() } else { field("echo").to_owned() };
                let extra = if kind == "echo" { format!(r#","echo":{echo}"#) } else { String::new() };
                let body = format!(r#"{{"type":"{kind}_ok","in_reply_to":{}{extra}}}"#, field("msg_id"));
                println!(r#"{{"src":{},"dest":{},"body":{body}}}"#, field("dest"), field("src"));
            }
        }"##;
    let repository = Repository::with(&[("Cargo.toml", manifest), ("src/main.rs", main)]);
    fs::remove_file(repository.path().join("lib/node.js")).unwrap();
    for words in ["1", "1 --program .", "1 --save", "1"] {
        assert_eq!(repository.rows(words, 0), ["1 src/main.rs@echo pass"], "{words}");
    }
    repository.write("host.toml", "[challenges]\n1 = '.@echo,shout'");
    let (table, _) = repository.run_in(".", "1", 1);
    let replay: Vec<_> =
        table.split_once("replay: host ").unwrap().1.lines().next().unwrap().split(' ').collect();
    assert_eq!(host(repository.path(), &replay).status.code(), Some(1), "{table}");
    let again = host(repository.path(), &["test", "--schedule", "store/latest/schedule.json"]);
    assert!(String::from_utf8_lossy(&again.stdout).contains("PLEASE ECHO"));
    assert!(repository.run_in(".", "1 --program .@ecco", 254).1.contains("it has default, echo, ids, shout"));
    assert!(repository.run_in(".", "1 --features echo", 254).1.contains("--program PATH@a,b"));

    let required = "[[bin]]\nname = 'node'\npath = 'src/main.rs'\nrequired-features = ['echo']";
    repository.write("Cargo.toml", &format!("{manifest}\n{required}"));
    let test =
        |path| host(repository.path(), &["test", "-w", "echo", "--time-limit", "1", "--program", path]);
    assert!(String::from_utf8_lossy(&test(".").stderr).contains("choose one"), "Cargo fails too");
    assert!(test(".@echo").status.success());
}

#[test]
#[ignore = "suite: js-programs"]
fn a_program_that_must_be_told_its_workload_is_not_failed_on_all_of_them() {
    with_language("js", |_| {
        let choice = format!(
            "const replies = ['echo_ok', 'generate_ok']; if (process.argv[2] === 'echo') {{ {ECHO} }}"
        );
        let (table, notes) = Repository::with(&[("main.js", &choice)]).run_in(".", "", 1);
        assert_eq!(table.matches("| not started |").count(), 14, "{table}");
        assert!(notes.contains("skipping main.js") && notes.contains("--save -- ARGS"), "{notes}");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_crash_on_the_requests_of_a_named_challenge_is_a_failure() {
    with_language("js", |_| {
        let source = format!("{ECHO} require('./lib/node').handlers.generate = body => body.next.id;");
        let repository = Repository::with(&[("main.js", &source)]);
        assert_eq!(repository.rows("1 2 4", 1), ["1 main.js pass", "2 main.js invalid"]);
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn saved_pins_take_precedence_and_keep_the_rest_of_the_file() {
    with_language("js", |_| {
        let old = "# Mine.\r\ntests = [\"-w echo\"]\r\n";
        let either = format!("if (process.argv[2] === 'a b') {{ {ECHO} }}");
        let repository =
            Repository::with(&[("broadcast.js", &flood()), ("either.js", &either), ("host.toml", old)]);
        host_ok(repository.path(), &["challenges", "1", "--program", "either.js", "--save", "--", "a b"]);
        repository.run_in(".", "3a 3b --save", 0);
        let saved = fs::read_to_string(repository.path().join("host.toml")).unwrap();
        assert!(
            saved.starts_with("# Mine.")
                && saved.contains("tests = ")
                && saved.contains("3b = \"broadcast.js\""),
            "{saved}"
        );
        assert_eq!(
            repository.rows("", 0),
            ["1 either.js pass", "3a broadcast.js pass", "3b broadcast.js pass"]
        );
        assert_eq!(repository.rows("3c", 1), ["3c broadcast.js invalid"]);
        assert_eq!(saved.matches('\n').count(), saved.matches("\r\n").count(), "{saved:?}");

        let unchanged = "# Mine.\n[challenges.3a]\n# It floods.\nprogram   = './broadcast.js'\n";
        fs::write(repository.path().join("host.toml"), unchanged).unwrap();
        repository.run_in(".", "3a --save", 0);
        assert_eq!(fs::read_to_string(repository.path().join("host.toml")).unwrap(), unchanged);
    });
}

#[test]
fn a_wrong_pin_is_named_and_its_file_is_left_alone() {
    for (pin, error) in [
        ("7 = 'a.js'", "host.toml, challenge 7: there is no such challenge"),
        ("1 = { comand = 'a' }", "host.toml, line 2: unknown field `comand`"),
        ("1 = { command = 'a', program = 'b' }", "challenge 1: give exactly one of"),
        ("1 = { command = '<TODO: start a>' }", "challenge 1: replace the placeholder"),
        ("1 = { program = 'a', build = 'make' }", "`build` needs `command`"),
        ("1 = 5", "line 2: invalid type: integer `5`, expected the path of a program"),
    ] {
        let text = format!("[challenges]\n{pin}\n");
        let repository = Repository::with(&[("host.toml", &text)]);
        let (_, stderr) = repository.run_in(".", "--save", 254);
        assert!(stderr.contains(error), "{pin}: {stderr}");
        assert_eq!(fs::read_to_string(repository.path().join("host.toml")).unwrap(), text);
    }
}

#[test]
#[ignore = "suite: js-programs"]
fn a_linked_solution_is_named_by_every_search_and_graded_when_given() {
    with_language("js", |_| {
        let repository = Repository::with(&[("echo.js", ECHO)]);
        let outside = Repository::with(&[("main.js", BROADCAST)]);
        std::os::unix::fs::symlink(outside.path(), repository.path().join("3a")).unwrap();
        for words in ["", "1", "--program ./...", "1 --program ./..."] {
            let (_, notes) = repository.run_in(".", words, 0);
            assert!(notes.contains("skipping 3a: it is a link"), "{words}: {notes}");
        }
        let (_, notes) = repository.run_in(".", "--program ./... --program 3a", 0);
        assert!(notes.contains("2 of 2 pass") && !notes.contains("skipping"), "{notes}");
    });
}

#[test]
fn a_pattern_without_a_solution_names_what_it_skipped() {
    let (repository, outside) = (Repository::with(&[("cmd/notes.txt", "")]), Repository::with(&[]));
    std::os::unix::fs::symlink(outside.path(), repository.path().join("cmd/echo")).unwrap();
    let (_, error) = repository.run_in(".", "--program ./cmd/...", 254);
    assert!(
        error.contains("./cmd/...: found no solution") && error.contains("cmd/echo: it is a link"),
        "{error}"
    );
}

#[test]
fn another_language_gets_its_table_from_commands() {
    let repository = Repository::with(&[("src/Node.java", "String type = \"init_ok\";")]);
    fs::remove_file(repository.path().join("lib/node.js")).unwrap();
    let (_, advice) = repository.run_in(".", "", 254);
    assert!(
        advice.contains("src/Node.java is a node in Java")
            && advice.contains("[challenges]\n1 = { command = "),
        "{advice}"
    );

    // The clusters run side by side, and the first to end must not take the others' nodes with it.
    std::os::unix::fs::symlink(host_executable(), repository.path().join("node")).unwrap();
    for name in ["echo", "broadcast"] {
        fs::copy(guest(name), repository.path().join(format!("{name}.wasm"))).unwrap();
    }
    let pins = "[challenges]
        1 = [{ command = './built --plugin ./echo.wasm', build = 'ln -s node built' }, { command = './node --plugin ./broadcast.wasm' }]
        3a = { command = './built --plugin ./broadcast.wasm', build = 'ln -s node built' }
        4 = { command = './node', build = 'echo no compiler; exit 3' }";
    repository.write("host.toml", pins);
    let expected = [
        "1 ./built --plugin ./echo.wasm pass",
        "1 ./node --plugin ./broadcast.wasm invalid",
        "3a ./built --plugin ./broadcast.wasm pass",
        "4 ./node not-run",
    ];
    assert_eq!(repository.rows("", 1), expected);
    assert!(repository.run_in(".", "4", 1).0.contains("no compiler"));
    assert_eq!(repository.rows("1 --bin /usr/bin/false", 1), ["1 /usr/bin/false unknown"]);
}

#[test]
#[ignore = "suite: js"]
fn the_source_of_a_plugin_is_built_and_graded() {
    with_language("js", |_| {
        let repository = Repository::with(&[("lib/node.js", "")]);
        host_ok(repository.path(), &["new", "parrot", "--lang", "js"]);
        assert_eq!(repository.rows("", 0), ["1 ./parrot pass"]);
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn dev_grades_a_challenge_after_each_save() {
    with_language("js", |_| {
        let repository = Repository::with(&[("broadcast.js", &flood())]);
        // The first build of the interpreter may take longer than any round.
        repository.run_in(".", "3a", 0);
        let mut command = Command::new(host_executable());
        let mut dev = Process::start(command.args(["dev", "3c"]).current_dir(repository.path()));
        let mut round = || {
            std::iter::repeat_with(|| dev.hear())
                .take_while(|line| line != "waiting for the next save")
                .collect::<String>()
        };
        let failed = round();
        assert!(
            failed.contains("| INVALID |") && failed.contains("Lost element") && failed.contains("timeline:"),
            "{failed}"
        );
        repository.write("broadcast.js", &gossip());
        let passed = round();
        assert!(passed.contains("| pass ") && !passed.contains("timeline:"), "{passed}");
        dev.signal(Signal::INT);
        assert!(dev.wait().status.success());
    });
}

#[test]
fn an_interrupt_prints_the_finished_rows() {
    let pins = "[challenges]
        1 = { plugin = './echo.wasm' }
        4 = { command = './node', build = 'echo > started; sleep 3600' }";
    let repository = Repository::with(&[("lib/node.js", ""), ("host.toml", pins)]);
    fs::copy(guest("echo"), repository.path().join("echo.wasm")).unwrap();
    let mut grading =
        Process::start(Command::new(host_executable()).arg("challenges").current_dir(repository.path()));
    grading.expect_logged("): pass");
    eventually("the build starts", || repository.path().join("started").exists());
    grading.signal(Signal::INT);
    let ending = grading.wait();
    assert_eq!(ending.status.code(), Some(130));
    assert!(matches!(&ending.stdout[..], [_, _, row] if row.contains("| pass ")), "{:?}", ending.stdout);
    assert!(
        ending.stderr.contains("interrupted by SIGINT") && !ending.stderr.contains("not run"),
        "{}",
        ending.stderr
    );
}

#[test]
fn a_missing_toolchain_is_reported_once() {
    let count = |files: &[(&str, &str)]| {
        let repository = Repository::with(&[files, &[("lib/node.js", "")]].concat());
        let (table, notes) = repository.run_in(".", "", 1);
        assert_eq!(format!("{table}{notes}").matches("not installed").count(), 1, "{table}{notes}");
    };
    // This test does not declare Go, so the host cannot find it.
    let (node, tool) = ("package main\nfunc main() { println(\"init_ok\") }", "package main\nfunc main() {}");
    count(&[("echo/main.go", node), ("kafka/main.go", node), ("x/main.go", tool), ("y/main.go", tool)]);
    let pins = "[challenges]
        1 = { command = './a', build = 'absent-compiler a' }
        2 = { command = './b', build = 'absent-compiler b' }";
    count(&[("host.toml", pins)]);
}

#[test]
#[ignore = "suite: js-programs"]
fn a_challenge_with_a_solution_is_not_also_listed_as_not_started() {
    with_language("js", |_| {
        let repository = Repository::with(&[("broadcast-old.js", BROADCAST), ("broadcast-new.js", &flood())]);
        let (table, _) = repository.run_in(".", "", 1);
        let rows: Vec<_> = table.lines().filter(|line| line.starts_with("| 3b ")).collect();
        assert!(matches!(rows[..], [row] if row.contains("| pass ")), "{table}");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn only_a_failure_without_faults_gets_a_native_command() {
    with_language("js", |_| {
        let repository = Repository::with(&[("alone.js", BROADCAST), ("flood.js", &flood())]);
        let test = "test -w broadcast --time-limit 2 --seed 1 --no-report";
        for (command, status, is_offered) in [
            ("challenges 3b --program alone.js".to_owned(), 1, true),
            ("challenges 3c --program flood.js".to_owned(), 1, false),
            (format!("{test} --program alone.js"), 1, true),
            (format!("{test} --program alone.js --loss 0.5"), 1, false),
            (format!("{test} --program flood.js"), 0, false),
        ] {
            let output = host(repository.path(), &command.split(' ').collect::<Vec<_>>());
            let text = String::from_utf8_lossy(&output.stdout);
            let has_command =
                text.lines().any(|line| line.starts_with("  confirm: ") && line.contains("--bin "));
            assert_eq!((output.status.code(), has_command), (Some(status), is_offered), "{command}\n{text}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_script_that_exits_silently_gets_a_row_only_if_there_is_no_solution() {
    with_language("js", |_| {
        let module = "exports.reply = 'echo_ok'; exports.load = () => require('./server');";
        let repository =
            Repository::with(&[("echo.js", module), ("server.js", &format!("{ECHO} // echo_ok"))]);
        assert_eq!(repository.rows("1", 0), ["1 server.js pass"]);
        repository.write("server.js", "");
        assert_eq!(repository.rows("1", 1), ["1 echo.js unknown"]);
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_silent_script_is_not_replaced_by_the_solution_of_another_part() {
    with_language("js", |_| {
        let repository = Repository::with(&[("ch3b.js", &flood()), ("ch3c.js", "// broadcast_ok")]);
        assert_eq!(repository.rows("3b 3c", 1), ["3b ch3b.js pass", "3c ch3c.js unknown"]);
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_node_that_fails_or_hangs_on_scattered_values_passes_with_a_warning() {
    with_language("js", |_| {
        for (reaction, is_warned) in
            [("return { type: 'error', code: 13 };", true), ("body.msg_id = 0;", true), ("", false)]
        {
            let program =
                BROADCAST.replace("/* SPREAD */", &format!("if (body.message >= 1000) {{ {reaction} }}"));
            let table = Repository::with(&[("ch3a.js", &program)]).run_in(".", "3a", 0).0;
            assert_eq!(table.contains("--scattered-values"), is_warned, "{reaction}\n{table}");
        }
    });
}
