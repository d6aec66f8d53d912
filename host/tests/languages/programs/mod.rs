//! `--program`: ordinary stdio programs in the simulator. The programs are in `tests/programs`.

mod builds;
mod built_in_client;
mod declarations;
// The simulator imitates Linux.
#[cfg(target_os = "linux")]
mod differential;
mod go;
mod go_ports;
mod go_races;
mod javascript;
mod loops;
mod promises;
mod python;
mod quick_start;
mod rebuilds;
mod refusals;
mod rust;
mod rust_dependencies;
mod servers;
mod sockets;
mod startup;
mod system;
mod tcp;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use glomers_test_support::root;
use glomers_test_support::tools::with_language;

use super::support::host;

/// A program of `tests/programs`.
fn source(name: &str) -> PathBuf {
    root().join("host/tests/programs").join(name)
}

/// The number of files with machine code in a cache. Wasmtime stores it as ELF on every platform.
fn tiers_in(cache: &Path) -> usize {
    snapshot(cache).into_values().filter(|bytes| bytes.starts_with(b"\x7fELF")).count()
}

/// A directory in which to run `host`.
struct Session(tempfile::TempDir);

impl Session {
    fn new() -> Session {
        Session(tempfile::tempdir().unwrap())
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Runs `host` and checks its exit status. `{}` in `words` stands for `program`. Returns both output streams.
    fn expect(&self, status: i32, words: &str, program: &Path) -> String {
        let words: Vec<_> = words
            .split(' ')
            .map(|word| if word == "{}" { program.to_str().unwrap() } else { word })
            .collect();
        let output = host(self.path(), &words);
        let text = String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned();
        assert!(has_status(&output, status), "host {words:?}: {}\n{text}", output.status);
        text
    }

    /// A file of the latest run.
    fn latest(&self, name: &str) -> String {
        let path = self.path().join("store/latest").join(name);
        String::from_utf8(glomers_report::store::file::read(&path).unwrap()).unwrap()
    }
}

/// Every file below a directory, with its contents.
fn snapshot(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    entries
        .flat_map(|path| {
            if path.is_dir() { snapshot(&path) } else { [(path.clone(), fs::read(path).unwrap())].into() }
        })
        .collect()
}

#[test]
#[ignore = "suite: c"]
fn a_c_program_runs_as_a_wasi_command() {
    with_language("c", |language| {
        let session = Session::new();
        let wasm = session.path().join("echo.wasm");
        let mut zig = language.require(language.tools[0]).unwrap().command();
        zig.args(["cc", "-target", "wasm32-wasi", "-Os", "-o"]).arg(&wasm).arg(source("c/echo.c"));
        assert!(zig.status().unwrap().success());
        session.expect(0, "test -w echo --time-limit 5 --check-determinism --program {}", &wasm);
    });
}

/// In place of an exit status: the run is valid, or unproven because faults have failed most of its operations.
const NO_VIOLATION: i32 = -1;

fn has_status(output: &std::process::Output, status: i32) -> bool {
    let is_unproven = || String::from_utf8_lossy(&output.stdout).contains("unproven");
    match (status, output.status.code()) {
        (NO_VIOLATION, Some(0)) => true,
        (NO_VIOLATION, Some(2)) => is_unproven(),
        (status, code) => code == Some(status),
    }
}
