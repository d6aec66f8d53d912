//! `host new .` updates the SDK of a project, and keeps the user's edits. A copy that may skip `init` in a swap is refused.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use glomers_campaign::trial::load;
use glomers_test_support::driver::Driver;
use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;

use super::adoption::{contents, edit, refusal, repository};
use super::support::{build_source, host_ok, new_project};

/// Unpacks a project of the last release with `REPEAT_INIT`.
fn released(place: &Path, language: &str) -> PathBuf {
    let archive = root().join(format!("host/tests/compatibility/e0fd5571/projects/{language}.tar.gz"));
    tar::Archive::new(GzDecoder::new(fs::File::open(archive).unwrap())).unpack(place).unwrap();
    place.join("released")
}

fn files(dir: &Path) -> BTreeMap<PathBuf, String> {
    contents(dir).into_iter().map(|(path, text)| (path.strip_prefix(dir).unwrap().to_owned(), text)).collect()
}

/// Also checks that a second update changes nothing.
fn update(project: &Path) -> String {
    let output = host_ok(project, &["new", "."]);
    let updated = files(project);
    assert!(host_ok(project, &["new", "."]).contains("up to date") && files(project) == updated);
    output
}

#[test]
fn a_released_project_gets_the_sdk_of_a_new_one() {
    for language in ["c", "cpp", "zig", "go", "js", "python"] {
        for line_end in ["\r\n", "\n"] {
            let place = tempfile::tempdir().unwrap();
            let project = released(place.path(), language);
            contents(&project).keys().for_each(|file| edit(file, "\n", line_end));
            let mut expected = files(&project);
            expected.retain(|path, _| !path.starts_with("glomers"));
            for (path, text) in files(&new_project(place.path(), "fresh", language).join("glomers")) {
                expected.insert(Path::new("glomers").join(path), text.replace('\n', line_end));
            }
            let output = update(&project);
            assert!(files(&project) == expected, "{language}: {output}");
        }
    }
}

#[test]
fn edits_stay_or_get_a_backup() {
    let place = tempfile::tempdir().unwrap();
    let project = released(place.path(), "js");
    let sdk = project.join("glomers");
    for name in ["node.js", "node.js.orig", "utf8.js", "mine.js", "options.js"] {
        fs::write(sdk.join(name), name).unwrap();
    }
    let output = update(&project);
    for (now, before) in [
        ("node.js.orig.orig", "node.js"),
        ("node.js.orig", "node.js.orig"),
        ("utf8.js", "utf8.js"),
        ("mine.js", "mine.js"),
        ("options.js.orig", "options.js"),
    ] {
        assert_eq!(fs::read_to_string(sdk.join(now)).unwrap(), before);
    }
    for part in ["node.js.orig.orig", "utf8.js: kept"] {
        assert!(output.contains(part), "{output}");
    }
}

#[test]
fn an_update_follows_the_list_of_checksums() {
    let place = tempfile::tempdir().unwrap();
    let project = new_project(place.path(), "mine", "rust");
    let sdk = project.join("guest-sdk");
    let mut expected = files(&project);
    // This version has other names for two files, and the user has edited one of them.
    for name in ["kv", "join"] {
        fs::rename(sdk.join(format!("src/{name}.rs")), sdk.join(format!("old_{name}.rs"))).unwrap();
        edit(&sdk.join("checksums.txt"), &format!("src/{name}.rs"), &format!("old_{name}.rs"));
    }
    fs::write(sdk.join("old_kv.rs"), "mine").unwrap();
    expected.insert("guest-sdk/old_kv.rs.orig".into(), "mine".to_owned());
    assert!(refusal(&project, &["new", ".", "--lang", "c"]).contains("omit --lang"));
    let output = update(&project);
    assert!(files(&project) == expected, "{output}");
}

/// Both an update and a build fail with this advice, and change nothing.
fn assert_refused(project: &Path, advice: &str) {
    let before = files(project);
    for arguments in [&["new", "."][..], &["build"]] {
        let message = refusal(project, arguments);
        assert!(message.contains("load hook") && message.contains(advice), "{message}");
    }
    assert!(files(project) == before);
}

#[test]
fn a_copy_that_skips_init_is_refused_until_the_setting_is_on() {
    for (language, file, [on, off]) in [
        ("go", "options.go", ["= true", "= false"]),
        ("js", "options.js", ["= true", "= false"]),
        ("python", "options.py", ["= True", "= False"]),
    ] {
        let place = tempfile::tempdir().unwrap();
        let project = released(place.path(), language);
        let options = project.join("glomers").join(file);
        edit(&options, on, off);
        assert_refused(&project, "turn that setting on");
        edit(&options, off, on);
        update(&project);
        assert!(!options.exists());
    }
    let place = tempfile::tempdir().unwrap();
    let project = new_project(place.path(), "mine", "rust");
    fs::write(project.join("guest-sdk/src/options.rs"), "pub(crate) const REPEAT_INIT: bool = false;")
        .unwrap();
    assert_refused(&project, "turn that setting on");
}

#[test]
fn a_copy_without_checksums_is_refused_until_it_is_empty() {
    for (language, folder) in [("rust", "guest-sdk"), ("go", "glomers"), ("c", "glomers")] {
        let place = tempfile::tempdir().unwrap();
        let project = new_project(place.path(), "mine", language);
        let (expected, sdk) = (files(&project), project.join(folder));
        fs::remove_file(sdk.join("checksums.txt")).unwrap();
        assert_refused(&project, "move all files out of");
        fs::remove_dir_all(&sdk).unwrap();
        fs::create_dir(&sdk).unwrap();
        let output = update(&project);
        assert!(files(&project) == expected, "{language}: {output}");
    }
}

#[test]
fn a_directory_without_an_sdk_gets_advice() {
    for (files, advice) in [
        (
            &[("Cargo.toml", "[package]\nname = 'a'"), ("src/main.rs", "")][..],
            "languages.md#porting-a-rust-program",
        ),
        (&[("main.py", "")], "for_python.md#porting-a-program"),
        (&[("echo.mjs", "")], "for_javascript.md#porting-a-program"),
        (&[("plugin.py", ""), ("glomers/__init__.py", ""), ("glomers/node.py", "")], "or no copy"),
        (&[("plugin.py", "")], "no copy of the SDK"),
        (&[], "to create one"),
    ] {
        let message = refusal(repository(files).path(), &["new", "."]);
        assert!(message.contains(advice), "{message}");
    }
}

/// The plugin counts how often `init` has run in its instance.
fn inits_after_a_swap(place: &Path, language: &Language) -> u64 {
    let source = root().join(format!("host/tests/languages/sdk_update/{}.txt", language.name));
    let file = build_source(place, "released", language, &fs::read_to_string(source).unwrap());
    let plugin = load::plugin(&file, &fs::read(&file).unwrap()).unwrap();
    let mut driver: Driver = Driver::started(&plugin, &[]);
    assert_eq!(driver.ask("read")["inits"], 1);
    assert_eq!((driver.try_swap(&plugin, false), &*driver.take_warnings()), (Ok(()), ""));
    driver.ask("read")["inits"].as_u64().unwrap()
}

#[test]
#[ignore = "suite: go js python"]
fn an_updated_project_repeats_init_in_a_swap() {
    for language in ["go", "js", "python"] {
        with_language(language, |language| {
            let place = tempfile::tempdir().unwrap();
            update(&released(place.path(), language.name));
            assert_eq!(inits_after_a_swap(place.path(), language), 1);
        });
    }
}

#[test]
#[ignore = "suite: rust"]
fn a_rust_project_repeats_init_in_a_swap() {
    with_language("rust", |language| {
        let place = tempfile::tempdir().unwrap();
        assert_eq!(inits_after_a_swap(place.path(), language), 1);
    });
}
