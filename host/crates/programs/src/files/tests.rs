use glomers_runtime::node::disk::Contents;
use rand::{RngExt, SeedableRng};

use super::*;

const ROOM: usize = 1 << 20;

fn recover(disk: &Contents) -> FileSystem {
    FileSystem::recover(disk, ROOM)
}

fn plain(path: &str) -> Path {
    Path { text: path.to_owned(), ending: Ending::Name }
}

/// Applies the pending writes for which `is_kept` holds, as a crash would.
fn flush(system: &mut FileSystem, disk: &mut Contents, mut is_kept: impl FnMut(usize) -> bool) {
    for (place, request) in std::mem::take(&mut system.requests).iter().enumerate() {
        match request {
            DiskRequest::Write(_) if !is_kept(place) => {}
            DiskRequest::Write(changes) | DiskRequest::Repair(changes) => {
                changes.iter().for_each(|change| disk.apply(change))
            }
            _ => {}
        }
    }
}

fn contents(system: &FileSystem) -> Vec<(String, Option<Vec<u8>>)> {
    let data = |entry: &Entry| match entry {
        Entry::File(inode) => Some(system.files[inode].data.clone()),
        _ => None,
    };
    system.names.iter().map(|(path, name)| (path.clone(), data(&name.entry))).collect()
}

fn create(system: &mut FileSystem, path: &str, bytes: &[u8]) -> Inode {
    let inode = system.create_file(path).unwrap();
    system.write(inode, 0, bytes).unwrap();
    inode
}

#[test]
fn a_restart_finds_all_files_as_they_were_synced() {
    let paths = ["/a", "/b", "/d", "/d/a", "/e", "/e/x at 1#2"];
    for seed in 0..200 {
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
        let mut disk = Contents::default();
        let mut system = recover(&disk);
        for step in 0..60u8 {
            let [path, other] = [(); 2].map(|()| paths[random.random_range(0..paths.len())]);
            let (offset, length) = (random.random_range(0..1500), random.random_range(0..700));
            let _ = match (random.random_range(0..7), system.entry(path)) {
                (0 | 1, Ok(Entry::File(inode))) => system.write(inode, offset, &vec![step + 1; length]),
                (2, Ok(Entry::File(inode))) => system.resize(inode, offset),
                (3, _) => system.rename(&plain(path), &plain(other)),
                (4, _) => system.remove(&plain(path), random.random()),
                (5, _) => system.create_directory(path),
                _ => system.create_file(path).map(drop),
            };
            if step % 10 == 9 {
                flush(&mut system, &mut disk, |_| true);
                let recovered = recover(&disk);
                assert_eq!(contents(&recovered), contents(&system), "seed {seed}");
                system = recovered;
            }
        }
    }
}

#[test]
fn an_unsynced_append_cannot_damage_synced_data() {
    for kept in 0..8 {
        let (mut disk, mut system) = (Contents::default(), recover(&Contents::default()));
        let inode = create(&mut system, "/log", b"synced");
        flush(&mut system, &mut disk, |_| true);
        system.write(inode, 6, &[b'x'; 1200]).unwrap();
        flush(&mut system, &mut disk, |place| kept >> place & 1 == 1);
        assert!(recover(&disk).files[&inode].data.starts_with(b"synced"));
    }
}

#[test]
fn a_rename_without_a_sync_can_leave_an_empty_file() {
    let (mut disk, mut system) = (Contents::default(), recover(&Contents::default()));
    create(&mut system, "/state", b"old");
    flush(&mut system, &mut disk, |_| true);
    create(&mut system, "/state.new", b"new");
    system.rename(&plain("/state.new"), &plain("/state")).unwrap();
    flush(&mut system, &mut disk, |place| place == 2);
    assert!(contents(&recover(&disk)).contains(&("/state".to_owned(), Some(Vec::new()))));
}

#[test]
fn a_damaged_sector_fails_reads_until_it_is_rewritten() {
    let (mut disk, mut system) = (Contents::default(), recover(&Contents::default()));
    let inode = create(&mut system, "/log", &[7; 1500]);
    flush(&mut system, &mut disk, |_| true);
    disk.spoil(b"log#1 at 512");
    let mut system = recover(&disk);
    assert_eq!(system.read(inode, 0, &mut [0; 2000]), Ok(512));
    assert_eq!(system.read(inode, 600, &mut [0; 2000]), Err(FileError::Unreadable));
    system.write(inode, 512, &[8; 512]).unwrap();
    assert_eq!(system.read(inode, 0, &mut [0; 2000]), Ok(1500));
}

#[test]
fn a_write_far_beyond_the_limit_is_refused_without_allocating() {
    let mut system = recover(&Contents::default());
    let inode = system.create_file("/sparse").unwrap();
    assert!(matches!(system.write(inode, usize::MAX - 1, b"xyz"), Err(FileError::Limit(_))));
}

#[test]
fn paths_stay_inside_the_root() {
    let system = recover(&Contents::default());
    assert_eq!(system.resolve("/tmp", "../../../home/./notes").unwrap().text, "/home/notes");
    assert_eq!(system.resolve("/tmp", "/a//b/").unwrap().text, "/a/b");
}

#[test]
fn a_crash_that_loses_a_directory_loses_its_files_for_good() {
    let (mut disk, mut system) = (Contents::default(), recover(&Contents::default()));
    system.create_directory("/data").unwrap();
    create(&mut system, "/data/log", b"entry");
    flush(&mut system, &mut disk, |place| place > 0);
    let mut system = recover(&disk);
    assert_eq!(system.entry("/data/log"), Err(FileError::NotFound));
    system.create_directory("/data").unwrap();
    flush(&mut system, &mut disk, |_| true);
    assert_eq!(recover(&disk).entry("/data/log"), Err(FileError::NotFound));
}

#[test]
fn a_crash_keeps_a_directory_that_was_assumed_to_exist() {
    let (mut disk, mut system) = (Contents::default(), recover(&Contents::default()));
    system.assume_parents("/var/lib/log").unwrap();
    flush(&mut system, &mut disk, |_| false);
    assert_eq!(recover(&disk).entry("/var/lib"), Ok(Entry::Directory));
}

#[test]
fn modification_times_survive_a_restart() {
    let (mut disk, mut system) = (Contents::default(), recover(&Contents::default()));
    system.now_ns = 5;
    let (empty, written) = (create(&mut system, "/empty", b""), create(&mut system, "/written", b"1"));
    system.now_ns = 9;
    system.write(written, 1, b"2").unwrap();
    flush(&mut system, &mut disk, |_| true);
    let system = recover(&disk);
    assert_eq!([empty, written].map(|inode| system.files[&inode].times.modified_ns), [5, 9]);
}
