//! Fails chosen forks of a node, or kills their copies, as a system does that is short of processes or memory.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::{once, root, scratch};
use serde_json::json;

use super::{Ledger, REFUSED, SWAPPED};

/// The forks of a swap: the rehearsal with its save and its forecast, and then the forecast, the save and the search.
pub const PER_SWAP: u64 = 6;
pub const FAULTS: [&str; 2] = ["fail", "kill"];
pub const UNCHECKED: &str = "the host could not check the swap";

/// Lets the node in this directory load `forks.c`.
pub fn prepare(host: &mut Command, directory: &Path) {
    let library = once::per_run("forks", || {
        let (source, library) =
            (root().join("host/tests/node/rehearsal/forks.c"), scratch().join("forks.so"));
        let built = tempfile::NamedTempFile::new_in(scratch()).unwrap().into_temp_path();
        let status =
            Command::new("cc").args(["-shared", "-fPIC", "-o"]).args([&*built, &source]).arg("-ldl").status();
        assert!(status.unwrap().success());
        built.persist(&library).unwrap();
        library.display().to_string()
    });
    host.env("LD_PRELOAD", library).env("FORKS", directory.join("forks"));
}

impl Ledger {
    fn forks(&self) -> u64 {
        fs::metadata(self.directory.path().join("forks")).map_or(0, |file| file.len())
    }

    /// Plans a fault for the fork with this number, counted from 1 for the next one.
    pub fn disturb(&self, fault: &str, number: u64) {
        fs::write(self.directory.path().join(format!("forks-{fault}-{}", self.forks() + number)), "")
            .unwrap();
    }
}

#[test]
fn a_disturbed_check_is_repeated_or_refuses_the_swap_without_blaming_the_plugin() {
    for (fault, number) in FAULTS.into_iter().flat_map(|fault| (1..=PER_SWAP).map(move |it| (fault, it))) {
        let mut ledger = Ledger::start('A', 0, "1h");
        ledger.disturb(fault, number);
        ledger.swap('B');
        // The node repeats the checks of a rehearsal itself.
        ledger.process.expect_logged(if number <= PER_SWAP / 2 { SWAPPED } else { UNCHECKED });
        assert!(ledger.forks() >= number && !ledger.process.logged().contains("swap-fresh"));
        assert_eq!(ledger.read()["version"], if number <= PER_SWAP / 2 { "B" } else { "A" });
        ledger.swap('B');
        ledger.process.expect_logged(SWAPPED);
        assert_eq!(ledger.read()["entries"], json!([0]));
    }
}

#[test]
#[ignore = "suite: rehearsals"]
fn no_disturbed_check_lets_a_swap_lose_a_batch() {
    for (fault, number) in FAULTS.into_iter().flat_map(|fault| (1..=PER_SWAP).map(move |it| (fault, it))) {
        let mut ledger = Ledger::start('A', 0, "1h");
        ledger.ask(json!({"type": "batch", "value": 77}));
        ledger.disturb(fault, number);
        ledger.swap('B');
        ledger.process.expect_logged(REFUSED);
        assert_eq!(ledger.read()["version"], "A", "{fault} {number}");
    }
}
