//! What a beginner sees after a mistake, and whether its commands work. The files in `advice/` are whole screens of
//! 80 by 24. After a deliberate change, `SNAPSHOTS=overwrite` updates them; review the difference.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use glomers_test_support::process::{PATIENCE, eventually};
use glomers_test_support::root;
use glomers_test_support::terminal::{CTRL_C, Screen, Terminal, unwrapped};
use glomers_test_support::tools::with_language;
use snapbox::{Data, assert_data_eq};
use tempfile::TempDir;

use super::support::host_ok;

struct Project {
    terminal: Terminal,
    directory: PathBuf,
    place: TempDir,
}

impl Project {
    fn new(challenge: &str, language: &str) -> Project {
        // The length of the path changes how the screen wraps.
        let place = tempfile::tempdir_in("/tmp").unwrap();
        host_ok(place.path(), &["new", "mine", "--challenge", challenge, "--plugin", "--lang", language]);
        let directory = place.path().join("mine");
        Project { terminal: Terminal::open(&directory).with_patience(PATIENCE), directory, place }
    }

    fn with_bug(challenge: &str, bug: &str) -> Project {
        let project = Project::new(challenge, "js");
        project.edit(bug);
        project
    }

    fn edit(&self, bug: &str) {
        let source = include_str!("advice/plugin.js").replacen("BUG = 'none'", &format!("BUG = '{bug}'"), 1);
        fs::write(self.directory.join("plugin.js"), source).unwrap();
    }

    #[track_caller]
    fn run(&mut self, command: &str, status: i32) -> Screen {
        let screen = self.terminal.run(command);
        screen.assert_status(status);
        screen
    }

    /// Compares a screen with its snapshot, apart from the wall time and the names of directories.
    #[track_caller]
    fn expect(&self, name: &str, screen: &Screen) {
        let text = screen.last.replace(&self.directory.display().to_string(), "/PROJECT");
        let steady = |line: &str| match line.split_once(" s in ").filter(|_| line.contains("simulated")) {
            Some((start, _)) => format!("{start} s\n"),
            None => {
                let run = line.split(['/', ' ']).find(|part| part.starts_with("20") && part.ends_with('Z'));
                format!("{}\n", run.map_or(line.to_owned(), |run| line.replace(run, "RUN")).trim_end())
            }
        };
        let file = root().join(format!("host/tests/languages/advice/{name}.txt"));
        assert_data_eq!(String::from_iter(text.lines().map(steady)), Data::read_from(&file, None));
    }

    /// Runs every `host` command on a screen, and checks that it gives the promised result for this project's code.
    /// Returns their number.
    fn follow(&mut self, screen: &Screen) -> usize {
        let commands = commands_on(&screen.last);
        let tested = format!("tested: {}", self.directory.display());
        for command in &commands {
            match Vec::from_iter(command.split(' '))[1..] {
                ["test", ..] => {
                    let again = self.run(command, screen.status.unwrap());
                    assert!(
                        unwrapped(&again.all).replace("./old.wasm, ", "").contains(&tested),
                        "{}",
                        again.all
                    );
                    assert_eq!(verdict_of(&again), verdict_of(screen));
                }
                ["shrink", run] => {
                    let shrunk = self.run(&format!("{command} --budget 2s"), 0);
                    assert!(
                        shrunk.all.contains("INVALID") && !shrunk.all.contains("(bundled)"),
                        "{}",
                        shrunk.all
                    );
                    self.assert_is_own(run);
                }
                ["report", run, "--open"] => {
                    let opened = self.open_in_browser(command);
                    assert!(opened.ends_with(&format!("{run}/report.html")), "{opened}");
                    self.assert_is_own(run);
                }
                _ => panic!("this test does not know what `{command}` promises"),
            }
        }
        commands.len()
    }

    /// Fails unless a stored run is one of this project's plugin.
    fn assert_is_own(&self, run: &str) {
        let about = fs::read_to_string(self.directory.join(run).join("test.json")).unwrap();
        assert!(about.contains("--plugin . "), "{about}");
    }

    /// Runs a command with a browser that only notes the page, and returns that page.
    fn open_in_browser(&mut self, command: &str) -> String {
        let (tools, page) = (self.place.path(), self.place.path().join("page"));
        for opener in ["xdg-open", "open"].map(|name| tools.join(name)) {
            fs::write(&opener, format!("#!/bin/sh\necho \"$1\" > {}\n", page.display())).unwrap();
            fs::set_permissions(opener, fs::Permissions::from_mode(0o755)).unwrap();
        }
        self.run(&format!("PATH={}:$PATH {command}", tools.display()), 0);
        eventually("the browser", || fs::read_to_string(&page).is_ok_and(|it| it.ends_with('\n')));
        fs::read_to_string(&page).unwrap().trim_end().to_owned()
    }
}

/// Every `host` command in a text: between backticks, where it may be wrapped, or up to the end of a line.
fn commands_on(text: &str) -> Vec<String> {
    let starts = text.match_indices("host").map(|(at, _)| text.split_at(at));
    let starts = starts.filter(|(_, rest)| rest["host".len()..].starts_with([' ', '\n']));
    let command = |(before, rest): (&str, &str)| match before.chars().next_back() {
        Some('`') => rest.split('`').next().map(unwrapped),
        None | Some(' ' | '\n') if !before.trim_end().ends_with(" the") => rest.lines().next().map(unwrapped),
        _ => None,
    };
    starts.filter_map(command).collect()
}

/// The heading of a verdict, such as `broadcast on 5 nodes: INVALID`.
fn verdict_of(screen: &Screen) -> Option<&str> {
    screen.all.lines().find(|line| line.contains(" on ") && line.contains(" nodes: "))
}

#[test]
fn a_command_is_found_wherever_it_stands() {
    let text = "host: the host runs it; see `host\n  runs` or `host why\n  a`, and host.toml\n  next: host shrink a\nhost dev";
    assert_eq!(commands_on(text), ["host runs", "host why a", "host shrink a", "host dev"]);
}

#[test]
#[ignore = "suite: js"]
fn each_failure_shows_its_cause_and_commands_that_work() {
    with_language("js", |_| {
        for (challenge, bug, flags, status, cause) in [
            ("3c", "no-topology", "", 255, "topology"),
            ("3c", "no-gossip", "", 1, "did not handle the `gossip`"),
            ("3c", "wrong-type", "", 1, "broadcast_done"),
            ("3c", "crash", "", 1, "plugin.js:30"),
            ("3c", "uncaught-timeout", "", 1, "plugin.js:17"),
            ("3c", "no-reply", "", 1, "no node replied to any `broadcast`"),
            ("3b", "lock", "--rate 500 --time-limit 2", 1, "cause: nodes call each other in a cycle"),
            ("3c", "no-retries", "", 1, "was dropped"),
            ("3b", "loop", "", 255, "`gossip`"),
            ("3d", "chatty", "--time-limit 3", 1, "- gossip: "),
            ("2", "duplicate-id", "--time-limit 2", 1, "generate the same sequence of IDs"),
            ("4", "lost-update", "--time-limit 3", 1, "overwrote an update"),
        ] {
            let mut project = Project::with_bug(challenge, bug);
            let screen = project.run(&format!("host test --seed 3 {flags}"), status);
            project.expect(bug, screen.assert_shows(&[cause]));
            let count = project.follow(&screen);
            if status == 1 {
                screen.assert_shows(&["help: ", "next: host "]);
                assert!(count > 0, "{}", screen.last);
            }
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_failed_build_and_a_refused_swap_show_their_causes() {
    with_language("js", |_| {
        let mut project = Project::new("3c", "go");
        let screen =
            project.run("GLOMERS_TOOLCHAINS=/none PATH=$(dirname $(command -v host)) host test -q", 254);
        project.expect("no-toolchain", screen.assert_shows(&["Go"]));
        project.follow(&screen);

        let mut project = Project::with_bug("3c", "none");
        project.run("host build && cp plugins/mine.wasm old.wasm", 0);
        let source = include_str!("advice/plugin.js");
        fs::write(
            project.directory.join("plugin.js"),
            source.replace("state.values", "state.seen").replace("{ values: new", "{ seen: new"),
        )
        .unwrap();
        let screen = project.terminal.run("host test 3b --plugin old.wasm --nemesis swap=. --seed 3");
        project.expect("refused-swap", screen.assert_shows(&["values"]));
        assert!(project.follow(&screen) > 0);

        project.edit("' +");
        let screen = project.run("host test -q", 254);
        project.expect("syntax-error", screen.assert_shows(&["help: correct the error at plugin.js:4"]));
        project.follow(&screen);
    });
}

#[test]
#[ignore = "suite: js"]
fn an_empty_starter_gets_a_remedy() {
    with_language("js", |_| {
        let mut project = Project::new("3c", "js");
        for command in ["host test --seed 3", "host challenges"] {
            let help = "help: store each value, send it to the other nodes";
            project.run(command, 1).assert_shows(&["every `read` returned an empty list", help]);
        }
        project.run("host test 3a", 1).assert_shows(&["help: store each value, and return"]);
    });
}

#[test]
#[ignore = "suite: js"]
fn the_cause_of_a_duplicate_id_says_who_returned_it() {
    with_language("js", |_| {
        let mut project = Project::new("2", "js");
        for (id, flags, cause, help) in [
            (
                "node.id + count++",
                "--nemesis kill --nemesis-interval 2 --time-limit 20",
                "was restarted at",
                "after a restart",
            ),
            ("node.id + (count++ >> 1)", "", "repeated its own ID", "in one step"),
            ("node.id.slice(1) * 3 + count++", "", "both generated this ID", "the node's name"),
        ] {
            let source = format!(
                "import {{ node }} from 'glomers';\nlet count = 0;\n\
                 node.on('generate', () => ({{ type: 'generate_ok', id: {id} }}));"
            );
            fs::write(project.directory.join("plugin.js"), source).unwrap();
            let command = format!("host test --seed 3 --rate 20 --time-limit 5 {flags}");
            project.run(&command, 1).assert_shows(&[cause, help]);
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_stored_failure_survives_its_fix_and_a_replay_tries_the_fix() {
    with_language("js", |_| {
        let mut project = Project::with_bug("3c", "no-retries");
        let graded = project.run("host challenges 3c", 1);
        let folder = graded.after("next: host shrink ").replace("latest", "failed");
        project.run(
            "cp -RL store/latest store/failed && cmp store/current/history.txt store/failed/history.txt",
            0,
        );
        assert!(project.directory.join("store/latest/timeline.html").is_file());
        project.run("host test --schedule store/failed", 1);
        project.edit("none");
        project.run("host test --schedule store/failed", 0).assert_shows(&["no longer fails"]);
        let elsewhere = format!("cp -R . ../copy && (cd ../copy && host test --schedule ../mine/{folder})");
        project.run(&elsewhere, 0).assert_shows(&["has tested other code"]);
        let shrunk = project.run(&format!("host shrink {folder} --budget 2s"), 0);
        project.run("host why store/latest --budget 2s", 0);
        project.run(shrunk.after("replay: "), 1).assert_shows(&["no longer reproduces"]);
        project.run("host test && rm -r store/failed && host runs --keep 0", 0);
        let files = |path| fs::read_dir(project.directory.join(path)).unwrap().count();
        assert_eq!((files("store/broadcast"), files("store/.components")), (2, 1));
    });
}

#[test]
#[ignore = "suite: js"]
fn a_stored_failure_of_a_program_survives_an_edit() {
    with_language("js", |_| {
        let mut project = Project::new("1", "js");
        project.run("host new ../program --challenge 3a --lang js && cd ../program", 0);
        let run = project.run("host test --time-limit 2", 1).after("next: host shrink ").to_owned();
        project.run("host shell", 1).assert_shows(&["only plugins", "`host test`"]);
        project.run(&format!("(cd .. && host test --schedule program/{run})"), 1);
        project.run("echo 'if (' >> main.mjs", 0);
        let shrunk = project.run(&format!("host shrink {run} --budget 2s"), 0);
        assert!(shrunk.all.contains("the build that the run recorded") && shrunk.all.contains("INVALID"));
        project.run("host why store/latest --budget 2s", 0);
        project.run("host test --schedule store/latest", 254);
        project.run(&format!("test -f {run}/program.image && host runs --keep 0 && test ! -e {run}"), 0);
    });
}

#[test]
#[ignore = "suite: js"]
fn each_failed_challenge_has_its_own_remedy_and_the_summary_has_the_first() {
    with_language("js", |_| {
        let mut project = Project::with_bug("2", "duplicate-id");
        project.run("host new ../other --challenge 3a --lang js --plugin && cd ..", 0);
        let pins = "[challenges]\n2 = { plugin = 'mine' }\n3a = { plugin = 'other' }";
        fs::write(project.place.path().join("host.toml"), pins).unwrap();
        let screen = project.run("host challenges", 1);
        let order = [
            "challenge 2 failed",
            "help: make each ID",
            "next: host shrink store/unique-ids",
            "challenge 3a failed",
            "help: store each",
        ];
        assert!(order.map(|it| screen.all.find(it).expect(&screen.all)).is_sorted(), "{}", screen.all);
        screen.assert_shows(&["cause: n", "help: make each ID", "next: host shrink store/unique-ids"]);
    });
}

#[test]
#[ignore = "suite: js"]
fn grading_stores_a_run_that_misses_a_target() {
    with_language("js", |_| {
        let mut project = Project::new("3d", "js");
        let source = "import { node } from 'glomers';\nconst seen = [];\n\
            node.on('topology', () => ({ type: 'topology_ok' }));\n\
            node.on('read', () => ({ type: 'read_ok', messages: seen }));\n\
            node.on('gossip', ({ body }) => { seen.push(body.value); });\n\
            node.on('broadcast', ({ body: { message: value } }) => {\n  seen.push(value);\n\
            setTimeout(() => node.peers.forEach((peer) => node.send(peer, { type: 'gossip', value })), 900);\n\
            return { type: 'broadcast_ok' };\n});";
        fs::write(project.directory.join("plugin.js"), source).unwrap();
        let screen = project.run("host challenges 3d", 1);
        let run = screen
            .assert_shows(&["help: forward new values sooner"])
            .after("next: host report ")
            .replace(" --open", "");
        project.assert_is_own(&run);
        project.run("host runs", 0).assert_shows(&["valid, but missed"]);

        // Grading stops this one halfway, at its message budget.
        let pings = "node.onStart(() => void setInterval(() => node.peers.forEach((it) => node.send(it, { type: 'ping' })), 200));";
        fs::write(
            project.directory.join("plugin.js"),
            format!("{source}\nnode.on('ping', () => {{}});\n{pings}"),
        )
        .unwrap();
        let screen = project.run("host challenges 3d", 1);
        assert!(
            screen.all.contains("was stopped at") && screen.all.contains("--time-limit 20"),
            "{}",
            screen.all
        );
        project.run("host check store/latest", 0);
        assert_ne!(screen.after("next: host report ").replace(" --open", ""), run);
    });
}

#[test]
#[ignore = "suite: js"]
fn a_shrunk_run_says_that_it_is_fixed_even_if_it_has_nothing_left_to_check() {
    with_language("js", |_| {
        let mut project = Project::with_bug("3a", "none");
        let source =
            format!("{}\nnode.on('read', () => ({{ type: 'read_ok' }}));", include_str!("advice/plugin.js"));
        fs::write(project.directory.join("plugin.js"), source).unwrap();
        let shrunk = project.run("host test --seed 1 --time-limit 2 --shrink", 1);
        project.edit("none");
        project.run(shrunk.after("replay: "), 1).assert_shows(&["no longer reproduces"]);
    });
}

#[test]
#[ignore = "suite: js"]
fn a_restart_is_named_if_it_may_have_lost_the_data() {
    with_language("js", |_| {
        let mut project = Project::with_bug("3a", "none");
        project.run("host test --seed 4", 0);
        project
            .run("host test --seed 4 --nemesis kill --nemesis-interval 2", 1)
            .assert_shows(&["n0 lost its memory", "on disk"]);
    });
}

#[test]
#[ignore = "suite: js"]
fn a_cause_and_its_remedy_fit_the_mistake() {
    with_language("js", |_| {
        let txn = "const data = {};\nnode.on('txn', async ({ body: { txn } }) => {\n  for (const op of txn) {\n\
            if (op[0] == 'w') data[op[1]] = op[2]; else op[2] = data[op[1]] ?? null;\n\
            await new Promise((done) => setTimeout(done, 3));\n  }\n  return { type: 'txn_ok', txn };\n});";
        let set = "const seen = new Set();\nnode.on('topology', () => ({ type: 'topology_ok' }));\n\
            node.on('read', () => ({ type: 'read_ok', messages: [...seen] }));\nnode.on('gossip', () => {});\n\
            node.on('broadcast', ({ body }) => {\n  seen.add(body.message);\n\
            node.send('n0', { type: 'gossip', seen });\n  return { type: 'broadcast_ok' };\n});";
        let broadcast = |handler: &str| {
            format!(
                "let seen = [];\nnode.on('topology', () => ({{ type: 'topology_ok' }}));\n\
                node.on('read', () => ({{ type: 'read_ok', messages: seen }}));\n\
                node.on('gossip', ({{ body }}) => {{ seen.push(body.value); }});\n\
                node.on('broadcast', ({{ body: {{ message }} }}) => {{ {handler}; return {{ type: 'broadcast_ok' }}; }});"
            )
        };
        let counter = |add: &str| {
            format!(
                "let sum = 0;\nnode.on('read', () => ({{ type: 'read_ok', value: sum }}));\n\
                node.on('more', ({{ body }}) => {{ sum += body.delta; }});\n\
                node.on('add', ({{ body: {{ delta }} }}) => {{ {add}; return {{ type: 'add_ok' }}; }});"
            )
        };
        let stored = |key: &str, step: &str, creates: &str| {
            format!(
                "const call = (body) => node.call('seq-kv', {{ key: {key}, ...body }});\n\
                const read = () => call({{ type: 'read' }}).then((it) => it.value, () => 0);\n\
                node.on('read', async () => ({{ type: 'read_ok', value: await read() }}));\n\
                node.on('add', async ({{ body: {{ delta }} }}) => {{ for (;;) try {{\n  const from = await read();\n\
                await call({{ type: 'cas', from, to: from + {step}, create_if_not_exists: {creates} }});\n\
                return {{ type: 'add_ok' }};\n}} catch {{}} }});"
            )
        };
        let to_all = |delta| {
            format!("for (const id of ['n0', 'n1', 'n2']) node.send(id, {{ type: 'more', delta: {delta} }})")
        };
        let one_hop = broadcast(
            "seen.push(message); node.send(node.id == 'n0' ? 'n1' : 'n0', { type: 'gossip', value: message })",
        );
        let clock =
            "node.on('generate', () => ({ type: 'generate_ok', id: JSON.rawJSON(Date.now() + '001000') }));";
        for (challenge, handlers, shown) in [
            (
                "3a",
                Some(&*broadcast("seen.push('' + message)")),
                ["as the string", "help: return each value"],
            ),
            (
                "3a",
                Some(&broadcast("if (message % 2) seen.push(message)")),
                ["appears in no read", "never remove or replace"],
            ),
            ("3a", Some(&broadcast("seen = [message]")), ["is missing from", "never remove or replace"]),
            (
                "4",
                Some(&stored("'sum'", "1", "true")),
                ["every final read is at least", "help: add each request's"],
            ),
            ("4", Some(&stored("node.id", "delta", "true")), ["different counts", "additions of every node"]),
            ("4", Some(&stored("'sum'", "delta", "false")), ["with error 20", "help: treat error 20"]),
            ("3b", Some(&one_hop), ["cause: no node forwarded", "help: forward each new value"]),
            ("4", Some(&counter(&to_all("1"))), ["too low", "help: add each request's `delta`"]),
            ("4", Some(&counter(&to_all("2 * delta"))), ["too high", "help: apply each addition once"]),
            ("2", Some(clock), ["Duplicate ID", "a counter"]),
            ("6c", Some(txn), ["(G1", "transaction in one step"]),
            ("3b", Some(set), ["has a Set", "help: correct the code"]),
            ("5a", None, ["cause: n0 returned this offset for two", "help: give each message"]),
        ] {
            let mut project = Project::new(challenge, "js");
            if let Some(handlers) = handlers {
                let source = format!("import {{ node }} from 'glomers';\n{handlers}");
                fs::write(project.directory.join("plugin.js"), source).unwrap();
            }
            let screen = project.run("host test --seed 3 --time-limit 2 --nemesis none", 1);
            assert!(!screen.assert_shows(&shown).last.contains("no node sent a message"), "{}", screen.last);
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_command_without_code_takes_the_projects_test() {
    with_language("js", |_| {
        let mut project = Project::with_bug("3b", "no-retries");
        project.run("host test --node-count 2", 0).assert_shows(&["challenge 3b", "broadcast on 2 nodes"]);
        project.run("host hunt --runs 3", 0).assert_shows(&["hunting without faults"]);
        project.run("host test 3c --seed 3", 1);
        project
            .run("host test --seeds 2 --target msgs-per-op=1", 1)
            .assert_shows(&["help: send several values"]);
        project.run("host test -- 3c", 254).assert_shows(&["--program"]);
        project.run("host test -w unique-ids --time-limit 2", 1).assert_shows(&["unique-ids on 5 nodes"]);
        project.run("host test 3c --seed 3 --nemesis none", 0);
        assert!(
            project
                .terminal
                .run("host hunt 3d --runs 1 --first --node-count 2")
                .all
                .contains("hunting with partition")
        );
        project.run("host hunt 3c --nemesis none --runs 1", 0).assert_shows(&["hunting without faults"]);
        let tip = project.run("host challenges 1 --program . --env 'A=b c' --trace -- 2 'd e'", 254);
        assert!(tip.all.replace('\n', "").contains(" --env 'A=b c' -- 2 'd e'"), "{}", tip.all);
        let tip = project.run("host challenges 3c --trace", 254);
        assert_eq!(tip.after("run: "), "host test 3c");
        fs::write(project.directory.join("host.toml"), "[challenges]\n3 = { plugin = '.' }").unwrap();
        project.run("host test", 254).assert_shows(&["3a, 3b, 3c, 3d, 3e", "`host test 3a`"]);
        project.run("host test 3a", 0).assert_shows(&["broadcast on 1 node"]);
        project.run("printf 'load 20\\nwait 1s' | host shell", 0).assert_shows(&["broadcast on 1 node"]);
        fs::write(project.directory.join("host.toml"), "tests = ['-w broadcast --node-count 4']").unwrap();
        project.run("host test", 0).assert_shows(&["the first test in host.toml", "broadcast on 4 nodes"]);
    });
}

#[test]
#[ignore = "suite: js"]
fn typed_nodes_replace_those_of_the_project() {
    with_language("js", |_| {
        let mut project = Project::with_bug("3b", "none");
        for flags in ["--nodes a,b", "--node a --node b"] {
            project.run(&format!("host test --time-limit 2 {flags}"), 0).assert_shows(&["on 2 nodes"]);
            assert!(project.directory.join("store/latest/node-logs/b.log").is_file());
        }
        fs::write(project.directory.join("host.toml"), "tests = ['-w broadcast --nodes x,y,z']").unwrap();
        project.run("host test --time-limit 2", 0).assert_shows(&["on 3 nodes"]);
        project.run("host test --time-limit 2 --nodes a,b", 0).assert_shows(&["on 2 nodes"]);
    });
}

#[test]
#[ignore = "suite: js"]
fn a_named_challenge_applies_to_named_code() {
    with_language("js", |_| {
        let mut project = Project::with_bug("3b", "no-retries");
        project.run("host test 3c --plugin . --seed 3", 1).assert_shows(&["challenge 3c", "partition"]);
        project.run("host new ../program --challenge 3c --lang js && cd ../program", 0);
        // Maelstrom passes such a word to the node, and so do scripts for it, which name their workload.
        let passed = project.terminal.run("host test 3c -w echo --program . --time-limit 1");
        assert!(unwrapped(&passed.all).contains("-- 3c"), "{}", passed.all);
        let tested = project.run("host test 3c --program . --time-limit 1", 1);
        assert!(
            tested.all.contains("broadcast on 5 nodes") && !tested.all.contains("-- 3c"),
            "{}",
            tested.all
        );
        project.run("host shell 3c", 1).assert_shows(&["a shell runs only plugins"]);
        let native = project.terminal.run("host test --challenge 3a --bin /bin/false");
        assert!(unwrapped(&native.all).contains("testing challenge 3a: -w broadcast --node-count 1"));
    });
}

#[test]
#[ignore = "suite: js"]
fn a_shell_takes_a_named_challenge() {
    with_language("js", |_| {
        let mut project = Project::with_bug("3b", "none");
        let pins = "[challenges]\n2 = { plugin = 'mine' }\n3a = { plugin = 'mine' }";
        fs::write(project.place.path().join("host.toml"), pins).unwrap();
        let shell = |words: &str| format!("printf 'load 20\\nwait 1s' | host shell --seed 1 {words}");
        project.run(&shell("3c"), 0).assert_shows(&["testing challenge 3c", "broadcast on 5 nodes"]);
        project.run("cd ..", 0);
        project.run(&shell("3a"), 0).assert_shows(&["testing challenge 3a", "broadcast on 1 node"]);
        project.run(&shell("2 --plugin ./mine"), 1).assert_shows(&["Duplicate ID"]);
        project.run(&shell(""), 1).assert_shows(&["`host shell 2`"]);
    });
}

#[test]
#[ignore = "suite: js"]
fn every_command_finds_the_project_from_a_subdirectory() {
    with_language("js", |_| {
        let mut project = Project::with_bug("3a", "none");
        let (file, tested) =
            (project.directory.join("host.toml"), format!("tested: {}", project.directory.display()));
        project.run("mkdir -p notes/old && cd notes/old", 0);
        for (choice, of_dev, passed) in [
            ("testing challenge 3a", "testing challenge 3a", "1 of 1 pass"),
            ("testing the first test in host.toml", "testing mine with the tests in", "all pass"),
        ] {
            for command in ["host test", "host hunt --runs 1", "printf 'load 20\\nwait 1s' | host shell"] {
                let text = unwrapped(&project.run(command, 0).all);
                assert!(text.contains(choice) && text.contains(&tested), "{text}");
            }
            project.terminal.start("host dev");
            project.terminal.wait_for(passed).assert_shows(&[of_dev]);
            project.terminal.press(CTRL_C);
            project.terminal.finish();
            fs::write(&file, "tests = ['-w broadcast --node-count 1 --time-limit 2']").unwrap();
        }
        fs::write(&file, "tests = ['-w broadcast --node-count 1 --time-limit 2 --nemesis swap=.']").unwrap();
        assert!(
            project
                .run("host test", 0)
                .all
                .replace('\n', "")
                .contains(&format!("swap={}", project.directory.display()))
        );
        // A plugin that the project does not test gets no verdict of another.
        project.run("host new other --lang js && cd other && rm host.toml", 0);
        project.run("host test", 254).assert_shows(&["nothing to test"]);
    });
}

#[test]
#[ignore = "suite: js"]
fn the_log_shows_what_json_would_hide() {
    with_language("js", |_| {
        let mut project = Project::new("1", "js");
        let source = "import { node } from 'glomers';\nnode.on('echo', ({ body }) => {\n  console.log('%d of', 2, NaN, { a: undefined }, Promise.resolve(4));\n\
            return { type: 'echo_ok', echo: body.echo };\n});";
        fs::write(project.directory.join("plugin.js"), source).unwrap();
        project.run("host test --time-limit 1", 0);
        let log = fs::read_to_string(project.directory.join("store/latest/node-logs/n0.log")).unwrap();
        assert!(log.matches("2 of NaN { a: undefined } Promise { 4 }").count() > 1, "{log}");
    });
}

#[test]
#[ignore = "suite: go"]
fn a_file_that_a_go_plugin_opens_does_not_exist() {
    with_language("go", |_| {
        let mut project = Project::new("1", "go");
        let check = r#"package main

import ("errors"; "os"; "syscall"; "time")

func init() {
    _, opened := os.Open("a")
    _, seen := os.Stat("/b")
    _, link := os.Readlink("a")
    for _, err := range []error{opened, seen, link, os.Remove("a"), os.Chtimes("a", time.Now(), time.Now())} {
        if !os.IsNotExist(err) { panic(err) }
    }
    if err := os.MkdirAll("a/b", 0o755); !errors.Is(err, syscall.EROFS) { panic(err) }
}
"#;
        fs::write(project.directory.join("files.go"), check).unwrap();
        let screen = project.terminal.run("host test --time-limit 1");
        assert!(screen.all.contains("operations") && !screen.all.contains("panic"), "{}", screen.all);
    });
}

#[test]
#[ignore = "suite: js"]
fn the_slowest_value_is_traced_unless_its_encoding_hides_it() {
    with_language("js", |_| {
        for (radix, expected) in [(10, "1 hop to reach the last node"), (2, "cannot be traced to every node")]
        {
            let mut project = Project::new("3b", "js");
            let source = include_str!("advice/encoded.js").replace("RADIX = 10", &format!("RADIX = {radix}"));
            fs::write(project.directory.join("plugin.js"), source).unwrap();
            let screen = project.run("host test --seed 3 --time-limit 3 --target stable-max-ms=1", 1);
            assert!(unwrapped(&screen.all).contains(expected), "{}", screen.all);
        }
    });
}
