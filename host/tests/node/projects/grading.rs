//! Grading passes only the user's code, and runs only the commands that the user has seen.

use std::fs;

use glomers_test_support::plugins::plugin;

use super::Repository;

#[test]
fn a_repository_without_a_solution_fails_and_bundled_plugins_need_a_request() {
    let repository = Repository::new("echo");
    fs::remove_dir_all(repository.path("echo")).unwrap();
    repository.write("empty/.git/HEAD", "");
    repository.write("empty/docs/README.md", "");
    plugin("echo");
    for directory in ["empty", "empty/docs"] {
        for words in ["", " 1", " 1 --json", " 1 --plugin plugins/echo.wasm"] {
            let (status, text) = repository.run(directory, &format!("challenges{words} --junit report.xml"));
            let report = fs::read_to_string(repository.path(directory).join("report.xml")).unwrap();
            assert!(status == 254 && report.contains(r#"errors="1""#), "{words}: {text}");
        }
    }
    repository.write("empty/host.toml", "[challenges]\n1 = { plugin = 'echo' }");
    let (status, text) = repository.run("empty", "challenges");
    assert!(status == 1 && text.contains("only the bundled one exists"), "{text}");
    fs::create_dir(repository.path("empty/submodule")).unwrap();
    assert_eq!(repository.run("empty/submodule", "challenges").0, 254);
    repository.write("empty/.gitmodules", "[submodule \"a\"]\n\tpath = submodule\n");
    assert_eq!(repository.run("empty/submodule", "challenges --junit report.xml").0, 254);
    for request in ["--bundled", "--plugin echo"] {
        let (status, text) = repository.run("empty", &format!("challenges 1 {request}"));
        assert!(status == 0 && text.contains("tested: echo (bundled)"), "{text}");
    }
}

#[test]
fn commands_run_only_from_the_top_file_and_are_printed_first() {
    let repository = Repository::new("echo");
    repository.write(".git/HEAD", "");
    repository.write("docs/README.md", "");
    repository
        .write("nested/host.toml", "[challenges]\n1 = { command = 'touch ran', build = 'touch ran; false' }");
    let has_run = || repository.path("nested/ran").exists();
    for directory in ["", "docs"] {
        let (status, text) = repository.run(directory, "challenges 1");
        assert!(status == 1 && text.contains("nested/host.toml has commands") && !has_run(), "{text}");
    }
    repository.write("host.toml", "[challenges]\n1 = { plugin = 'echo' }");
    let (status, text) = repository.run("", "challenges 1");
    assert!(status == 0 && !has_run(), "{text}");

    let (_, text) = repository.run("nested", "challenges 1");
    assert!(has_run() && text.contains("host.toml runs `touch ran; false`, and then `touch ran`"), "{text}");
}
