//! Every released command still accepts its flags. A deprecated flag may be hidden from `--help`.

use std::collections::BTreeSet;

use super::fixtures::Fixtures;

#[test]
fn released_flags_are_still_recognized() {
    // Each check starts a process, and most commands and flags are in every release.
    let mut checked = BTreeSet::new();
    for fixtures in Fixtures::with("flags.txt") {
        for line in fixtures.read("flags.txt").lines() {
            let (command, flags) = line.strip_prefix("host").unwrap().split_once(':').unwrap();
            let is_rejected = |flag: &str| {
                // `--help` keeps the command from running, even if the flag takes the first one as its value.
                let output = fixtures.command(&format!("{command} {flag} --help --help")).output().unwrap();
                String::from_utf8_lossy(&output.stderr).contains("unexpected argument")
            };
            if checked.insert(command.to_owned()) {
                fixtures.run(&format!("{command} --help"), 0);
                assert!(
                    is_rejected("--no-such-flag"),
                    "this test cannot detect unknown flags of `host{command}`"
                );
            }
            for flag in flags.split_whitespace().filter(|flag| checked.insert(format!("{command} {flag}"))) {
                assert!(!is_rejected(flag), "host{command} {flag}");
            }
        }
    }
}
