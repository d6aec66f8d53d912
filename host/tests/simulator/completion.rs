//! What a shell offers once it has read what `host completions` prints.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;

/// What bash offers for the last of these words.
fn offered(words: &str) -> Vec<String> {
    // Bash 3.2, which macOS has, can neither source a pipe nor take a negative index.
    let script = format!(
        "eval \"$({host} completions bash)\"; COMP_WORDS=(host {words}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); \
         _host host \"${{COMP_WORDS[COMP_CWORD]}}\" \"${{COMP_WORDS[COMP_CWORD - 1]}}\"; printf '%s\\n' \"${{COMPREPLY[@]}}\"",
        host = host_executable(),
    );
    let output = Command::new("bash").args(["-c", &script]).env("GLOMERS_PLUGINS", plugins()).output();
    let told = String::from_utf8(output.expect("bash runs").stdout).expect("it is text");
    told.lines().map(str::to_owned).collect()
}

#[test]
fn bash_knows_the_values_of_flags() {
    assert!(offered("test --nemesis ''").contains(&"partition".to_owned()));
    assert_eq!(offered("test --nemesis partition,pause-"), ["partition,pause-server"]);
    assert!(offered("test --plugin lin").contains(&"lin-kv".to_owned()));
    assert_eq!(offered("check --consistency-models serial"), ["serializable"]);
    assert_eq!(offered("compl"), ["completions"]);
}
