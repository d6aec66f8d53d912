//! Fixtures that are built once per run. A static is not enough, because a test that declares a tool has its own process.

use std::fs::{self, File};
use std::sync::LazyLock;
use std::time::SystemTime;

/// The variable through which several test processes share a run. `.ci/suites.py` sets it too.
pub const RUN_VARIABLE: &str = "GLOMERS_TEST_RUN";

/// Identifies this run.
pub static RUN: LazyLock<String> = LazyLock::new(|| {
    std::env::var(RUN_VARIABLE).unwrap_or_else(|_| format!("{} {:?}", std::process::id(), SystemTime::now()))
});

/// Returns the text that `build` returned for `key` in this run. The first caller builds it, and the others wait.
pub fn per_run(key: &str, build: impl FnOnce() -> String) -> String {
    let directory = crate::scratch().join("once");
    fs::create_dir_all(&directory).unwrap();
    let record = directory.join(key.replace('/', "-"));
    let lock = File::create(record.with_added_extension("lock")).unwrap();
    lock.lock().unwrap();
    let heading = format!("{}\n", *RUN);
    if let Some(text) = fs::read_to_string(&record).unwrap_or_default().strip_prefix(&heading) {
        return text.to_owned();
    }
    let text = build();
    fs::write(record, heading + &text).unwrap();
    text
}
