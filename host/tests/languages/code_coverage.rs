//! `--coverage`. The programs in `code_coverage/` say in comments what must be reported for their lines.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use glomers_test_support::tools::with_language;
use glomers_test_support::{host_executable, root};

use super::support::{guest, host, host_ok, new_project};

/// For each file of an lcov file, whether each line ran.
fn lines_of(lcov: &Path) -> BTreeMap<PathBuf, BTreeMap<usize, bool>> {
    let text = fs::read_to_string(lcov).unwrap();
    let record = |record: &str| {
        let path = record.lines().find_map(|line| line.strip_prefix("SF:")).unwrap();
        let lines = record.lines().filter_map(|line| line.strip_prefix("DA:")?.split_once(','));
        (path.into(), lines.map(|(line, count)| (line.parse().unwrap(), count != "0")).collect())
    };
    text.split_terminator("end_of_record\n").map(record).collect()
}

fn assert_matches_comments(lcov: &Path, files: usize, has_crashed: bool) {
    let reported = lines_of(lcov);
    assert_eq!(reported.len(), files, "{reported:?}");
    for (path, lines) in reported {
        for (number, line) in (1..).zip(fs::read_to_string(&path).unwrap().lines()) {
            let expected = match line.rsplit_once("// ").map(|(_, comment)| comment) {
                Some("runs") => Some(true),
                Some("runs in a crash") => Some(has_crashed),
                Some("never runs") => Some(false),
                Some("not counted") => None,
                _ => continue,
            };
            assert_eq!(lines.get(&number).copied(), expected, "{}:{number}: {line}", path.display());
        }
    }
}

fn words(command: &str) -> Vec<&str> {
    command.split(' ').collect()
}

fn check_program(language: &str, never_ran: &str) {
    let place = tempfile::tempdir().unwrap();
    let source = root().join("host/tests/languages/code_coverage").join(language);
    let run = |flags: &str| {
        let common =
            ["-w", "echo", "--time-limit", "2", "--no-report", "--program", source.to_str().unwrap()];
        let output = host(place.path(), &[words(flags), common.to_vec()].concat());
        let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        assert!(stdout.contains("code coverage of") && !stderr.contains("warning"), "{stdout}{stderr}");
        (output.status.success(), stdout)
    };

    let (_, stdout) = run("hunt --runs 4 --for 1h --nemesis kill --coverage");
    assert!(stdout.contains("code coverage of 4 runs"), "{stdout}");
    let missed: Vec<_> = stdout.lines().filter(|line| line.contains("never ran:")).collect();
    assert!(matches!(missed[..], [line] if line.contains(never_ran)), "{stdout}");
    assert_matches_comments(&place.path().join("store/coverage.lcov"), 2, false);

    let (is_valid, stdout) = run("test --seed 1 --env CRASH=1 --coverage=out/crash.info");
    assert!(!is_valid && !stdout.contains("--coverage"), "{stdout}");
    assert_matches_comments(&place.path().join("out/crash.info"), 2, true);
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_rust_program_reports_exactly_what_ran() {
    check_program("rust", "`Log::install_snapshot`");
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_patched_library_is_measured_however_the_patch_names_it() {
    let place = tempfile::tempdir().unwrap();
    let source = root().join("host/tests/languages/code_coverage/rust");
    let write = |file: &str, text: &str| {
        fs::create_dir_all(place.path().join(file).parent().unwrap()).unwrap();
        fs::write(place.path().join(file), text).unwrap();
    };
    for (from, to) in [("src/main.rs", "app/"), ("log/Cargo.toml", ""), ("log/src/lib.rs", "")] {
        write(&format!("{to}{from}"), &fs::read_to_string(source.join(from)).unwrap());
    }
    let manifest = "[package]\nname = 'covered'\nedition = '2024'\n[dependencies]\njournal = '0.1'\n";
    let patch = |path: &Path| format!("[patch.crates-io]\njournal.path = '{}'\n", path.display());
    let (relative, absolute) = (patch(Path::new("../log")), patch(&place.path().join("log")));
    for (in_manifest, in_configuration) in [(&*relative, ""), (&*absolute, ""), ("", &*relative)] {
        write("app/Cargo.toml", &format!("{manifest}{in_manifest}"));
        write("app/.cargo/config.toml", &format!("net.offline = true\n{in_configuration}"));
        let stdout =
            host_ok(place.path(), &words("test -w echo --time-limit 2 --no-report --program app --coverage"));
        assert!(
            stdout.contains("`Log::install_snapshot` (log/src/lib.rs"),
            "{in_manifest}{in_configuration}{stdout}"
        );
    }
}

#[test]
#[ignore = "suite: go-programs"]
fn a_go_program_reports_exactly_what_ran() {
    with_language("go", |_| check_program("go", "`InstallSnapshot`"));
}

/// Checks a project of two files, one of which defines the function `unused` on this line.
fn check_plugin(project: &Path, file: &str, line: usize) {
    host_ok(project, &["build"]);
    let plugin = fs::read(project.join("plugins/covered.wasm")).unwrap();
    let stdout =
        host_ok(project, &words("test -w echo --plugin covered --time-limit 2 --seeds 3 --coverage"));
    assert!(stdout.contains("code coverage of 3 runs"), "{stdout}");
    assert!(stdout.contains(&format!("never ran: `unused` ({file}:{line})")), "{stdout}");
    assert_matches_comments(&project.join("store/coverage.lcov"), 2, false);
    assert!(plugin == fs::read(project.join("plugins/covered.wasm")).unwrap(), "the plugin is unchanged");
}

/// The plugin has a minimal SDK of its own, because the real one takes most of a minute to compile.
#[test]
#[ignore = "suite: rust"]
fn a_rust_plugin_is_measured_without_its_sdk_and_a_stale_build_is_noticed() {
    let place = tempfile::tempdir().unwrap();
    let source = root().join("host/tests/languages/code_coverage/plugin");
    for file in
        words("Cargo.toml build.rs src/lib.rs src/replies.rs guest-sdk/Cargo.toml guest-sdk/src/lib.rs")
    {
        fs::create_dir_all(place.path().join(file).parent().unwrap()).unwrap();
        fs::copy(source.join(file), place.path().join(file)).unwrap();
    }
    fs::write(place.path().join("guest-sdk/checksums.txt"), "").unwrap();
    let contract = fs::read_to_string(root().join("wit/node.wit")).unwrap();
    let (version, items) = contract.split_once("package glomers:node@").unwrap().1.split_once(';').unwrap();
    let world =
        format!("package test:covered; world covered {{ include glomers:node/responder@{version}; }}");
    fs::write(
        place.path().join("world.wit"),
        format!("{world} package glomers:node@{version} {{ {items} }}"),
    )
    .unwrap();
    check_plugin(place.path(), "src/replies.rs", 7);

    let replies = place.path().join("src/replies.rs");
    fs::write(&replies, fs::read_to_string(&replies).unwrap().replace("echo_ok", "other")).unwrap();
    let test = |plugin: &str| {
        host(place.path(), &words(&format!("test -w echo --plugin {plugin} --time-limit 2 --coverage")))
    };
    let output = test("plugins/covered.wasm");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "the verdict is that of the ordinary build: {stderr}");
    assert!(stderr.contains("1 of 1 runs went differently"), "{stderr}");
    assert!(stderr.contains("1 of 1 runs were invalid only on the build with probes"), "{stderr}");

    let output = test("covered");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "a name is built, so the mistake is found: {stderr}");
    assert!(!stderr.contains("went differently"), "{stderr}");
}

#[test]
#[ignore = "suite: go"]
fn a_go_plugin_is_measured_without_its_sdk() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        let project = new_project(place.path(), "covered", "go");
        let extra = "package main\n\nfunc init() {} // runs\n\nfunc unused() {} // never runs\n";
        fs::write(project.join("extra.go"), extra).unwrap();
        check_plugin(&project, "extra.go", 5);
    });
}

#[test]
fn coverage_is_refused_before_any_run_if_it_cannot_be_measured() {
    let place = tempfile::tempdir().unwrap();
    fs::copy(guest("echo"), place.path().join("alone.wasm")).unwrap();
    let refusal = |flag: &str| {
        let output = host(place.path(), &["test", "-w", "echo", "--plugin", "alone.wasm", flag]);
        assert_eq!((output.status.code(), &*output.stdout), (Some(254), &[][..]));
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(refusal("--coverage").contains("cannot find the source of alone.wasm"));
    assert!(refusal("--coverage=.").contains("it is a directory"));
    fs::create_dir(place.path().join("alone")).unwrap();
    fs::write(place.path().join("alone/plugin.py"), "").unwrap();
    assert!(
        refusal("--coverage")
            .contains("only Rust and Go are supported, and this plugin is written in Python")
    );
}

#[test]
fn a_rust_file_without_cargo_has_coverage_and_its_copy_is_private() {
    use std::os::unix::fs::PermissionsExt;

    let place = tempfile::tempdir().unwrap();
    std::fs::write(place.path().join("node.rs"), "fn main() {\n    println!();\n}\n").unwrap();
    let mut command = std::process::Command::new(host_executable());
    command.args(words("test -w echo --program node.rs --coverage=out.lcov")).current_dir(place.path());
    let output = command.env("GLOMERS_CACHE", place.path().join("cache")).output().unwrap();
    let lcov =
        std::fs::read_to_string(place.path().join("out.lcov")).unwrap_or_else(|_| panic!("{output:?}"));
    assert!(lcov.contains("node.rs\n") && lcov.contains("DA:2,1"), "{lcov}");
    let copies = place.path().join("cache/programs").read_dir().unwrap().map(|entry| entry.unwrap().path());
    let copies: Vec<_> = copies.filter(|directory| directory.join("mirror").exists()).collect();
    let is_private =
        |directory: &std::path::PathBuf| directory.metadata().unwrap().permissions().mode() & 0o077 == 0;
    assert!(!copies.is_empty() && copies.iter().all(is_private), "{copies:?}");
}
