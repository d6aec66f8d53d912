//! Called as `glomers`, the host uses that name in everything that it writes, and leaves the user's text alone.

use std::fs;
use std::path::Path;

use glomers_test_support::host_executable;

use super::support::{call, guest};

/// Standard output and standard error of a link named `glomers` in `dir`.
fn glomers(dir: &Path, words: &[&str]) -> String {
    let link = dir.join("glomers");
    if !link.exists() {
        std::os::unix::fs::symlink(host_executable(), &link).unwrap();
    }
    let output = call(link.to_str().unwrap(), dir, words);
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// Fails if `host` is followed by a command or flag, unless it is "the host" of a sentence.
fn assert_no_host_command(text: &str) {
    let commands = "build challenges check completions converse debug dev doctor hunt inspect man new report runs serve \
                    shrink test toolchains why --";
    for command in commands.split(' ') {
        for (start, _) in text.match_indices(&format!("host {command}")) {
            let line = text[..start].rsplit('\n').next().unwrap();
            assert!(line.to_lowercase().ends_with("the "), "{line}host {command}");
        }
    }
}

#[test]
fn help_completions_and_man_pages_use_the_name() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path();
    assert!(glomers(dir, &["--help"]).contains("Usage: glomers "));
    assert!(glomers(dir, &["completions", "fish"]).contains("complete -c glomers "));
    assert_eq!(glomers(dir, &["man", "pages"]), "");
    assert!(dir.join("pages/glomers-test.1").is_file());
    for page in fs::read_dir(dir.join("pages")).unwrap() {
        assert_no_host_command(&fs::read_to_string(page.unwrap().path()).unwrap().replace("\\-", "-"));
    }
}

#[test]
fn new_projects_use_the_name_and_keep_their_own() {
    let place = tempfile::tempdir().unwrap();
    for language in ["rust", "js"] {
        let printed = glomers(place.path(), &["new", language, "--lang", language]);
        assert!(printed.contains("glomers build"), "{printed}");
        for file in fs::read_dir(place.path().join(language)).unwrap() {
            assert_no_host_command(&fs::read_to_string(file.unwrap().path()).unwrap_or_default());
        }
    }
    glomers(place.path(), &["new", "host"]);
    assert!(fs::read_to_string(place.path().join("host/src/lib.rs")).unwrap().starts_with("//! `host`"));
}

#[test]
fn suggested_commands_use_the_name_and_user_text_stays() {
    let place = tempfile::tempdir().unwrap();
    let error = glomers(place.path(), &["test", "-w", "echo", "--plugin", "; host test"]);
    assert!(error.starts_with("glomers: no plugin ; host test;"), "{error}");
    assert!(error.ends_with("glomers new '; host test'\n"), "{error}");

    let echo = guest("echo");
    let words =
        ["test", "-w", "unique-ids", "--time-limit", "1", "--seeds", "2", "--plugin", echo.to_str().unwrap()];
    let failure = glomers(place.path(), &words);
    assert!(failure.contains("glomers test "), "{failure}");
    assert_no_host_command(&failure);
    assert_no_host_command(&glomers(place.path(), &["runs"]));
    assert_no_host_command(&glomers(place.path(), &["doctor"]));
}
