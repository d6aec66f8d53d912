use rand::{RngExt, SeedableRng};

use super::*;

const ROOM: usize = 1 << 20;

/// Applies the pending writes for which `is_kept` holds, as a crash would.
fn flush(system: &mut FileSystem, disk: &mut Contents, mut is_kept: impl FnMut(usize) -> bool) {
    for (place, request) in std::mem::take(&mut system.requests).iter().enumerate() {
        if let DiskRequest::Write(changes) = request
            && is_kept(place)
        {
            changes.iter().for_each(|change| disk.apply(change));
        }
    }
}

fn contents(system: &FileSystem) -> Vec<(String, Option<Vec<u8>>)> {
    let data = |entry: &Entry| match entry {
        Entry::File(inode) => Some(system.files[inode].data.clone()),
        _ => None,
    };
    system.entries.iter().map(|(path, entry)| (path.clone(), data(entry))).collect()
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
        let mut system = FileSystem::recover(&disk, ROOM);
        for step in 0..60u8 {
            let [path, other] = [(); 2].map(|()| paths[random.random_range(0..paths.len())]);
            let (offset, length) = (random.random_range(0..1500), random.random_range(0..700));
            let _ = match (random.random_range(0..7), system.entry(path)) {
                (0 | 1, Ok(Entry::File(inode))) => system.write(inode, offset, &vec![step + 1; length]),
                (2, Ok(Entry::File(inode))) => system.resize(inode, offset),
                (3, _) => system.rename(path, other),
                (4, _) => system.remove(path, random.random()),
                (5, _) => system.create_directory(path),
                _ => system.create_file(path).map(drop),
            };
            if step % 10 == 9 {
                flush(&mut system, &mut disk, |_| true);
                let recovered = FileSystem::recover(&disk, ROOM);
                assert_eq!(contents(&recovered), contents(&system), "seed {seed}");
                system = recovered;
            }
        }
    }
}

#[test]
fn an_unsynced_append_cannot_damage_synced_data() {
    for kept in 0..8 {
        let (mut disk, mut system) = (Contents::default(), FileSystem::recover(&Contents::default(), ROOM));
        let inode = create(&mut system, "/log", b"synced");
        flush(&mut system, &mut disk, |_| true);
        system.write(inode, 6, &[b'x'; 1200]).unwrap();
        flush(&mut system, &mut disk, |place| kept >> place & 1 == 1);
        assert!(FileSystem::recover(&disk, ROOM).files[&inode].data.starts_with(b"synced"));
    }
}

#[test]
fn a_rename_without_a_sync_can_leave_an_empty_file() {
    let (mut disk, mut system) = (Contents::default(), FileSystem::recover(&Contents::default(), ROOM));
    create(&mut system, "/state", b"old");
    flush(&mut system, &mut disk, |_| true);
    create(&mut system, "/state.new", b"new");
    system.rename("/state.new", "/state").unwrap();
    flush(&mut system, &mut disk, |place| place == 2);
    assert!(contents(&FileSystem::recover(&disk, ROOM)).contains(&("/state".to_owned(), Some(Vec::new()))));
}

#[test]
fn a_damaged_sector_fails_reads_until_it_is_rewritten() {
    let (mut disk, mut system) = (Contents::default(), FileSystem::recover(&Contents::default(), ROOM));
    let inode = create(&mut system, "/log", &[7; 1500]);
    flush(&mut system, &mut disk, |_| true);
    disk.spoil(b"log#1 at 512");
    let mut system = FileSystem::recover(&disk, ROOM);
    assert_eq!(system.read(inode, 0, &mut [0; 2000]), Ok(512));
    assert_eq!(system.read(inode, 600, &mut [0; 2000]), Err(FileError::Unreadable));
    system.write(inode, 512, &[8; 512]).unwrap();
    assert_eq!(system.read(inode, 0, &mut [0; 2000]), Ok(1500));
}

#[test]
fn a_write_far_beyond_the_limit_is_refused_without_allocating() {
    let mut system = FileSystem::recover(&Contents::default(), ROOM);
    let inode = system.create_file("/sparse").unwrap();
    assert!(matches!(system.write(inode, usize::MAX - 1, b"xyz"), Err(FileError::Limit(_))));
}

#[test]
fn paths_stay_inside_the_root() {
    assert_eq!(resolve("/tmp", "../../../etc/./passwd"), "/etc/passwd");
    assert_eq!(resolve("/tmp", "/a//b/"), "/a/b");
}
