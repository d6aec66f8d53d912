//! A scratch copy of a release's fixtures, in which tests run the current host.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use flate2::read::GzDecoder;
use glomers_test_support::{host_executable, scratch};
use tempfile::TempDir;

/// The releases that `record.py` has recorded, oldest first.
pub const RELEASES: [&str; 9] =
    ["6000b72", "725df5b", "4795894", "a4b294de", "c4e64b01", "939cb437", "be001423", "ac518f71", "5d1e39ad"];

pub struct Fixtures {
    scratch: TempDir,
    /// The index in [`RELEASES`].
    index: usize,
}

fn index_of(release: &str) -> usize {
    RELEASES.iter().position(|known| *known == release).expect(release)
}

impl Fixtures {
    /// The files that a release wrote, including those that are stored with an earlier release.
    pub fn of(release: &str) -> Fixtures {
        // The test harness shows this line if the test fails.
        println!("fixtures of {release}");
        let scratch = tempfile::tempdir().unwrap();
        let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compatibility");
        unpack(&releases.join(release), scratch.path());
        let inherited = fs::read_to_string(releases.join(release).join("inherited.txt"));
        for original in inherited.expect("`inherit.py` has listed the inherited fixtures").lines() {
            let (_, name) = original.split_once('/').expect(original);
            unpack(&releases.join(original), &scratch.path().join(name));
        }
        Fixtures { scratch, index: index_of(release) }
    }

    /// The fixtures of every release.
    pub fn all() -> impl Iterator<Item = Fixtures> {
        RELEASES.into_iter().map(Fixtures::of)
    }

    /// The fixtures of `release` and of every later one.
    pub fn since(release: &str) -> impl Iterator<Item = Fixtures> {
        RELEASES[index_of(release)..].iter().map(|release| Fixtures::of(release))
    }

    /// Whether the fixtures are older than `release`.
    pub fn is_before(&self, release: &str) -> bool {
        self.index < index_of(release)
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

    pub fn json_lines(&self, name: &str) -> Vec<serde_json::Value> {
        self.read(name).lines().map(|line| serde_json::from_str(line).expect(name)).collect()
    }

    /// Edits the copy of a text file, which must contain `from`.
    pub fn replace(&self, name: &str, from: &str, to: &str) {
        let text = self.read(name);
        assert!(text.contains(from), "{name} lacks `{from}`");
        fs::write(self.path(name), text.replace(from, to)).unwrap();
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
