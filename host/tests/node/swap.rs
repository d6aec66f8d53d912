//! Swapping the plugin of a node that runs: `--watch`, over the wire.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, SystemTime};

use glomers_test_support::plugins::plugin;
use glomers_test_support::unstable;
use rustix::process::Signal;
use tempfile::TempDir;

use super::conversation::{Conversation, Node, after_load, host};

/// A node whose plugin is a file of its own.
struct Watched {
    node: Node,
    file: PathBuf,
    versions: u8,
    _directory: TempDir,
}

impl Watched {
    fn start(name: &str, arguments: &[&str]) -> Watched {
        Watched::start_at(name, "plugin.wasm", &[&["--watch"], arguments].concat(), |_| {})
    }

    /// A node whose plugin is the file of this name in a directory that has been prepared.
    fn start_at(name: &str, path: &str, arguments: &[&str], prepare: impl FnOnce(&Path)) -> Watched {
        let directory = tempfile::tempdir().expect("a directory");
        fs::copy(plugin(name), directory.path().join("plugin.wasm")).expect("the plugin can be copied");
        prepare(directory.path());
        let file = directory.path().join(path);
        let mut host = host();
        host.arg("--plugin").arg(&file).args(arguments);
        let mut node = Node::start(&mut host);
        node.say(r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1","n2"],"msg_id":1}}"#);
        node.expect(r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#);
        Watched { node, file, versions: 0, _directory: directory }
    }

    /// A node that runs a version of `unstable`, and has generated one ID.
    fn unstable(letter: char, arguments: &[&str]) -> Watched {
        let prepare = |root: &Path| fs::write(root.join("plugin.wasm"), unstable::version(letter)).unwrap();
        let mut watched =
            Watched::start_at("puppet", "plugin.wasm", &[&["--watch"], arguments].concat(), prepare);
        watched.expect_id(1);
        watched
    }

    #[track_caller]
    fn expect_id(&mut self, number: u64) {
        self.node.request(2, r#"{"type":"generate"}"#);
        self.node.expect_reply(&format!(r#"{{"type":"generate_ok","id":"n1-{number}","in_reply_to":2}}"#));
    }

    /// Puts a new version of a plugin in the file's place: the same with another custom section.
    fn replace(&mut self, name: &str) {
        self.versions += 1;
        let mut wasm = fs::read(plugin(name)).expect("the plugin can be read");
        wasm.extend([0, 3, 1, b'v', self.versions]);
        self.replace_with(&wasm);
    }

    fn replace_with(&self, contents: &[u8]) {
        let new = self.file.with_extension("new");
        fs::write(&new, contents).expect("the file can be written");
        fs::rename(&new, &self.file).expect("the file can be replaced");
    }

    /// What the puppet answers to the next `save`.
    fn keep(&mut self, kept: &str) {
        self.node.script(&format!(r#"{{"do":"keep",{kept}}}"#));
    }

    #[track_caller]
    fn expect_load(&mut self, state: &str) {
        self.node.expect_told(&format!(r#"{{"load":"n1","nodes":["n1","n2"],"state":"{state}"}}"#));
    }

    /// Asserts that the plugin that was first still answers.
    #[track_caller]
    fn expect_alive(&mut self) {
        self.node.script(r#"{"do":"send","dest":"n2","body":"{\"alive\":1}"}"#);
        self.node.expect(r#"{"src":"n1","dest":"n2","body":{"alive":1}}"#);
    }
}

#[test]
fn a_new_version_takes_over_the_state_of_the_old_one() {
    let mut watched = Watched::start("puppet", &[]);
    watched.keep(r#""state":"all it knows""#);
    watched.replace("puppet");
    watched.expect_load("all it knows");
    watched.expect_alive();
    watched
        .node
        .expect_logged("n1 INFO host: swapped the plugin with 12 bytes of state, version 1; ready after ");
}

#[test]
fn a_file_that_is_not_a_plugin_leaves_the_old_one_running() {
    let mut watched = Watched::start("puppet", &[]);
    let half = fs::read(plugin("puppet")).expect("the plugin can be read");
    for (contents, reason) in [
        (&b"not a plugin"[..], "this is a text file"),
        (&half[..half.len() / 2], "this component is truncated"),
        (b"", "this file is empty"),
    ] {
        watched.replace_with(contents);
        watched.node.expect_logged(reason);
        watched.expect_alive();
    }
}

#[test]
fn a_state_that_cannot_be_handed_over_is_given_up_only_when_that_is_allowed() {
    let mut watched = Watched::start("puppet", &[]);
    watched.replace("saboteur");
    watched.node.expect_logged(
        "the new plugin does not export `migrate`; a node with --swap-fresh would swap anyway, but that discards the state",
    );
    watched.expect_alive();

    let mut watched = Watched::start("puppet", &["--swap-fresh"]);
    watched.node.request(9, r#"{"script":[]}"#);
    watched.expect_alive();
    watched.replace("saboteur");
    watched.node.expect_reply(
        r#"{"type":"error","code":13,"text":"the plugin was swapped without its state","in_reply_to":9}"#,
    );
    watched
        .node
        .expect_logged("swapped the plugin without its state; pending requests failed with error 13: 1;");
    watched.node.request(10, r#"{"type":"echo","echo":1}"#);
    watched.node.expect_reply(r#"{"type":"echo_ok","echo":1,"in_reply_to":10}"#);
}

#[test]
fn a_hangup_takes_up_the_file_as_it_is() {
    let mut watched = Watched::start("puppet", &[]);
    watched.keep(r#""state":"again""#);
    watched.expect_alive();
    watched.node.signal(Signal::HUP);
    watched.expect_load("again");
}

/// Does something over and over until the node has loaded this state.
fn while_loading(
    watched: &mut Watched,
    state: &str,
    disturb: impl Fn() + Send,
    begin: impl FnOnce(&mut Watched),
) {
    let (test, over) = std::sync::mpsc::channel::<()>();
    std::thread::scope(|scope| {
        // Until the other end is dropped, as it is when the test fails, too.
        scope.spawn(move || {
            while over.recv_timeout(Duration::from_millis(10)) == Err(RecvTimeoutError::Timeout) {
                disturb();
            }
        });
        let _test = test;
        begin(watched);
        watched.expect_load(state);
    });
}

#[test]
fn what_happens_beside_the_file_delays_nothing() {
    let mut watched = Watched::start("puppet", &[]);
    let log = watched.file.with_extension("log");
    let write = || fs::write(&log, "one more line").expect("the log can be written");
    watched.keep(r#""state":"swapped""#);
    while_loading(&mut watched, "swapped", write, |watched| watched.replace("puppet"));
    watched.keep(r#""state":"hung up""#);
    watched.expect_alive();
    while_loading(&mut watched, "hung up", write, |watched| watched.node.signal(Signal::HUP));
}

#[test]
fn a_file_that_keeps_changing_is_taken_up_all_the_same() {
    let mut watched = Watched::start("puppet", &[]);
    watched.keep(r#""state":"restless""#);
    let path = watched.file.clone();
    let touch = || {
        if let Ok(file) = fs::File::options().append(true).open(&path) {
            file.set_modified(SystemTime::now()).expect("the file can be touched");
        }
    };
    while_loading(&mut watched, "restless", touch, |watched| watched.replace("puppet"));
}

#[test]
fn a_plugin_behind_links_is_taken_up_wherever_it_is_replaced() {
    let prepare = |root: &Path| {
        fs::create_dir_all(root.join("releases/1")).unwrap();
        fs::rename(root.join("plugin.wasm"), root.join("releases/1/plugin.wasm")).unwrap();
        symlink("releases/1", root.join("current")).unwrap();
        symlink("current/plugin.wasm", root.join("link.wasm")).unwrap();
    };
    let mut watched = Watched::start_at("puppet", "link.wasm", &["--watch"], prepare);
    let root = watched.file.parent().unwrap().to_owned();
    let place = |watched: &mut Watched, path: &str| {
        let file = std::mem::replace(&mut watched.file, root.join(path));
        watched.replace("puppet");
        watched.file = file;
    };
    watched.keep(r#""state":"the file""#);
    place(&mut watched, "releases/1/plugin.wasm");
    watched.expect_load("the file");

    watched.keep(r#""state":"another release""#);
    fs::create_dir(root.join("releases/2")).unwrap();
    place(&mut watched, "releases/2/plugin.wasm");
    symlink("releases/2", root.join("next")).unwrap();
    fs::rename(root.join("next"), root.join("current")).unwrap();
    watched.expect_load("another release");

    watched.keep(r#""state":"its directory""#);
    fs::remove_dir_all(root.join("releases/2")).unwrap();
    fs::create_dir(root.join("releases/2")).unwrap();
    place(&mut watched, "releases/2/plugin.wasm");
    watched.expect_load("its directory");
}

#[test]
fn the_watch_survives_every_ancestor() {
    let prepare = |root: &Path| {
        fs::create_dir_all(root.join("a/b/c")).unwrap();
        fs::rename(root.join("plugin.wasm"), root.join("a/b/c/plugin.wasm")).unwrap();
    };
    let mut watched = Watched::start_at("puppet", "a/b/c/plugin.wasm", &["--watch"], prepare);
    let file = watched.file.clone();
    for (depth, ancestor) in file.ancestors().enumerate().skip(1).take(3) {
        for how in ["deleted", "renamed"] {
            let state = format!("{how} {depth}");
            watched.keep(&format!(r#""state":"{state}""#));
            watched.expect_alive();
            match how {
                "deleted" => fs::remove_dir_all(ancestor).unwrap(),
                _ => fs::rename(ancestor, ancestor.with_extension("old")).unwrap(),
            }
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            watched.replace("puppet");
            watched.expect_load(&state);
        }
    }
}

/// A core module whose `save` refuses with "no", or succeeds.
fn module(can_save: bool) -> Vec<u8> {
    let saved = if can_save { r"\00\00\00\00\01" } else { r"\01\00\00\00\40\00\00\00\02" };
    let text = r#"(module (memory (export "memory") 1) (data (i32.const 16) "SAVED") (data (i32.const 64) "no")
        (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
        (func (export "node_init") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 0))
        (func (export "node_on_message") (param i32 i32 i32 i64 i32 i32))
        (func (export "migrate_save") (result i32) (i32.const 16))
        (func (export "migrate_load") (param i32 i32 i32 i32 i32 i32 i32 i32 i32) (result i32) (i32.const 0)))"#;
    wat::parse_str(text.replace("SAVED", saved)).unwrap()
}

#[test]
fn a_relative_path_survives_the_working_directory() {
    let root = tempfile::tempdir().unwrap();
    let project = root.path().join("project");
    let build = |version: u8| {
        fs::create_dir(&project).unwrap();
        fs::write(project.join("x.wasm"), [module(true), vec![0, 3, 1, b'v', version]].concat()).unwrap();
    };
    build(1);
    let mut node = Node::start(host().args(["--plugin", "./x.wasm", "--watch"]).current_dir(&project));
    node.say(
        r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1"],"msg_id":1}}"#,
    );
    node.expect(r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#);
    fs::remove_dir_all(&project).unwrap();
    build(2);
    node.expect_logged("swapped the plugin with 0 bytes of state");
}

#[test]
fn a_plugin_that_cannot_keep_its_state_gets_a_warning_at_startup() {
    let without_export = fs::read(plugin("saboteur")).unwrap();
    for (wasm, flags, warning) in [
        (without_export.clone(), &["--watch"][..], Some("it does not export `migrate`; pass --swap-fresh")),
        (without_export.clone(), &["--watch", "--swap-fresh"], Some("each swap will start with empty state")),
        (module(false), &["--watch"], Some("cannot save its state: no")),
        (module(true), &["--watch"], None),
        (without_export, &[], None),
    ] {
        let file = tempfile::Builder::new().suffix(".wasm").tempfile().unwrap();
        fs::write(&file, wasm).unwrap();
        let output =
            glomers_test_support::process::output(host().arg("--plugin").arg(file.path()).args(flags));
        let log = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success() && log.contains(warning.unwrap_or_default()), "{log}");
        assert_eq!(after_load(&log).contains("WARN"), warning.is_some(), "{log}");
    }
}

#[test]
fn a_hangup_takes_up_the_file_of_a_node_that_does_not_watch_it() {
    let mut watched = Watched::start_at("puppet", "plugin.wasm", &[], |_| {});
    watched.keep(r#""state":"by hand""#);
    watched.replace("puppet");
    watched.expect_alive();
    assert!(!watched.node.logged().contains("swapped"), "{}", watched.node.logged());
    watched.node.signal(Signal::HUP);
    watched.expect_load("by hand");
    watched.expect_alive();
    watched.node.expect_logged("n1 INFO host: swapped the plugin");
}

#[test]
fn flooding_nodes_become_hub_and_leaves_with_all_their_values() {
    let mut watched = Watched::start("broadcast-flood", &[]);
    watched.node.request(2, r#"{"type":"topology","topology":{"n1":[]}}"#);
    watched.node.expect_reply(r#"{"type":"topology_ok","in_reply_to":2}"#);
    watched.node.request(3, r#"{"type":"broadcast","message":17}"#);
    watched.node.expect_reply(r#"{"type":"broadcast_ok","in_reply_to":3}"#);
    watched.replace("broadcast");
    watched.node.expect_logged("swapped the plugin");
    watched.node.request(4, r#"{"type":"read"}"#);
    // Hub and leaves talk to each other as well.
    let answer = r#"{"type":"read_ok","messages":[17],"in_reply_to":4}"#;
    assert!((0..100).any(|_| watched.node.hear().contains(answer)), "no answer among a hundred messages");
}

#[test]
fn a_version_that_crashes_is_rolled_back_and_no_id_is_repeated_or_skipped() {
    let mut watched = Watched::unstable('A', &[]);
    watched.replace_with(&unstable::version('B'));
    watched.node.expect_logged("swapped the plugin");
    (2..20).for_each(|number| watched.expect_id(number));
    watched.node.expect_logged("the node rolled back and the old plugin keeps running: panicked");
    watched.node.signal(Signal::HUP);
    watched.node.expect_logged("this file crashed and was rolled back");
    watched.expect_id(20);
}

#[test]
fn a_restart_with_data_does_not_run_the_file_that_was_rolled_back() {
    const RESTORED: &str = "was rolled back before the restart";
    let data = tempfile::tempdir().unwrap();
    let flags = ["--data", data.path().to_str().unwrap()];
    let mut watched = Watched::unstable('A', &flags);
    watched.replace_with(&unstable::version('B'));
    watched.node.expect_logged("swapped the plugin");
    (2..20).for_each(|number| watched.expect_id(number));
    assert!(watched.node.finish().stderr.contains("the node rolled back"));

    let mut restarted = Watched::unstable('B', &flags);
    (2..40).for_each(|number| restarted.expect_id(number));
    restarted.node.expect_logged(RESTORED);
    // A corrected file ends this, and so does a start with any other file.
    restarted.replace("unstable");
    restarted.node.expect_logged("swapped the plugin with");
    restarted.node.finish();
    let stored = fs::read_dir(data.path().join("n1")).unwrap().map(|entry| entry.unwrap().path());
    assert_eq!(stored.filter(|path| path.extension().is_some_and(|it| it == "wasm")).count(), 0);
    assert!(!Watched::unstable('A', &flags).node.finish().stderr.contains(RESTORED));
}

#[test]
fn an_idle_node_records_its_rollback_as_soon_as_it_can() {
    let data = tempfile::tempdir().unwrap();
    let flags = ["--data", data.path().to_str().unwrap()];
    let mut watched = Watched::unstable('A', &flags);
    // A file in the place of the node's directory makes every write fail, even for root.
    let obstacle = data.path().join("n1");
    fs::write(&obstacle, "").unwrap();
    watched.replace_with(&unstable::version('B'));
    watched.node.expect_logged("swapped the plugin");
    (2..20).for_each(|number| watched.expect_id(number));
    watched.node.expect_logged("cannot record the running version");
    fs::remove_file(obstacle).unwrap();
    watched.node.expect_logged("recorded the running version");
    assert_eq!(watched.node.finish().stderr.matches("cannot record").count(), 1);
    Watched::unstable('B', &flags).node.expect_logged("was rolled back before the restart");
}

#[test]
fn a_state_file_of_an_earlier_release_outlasts_swaps_rollbacks_and_restarts() {
    let data = tempfile::tempdir().unwrap();
    let flags = ["--data", data.path().to_str().unwrap()];
    let file = data.path().join("n1/state-of-n1-version-1-Ab3dE9");
    fs::create_dir(data.path().join("n1")).unwrap();
    fs::write(&file, r#"{"notes":[77]}"#).unwrap();
    let mut watched = Watched::unstable('A', &flags);
    watched.replace_with(&unstable::version('B'));
    watched.node.expect_logged("swapped the plugin");
    (2..20).for_each(|number| watched.expect_id(number));
    assert!(watched.node.finish().stderr.contains("the node rolled back"));

    let mut restarted = Watched::unstable('B', &flags);
    restarted.replace("unstable");
    restarted.node.expect_logged("swapped the plugin with");
    restarted.node.finish();
    assert_eq!(fs::read_to_string(file).unwrap(), r#"{"notes":[77]}"#);
}

#[test]
fn with_data_a_version_must_be_able_to_start_from_the_disk() {
    for (start, keys, has_data, is_refused) in [
        ("at-once", 1, true, true),
        ("after-sync", 1, true, true),
        ("after-sleep", 1, true, true),
        ("after-greeting", 1, true, true),
        ("large-snapshot", 0, true, true),
        ("after-greeting", 0, true, false),
        ("at-once", 0, true, false),
        ("at-once", 1, false, false),
        ("converted-by-swap", 1, true, false),
        ("needs-reply", 1, true, false),
        ("needs-gossip", 1, true, false),
    ] {
        let (data, setting) = (tempfile::tempdir().unwrap(), format!("start={start}"));
        let flags = ["--set", &setting, "--data", data.path().to_str().unwrap(), "--max-disk", "1KiB"];
        let mut watched = Watched::unstable('A', if has_data { &flags } else { &flags[..2] });
        watched.node.request(3, &format!(r#"{{"type":"store","keys":{keys},"bytes":1,"rounds":1}}"#));
        watched.node.expect_reply(r#"{"type":"store_ok","in_reply_to":3}"#);
        watched.replace_with(&unstable::version('J'));
        watched.node.expect_logged(if is_refused {
            "cannot start from this node's disk"
        } else {
            "swapped the plugin"
        });
        watched.expect_id(2);
        assert_eq!(watched.node.finish().stderr.contains("unknown format"), is_refused, "{start}");
    }
}

#[test]
fn swap_fresh_does_not_install_a_version_that_cannot_start_from_the_disk() {
    let data = tempfile::tempdir().unwrap();
    let flags = ["--swap-fresh", "--set", "start=after-sleep", "--data", data.path().to_str().unwrap()];
    let mut watched = Watched::unstable('A', &flags);
    watched.node.request(3, r#"{"type":"store","keys":1,"bytes":1,"rounds":1}"#);
    watched.node.expect_reply(r#"{"type":"store_ok","in_reply_to":3}"#);
    watched.replace_with(&unstable::version('J'));
    watched.node.expect_logged("cannot start from this node's disk");
    watched.expect_id(2);
    assert!(!watched.node.finish().stderr.contains("discarding"));
}

#[test]
fn sigusr2_overrides_a_refusal() {
    let mut watched = Watched::unstable('A', &[]);
    watched.replace("idioms");
    watched.node.expect_logged("`generated` is dropped (it holds 1)");
    watched.node.expect_logged("To swap anyway, send SIGUSR2");
    watched.node.signal(Signal::USR2);
    watched.node.expect_logged("it was forced, although the new plugin would lose state");
}

#[test]
fn a_save_that_crashes_or_loops_leaves_the_node_running() {
    for (letter, reason) in [('E', "`save` crashed: panicked"), ('F', "`save` did not return within 300ms")] {
        let mut watched = Watched::unstable(letter, &["--event-timeout", "300ms"]);
        watched.replace_with(&unstable::version('A'));
        watched
            .node
            .expect_logged(&format!("keeps running: the running plugin cannot save its state: {reason}"));
        watched.expect_id(2);
    }
}

#[test]
fn a_state_of_more_than_half_the_memory_limit_is_swapped_only_if_it_fits() {
    for (megabytes, outcome) in [(3, "swapped the plugin"), (9, "memory limit of 16 MiB (--max-memory)")] {
        let mut watched = Watched::unstable('A', &["--max-memory", "16MiB"]);
        let grown = format!(r#"{{"type":"grow_ok","megabytes":{megabytes},"in_reply_to":3}}"#);
        watched.node.request(3, &format!(r#"{{"type":"grow","megabytes":{megabytes}}}"#));
        watched.node.expect_reply(&grown);
        watched.node.signal(Signal::HUP);
        watched.node.expect_logged(outcome);
        watched.node.request(3, r#"{"type":"grow","megabytes":0}"#);
        watched.node.expect_reply(&grown);
    }
}
