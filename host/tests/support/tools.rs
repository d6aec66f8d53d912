//! A test can use only the tools that it declares, so a forgotten declaration fails even where everything is installed.
//!
//! A test process starts with a `PATH` that has Rust, the C compiler and basic utilities, and without the host's installed toolchains.
//! Its tests share these variables, so there every declaration reports the tool as absent, as on a new machine. The first one also
//! runs the test again in a process of its own, where declarations extend `PATH`, and fails if that run fails.
//! A test whose tool is not installed says that it was skipped. If `CI` is set, it fails.

// Each test target needs only a part of this file.
#![allow(dead_code)]

use std::cell::Cell;
use std::ffi::OsString;
use std::fmt::Display;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Write;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{LazyLock, Mutex};
use std::{env, fs, thread};

use glomers_toolchains::{Found, Language, Tool};

use super::environment::once::{RUN, RUN_VARIABLE};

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

/// Where the machine has its tools.
#[derive(Hash)]
struct Machine {
    path: OsString,
    toolchains: PathBuf,
}

static MACHINE: LazyLock<Machine> = LazyLock::new(|| Machine {
    path: env::var_os("PATH").unwrap_or_default(),
    toolchains: glomers_toolchains::directory(),
});

/// The names of the languages and tools that are declared. Each is also a directory of `PATH`.
static DECLARED: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Hides every tool that needs a declaration. This must run before `main`.
pub fn hide_all() {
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
    show_declared();
}

/// Runs `check` with the tools of a language, if they are installed.
pub fn with_language(name: &str, check: impl FnOnce(&'static Language)) {
    let language = Language::named(name).unwrap_or_else(|| panic!("{name} is not a language"));
    if name == "rust" {
        return check(language);
    }
    if !enter_own_process() {
        return;
    }
    let mut names = vec![name];
    for tool in language.tools {
        match search_machine(|| language.require(tool)) {
            Ok(found) => offer_tool(tool, &found),
            Err(missing) => return skip(missing),
        }
        names.push(tool.name);
    }
    declare(&names);
    check(language);
    let mut declared = DECLARED.lock().unwrap();
    for name in names {
        let index = declared.iter().rposition(|other| other == name).expect("it was declared");
        declared.remove(index);
    }
    drop(declared);
    show_declared();
}

/// Whether the running test may use a language. Shared fixtures check this, because they may have been built for another test.
pub fn is_declared(language: &str) -> bool {
    language == "rust" || DECLARED.lock().unwrap().iter().any(|name| name == language)
}

/// Declares a program for the rest of the test. Returns whether it succeeds with `arguments`; `advice` says how to install it.
#[must_use]
pub fn program(name: &str, arguments: &[&str], advice: &str) -> bool {
    if !enter_own_process() {
        return false;
    }
    let works = on_machine(name).is_some_and(|program| {
        offer(name, &program);
        declare(&[name]);
        Command::new(name).args(arguments).output().is_ok_and(|output| output.status.success())
    });
    if !works {
        skip(format_args!("`{name} {}` does not work; {advice}", arguments.join(" ")));
    }
    works
}

/// Declares `python3` for the rest of the test, and returns whether it is installed.
#[must_use]
pub fn python() -> bool {
    program("python3", &["--version"], "install Python")
}

/// Declares the NATS server for the rest of the test, and returns it if it is installed.
pub fn nats() -> Option<Found> {
    if !enter_own_process() {
        return None;
    }
    let found =
        search_machine(|| glomers_toolchains::nats::require("tests over NATS need")).map_err(skip).ok()?;
    offer_tool(&glomers_toolchains::nats::SERVER, &found);
    declare(&[glomers_toolchains::nats::SERVER.name]);
    Some(found)
}

/// The path of Chromium, if it is installed. Only the test starts it, so it never appears on `PATH`.
pub fn browser() -> Option<&'static str> {
    static FOUND: LazyLock<Option<PathBuf>> = LazyLock::new(|| {
        let runs = |script: &PathBuf| Command::new(script).arg("--version").output();
        let mut scripts = BROWSERS.iter().map(|name| directory("browsers").join(name));
        scripts.find(|script| runs(script).is_ok_and(|output| output.status.success()))
    });
    if FOUND.is_none() {
        skip("Chromium is not on PATH");
    }
    FOUND.as_ref()?.to_str()
}

/// Reports that the running test is skipped, or fails it if `CI` is set.
pub fn skip(reason: impl Display) {
    assert!(env::var_os("CI").is_none(), "{reason}");
    let thread = thread::current();
    // The test harness would capture `eprintln!`.
    writeln!(std::io::stderr(), "skipped: {}: {reason}", thread.name().unwrap_or("a test"))
        .expect("stderr is open");
}

/// Whether this process runs only one test, for the test process that started it.
pub fn is_own_process() -> bool {
    env::var_os(RUN_VARIABLE).is_some()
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
    let thread = thread::current();
    let test = thread.name().expect("declare tools in the test's own thread");
    // A pipe would stay open for as long as any descendant lives.
    let log = tempfile::NamedTempFile::new().unwrap();
    let status = Command::new(env::current_exe().unwrap())
        .args([test, "--exact", "--include-ignored", "--no-capture", "--quiet", "--color=never"])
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
    for line in output.lines().filter(|line| line.starts_with("skipped: ")) {
        writeln!(std::io::stderr(), "{line}").expect("stderr is open");
    }
    print!("{output}");
}

fn declare(names: &[&str]) {
    DECLARED.lock().unwrap().extend(names.iter().map(|&name| name.to_owned()));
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
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("tools/{:x}/{name}", hasher.finish()))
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
