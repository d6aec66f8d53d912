//! The plugins of one repository share an SDK, and commands in its root act on all of them.

use glomers_test_support::terminal::Terminal;
use glomers_toolchains::Language;

use super::*;
use crate::support::PATIENCE;

fn untracked(root: &Path) -> Vec<String> {
    assert_succeeds(root, "git ls-files --others --exclude-standard").lines().map(str::to_owned).collect()
}

fn check(language: &Language) {
    tools::with_program("git", &["--version"], "install Git", || {
        let (place, lang) = (tempfile::tempdir().unwrap(), language.name);
        let root = &place.path().join("my solutions");
        match lang {
            "go" => write(root, "go.mod", "module example.com/mine\n\ngo 1.22\n"),
            "rust" => write(root, "Cargo.toml", "[workspace]\nresolver = \"3\"\n"),
            _ => write(root, "README.md", ""),
        }
        for line in ["git init", &format!("host new one --lang {lang}"), "git add ."] {
            assert_succeeds(root, line);
        }
        assert_succeeds(root, &format!("host new more/02-two --challenge 2 --plugin --lang {lang}"));
        assert!(untracked(root).len() < 12, "{:?}", untracked(root));
        if lang == "go" {
            write(root, "internal/words/words.go", "package words\n\nvar Count int\n");
            write(
                root,
                "more/02-two/words.go",
                "package main\n\nimport _ \"example.com/mine/internal/words\"\n",
            );
            assert_succeeds(root, "go test ./...");
        }
        assert_succeeds(root, "git add .");
        let list = format!(".glomers/{lang}/checksums.txt");
        assert!(assert_succeeds(root, &format!("git check-attr linguist-vendored {list}")).contains(": set"));

        let built = assert_succeeds(root, "host build");
        assert!(built.contains("one.wasm") && built.contains("two.wasm"), "{built}");
        assert_succeeds(root, "host test -w echo --plugin one --time-limit 1");
        assert!(untracked(root).iter().all(|file| file == "Cargo.lock"), "{:?}", untracked(root));

        let copy = root.join(".glomers").join(lang);
        fs::remove_dir_all(&copy).and_then(|()| fs::create_dir(&copy)).unwrap();
        for result in ["updated the SDK", "the SDK is up to date"] {
            let printed = assert_succeeds(root, "host new .");
            assert!(printed.contains(result) && printed.matches("the SDK").count() == 1, "{printed}");
        }
    });
}

crate::each_language!(
    #[ignore = "suite: rust"]
    check
);

#[test]
#[ignore = "suite: js"]
fn host_dev_in_the_root_grades_every_plugin() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        for id in ["1", "3a"] {
            assert_succeeds(place.path(), &format!("host new --challenge {id} --plugin --lang js"));
        }
        let mut terminal = Terminal::open(place.path()).with_patience(PATIENCE);
        terminal.start("host dev");
        terminal.wait_for("waiting for the next save").assert_shows(&["0 of 2"]);
        let source = fs::read_to_string(place.path().join("challenge-1/plugin.js")).unwrap();
        write(place.path(), "challenge-1/plugin.js", &source.replace("echo: ''", "echo"));
        terminal.wait_for("1 of 2");
        // The screen shows the failure of the other plugin.
        write(place.path(), "challenge-1/suffix.json", "\"!\"");
        let source =
            source.replace("echo: ''", "echo: echo + suffix") + "import suffix from './suffix.json';";
        write(place.path(), "challenge-1/plugin.js", &source);
        for (shown, suffix) in [("0 of 2", "\"\""), ("1 of 2", "\"?\""), ("0 of 2", "\"?\"")] {
            terminal.wait_for(shown);
            write(place.path(), "challenge-1/suffix.json", suffix);
        }
    });
}

#[test]
fn a_module_with_the_name_of_the_sdk_is_left_as_it_is() {
    let place = tempfile::tempdir().unwrap();
    write(place.path(), "go.mod", "module glomers\n");
    assert!(assert_succeeds(place.path(), "host new mine --lang go").contains("a module of its own"));
    assert_eq!(fs::read_to_string(place.path().join("go.mod")).unwrap(), "module glomers\n");
    assert!(place.path().join("mine/glomers/node.go").is_file());
}
