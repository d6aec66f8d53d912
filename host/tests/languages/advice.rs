//! What a beginner sees after a mistake, and whether its commands work. The files in `advice/` are whole screens of
//! 80 by 24. After a deliberate change, `SNAPSHOTS=overwrite` updates them; review the difference.

use std::fs;
use std::path::PathBuf;

use glomers_test_support::process::PATIENCE;
use glomers_test_support::root;
use glomers_test_support::terminal::{Screen, Terminal};
use glomers_test_support::tools::with_language;
use snapbox::{Data, assert_data_eq};
use tempfile::TempDir;

use super::support::host_ok;

struct Project {
    terminal: Terminal,
    directory: PathBuf,
    _place: TempDir,
}

impl Project {
    fn new(challenge: &str, language: &str) -> Project {
        // The length of the path changes how the screen wraps.
        let place = tempfile::tempdir_in("/tmp").unwrap();
        host_ok(place.path(), &["new", "mine", "--challenge", challenge, "--plugin", "--lang", language]);
        let directory = place.path().join("mine");
        Project { terminal: Terminal::open(&directory).with_patience(PATIENCE), directory, _place: place }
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

    /// Runs each command that a screen offers. A replay must fail again, and all must run this project.
    fn follow(&mut self, screen: &Screen, status: i32) {
        let commands = |label| screen.last.lines().filter_map(move |line| Some(line.split_once(label)?.1));
        for (command, status) in
            commands("replay: ").map(|it| (it, status)).chain(commands("next: ").map(|it| (it, 0)))
        {
            let budget = if command.contains(" shrink ") { " --budget 2s" } else { "" };
            let result = self.run(&format!("{command}{budget} < /dev/null"), status);
            assert!(!result.all.contains("(bundled)"), "{}", result.all);
        }
    }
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
            ("3c", "no-reply", "", 1, "check that every path of that handler replies"),
            ("3b", "lock", "--rate 500 --time-limit 2", 1, "the calls lead back to"),
            ("3c", "no-retries", "", 1, "was dropped"),
            ("3b", "loop", "", 255, "`gossip`"),
            ("3d", "chatty", "--time-limit 3", 1, "gossip"),
            ("2", "duplicate-id", "--time-limit 2", 1, "the node's name and a counter"),
            ("4", "lost-update", "--time-limit 3", 1, "seq-kv"),
        ] {
            let mut project = Project::with_bug(challenge, bug);
            let screen = project.run(&format!("host test --seed 3 {flags}"), status);
            project.expect(bug, screen.assert_shows(&[cause]));
            project.follow(&screen, status);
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

        project.edit("' +");
        let screen = project.run("host test -q", 254);
        project.expect("syntax-error", screen.assert_shows(&["plugin.js:4"]));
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
fn a_command_without_code_takes_the_projects_test() {
    with_language("js", |_| {
        let mut project = Project::with_bug("3b", "no-retries");
        project.run("host test --node-count 2", 0).assert_shows(&["challenge 3b", "broadcast on 2 nodes"]);
        project.run("host hunt --runs 3", 0).assert_shows(&["hunting without faults"]);
        project.run("host test 3c --seed 3", 1);
        project.run("host test -w unique-ids --time-limit 2", 1).assert_shows(&["unique-ids on 5 nodes"]);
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
fn the_log_shows_what_json_would_hide() {
    with_language("js", |_| {
        let mut project = Project::new("1", "js");
        let source = "import { node } from 'glomers';\nnode.on('echo', ({ body }) => {\n  console.log('%d of', 2, NaN, { a: undefined });\n\
            node.send('n0', { type: 'note', empty: new Set(), inner: [{ seen: new Map([[1, 2]]) }] });\n\
            return { type: 'echo_ok', echo: body.echo };\n});\nnode.on('note', () => {});";
        fs::write(project.directory.join("plugin.js"), source).unwrap();
        project.run("host test --time-limit 1", 0);
        let log = fs::read_to_string(project.directory.join("store/latest/node-logs/n0.log")).unwrap();
        assert!(log.matches("2 of NaN { a: undefined }").count() > 1, "{log}");
        assert_eq!(log.matches("at plugin.js:4 has a Map in `inner.0.seen`").count(), 1, "{log}");
    });
}

#[test]
#[ignore = "suite: go"]
fn a_file_that_a_go_plugin_opens_does_not_exist() {
    with_language("go", |_| {
        let mut project = Project::new("1", "go");
        let check = "package main\n\nimport \"os\"\n\nfunc init() {\n_, opened := os.Open(\"a\")\n_, seen := os.Stat(\"/b\")\n\
            if !os.IsNotExist(opened) || !os.IsNotExist(seen) { panic(opened) }\n}\n";
        fs::write(project.directory.join("files.go"), check).unwrap();
        let screen = project.terminal.run("host test --time-limit 1");
        assert!(screen.all.contains("operations") && !screen.all.contains("panic"), "{}", screen.all);
    });
}
