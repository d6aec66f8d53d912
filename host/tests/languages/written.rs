//! What `wit/README.md` says, held against the code.

use std::fs;

use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use glomers_toolchains::LANGUAGES;

use super::support::{g_counter, host_ok};

#[test]
#[ignore = "suite: c cpp zig go js python"]
fn the_conversation_in_the_documentation_takes_place() {
    let readme = fs::read_to_string(root().join("wit/README.md")).unwrap();
    let conversation = fs::read_to_string(root().join("wit/conversation.txt")).unwrap();
    let messages = conversation.lines().filter(|line| line.starts_with(['>', '<', '+']));
    for message in messages {
        assert!(readme.lines().any(|line| line.trim() == message), "not in wit/README.md: {message}");
    }
    for language in LANGUAGES.iter().map(|language| language.name).filter(|name| *name != "rust") {
        with_language(language, |_| {
            let place = tempfile::tempdir().unwrap();
            let plugin = g_counter(language).display().to_string();
            let script = root().join("wit/conversation.txt").display().to_string();
            host_ok(place.path(), &["converse", &script, "--plugin", &plugin]);
        });
    }
}
