//! Text from nodes and users stays text on the terminal, in SVG and in suggested commands.

use std::process::Command;

use glomers_test_support::host_executable;

use super::native::{INIT_OK, script};

/// In a JSON string: a colour, a new line, a C1 control, a change of direction, a non-character and markup.
const AWKWARD: &str = r"\u001b[35m\nLINE\u009b\u202e\uffff</text>&";

fn assert_plain(text: &str) {
    let is_active = |letter: char| letter.is_control() && letter != '\n' || letter == '\u{202e}';
    assert!(!text.contains(is_active) && !text.contains("\nLINE"), "{text:?}");
}

#[test]
fn what_a_node_writes_cannot_control_the_terminal_or_break_a_drawing() {
    let lines = [
        format!(r#"{{"src":"n1","dest":"c2","body":{{"type":"{AWKWARD}","in_reply_to":1}}}}"#),
        format!(r#"{{"src":"n1","dest":"{AWKWARD}","body":{{"type":"x"}}}}"#),
        format!(r#"{{"src":"{AWKWARD}","dest":"lin-kv","body":{{"type":"{AWKWARD}"}}}}"#),
    ];
    let node = format!(
        r"{INIT_OK} read line; printf '%s\n' '{}'; printf '\033[2Jgone\n' >&2; exit 1",
        lines.join("' '")
    );
    let run = script(&node, &["--time-limit", "0.2", "--seed", "1", "--trace", "--log-stderr"]);
    assert!(run.stdout().contains("got \\u{1b}[35m\\nLINE"), "{}", run.stdout());
    assert_plain(&(run.stdout() + &run.stderr()));
    let drawing = run.file("messages.svg");
    assert!(!drawing.contains(['\u{1b}', '\u{ffff}']) && drawing.contains("&lt;/text&gt;&amp;"), "{drawing}");
    let mut runs = Command::new(host_executable());
    assert_plain(
        &String::from_utf8(runs.arg("runs").arg(run.store.path()).output().unwrap().stdout).unwrap(),
    );
}

#[test]
fn paths_in_suggested_commands_are_quoted() {
    let place = tempfile::tempdir().unwrap();
    std::fs::create_dir(place.path().join("My $Work")).unwrap();
    let host = |words: &[&str]| {
        let output = Command::new(host_executable()).args(words).current_dir(&place).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let made = host(&["new", "My $Work/one", "--lang", "js"]);
    assert!(made.contains("cd 'My $Work/one';"), "{made}");
    let missing = host(&["test", "--plugin", "a;b"]);
    assert!(missing.contains("host new 'a;b'"), "{missing}");
}
