//! `host shell` with projects in each language. A source has the parts of its two versions as «old¦new».

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use glomers_test_support::process::output_within;
use glomers_test_support::{host_executable, root};
use glomers_toolchains::Language;

use super::support::{PATIENCE, build_source, host};

fn source(language: &str, is_new: bool) -> String {
    let text = fs::read_to_string(root().join(format!("host/tests/languages/shell/{language}.txt"))).unwrap();
    let parts = text.split(['«', '¦', '»']).enumerate();
    parts.filter(|(index, _)| index % 3 != if is_new { 1 } else { 2 }).map(|(_, part)| part).collect()
}

fn build(place: &Path, language: &Language, is_new: bool) -> PathBuf {
    let copy = place.join(if is_new { "new.wasm" } else { "old.wasm" });
    fs::copy(build_source(place, "mine", language, &source(language.name, is_new)), &copy).unwrap();
    copy
}

/// Runs commands on the old version, and checks that the stored run replays with the same messages.
fn shell(place: &Path, commands: &str) -> String {
    fs::write(place.join("commands"), commands.replace("; ", "\n")).unwrap();
    let mut command = Command::new("sh");
    let script = "\"$0\" shell --seed 1 --no-report --plugin old.wasm < commands";
    let output = output_within(command.args(["-c", script, host_executable()]).current_dir(place), PATIENCE);
    host(place, &["test", "--schedule", "store/latest/schedule.json", "--no-report", "--store", "again"]);
    let [live, replayed] = ["store", "again"].map(|store| {
        let file = glomers_report::store::file::find(&place.join(store).join("latest/journal.jsonl"));
        std::io::read_to_string(File::open(file).unwrap()).unwrap()
    });
    assert_eq!(live, replayed);
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[track_caller]
fn assert_has(text: &str, phrases: &[&str]) {
    for phrase in phrases {
        assert!(text.contains(phrase), "no `{phrase}` in:\n{text}");
    }
}

fn an_edited_project_goes_on(language: &'static Language) {
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path();
    let _ = [false, true].map(|is_new| build(place, language, is_new));
    let way = match language.name {
        "rust" => "`Migrate::convert`",
        "go" => "a `Convert` method",
        "js" => "the option `convert`",
        _ => "`@node.on_convert`",
    };
    let text =
        shell(place, "call n1 add; swap new.wasm; wait 1s; reset; call n1 add; reset seen; call n1 add");
    let (refused, rest) = text.split_once("> reset\n").unwrap();
    let (kept, named) = rest.split_once("> reset seen\n").unwrap();
    assert_has(refused, &["refused the swap", "on all nodes", "type `reset`", way]);
    assert_has(kept, &["swapped n1, n2, n3; reset `reads`\n", r#""reads":1"#, r#""seen":2"#]);
    assert_has(named, &["reset `seen`\n", r#""reads":2"#, r#""seen":1"#]);

    let text = shell(place, "call n1 hang; call n1 add");
    assert_has(&text, &["no reply", "still open: ", r#""seen":1"#]);
    if language.name != "rust" {
        // Each growth of a goroutine's stack unwinds the WebAssembly stack, so only a later call is that deep.
        let text = shell(place, &"call n1 recurse; ".repeat(12));
        assert_eq!(text.matches("recurse_ok").count(), 12, "{text}");
        let text =
            shell(place, "call n1 add; swap old.wasm n1; wait 1s; call n1 flush; swap old.wasm n1; wait 1s");
        let (aliased, reassigned) = text.split_once("flush").unwrap();
        assert!(
            !aliased.contains("refused") && reassigned.contains("the swap would reset `batch`"),
            "{text}"
        );
    }
}

mod edits {
    use super::*;

    crate::each_language!(@suites an_edited_project_goes_on rust "suite: rust" go "suite: go" js "suite: js" python "suite: python");
}

#[cfg(unix)]
#[test]
#[ignore = "suite: js"]
fn a_terminal_shows_type_errors_and_new_settings_and_waits_for_no_verdict() {
    use std::os::unix::fs::PermissionsExt;

    use glomers_test_support::terminal::{CTRL_C, Terminal};

    glomers_test_support::tools::with_language("js", |language| {
        let place = tempfile::tempdir().unwrap();
        build(place.path(), language, false);
        let project = place.path().join("mine");
        let write = |name: &str, text: &str| {
            fs::write(place.path().join("next"), text).unwrap();
            fs::rename(place.path().join("next"), project.join(name)).unwrap();
        };
        fs::create_dir_all(project.join("node_modules/.bin")).unwrap();
        write("node_modules/.bin/tsc", "#!/bin/sh\n! grep -o 'error TS.*' plugin.js\n");
        fs::set_permissions(project.join("node_modules/.bin/tsc"), fs::Permissions::from_mode(0o755))
            .unwrap();
        write("host.toml", "tests = ['-w g-set --set step=1']");
        let mut terminal = Terminal::open(&project).with_patience(PATIENCE);
        terminal.start("host shell --event-timeout 1h");
        terminal.wait_for("no faults]");
        write("plugin.js", &(source("js", false) + "node.onStart(() => {}); // error TS2339"));
        terminal.wait_for("swapped n1, n2, n3");
        terminal.wait_for("tsc: error TS2339");
        write("plugin.js", &source("js", false));
        terminal.wait_for("tsc: no errors");

        write("host.toml", "tests = ['-w g-set --set step=endless']");
        terminal.wait_for("type `fresh`");
        terminal.press("fresh\n");
        terminal.wait_for("the previous run: g-set on 3 nodes");
        // From now on, the final reads never end.
        terminal.press("fresh\ncall n1 step\n");
        terminal.wait_for(r#""step":"endless""#);
        terminal.press("quit\n");
        terminal.wait_for("checking the run]");
        terminal.press(CTRL_C);
        terminal.finish().assert_status(130).assert_shows(&["the run was not checked or stored"]);
    });
}
