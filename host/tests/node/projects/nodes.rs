//! A node finds the user's plugin wherever it was started, and builds a watched project after each save.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::{Process, eventually, output};

use super::Repository;
use crate::conversation::Conversation;

const INIT: &str =
    r#"{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#;

fn start(command: &mut Command) -> Process {
    let mut node = Process::start(command);
    node.say(INIT);
    node
}

pub fn initialised(command: &mut Command) -> Process {
    let mut node = start(command);
    node.expect_reply(r#"{"type":"init_ok","in_reply_to":1}"#);
    node
}

impl Repository {
    /// A shell in `directory` that starts a command as Maelstrom does, in the temporary directory. The shell has
    /// `arguments`, and the command sees a `$PWD` that a wrapper script has reset.
    fn maelstrom(&self, directory: &str, arguments: &str, node: &str) -> Command {
        self.write("temporary/.keep", "");
        let mut shell = self.command("sh", directory);
        shell
            .args(["-c", &format!(r#"(cd "$TMPDIR" && exec sh -c '{node}'); exit $?"#)])
            .args(arguments.split(' '));
        shell.env("TMPDIR", self.path("temporary")).env("HOST", host_executable());
        shell
    }
}

#[test]
fn a_wrapper_script_does_not_hide_the_users_plugin() {
    let repository = Repository::built("unique-ids");
    repository.write("echo/run.sh", "");
    repository.write("maelstrom/.keep", "");
    let expected = format!("loaded the plugin {}", repository.path("echo/plugins/echo.wasm").display());
    for (directory, arguments) in [("echo", "sh"), ("maelstrom", "sh test --bin ../echo/run.sh")] {
        for node in
            ["exec $HOST --plugin echo", "$HOST --plugin plugins/echo.wasm; true", "exec $HOST --plugin ."]
        {
            let log = start(&mut repository.maelstrom(directory, arguments, node)).finish().stderr;
            assert!(log.contains(&expected), "{node} from {directory}: {log}");
        }
    }
    let log =
        initialised(&mut repository.maelstrom("echo", "sh", "exec $HOST --plugin broadcast")).finish().stderr;
    assert!(log.contains("plugins/broadcast.wasm"), "{log}");
}

#[test]
fn under_maelstrom_an_error_has_a_command_that_works_in_the_users_shell() {
    let repository = Repository::new("echo");
    let error = |node: &str| start(&mut repository.maelstrom("echo", "sh", node)).wait().stderr;
    assert!(error("exec $HOST").contains("-- --plugin NAME"));
    let unbuilt = error("exec $HOST --plugin echo");
    let (_, command) = unbuilt.split_once("is not built yet; run: ").expect(&unbuilt);
    assert!(output(repository.command("sh", "").args(["-c", command])).status.success(), "{command}");
    initialised(&mut repository.maelstrom("echo", "sh", "exec $HOST --plugin echo"));
}

#[test]
fn a_project_in_the_temporary_directory_is_not_the_users() {
    let repository = Repository::new("unique-ids");
    repository.write("elsewhere/.keep", "");
    let mut maelstrom = repository.maelstrom("elsewhere", "sh", "exec $HOST --plugin echo");
    let log = initialised(maelstrom.env("TMPDIR", repository.path(""))).finish().stderr;
    assert!(repository.builds() == 0 && !log.contains(repository.path("").to_str().unwrap()), "{log}");
}

#[test]
fn only_under_maelstrom_does_pwd_outrank_the_working_directory() {
    let (here, shell) = (Repository::built("echo"), Repository::built("echo"));
    let script = |line: &str| {
        let mut script = here.command("sh", "echo");
        script.args(["-c", line]).env("HOST", host_executable()).env("OTHER", shell.path("echo"));
        initialised(script.env("TMPDIR", here.path("echo"))).finish().stderr
    };
    // The first two scripts write the input themselves. The last one is a wrapper in the temporary directory.
    for (line, expected) in [
        ("cat | PWD=$OTHER $HOST --plugin echo", &here),
        ("cd $OTHER; cat | (cd $TMPDIR; exec $HOST --plugin echo)", &here),
        ("PWD=$OTHER $HOST --plugin echo", &shell),
    ] {
        let log = script(line);
        assert!(
            log.contains(&format!("loaded the plugin {}", expected.path("echo").display())),
            "{line}: {log}"
        );
    }
}

#[test]
fn host_test_passes_its_directory_to_a_wrapper() {
    let repository = Repository::built("unique-ids");
    let node = format!("exec {} --plugin echo", host_executable());
    let mut test = repository
        .host("echo", "test -w unique-ids --node-count 1 --time-limit 1 --no-report --bin /bin/sh --");
    // After `make -C`, `$PWD` is another directory.
    let test = output(test.args(["-c", &node]).env("PWD", glomers_test_support::root()));
    assert!(test.status.success(), "{test:?}");
}

#[test]
fn a_node_refuses_a_stale_name_warns_of_a_stale_file_and_builds_a_directory() {
    let repository = Repository::built("echo");
    let log = |plugin: &str| {
        initialised(&mut repository.host("echo", &format!("--plugin {plugin}"))).finish().stderr
    };
    assert!(!log("echo").contains("older"));
    repository.save("unique-ids");
    let project = repository.path("echo").display().to_string();
    let problem = format!("is older than {project}/src/lib.rs; to rebuild it, run: host build {project}\n");
    let refused = start(&mut repository.host("echo", "--plugin echo")).wait();
    assert!(!refused.status.success() && refused.stderr.contains(&problem), "{}", refused.stderr);
    assert!(log("plugins/echo.wasm").contains(&problem));
    assert_eq!(repository.builds(), 1);
    assert!(!log(".").contains("older") && repository.builds() == 2);
}

#[test]
fn the_watching_nodes_of_a_cluster_share_each_build_and_keep_their_state() {
    let repository = Repository::new("broadcast-flood");
    repository.write("hold", "");
    let mut nodes = [(); 3].map(|()| start(&mut repository.host("echo", "--plugin . --watch")));
    eventually("two nodes wait", || {
        nodes.iter_mut().map(|it| it.logged()).filter(|log| log.contains("waiting for")).count() == 2
    });
    std::fs::remove_file(repository.path("hold")).unwrap();
    for node in &mut nodes {
        node.hear();
        node.request(2, r#"{"type":"broadcast","message":7}"#);
        node.hear();
    }
    assert_eq!(repository.builds(), 1);
    for (name, logged, builds) in [("", "src/lib.rs:1:1", 2), ("broadcast", "swapped the plugin", 3)] {
        repository.save(name);
        for node in &mut nodes {
            node.expect_logged(logged);
            node.request(3, r#"{"type":"read"}"#);
            node.expect_reply(r#"{"type":"read_ok","messages":[7],"in_reply_to":3}"#);
        }
        assert_eq!(repository.builds(), builds);
    }
    let log = nodes[0].logged();
    assert!(
        log.find("the plugin's file has changed").is_some_and(|at| Some(at) < log.rfind("loaded the plugin")),
        "{log}"
    );
}

#[test]
#[ignore = "suite: processes"]
fn a_slow_start_ends_with_its_cause_only_under_maelstrom() {
    let repository = Repository::new("echo");
    repository.write("hold", "");
    let mut patient = start(&mut repository.host("echo", "--plugin ."));
    let ending = start(&mut repository.maelstrom("echo", "sh", "exec $HOST --plugin .")).wait();
    let (_, command) = ending
        .stderr
        .split_once("still building its plugin; before the next test, run: ")
        .expect(&ending.stderr);
    assert!(!ending.status.success() && ending.stdout.is_empty());

    std::fs::remove_file(repository.path("hold")).unwrap();
    patient.expect_reply(r#"{"type":"init_ok","in_reply_to":1}"#);
    assert!(output(repository.command("sh", "").args(["-c", command])).status.success(), "{command}");
}
