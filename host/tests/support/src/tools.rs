//! A test can use only the tools that it declares, so a forgotten declaration fails even where everything is installed.
//!
//! A test process starts with a `PATH` that has Rust, the C compiler and basic utilities, and without the host's installed toolchains.
//! Its tests share these variables, so a declaration cannot run its closure there. The first one runs the test again in a process of
//! its own, where each declaration extends `PATH` for its closure, and fails if that run fails.
//! Only a test of the second [tier](crate::tier) can declare a tool. It fails if the tool is not installed.

use std::cell::Cell;
use std::ffi::OsString;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{LazyLock, Mutex};
use std::{env, fs};

use glomers_toolchains::{Found, Language, Tool};

use crate::once::{RUN, RUN_VARIABLE};
use crate::{root, scratch, tier};

/// The programs that need no declaration: Rust, and the utilities of a minimal Linux or macOS.
const BASIC: &str = "cargo cargo-clippy cargo-fmt clippy-driver rustc rustdoc rustfmt rustup sccache \
    awk base64 basename bash cat chmod cmp cp cut date dd diff dirname du echo env expr false find getconf git grep gzip head id install \
    kill ldd ln ls mkdir mkfifo mktemp mv od printenv printf ps pwd readlink realpath rm rmdir sed seq sh sha256sum shasum sleep sort \
    stat sync sysctl tail tar tee test timeout touch tr true truncate uname uniq wc which xargs yes";

/// The C toolchain, which Rust needs. These programs look for their own helpers on the machine's `PATH`.
const C_TOOLCHAIN: &str = "ar c++ cc clang gcc xcrun";

/// The browsers that the tests can drive.
const BROWSERS: [&str; 4] = ["chromium", "chromium-browser", "google-chrome", "chrome"];

const TOOLCHAINS_VARIABLE: &str = "GLOMERS_TOOLCHAINS";

/// Marks a process that runs one test for another test process.
const OWN_PROCESS_VARIABLE: &str = "GLOMERS_TEST_OWN_PROCESS";

/// How to get a missing tool.
const ADVICE: &str = "`.ci/run --all` installs the tools of all tests";

/// Where the machine has its tools.
#[derive(Hash)]
struct Machine {
    path: OsString,
    toolchains: PathBuf,
    cargo: PathBuf,
}

static MACHINE: LazyLock<Machine> = LazyLock::new(|| Machine {
    path: env::var_os("PATH").unwrap_or_default(),
    toolchains: glomers_toolchains::directory(),
    cargo: env!("CARGO").into(),
});

/// The names of the languages and tools that are declared. Each is also a directory of `PATH`.
static DECLARED: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Hides every tool that needs a declaration. This must run before `main`.
pub(crate) fn hide_all() {
    for (name, program) in BASIC.split(' ').filter_map(|name| Some((name, on_machine(name)?))) {
        link(&directory("basic").join(name), &program);
    }
    for name in C_TOOLCHAIN.split(' ') {
        with_machine_path("basic", name);
    }
    // Later, another thread's child could inherit a script while it is open for writing, and the script could then not start.
    for name in BROWSERS {
        with_machine_path("browsers", name);
    }
    let mut cargo = MACHINE.cargo.clone();
    if !tier::runs_second_tier() {
        cargo = directory("cargo-guard").join("cargo");
        script(&cargo, &tier::cargo_guard(&quoted(&MACHINE.cargo), &quoted(root())));
        DECLARED.lock().unwrap().push("cargo-guard".to_owned());
    }
    // SAFETY: this runs before `main`.
    unsafe { env::set_var("CARGO", cargo) };
    show_declared();
}

/// Runs `check` with the tools of a language. For Rust, that only adds Cargo to the few tests of the first tier that may compile with it.
pub fn with_language(name: &str, check: impl FnOnce(&'static Language)) {
    let language = Language::named(name).unwrap_or_else(|| panic!("{name} is not a language"));
    if name == "rust" {
        if tier::runs_second_tier() || !tier::may_call_cargo() || enter_own_process() {
            check(language);
        }
        return;
    }
    tier::assert_suite_of(name);
    if !enter_own_process() {
        return;
    }
    let mut names = vec![name];
    for tool in language.tools {
        let found = search_machine(|| language.require(tool));
        offer_tool(tool, &found.unwrap_or_else(|missing| panic!("{missing}")));
        names.push(tool.name);
    }
    with_declared(&names, || check(language));
}

/// Whether the running test may use a language. Shared fixtures check this, because they may have been built for another test.
pub fn is_declared(language: &str) -> bool {
    language == "rust" || DECLARED.lock().unwrap().iter().any(|name| name == language)
}

/// Runs `check` with a program on `PATH`. The program must succeed with `arguments`; `advice` says how to install it.
pub fn with_program(name: &str, arguments: &[&str], advice: &str, check: impl FnOnce()) {
    tier::assert_second_tier(name);
    if !enter_own_process() {
        return;
    }
    let is_installed = on_machine(name).inspect(|program| offer(name, program)).is_some();
    with_declared(&[name], || {
        let works = Command::new(name).args(arguments).output().is_ok_and(|output| output.status.success());
        assert!(is_installed && works, "`{name} {}` does not work; {advice}", arguments.join(" "));
        check();
    });
}

/// Runs `check` with `python3` on `PATH`.
pub fn with_python(check: impl FnOnce()) {
    with_program("python3", &["--version"], "install Python", check);
}

/// Runs `check` with the NATS server, which is also on `PATH`.
pub fn with_nats(check: impl FnOnce(Found)) {
    tier::assert_second_tier("the NATS server");
    if !enter_own_process() {
        return;
    }
    let found = search_machine(|| glomers_toolchains::nats::require("tests over NATS need"));
    let found = found.unwrap_or_else(|missing| panic!("{missing}"));
    offer_tool(&glomers_toolchains::nats::SERVER, &found);
    with_declared(&[glomers_toolchains::nats::SERVER.name], || check(found));
}

/// The path of Chromium. Only the test starts it, so it never appears on `PATH`.
pub(crate) fn browser() -> &'static Path {
    static FOUND: LazyLock<Option<PathBuf>> = LazyLock::new(|| {
        let runs = |script: &PathBuf| Command::new(script).arg("--version").output();
        let mut scripts = BROWSERS.iter().map(|name| directory("browsers").join(name));
        scripts.find(|script| runs(script).is_ok_and(|output| output.status.success()))
    });
    tier::assert_second_tier("Chromium");
    FOUND.as_ref().unwrap_or_else(|| panic!("Chromium is not on PATH; {ADVICE}"))
}

/// The GOPATH with Debian's Go sources, which must include `package`.
pub fn go_sources(package: &str) -> PathBuf {
    tier::assert_second_tier("Debian's Go sources");
    let sources = root().join("target/go-sources/usr/share/gocode");
    assert!(sources.join("src").join(package).is_dir(), "{package} is not in target/go-sources; {ADVICE}");
    sources
}

/// Whether this process runs only one test, for the test process that started it.
pub fn is_own_process() -> bool {
    env::var_os(OWN_PROCESS_VARIABLE).is_some()
}

/// Returns whether this is the test's own process. If it is not, the first call runs the test in one.
fn enter_own_process() -> bool {
    thread_local!(static HAS_RUN: Cell<bool> = const { Cell::new(false) });
    if !is_own_process() && !HAS_RUN.replace(true) {
        run_in_own_process();
    }
    is_own_process()
}

fn run_in_own_process() {
    // A pipe would stay open for as long as any descendant lives.
    let log = tempfile::NamedTempFile::new().unwrap();
    let status = Command::new(env::current_exe().unwrap())
        .args([
            &tier::test_name(),
            "--exact",
            "--include-ignored",
            "--no-capture",
            "--quiet",
            "--color=never",
        ])
        .env(OWN_PROCESS_VARIABLE, "1")
        .env(RUN_VARIABLE, &*RUN)
        .env("PATH", &MACHINE.path)
        .env(TOOLCHAINS_VARIABLE, &MACHINE.toolchains)
        .stdin(Stdio::null())
        .stdout(log.as_file().try_clone().unwrap())
        .stderr(log.as_file().try_clone().unwrap())
        .status()
        .unwrap();
    let output = String::from_utf8_lossy(&fs::read(log.path()).unwrap()).into_owned();
    let has_passed = status.success() && output.contains("test result: ok. 1 passed;");
    assert!(has_passed, "the test failed in its own process ({status}):\n{output}");
    print!("{output}");
}

fn with_declared(names: &[&str], check: impl FnOnce()) {
    let outer = DECLARED.lock().unwrap().len();
    DECLARED.lock().unwrap().extend(names.iter().map(|&name| name.to_owned()));
    show_declared();
    check();
    DECLARED.lock().unwrap().truncate(outer);
    show_declared();
}

fn show_declared() {
    let declared = DECLARED.lock().unwrap();
    let names = declared.iter().rev().map(String::as_str).chain(["basic"]);
    set_variables(env::join_paths(names.map(directory)).unwrap(), &directory("no-toolchains"));
}

/// Calls `search` while all tools of the machine are visible.
fn search_machine<T>(search: impl FnOnce() -> T) -> T {
    set_variables(MACHINE.path.clone(), &MACHINE.toolchains);
    let found = search();
    show_declared();
    found
}

fn set_variables(path: OsString, toolchains: &Path) {
    // SAFETY: this runs before `main`, or in a process with a single test. That test's other threads read the environment only through
    // the standard library, which locks it.
    unsafe {
        env::set_var("PATH", path);
        env::set_var(TOOLCHAINS_VARIABLE, toolchains);
    }
}

/// The directory with the programs of one declaration. It is the same in every run, because compilers key their caches by paths.
fn directory(name: &str) -> PathBuf {
    let mut hasher = DefaultHasher::new();
    MACHINE.hash(&mut hasher);
    scratch().join(format!("tools/{:x}/{name}", hasher.finish()))
}

fn on_machine(name: &str) -> Option<PathBuf> {
    let found = env::split_paths(&MACHINE.path).map(|dir| dir.join(name)).find(|file| file.is_file())?;
    std::path::absolute(found).ok()
}

fn offer_tool(tool: &Tool, found: &Found) {
    offer(tool.name, found.program());
    // A tool from PyPI comes with the Python that it was installed for.
    let python = found.program().with_file_name("python3");
    if tool.registry == glomers_toolchains::Registry::PyPi && python != found.program() {
        let python = Some(python).filter(|python| python.is_file()).or_else(|| on_machine("python3"));
        python.inspect(|python| offer(tool.name, python));
    }
}

/// Puts a program into the directory of a declaration, with Node.js if it needs that.
fn offer(declaration: &str, program: &Path) {
    let name = program.file_name().unwrap();
    let entry = directory(declaration).join(name);
    if name == "python3" {
        // Through a link, Python would not find its virtual environment.
        let python = behind_shim(program, &["-c", "import sys; print(sys.executable)"]);
        return script(&entry, &format!(r#"exec {} "$@""#, quoted(&python)));
    }
    if name == "node" {
        return link(&entry, &behind_shim(program, &["--print", "process.execPath"]));
    }
    link(&entry, program);
    let is_from_npm = program.canonicalize().is_ok_and(|file| file.iter().any(|part| part == "node_modules"));
    if let Some(node) = on_machine("node").filter(|_| is_from_npm || name == "npm") {
        offer(declaration, &node);
    }
}

/// The interpreter behind the shim of a version manager such as pyenv, which may not work with a restricted `PATH`.
fn behind_shim(program: &Path, print_own_path: &[&str]) -> PathBuf {
    let output = Command::new(program).args(print_own_path).env("PATH", &MACHINE.path).output().ok();
    let printed = output.map(|output| PathBuf::from(String::from_utf8_lossy(&output.stdout).trim()));
    printed.filter(|file| file.is_file()).unwrap_or_else(|| program.to_owned())
}

/// Writes a script that starts a program with the machine's `PATH`, if the machine has that program.
fn with_machine_path(declaration: &str, name: &str) {
    let Some(program) = on_machine(name) else { return };
    let line = format!(r#"PATH={} exec {} "$@""#, quoted(MACHINE.path.as_ref()), quoted(&program));
    script(&directory(declaration).join(name), &line);
}

fn quoted(path: &Path) -> String {
    format!("'{}'", path.to_string_lossy().replace('\'', r"'\''"))
}

fn link(entry: &Path, target: &Path) {
    if fs::read_link(entry).ok().as_deref() != Some(target) {
        replace(entry, |new| symlink(target, new).unwrap());
    }
}

fn script(entry: &Path, line: &str) {
    let text = format!("#!/bin/sh\n{line}\n");
    if fs::read_to_string(entry).ok().as_ref() != Some(&text) {
        replace(entry, |new| {
            fs::write(new, text).unwrap();
            fs::set_permissions(new, fs::Permissions::from_mode(0o755)).unwrap();
        });
    }
}

/// Creates a file atomically, because other test processes may be using it.
fn replace(entry: &Path, create: impl FnOnce(&Path)) {
    fs::create_dir_all(entry.parent().unwrap()).unwrap();
    let new = entry.with_added_extension(std::process::id().to_string());
    create(&new);
    fs::rename(new, entry).unwrap();
}
