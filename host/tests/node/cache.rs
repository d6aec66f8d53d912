//! The size limit of the cache: what is evicted, and what never is.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{Process, output};

use super::conversation::host;

const MIB: u64 = 1 << 20;

fn node(cache: &Path, limit: &str, name: &str) -> Command {
    let mut node = host();
    node.arg("--plugin").arg(plugin(name)).env("GLOMERS_CACHE", cache).env("GLOMERS_CACHE_LIMIT", limit);
    node
}

/// Compiles a plugin into the cache.
fn compile(cache: &Path, limit: &str, name: &str) {
    let ended = output(node(cache, limit, name).stdin(Stdio::null()));
    assert!(ended.status.success(), "{ended:?}");
}

/// A build directory of 100 MiB, which was last used some days ago.
fn build_directory(parent: &Path, days: u64) -> PathBuf {
    let directory = parent.join(format!("{days:016x}"));
    fs::create_dir_all(directory.join("target")).unwrap();
    File::create(directory.join("target/program.wasm")).unwrap().set_len(100 * MIB).unwrap();
    let last_use = SystemTime::now() - Duration::from_secs(days * 86_400);
    File::create(directory.join("lock")).unwrap().set_modified(last_use).unwrap();
    directory
}

#[test]
fn the_oldest_builds_are_evicted_but_no_other_files_and_no_build_in_progress() {
    let (cache, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let programs = cache.path().join("programs");
    let [recent, old, older, in_progress] = [1, 2, 3, 4].map(|days| build_directory(&programs, days));
    let lock = File::open(in_progress.join("lock")).unwrap();
    lock.lock().unwrap();
    let linked = build_directory(outside.path(), 5);
    symlink(&linked, programs.join(linked.file_name().unwrap())).unwrap();
    symlink(outside.path(), old.join("source")).unwrap();
    let (unmarked, renamed) = (build_directory(&programs, 6), programs.join("backup"));
    fs::remove_file(unmarked.join("lock")).unwrap();
    fs::rename(build_directory(&programs, 7), &renamed).unwrap();

    compile(cache.path(), "250MiB", "echo");
    assert_eq!([old.exists(), older.exists()], [false, false]);
    for kept in [recent, in_progress, linked, unmarked, renamed] {
        assert!(kept.join("target/program.wasm").exists(), "{}", kept.display());
    }
    assert_eq!(fs::read_dir(&programs).unwrap().count(), 5);
}

#[test]
fn the_code_of_a_running_node_stays_and_a_linked_folder_is_not_entered() {
    let (cache, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let linked = build_directory(outside.path(), 1);
    let mut running = Process::start(&mut node(cache.path(), "1", "echo"));
    running.expect_logged("loaded the plugin");
    let [entry] = fs::read_dir(&cache)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect::<Vec<_>>()
        .try_into()
        .unwrap();
    symlink(outside.path(), cache.path().join("programs")).unwrap();

    compile(cache.path(), "1", "unique-ids");
    assert!(entry.exists());
    running.finish();
    compile(cache.path(), "1", "g-set");
    assert_eq!([entry.exists(), linked.exists()], [false, true]);
}

#[test]
fn the_doctor_shows_the_sizes_and_a_wrong_limit_is_refused() {
    let place = tempfile::tempdir().unwrap();
    let cache = place.path().join("cache");
    build_directory(&cache.join("programs"), 1);
    fs::create_dir(place.path().join("store")).unwrap();
    File::create(place.path().join("store/history")).unwrap().set_len(7 * MIB).unwrap();
    let doctor = |limit: &str| {
        output(
            host()
                .arg("doctor")
                .current_dir(&place)
                .env("GLOMERS_CACHE", &cache)
                .env("GLOMERS_CACHE_LIMIT", limit),
        )
    };
    let report =
        String::from_utf8(doctor("").stdout).unwrap().split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(report.contains("takes 7.0 MiB") && report.contains("100.0 MiB of at most 1.0 GiB"), "{report}");
    let refused = doctor("plenty");
    assert_eq!(refused.status.code(), Some(254));
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains(r#"GLOMERS_CACHE_LIMIT is "plenty""#),
        "{refused:?}"
    );
}
