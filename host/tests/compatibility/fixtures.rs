//! A scratch copy of a release's fixtures, in which tests run the current host.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use flate2::read::GzDecoder;
use glomers_test_support::{host_executable, scratch};
use tempfile::TempDir;

/// The releases that have fixtures, oldest first.
const RELEASES: [&str; 10] = [
    "6000b72", "725df5b", "4795894", "a4b294de", "c4e64b01", "939cb437", "be001423", "ac518f71", "5d1e39ad",
    "e0fd5571",
];

pub struct Fixtures {
    scratch: TempDir,
}

fn directory_of(release: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compatibility").join(release)
}

impl Fixtures {
    /// The files that a release wrote.
    pub fn of(release: &str) -> Fixtures {
        // The test harness shows this line if the test fails.
        println!("fixtures of {release}");
        let scratch = tempfile::tempdir().unwrap();
        unpack(&directory_of(release), scratch.path());
        Fixtures { scratch }
    }

    /// The fixtures of each release that has this file or directory. There must be one.
    pub fn with(name: &str) -> impl Iterator<Item = Fixtures> + use<> {
        let releases = Vec::from_iter(RELEASES.into_iter().filter(|it| directory_of(it).join(name).exists()));
        assert!(!releases.is_empty(), "no release has {name}");
        releases.into_iter().map(Fixtures::of)
    }

    /// The relative paths of the entries of a directory.
    pub fn list(&self, directory: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(directory)).expect(directory);
        entries.map(|entry| format!("{directory}/{}", entry.unwrap().file_name().display())).collect()
    }

    /// Extracts a tar archive into the top directory.
    #[cfg(unix)]
    pub fn extract(&self, archive: &str) {
        let status = Command::new("tar").args(["-xmf", archive]).current_dir(&self.scratch).status();
        assert!(status.unwrap().success(), "{archive}");
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.scratch.path().join(name)
    }

    /// Reads a text file, or its compressed form in a store.
    pub fn read(&self, name: &str) -> String {
        String::from_utf8(glomers_report::store::file::read(&self.path(name)).expect(name)).unwrap()
    }

    pub fn json(&self, name: &str) -> serde_json::Value {
        serde_json::from_str(&self.read(name)).expect(name)
    }

    pub fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(host_executable());
        command.args(arguments.split_whitespace()).current_dir(&self.scratch);
        // Shared with the language tests, so that the SDK's dependencies are compiled once.
        command.env("CARGO_TARGET_DIR", scratch().join("projects"));
        command
    }

    /// Runs the host, asserts its exit status and returns its standard output.
    #[track_caller]
    pub fn run(&self, arguments: &str, status: i32) -> String {
        let output = self.command(arguments).output().unwrap();
        let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        assert_eq!(output.status.code(), Some(status), "host {arguments}\n{stdout}{stderr}");
        stdout.into_owned()
    }

    /// Runs a command with `--json`, and returns its `valid?` and its standard error.
    #[track_caller]
    pub fn judge(&self, arguments: &str) -> (serde_json::Value, String) {
        let output = self.command(&format!("{arguments} --json")).output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        let Ok(mut results) = serde_json::from_slice::<serde_json::Value>(&output.stdout) else {
            panic!("host {arguments}\n{stderr}")
        };
        (results["valid?"].take(), stderr)
    }

    /// Replays a schedule, and returns its `valid?`.
    #[track_caller]
    pub fn replay(&self, schedule: &str) -> serde_json::Value {
        self.judge(&format!("test --no-report --schedule {schedule}")).0
    }
}

/// Copies a file or a directory tree, decompressing `.gz` files.
pub fn unpack(from: &Path, to: &Path) {
    assert!(from.exists(), "{} is missing", from.display());
    fs::create_dir_all(to.parent().unwrap()).unwrap();
    if from.is_dir() {
        for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
            unpack(&entry.path(), &to.join(entry.file_name()));
        }
    } else if from.extension().is_some_and(|extension| extension == "gz") {
        let mut contents = GzDecoder::new(File::open(from).unwrap());
        io::copy(&mut contents, &mut File::create(to.with_extension("")).unwrap()).unwrap();
    } else {
        fs::copy(from, to).unwrap();
    }
}
