//! A bundled plugin or workload is built on its first use in a checkout. A script stands in for Cargo.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{Process, output};
use serde_json::json;
use tempfile::TempDir;

use super::conversation::host;

const INIT: &str =
    r#"{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#;
const INIT_OK: &str = r#"{"src":"n1","dest":"c1","body":{"type":"init_ok","in_reply_to":1}}"#;

/// A checkout with one plugin crate, which was moved after the host was built in it.
struct Checkout(TempDir);

impl Checkout {
    /// The build produces `component`, or fails if there is none. It waits while the file `hold` exists.
    fn new(name: &str, component: Option<PathBuf>) -> Checkout {
        let checkout = Checkout(tempfile::tempdir().unwrap());
        let manifest = format!("plugins/{name}/Cargo.toml");
        checkout.write("host/bundle/Cargo.toml", "");
        fs::create_dir(checkout.path("target")).unwrap();
        if fs::hard_link(host_executable(), checkout.path("target/host")).is_err() {
            // If this process wrote the copy, another test's child could keep it open, and it would not start.
            let copied = output(Command::new("cp").arg(host_executable()).arg(checkout.path("target/host")));
            assert!(copied.status.success(), "{copied:?}");
        }
        checkout.write("Cargo.toml", "[workspace]");
        checkout.write(&manifest, &format!("[package]\nname = '{name}'\n[lib]\ncrate-type = ['cdylib']"));
        // With CARGO=sh, each subcommand is a script in the working directory.
        checkout.write(&format!("plugins/{name}/locate-project"), r#"cd ../..; echo "$PWD/Cargo.toml""#);
        checkout
            .write("build", "echo >>builds; while [ -e hold ]; do sleep 0.1; done; echo noise; cat result");
        if let Some(component) = component {
            let manifest = checkout.path(&manifest);
            let result =
                json!({"reason": "compiler-artifact", "manifest_path": manifest, "filenames": [component]});
            checkout.write("result", &result.to_string());
        }
        checkout
    }

    fn path(&self, file: impl AsRef<Path>) -> PathBuf {
        self.0.path().join(file)
    }

    fn write(&self, file: &str, text: &str) {
        fs::create_dir_all(self.path(file).parent().unwrap()).unwrap();
        fs::write(self.path(file), text).unwrap();
    }

    /// Runs the host as Maelstrom does: in another directory, with the checkout as `$PWD`.
    fn host(&self, arguments: &str) -> Command {
        let own = self.path("target/host");
        let mut command = if own.exists() { Command::new(own) } else { host() };
        command.current_dir("/");
        command.args(arguments.split(' ')).env("PWD", self.0.path()).env("CARGO", "sh");
        command
    }

    fn error_of(&self, arguments: &str) -> String {
        let output = output(self.host(arguments).current_dir(&self.0));
        assert!(!output.status.success() && output.stdout.is_empty(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    fn builds(&self) -> usize {
        fs::read_to_string(self.path("builds")).unwrap_or_default().lines().count()
    }
}

#[test]
fn nodes_that_start_together_share_one_build_and_print_only_messages() {
    let checkout = Checkout::new("echo", Some(plugin("echo")));
    checkout.write("hold", "");
    let starts = [
        ("plugins/echo.wasm", "building the plugin echo"),
        ("echo", "waiting for another process"),
        ("./plugins/echo.wasm", "waiting for another process"),
    ];
    let nodes = starts.map(|(name, note)| {
        let mut node = Process::start(&mut checkout.host(&format!("--plugin {name}")));
        node.say(INIT);
        node.expect_logged(note);
        node
    });
    fs::remove_file(checkout.path("hold")).unwrap();
    for node in nodes {
        let ending = node.finish();
        assert_eq!(ending.stdout, [INIT_OK], "{}", ending.stderr);
    }
    assert_eq!(checkout.builds(), 1);
}

#[test]
fn a_workload_is_built_when_it_is_loaded_and_not_when_its_name_is_parsed() {
    let checkout = Checkout::new("g-set-workload", Some(plugin("g-set-workload")));
    checkout.error_of("test -w g-set-workload --no-such-flag");
    assert_eq!(checkout.builds(), 0);
    let mut test = checkout.host("test -w g-set-workload --time-limit 2 --seed 1 --plugin");
    let test = output(test.arg(plugin("g-set")).current_dir(&checkout.0));
    assert!(test.status.success(), "{test:?}");
    assert_eq!(checkout.builds(), 1);
}

#[test]
fn a_failed_build_names_the_plugin() {
    let error = Checkout::new("mine", None).error_of("--plugin mine");
    assert!(error.contains("cannot build the plugin mine (`host build plugins/mine`)"), "{error}");
}

#[test]
fn a_node_does_not_build_a_name_outside_the_executables_checkout() {
    let (checkout, project) = (Checkout::new("mine", None), Checkout::new("echo", None));
    fs::remove_dir_all(project.path("host")).unwrap();
    fs::remove_dir_all(checkout.path("target")).unwrap();
    for (place, name) in [(checkout, "mine"), (project, "echo")] {
        let expected = format!("host: the plugin {name} is not built yet; run: host build plugins/{name}\n");
        assert_eq!((place.error_of(&format!("--plugin {name}")), place.builds()), (expected, 0));
    }
}

#[test]
fn a_users_unbuilt_workload_is_not_replaced_by_ours() {
    assert!(plugin("g-set-workload").is_file());
    let project = Checkout::new("g-set-workload", None);
    fs::remove_dir_all(project.path("target")).unwrap();
    let error = project.error_of("test -w g-set-workload --plugin g-set");
    assert!(error.contains("g-set-workload does not compile") && project.builds() == 1, "{error}");
}
