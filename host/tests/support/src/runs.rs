//! Running `host test` and looking at what came out.

use std::process::{Command, Output};

use serde_json::Value;
use tempfile::TempDir;

use crate::host_executable;
use crate::plugins::plugins;

/// What "everything" means, in the tests and in `plugins/README.md`.
pub const EVERYTHING: &str = "partition,one-way,pause,loss,duplicate,slow,skew";

/// A finished run of `host test`.
pub struct Finished {
    /// The store it wrote to.
    pub store: TempDir,
    /// Exit status and output.
    pub output: Output,
}

impl Finished {
    /// The exit status.
    pub fn status(&self) -> i32 {
        self.output.status.code().expect("it ended by itself")
    }

    /// Standard output.
    pub fn stdout(&self) -> String {
        String::from_utf8_lossy(&self.output.stdout).into_owned()
    }

    /// Standard error.
    pub fn stderr(&self) -> String {
        String::from_utf8_lossy(&self.output.stderr).into_owned()
    }

    /// A file of the run.
    pub fn file(&self, name: &str) -> String {
        let path = self.store.path().join("latest").join(name);
        let bytes = glomers_report::store::file::read(&path);
        let bytes = bytes.unwrap_or_else(|error| panic!("{}: {error}\n{}", path.display(), self.stderr()));
        String::from_utf8(bytes).expect("UTF-8")
    }

    /// `results.json` of every run of a workload that a sweep has kept.
    pub fn kept(&self, workload: &str) -> Vec<Value> {
        let Ok(folder) = std::fs::read_dir(self.store.path().join(workload)) else { return Vec::new() };
        let runs =
            folder.map(|entry| entry.expect("it can be read").path()).filter(|path| !path.is_symlink());
        let results = runs.map(|run| std::fs::read_to_string(run.join("results.json")).expect("it is kept"));
        results.map(|text| serde_json::from_str(&text).expect("results are JSON")).collect()
    }

    /// `results.json`.
    pub fn results(&self) -> Value {
        serde_json::from_str(&self.file("results.json")).expect("results are JSON")
    }
}

/// Runs `host test` with these words, in a store of its own.
pub fn test(words: &str) -> Finished {
    test_with(&words.split_whitespace().collect::<Vec<_>>())
}

/// The same, when a word contains white space.
pub fn test_with(words: &[&str]) -> Finished {
    let store = tempfile::tempdir().expect("a directory");
    let output = Command::new(host_executable())
        .args(["test", "--store"])
        .arg(store.path())
        .args(words)
        .env("GLOMERS_PLUGINS", plugins())
        .current_dir(&store)
        .output()
        .expect("the host runs");
    Finished { store, output }
}

/// A scenario on which [`slow_condition`] takes far longer than any test waits, even on a much faster machine.
pub const LONG_SCENARIO: &str = "long/g-set-isolated.json";

/// A condition that is always true, and takes the better part of a second to be looked at.
pub fn slow_condition() -> String {
    "abcde"
        .chars()
        .fold("true".to_owned(), |inner, name| format!("[0,1,2,3,4,5,6,7,8,9].all({name}, {inner})"))
}
