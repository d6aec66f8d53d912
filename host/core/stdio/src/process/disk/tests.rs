//! Injects an error into each storage operation in turn.

use std::sync::atomic::{AtomicI64, Ordering::SeqCst};

use redb::backends::InMemoryBackend;
use redb::{BackendError, StorageBackend};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::*;

/// Storage that fails once, when the countdown passes zero.
#[derive(Clone, Debug)]
struct FaultyStorage {
    storage: Arc<InMemoryBackend>,
    countdown: Arc<AtomicI64>,
}

impl FaultyStorage {
    fn step(&self) -> Result<&InMemoryBackend, BackendError> {
        match self.countdown.fetch_sub(1, SeqCst) {
            0 => Err(BackendError::Io(io::Error::other("injected"))),
            _ => Ok(&self.storage),
        }
    }

    /// The contents that a node would find after a crash at this moment.
    fn recover(&self) -> Contents {
        let mut bytes = vec![0; self.storage.len().unwrap() as usize];
        self.storage.read(0, &mut bytes).unwrap();
        let copy = InMemoryBackend::new();
        copy.set_len(bytes.len() as u64).unwrap();
        copy.write(0, &bytes).unwrap();
        read(&Database::builder().create_with_backend(copy).unwrap(), DiskLimits::default()).unwrap()
    }
}

impl StorageBackend for FaultyStorage {
    fn len(&self) -> Result<u64, BackendError> {
        self.storage.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.step()?.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.step()?.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.step()?.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.step()?.write(offset, data)
    }
}

fn disk_failing_at(operation: i64) -> (FileDisk, FaultyStorage) {
    let storage =
        FaultyStorage { storage: Arc::new(InMemoryBackend::new()), countdown: Arc::new((-1).into()) };
    let database = Database::builder().create_with_backend(storage.clone()).unwrap();
    let disk = FileDisk::start(database, Path::new("/dev/null"), DiskLimits::default()).unwrap();
    storage.countdown.store(operation, SeqCst);
    (disk, storage)
}

/// Waits for the disk as the drivers do.
fn wait(disk: &mut FileDisk) -> Result<u64, String> {
    loop {
        let timeout = Timespec { tv_sec: 120, tv_nsec: 0 };
        let woken = poll(&mut [PollFd::from_borrowed_fd(disk.ready(), PollFlags::IN)], Some(&timeout));
        assert_ne!(woken, Ok(0), "the disk never woke the node");
        if let Some(done) = disk.take_done() {
            return done;
        }
    }
}

/// A write that is large enough to make the file grow.
fn change(key: u8) -> Change {
    Change { key: vec![key], value: Some(vec![key; 400_000]) }
}

#[test]
fn every_storage_error_is_reported_and_loses_no_synced_write() {
    for operation in 0.. {
        let (mut disk, storage) = disk_failing_at(operation);
        let failure = (0..4).find_map(|key| {
            disk.write(vec![change(key)], true);
            disk.sync(key.into());
            wait(&mut disk).err().map(|error| (key, error))
        });
        let Some((synced, error)) = failure else {
            assert!(storage.countdown.load(SeqCst) >= 0, "the error at operation {operation} was ignored");
            assert!(operation > 20, "only {operation} operations were tested");
            return;
        };
        assert!(error.starts_with("cannot write /dev/null: "), "{error}");
        disk.sync(9);
        assert!(wait(&mut disk).is_err(), "a sync succeeded after the error at operation {operation}");
        let recovered = storage.recover();
        assert!(
            (0..synced).all(|key| recovered.read(&[key]).unwrap() == change(key).value),
            "operation {operation}"
        );
    }
}

#[test]
fn a_failed_write_is_reported_without_a_sync() {
    let (mut disk, _) = disk_failing_at(0);
    disk.write(vec![change(1)], true);
    assert!(wait(&mut disk).unwrap_err().contains("injected"));
}

#[test]
fn a_full_queue_neither_loses_a_write_nor_waits_for_a_failed_disk() {
    for (failing_operation, is_stored) in [(-1, true), (0, false)] {
        let (mut disk, storage) = disk_failing_at(failing_operation);
        (0..50).for_each(|key| disk.write(vec![change(key)], true));
        disk.sync(1);
        assert_eq!(wait(&mut disk).is_ok(), is_stored);
        assert_eq!(storage.recover().keys().count(), if is_stored { 50 } else { 0 });
    }
}
