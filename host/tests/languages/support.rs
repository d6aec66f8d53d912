//! Runs `host`, and builds the plugins that the tests of several languages share.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use glomers_campaign::trial::load;
use glomers_runtime::guest::Plugin;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::output_within;
use glomers_test_support::{cargo_directory, host_executable, once, root, scratch, tools};
use glomers_toolchains::{LANGUAGES, Language};

/// Long enough for a loaded machine to compile a new project with all its crates.
pub const PATIENCE: Duration = Duration::from_secs(20 * 60);

/// How a conversation begins: one node starts.
pub const INIT: &str = r#"> {"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}
< {"src":"n1","dest":"c1","body":{"type":"init_ok","in_reply_to":1}}
"#;

/// Lists in lists.
pub fn nested(depth: usize) -> String {
    "[".repeat(depth) + &"]".repeat(depth)
}

/// A plugin of the tree, such as `lang/echo-c`. It is compiled once for all tests: in most languages that takes seconds.
pub fn guest(name: &str) -> PathBuf {
    let source = root().join("plugins").join(name);
    let language = Language::marked(&source).unwrap_or_else(|| panic!("{name} is not a plugin")).name;
    assert!(tools::is_declared(language), "{name} needs `with_language({language:?}, ...)`");
    if language == "rust" {
        return plugin(name);
    }
    let build = || {
        let place = scratch().join("guests");
        let built = glomers_toolchains::one(&source, Some(&place));
        built.unwrap_or_else(|error| panic!("{error:#}")).wasm.display().to_string()
    };
    once::per_run(name, build).into()
}

/// The g-counter of a language, likewise.
pub fn g_counter(language: &str) -> PathBuf {
    guest(&format!("lang/g-counter-{language}"))
}

/// Builds a starter project whose source is replaced by `text`. Returns its component.
pub fn build_source(place: &Path, name: &str, language: &Language, text: &str) -> PathBuf {
    let project =
        if place.join(name).exists() { place.join(name) } else { new_project(place, name, language.name) };
    let file = if language.name == "rust" {
        "src/lib.rs"
    } else {
        language.markers.iter().find(|it| it.starts_with("plugin.")).unwrap_or(&"plugin.go")
    };
    fs::write(project.join(file), text).unwrap();
    host_ok(&project, &["build"]);
    project.join(format!("plugins/{name}.wasm"))
}

/// Builds and loads the language's source in a directory of these tests.
pub fn load_source(directory: &str, language: &Language) -> Plugin {
    load_text(language, &read_source(directory, language))
}

/// The text of that source.
pub fn read_source(directory: &str, language: &Language) -> String {
    let extension = match language.name {
        "rust" => "rs",
        "python" => "py",
        name => name,
    };
    fs::read_to_string(root().join(format!("host/tests/languages/{directory}/plugin.{extension}"))).unwrap()
}

/// Builds and loads a plugin with this source.
pub fn load_text(language: &Language, text: &str) -> Plugin {
    let place = tempfile::tempdir().unwrap();
    let file = build_source(place.path(), "loaded", language, text);
    load::plugin(&file, &fs::read(&file).unwrap()).unwrap()
}

/// A g-counter with the work that surrounds a state: an `init` with an effect, periodic gossip, a lock across a call, and a buffered
/// flush that retries its batch after a backoff. The request `heartbeat` starts a loop that no start hook starts again.
pub fn idioms(language: &Language) -> PathBuf {
    let build = || {
        let source = root().join(format!("host/tests/languages/idioms/{}.txt", language.name));
        let place = tempfile::tempdir().unwrap();
        let built = build_source(place.path(), "idioms", language, &fs::read_to_string(source).unwrap());
        let kept = scratch().join(format!("idioms-{}.wasm", language.name));
        fs::copy(built, &kept).unwrap();
        kept.display().to_string()
    };
    once::per_run(&format!("idioms-{}", language.name), build).into()
}

/// A call of a program in a directory. What cargo compiles there for new projects is kept from one run to the next.
pub fn call(program: &str, dir: &Path, words: &[&str]) -> Output {
    let mut command = Command::new(program);
    command.args(words).current_dir(dir);
    command.env("CARGO_TARGET_DIR", cargo_directory::of_test());
    output_within(&mut command, PATIENCE)
}

/// A call of `host` in a directory.
pub fn host(dir: &Path, words: &[&str]) -> Output {
    call(host_executable(), dir, words)
}

/// The same; it must succeed. Returns standard output.
pub fn host_ok(dir: &Path, words: &[&str]) -> String {
    let output = host(dir, words);
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "host {words:?}\n{stdout}\n{}", String::from_utf8_lossy(&output.stderr));
    stdout
}

/// A new project, by `host new`. Returns its directory.
pub fn new_project(place: &Path, name: &str, language: &str) -> PathBuf {
    host_ok(place, &["new", name, "--lang", language]);
    place.join(name)
}

/// Every language has to be in the list.
pub fn assert_known(tested: &[&str]) {
    let known: Vec<_> = LANGUAGES.iter().map(|language| language.name).collect();
    assert_eq!(tested, known);
}

/// Moves an interface of a component to a package that the host does not know.
pub fn hide_interface(wasm: &mut [u8], interface: &str) {
    let positions: Vec<usize> =
        memchr::memmem::find_iter(wasm, &format!("glomers:node/{interface}")).collect();
    assert!(!positions.is_empty(), "the plugin does not export `{interface}`");
    for position in positions {
        wasm[position..][.."unknown".len()].copy_from_slice(b"unknown");
    }
}
