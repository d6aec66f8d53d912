//! When the machine is what fails: full disks, few files, programs that are killed. One clear line, and nothing that the next call
//! stumbles over.

use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use tempfile::TempDir;

const ECHO: &str = "test -w echo --plugin echo --time-limit 1";

/// A directory in which a shell can say `host`.
struct Machine(TempDir);

impl Machine {
    fn new() -> Machine {
        plugins();
        Machine(tempfile::tempdir().expect("a directory"))
    }

    fn shell(&self, script: &str) -> Command {
        let mut shell = Command::new("bash");
        shell.args(["-c", &format!("host() {{ {} \"$@\"; }}; {script}", host_executable())]);
        shell.current_dir(&self.0).env("GLOMERS_CACHE", self.0.path().join("cache"));
        shell.env("GLOMERS_PLUGINS", Path::new(env!("CARGO_MANIFEST_DIR")).join("../plugins"));
        shell
    }

    fn run(&self, script: &str) -> Output {
        self.shell(script).output().expect("there is a shell")
    }

    /// Runs what must fail; returns the status and the one line that says why.
    fn failure(&self, script: &str) -> (Option<i32>, String) {
        let output = self.run(script);
        let told = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(told.lines().count(), 1, "{script}: {told}");
        (output.status.code(), told)
    }

    fn runs(&self) -> usize {
        std::fs::read_dir(self.0.path().join("store/echo")).map_or(0, |runs| {
            runs.filter(|run| run.as_ref().is_ok_and(|run| run.path().join("results.json").exists())).count()
        })
    }
}

#[test]
fn files_that_cannot_be_written_are_told_of_and_leave_no_half_a_run() {
    let machine = Machine::new();
    let (status, told) = machine.failure(&format!("touch file; host {ECHO} --store file/store"));
    assert_eq!(status, Some(255));
    assert!(
        told.starts_with("host: cannot write to file/store; choose another directory with --store: "),
        "{told}"
    );
    // As on a full disk: no file may be longer than 3 KiB. A program that does not ignore the signal dies of it.
    let (status, told) = machine.failure(&format!("trap '' XFSZ; ulimit -f 3; host {ECHO} --rate 100"));
    assert_eq!(status, Some(255));
    assert!(
        told.contains("but its files could not be saved: cannot write to store: File too large"),
        "{told}"
    );
    assert_eq!(machine.runs(), 0);
}

#[cfg(target_os = "linux")]
#[test]
fn an_output_that_takes_nothing_is_told_of() {
    let (status, told) = Machine::new().failure(&format!("host {ECHO} > /dev/full"));
    assert_eq!(status, Some(255));
    assert!(told.starts_with("host: cannot write to standard output: No space left on device"), "{told}");
}

#[test]
fn too_few_files_for_all_nodes_are_told_of_with_the_remedy() {
    let machine = Machine::new();
    let output = machine.run(&format!("ulimit -n 64; host {ECHO} --real-time --node-count 25"));
    let told = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(255), "{told}");
    assert!(told.contains("Too many open files (os error 24); raise the limit with `ulimit -n`"), "{told}");
}

#[test]
fn a_cache_that_is_damaged_or_no_directory_costs_time_and_nothing_else() {
    let machine = Machine::new();
    let passes_after = |command: &str| {
        let output = machine.run(&format!("{command} && host {ECHO}"));
        assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    };
    passes_after("true");
    let entries = glob::glob(&format!("{}/cache/**/*", machine.0.path().display())).unwrap();
    let files: Vec<_> = entries.map(Result::unwrap).filter(|path| path.is_file()).collect();
    assert!(!files.is_empty());
    for file in files {
        std::fs::File::options().write(true).open(file).unwrap().set_len(1000).unwrap();
    }
    passes_after("true");
    passes_after("rm -r cache; touch cache");
}

#[test]
fn whatever_moment_a_test_is_killed_at_the_next_one_works() {
    let machine = Machine::new();
    for time_ms in (0..200).step_by(20) {
        let mut run = machine.shell(&format!("exec {} {ECHO}", host_executable()));
        let mut run = run.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("there is a shell");
        std::thread::sleep(Duration::from_millis(time_ms));
        run.kill().and_then(|()| run.wait()).expect("it can be killed");
        // If there is a latest run, it is whole.
        let latest = machine.run("test ! -e store/latest || host report store/latest");
        assert!(latest.status.success(), "{time_ms} ms: {}", String::from_utf8_lossy(&latest.stderr));
    }
    let output = machine.run(&format!("host {ECHO} && host runs && host report store/latest"));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn benches_share_a_store() {
    let machine = Machine::new();
    let output =
        machine.run(&format!("for n in 1 2 3 4; do host {ECHO} & done; wait; host report store/latest"));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    // Four runs, and the link to the latest.
    assert_eq!(machine.runs(), 5);
}
