//! Lends each test a Cargo target directory for its Rust projects. The directories are kept, so dependencies compile only once in each.
//!
//! Every project has its own copy of the SDK, and a directory holds the build of only one copy. If two running tests shared a
//! directory, each build of one test would make the other compile its SDK again.

use std::fs::File;
use std::path::{Path, PathBuf};

use crate::{scratch, tier, tools};

/// The most directories to create, because each compiles the dependencies again. Further tests share the first.
const MAX_DIRECTORIES: usize = 4;

/// Returns the value of `CARGO_TARGET_DIR` for the running test. The test's thread keeps the directory until it ends.
pub fn of_test() -> PathBuf {
    thread_local!(static CLAIM: Option<(PathBuf, File)> = claim(scratch()));
    // The first tier builds too few projects to gain from a second directory. A test with its own process has declared another
    // language or tool, and should not occupy a directory.
    let may_claim = tier::runs_second_tier() && !tools::is_own_process();
    let claimed = if may_claim { CLAIM.with(|claim| Some(claim.as_ref()?.0.clone())) } else { None };
    claimed.unwrap_or_else(|| directory(scratch(), 0))
}

/// Returns the first directory below `parent` that no other test has claimed, and the lock that holds the claim.
pub fn claim(parent: &Path) -> Option<(PathBuf, File)> {
    (0..MAX_DIRECTORIES).map(|index| directory(parent, index)).find_map(|directory| {
        let lock = File::create(directory.with_extension("lock")).unwrap();
        lock.try_lock().is_ok().then_some((directory, lock))
    })
}

fn directory(parent: &Path, index: usize) -> PathBuf {
    parent.join(if index == 0 { "projects".to_owned() } else { format!("projects-{index}") })
}
