//! `host new`, `host build`, the plugin's own test, `host test`: in a fresh directory, for every language.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::process::output;
use glomers_test_support::{host_executable, root};
use glomers_toolchains::Language;

use super::support::{call, host, host_ok, new_project};

super::each_language!(
    #[ignore = "suite: rust"]
    from_nothing_to_a_tested_plugin
);

fn from_nothing_to_a_tested_plugin(language: &'static Language) {
    let place = tempfile::tempdir().unwrap();
    let dir = new_project(place.path(), "parrot", language.name);
    assert!(dir.join(language.markers[0]).is_file());
    let readme = fs::read_to_string(dir.join("README.md")).unwrap();
    assert!(readme.lines().count() <= 7, "a README with a title and a line for each command:\n{readme}");
    assert!(!readme.contains("{{"), "{readme}");

    let built = host_ok(&dir, &["build"]);
    assert!(built.starts_with("plugins/parrot.wasm ("), "{built}");
    assert_eq!(built.contains(", draft"), ["rust", "go"].contains(&language.name), "{built}");
    an_unchanged_build_compiles_nothing(&dir, language);
    own_test(language, &dir);
    let verdict = host_ok(&dir, &["test", "-w", "echo", "--plugin", "parrot", "--time-limit", "5"]);
    assert!(verdict.contains("Everything looks good"), "{verdict}");
    let scenario = host_ok(&dir, &["test", "--schedule", "scenarios/*.json"]);
    assert!(scenario.contains("two-echoes.json: valid, as expected"), "{scenario}");
    if language.name == "rust" {
        assert!(built.contains("with debug checks"), "{built}");
        a_second_one_shares_the_build(&dir);
        its_folder_may_have_another_name(&dir);
    }
    a_change_that_was_not_built_is_told(&dir, language);
}

fn an_unchanged_build_compiles_nothing(dir: &Path, language: &Language) {
    // Zig has no cache of its own, so the host must not call it.
    let module = dir.join("build/host-scratch/parrot.core.wasm");
    let written = || (language.name == "zig").then(|| module.metadata().unwrap().modified().unwrap());
    let before = written();
    let again = host_ok(dir, &["build"]);
    assert!(again.trim_end().ends_with(", unchanged)"), "{again}");
    assert_eq!(written(), before);
}

/// A new plugin inside one that is a crate. A crate that both need has the same name.
fn a_second_one_shares_the_build(dir: &Path) {
    let made = host_ok(dir, &["new", "memchr"]);
    assert!(made.starts_with("plugins/memchr: "), "{made}");
    let missing = call(host_executable(), dir, &["--plugin", "memchr"]);
    let stderr = String::from_utf8_lossy(&missing.stderr);
    // A program has started this node, so its advice must work in any directory.
    let second = fs::canonicalize(dir.join("plugins/memchr")).unwrap();
    let advice = format!("run: host build {}", second.display());
    assert_eq!(stderr, format!("host: the plugin memchr is not built yet; {advice}\n"));

    let built = host_ok(dir, &["build"]);
    assert!(built.contains("plugins/parrot.wasm (") && built.contains("plugins/memchr.wasm ("), "{built}");
    assert!(!second.join("target").exists() && !second.join("guest-sdk").exists());
    host_ok(&second, &["test", "-w", "echo", "--plugin", "memchr", "--time-limit", "2"]);
}

/// As where a checkout or a submission lies.
fn its_folder_may_have_another_name(dir: &Path) {
    let other = dir.with_file_name("handed in #1");
    std::fs::rename(dir, &other).unwrap();
    let built = host_ok(&other, &["build"]);
    assert!(built.contains("plugins/parrot.wasm ("), "{built}");
    std::fs::rename(&other, dir).unwrap();
}

fn a_change_that_was_not_built_is_told(dir: &Path, language: &Language) {
    let warnings = |plugin: &str| {
        let text = host_ok(dir, &["test", "-w", "echo", "--plugin", plugin, "--time-limit", "1"]);
        text.lines().filter(|line| line.starts_with("warning: ")).collect::<String>()
    };
    assert_eq!(warnings("plugins/parrot.wasm"), "");
    let marker = dir.join(language.markers[0]);
    fs::write(&marker, fs::read_to_string(&marker).unwrap() + "\n").unwrap();
    let told = warnings("plugins/parrot.wasm");
    assert!(told.contains("plugins/parrot.wasm is older than ") && told.contains("host build ."), "{told}");
    assert_eq!([warnings("parrot"), warnings("plugins/parrot.wasm")], ["", ""], "a name is built");
}

/// Runs the command that `host new` recommends.
fn own_test(language: &Language, dir: &Path) {
    let command = language.own_test.replace("{{name}}", "parrot");
    let words: Vec<_> = command.split_whitespace().collect();
    let (program, words) = words.split_first().expect("a command has a program");
    let program = if *program == "host" { host_executable() } else { program };
    let output = call(program, dir, words);
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{command}\n{stdout}\n{stderr}");
}

#[test]
fn inside_the_workspace_the_sdk_is_where_a_new_plugin_says_it_is() {
    let place = tempfile::tempdir().unwrap();
    for dir in ["guest-sdk", "plugins/lang", "elsewhere"] {
        fs::create_dir_all(place.path().join(dir)).unwrap();
    }
    fs::write(place.path().join("guest-sdk/Cargo.toml"), "").unwrap();
    let root = fs::canonicalize(place.path()).unwrap();
    for (language, file, named) in [
        ("go", "go.mod", "go/\n"),
        ("js", "jsconfig.json", "js/index.d.ts\""),
        ("js", "README.md", "js/index.d.ts`"),
        ("python", "README.md", "python/__init__.pyi`"),
    ] {
        for (path, dir, sdk) in [
            ("beside", "plugins/lang/beside", "../../../guest-sdk"),
            ("./elsewhere/far", "elsewhere/far", root.join("guest-sdk").to_str().unwrap()),
        ] {
            host_ok(&root, &["new", path, "--lang", language]);
            let text = fs::read_to_string(root.join(dir).join(file)).unwrap();
            assert!(text.contains(&format!("{sdk}/{named}")) && !text.contains("./glomers/"), "{text}");
            assert!(!root.join(dir).join("glomers").exists());
            fs::remove_dir_all(root.join(dir)).unwrap();
        }
    }
}

#[test]
fn nothing_that_is_there_is_overwritten() {
    let place = tempfile::tempdir().unwrap();
    for name in ["full", "empty"] {
        fs::create_dir(place.path().join(name)).unwrap();
    }
    fs::write(place.path().join("full/plugin.c"), "mine").unwrap();
    fs::write(place.path().join("file"), "mine").unwrap();
    for name in ["full", "empty", "file"] {
        let output = host(place.path(), &["new", name, "--lang", "c"]);
        assert_eq!(output.status.code(), Some(1));
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(said, format!("host: {name} already exists; nothing was changed\n"));
    }
    assert_eq!(fs::read_to_string(place.path().join("full/plugin.c")).unwrap(), "mine");
    assert_eq!(fs::read_to_string(place.path().join("file")).unwrap(), "mine");
    assert_eq!(fs::read_dir(place.path()).unwrap().count(), 3);
}

#[test]
fn a_name_that_no_package_may_have_is_refused_before_anything_is_made() {
    // `host new ..` updates the plugins in the parent, which must not be the system's temporary directory.
    let parent = tempfile::tempdir().unwrap();
    let place = tempfile::tempdir_in(&parent).unwrap();
    for name in ["Parrot", "a b", "-x", "..", "a_b"] {
        let output = host(place.path(), &["new", "--lang", "c", "--", name]);
        assert_eq!(output.status.code(), Some(1), "{name}");
        assert_eq!(String::from_utf8_lossy(&output.stderr).lines().count(), 1, "{name}");
    }
    assert_eq!(fs::read_dir(place.path()).unwrap().count(), 0);
}

/// Names that the language, its library or the SDK have too.
#[test]
#[ignore = "suite: c zig go js"]
fn a_plugin_may_be_called_as_something_that_it_needs() {
    for (language, names) in
        [("c", &["main"][..]), ("zig", &["std"]), ("go", &["log", "glomers"]), ("js", &["main", "glomers"])]
    {
        glomers_test_support::tools::with_language(language, |_| {
            let place = tempfile::tempdir().unwrap();
            for name in names {
                let dir = new_project(place.path(), name, language);
                // Twice: what the first leaves behind must not be in the way.
                host_ok(&dir, &["build"]);
                host_ok(&dir, &["build"]);
                host_ok(&dir, &["converse", "conversation.txt", "--plugin", name]);
            }
        });
    }
}

#[test]
fn a_directory_without_a_plugin_is_told_what_would_mark_one() {
    let place = tempfile::tempdir().unwrap();
    for words in [&["build", "."][..], &["build"]] {
        let output = host(place.path(), words);
        assert_eq!(output.status.code(), Some(1));
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(said.contains("Cargo.toml (Rust), plugin.c (C)"), "{said}");
    }
}

#[test]
fn a_tool_that_is_missing_is_named_with_the_command_that_installs_it() {
    let place = tempfile::tempdir().unwrap();
    let dir = new_project(place.path(), "parrot", "c");
    let output = output(
        Command::new(host_executable())
            .args(["build", "."])
            .current_dir(&dir)
            .env("PATH", "/nonexistent")
            .env("GLOMERS_TOOLCHAINS", "/nonexistent/tools"),
    );
    assert_eq!(output.status.code(), Some(1));
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        said.starts_with(
            "host: C plugins need zig, which is not installed; run `host toolchains --install c`"
        ),
        "{said}"
    );
    assert!(said.trim_end().ends_with("pip install 'ziglang==0.17.1'"), "{said}");
    assert_eq!(said.lines().count(), 1);
    assert!(!dir.join("plugins").exists());
}

#[test]
#[ignore = "suite: c"]
fn a_plugin_that_does_not_compile_leaves_the_one_that_is_there() {
    glomers_test_support::tools::with_language("c", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "parrot", "c");
        host_ok(&dir, &["build"]);
        let before = fs::read(dir.join("plugins/parrot.wasm")).unwrap();
        fs::write(dir.join("plugin.c"), "this is not C").unwrap();
        let output = host(&dir, &["build"]);
        assert_eq!(output.status.code(), Some(1));
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(said.contains("plugin.c:1:"), "the compiler's own message: {said}");
        let last = said.lines().last().unwrap();
        assert!(last.starts_with("host: parrot does not compile"), "{said}");
        // A plugin without what the contract asks for links, but is not a plugin.
        fs::write(dir.join("plugin.c"), "#include \"glomers.h\"\n").unwrap();
        assert_eq!(host(&dir, &["build"]).status.code(), Some(1));
        assert_eq!(fs::read(dir.join("plugins/parrot.wasm")).unwrap(), before);
    });
}

#[test]
fn building_all_plugins_leaves_out_an_ordinary_program() {
    let found = glomers_toolchains::other_languages(root()).unwrap();
    let has = |name: &str| found.iter().any(|(dir, _)| dir.ends_with(name));
    assert!(has("echo-go") && root().join("plugins/third-party/etcd-raft/go.mod").is_file());
    assert!(!has("etcd-raft"));
}
