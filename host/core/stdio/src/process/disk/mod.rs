//! A node's durable disk: a redb file under `--data`. A background thread writes it, so a sync never blocks
//! the node, and pending syncs share one commit. The node blocks only if it writes faster than the disk can
//! commit.

mod guard;
#[cfg(test)]
mod tests;
mod tracked;

use std::collections::VecDeque;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write as _};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, TryRecvError, channel};
use std::thread;
use std::time::{Duration, Instant};

use glomers_protocol::file_name;
use glomers_runtime::guest::Change;
use glomers_runtime::node::disk::{Contents, Disk, DiskLimits};
use redb::{Database, DatabaseError, ReadableDatabase, ReadableTable, StorageError, TableDefinition};

use self::guard::Guard;
pub use self::tracked::TrackedDisk;

/// The name of the database file in a node's data directory.
const FILE: &str = "disk.redb";

const TABLE: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("disk");

/// The size of redb's page cache. Reads are served from [`Contents`], so a large cache would only hold a
/// second copy.
const CACHE_BYTES: usize = 8 << 20;

/// A write waits while the uncommitted ones take more memory than this.
const MAX_QUEUED_BYTES: usize = 8 << 20;

/// The estimated memory overhead of a queued write, and of each change in it.
const OVERHEAD_BYTES: usize = 128;

/// How often an idle writer checks that its file is still in place.
const IDLE_CHECK: Duration = Duration::from_secs(1);

const LOCK_WAIT: Duration = Duration::from_secs(1);

/// A disk that is kept in a file.
pub struct FileDisk {
    contents: Contents,
    work: Sender<Work>,
    /// The size of the queued writes that are not yet known to be committed.
    queued_bytes: usize,
    /// Receives the size of each committed batch, which is subtracted from `queued_bytes`.
    released: Receiver<usize>,
    /// Receives the call ID of each completed sync, or the error that stopped the writer.
    done: Receiver<Result<u64, String>>,
    /// Becomes readable when `done` has a result.
    ready: UnixStream,
    /// When each unfinished sync began, oldest first.
    outstanding: VecDeque<Instant>,
    guard: Arc<Guard>,
    has_failed: bool,
}

enum Work {
    Write(Vec<Change>),
    Sync(u64),
}

impl Work {
    /// Estimates the memory that this item takes in the queue. Syncs count as 0, because the limit on open
    /// calls already bounds them.
    fn bytes(&self) -> usize {
        let Work::Write(changes) = self else { return 0 };
        let bytes =
            |Change { key, value }: &Change| OVERHEAD_BYTES + key.len() + value.as_ref().map_or(0, Vec::len);
        OVERHEAD_BYTES + changes.iter().map(bytes).sum::<usize>()
    }
}

/// Whether the directory `data` contains a disk file for `node`.
pub fn has_disk(data: &Path, node: &str) -> bool {
    data.join(file_name(node)).join(FILE).exists()
}

/// Creates a node's disk with these entries, or leaves no file. It fails if the disk exists.
pub fn create_disk(data: &Path, node: &str, entries: Vec<Change>) -> anyhow::Result<()> {
    let folder = data.join(file_name(node));
    fs::create_dir_all(&folder)?;
    create(&folder.join(FILE), |database| Ok(commit(database, vec![Work::Write(entries)]).map(drop)?))
}

impl FileDisk {
    /// Opens a node's disk, or creates an empty one. If the file is damaged or in use by another process,
    /// returns a one-line error and leaves the file unchanged.
    pub fn open(data: &Path, node: &str, limits: DiskLimits) -> Result<FileDisk, String> {
        let folder = data.join(file_name(node));
        let file = folder.join(FILE);
        let cannot = |error: &dyn std::fmt::Display| format!("cannot open {}: {error}", file.display());
        super::survive_file_size_limit().map_err(|error| cannot(&error))?;
        fs::create_dir_all(&folder).map_err(|error| cannot(&error))?;
        let database = open_when_free(&file).map_err(|error| match error {
            DatabaseError::DatabaseAlreadyOpen => {
                let process = process_with_open(&file).map_or("it".to_owned(), |id| format!("process {id}"));
cannot(&format!("another process is running this node; stop {process}, or choose another --data"))
            }
            DatabaseError::Storage(StorageError::Corrupted(what)) => cannot(&format!(
                "it is damaged ({what}) and was left unchanged; if the other nodes hold its data, move the \
                 file away and restart this node, so that it recovers from them. Otherwise stop all nodes and \
                 restore all of them from one backup; restoring only this one can lose acknowledged writes \
                 (see \"Backup and recovery\" in cluster.md)"
            )),
            error => cannot(&error),
        })?;
        // Earlier releases let other users read the file.
        if fs::metadata(&file).is_ok_and(|it| it.permissions().mode() & 0o077 != 0) {
            fs::set_permissions(&file, PermissionsExt::from_mode(0o600)).map_err(|error| {
                cannot(&format!("{error}; give it the mode 0600, or make this user its owner"))
            })?;
        }
        FileDisk::start(database, &file, limits).map_err(|error| cannot(&error))
    }

    /// Loads the contents and starts the writer thread.
    fn start(database: Database, file: &Path, limits: DiskLimits) -> anyhow::Result<FileDisk> {
        let contents = read(&database, limits)?;
        let (ready, announce) = UnixStream::pair()?;
        ready.set_nonblocking(true)?;
        // A blocking write could deadlock with a node that waits for the writer. No wake-up is lost, because
        // a full socket is already readable.
        announce.set_nonblocking(true)?;
        let ((work, queue), (report, done), (release, released)) = (channel(), channel(), channel());
        let guard = Arc::new(Guard::new(file)?);
        let reporter = Reporter { report, release, announce, guard: Arc::clone(&guard) };
        let write = move || write_all(database, &queue, reporter);
        thread::Builder::new().name("disk".into()).spawn(write)?;
        Ok(FileDisk {
            contents,
            work,
            queued_bytes: 0,
            released,
            done,
            ready,
            outstanding: VecDeque::new(),
            guard,
            has_failed: false,
        })
    }

    /// When the oldest unfinished sync began.
    pub fn syncing_since(&self) -> Option<Instant> {
        self.outstanding.front().copied()
    }

    /// Whether [`FileDisk::take_done`] has returned an error.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Describes the loss, if the file has been removed or replaced.
    pub fn loss(&self) -> Option<String> {
        self.guard.check().err()
    }

    /// Becomes readable when a sync is done or the disk has failed.
    pub fn ready(&self) -> BorrowedFd<'_> {
        self.ready.as_fd()
    }

    /// Returns the call ID of the next completed sync, or the error that stopped the writer. It does not
    /// block.
    pub fn take_done(&mut self) -> Option<Result<u64, String>> {
        // Drain the wake-up bytes and then check the channel again, so that a sync that completes in between
        // is not missed.
        let received = self.done.try_recv().or_else(|_| {
            while let Ok(1..) = self.ready.read(&mut [0; 256]) {}
            self.done.try_recv()
        });
        let done = match received {
            Ok(done) => done,
            Err(TryRecvError::Empty) => return None,
            Err(TryRecvError::Disconnected) => Err("the writer thread has crashed".to_owned()),
        };
        self.outstanding.pop_front();
        self.has_failed |= done.is_err();
        let (file, advice) =
            (self.guard.path.display(), "free some space or repair the disk, then restart the node");
        Some(done.map_err(|error| {
            self.loss().unwrap_or_else(|| format!("cannot write {file}: {error}; {advice}"))
        }))
    }

    /// Waits until all writes are durable, and forgets the open syncs. Returns false if the disk has failed.
    pub(super) fn flush(&mut self) -> bool {
        self.sync(0);
        while !self.has_failed && !self.outstanding.is_empty() {
            if self.take_done().is_none() {
                thread::sleep(Duration::from_millis(1));
            }
        }
        !self.has_failed
    }

    fn enqueue(&mut self, work: Work) {
        self.queued_bytes += work.bytes();
        self.queued_bytes -= self.released.try_iter().sum::<usize>();
        // Sending fails only if the writer has stopped, which `take_done` reports.
        let _ = self.work.send(work);
    }
}

impl Disk for FileDisk {
    fn contents(&mut self) -> &mut Contents {
        &mut self.contents
    }

    /// Queues the changes for the writer. They are always atomic, because a write is never split across
    /// transactions.
    fn write(&mut self, changes: Vec<Change>, _is_whole: bool) {
        while self.queued_bytes > MAX_QUEUED_BYTES
            && let Ok(bytes) = self.released.recv()
        {
            self.queued_bytes -= bytes;
        }
        self.enqueue(Work::Write(changes));
    }

    fn sync(&mut self, call: u64) -> bool {
        self.outstanding.push_back(Instant::now());
        self.enqueue(Work::Sync(call));
        false
    }
}

/// Like [`open`], but waits briefly for the lock. If a node is killed just as it forks, its copy has the lock
/// until that copy first runs.
fn open_when_free(file: &Path) -> Result<Database, DatabaseError> {
    let began = Instant::now();
    loop {
        match open(file) {
            Err(DatabaseError::DatabaseAlreadyOpen) if began.elapsed() < LOCK_WAIT => {
                thread::sleep(LOCK_WAIT / 100)
            }
            result => return result,
        }
    }
}

/// Opens the database, and creates it if it is missing. Creation is atomic, so an empty file must have been
/// truncated, and counts as damaged.
fn open(file: &Path) -> Result<Database, DatabaseError> {
    if !file.exists() {
        create::<DatabaseError>(file, |_| Ok(()))?;
    }
    let mut head = Vec::new();
    File::open(file)?.take(HEAD_BYTES).read_to_end(&mut head)?;
    if head.is_empty() {
        return Err(StorageError::Corrupted("it is empty".to_owned()).into());
    }
    let opened = Database::builder()
        .set_cache_size(CACHE_BYTES)
        .set_check_integrity_on_open(true)
        .open(file)
        .map_err(as_damage);
    if let Err(DatabaseError::Storage(StorageError::Corrupted(_))) = &opened {
        // redb marks the header as open before it checks the file. Undo that, to leave a damaged file
        // unchanged.
        OpenOptions::new().write(true).open(file)?.write_all(&head)?;
    }
    opened
}

/// The ID of the only process that has a file open, if `/proc` shows it.
fn process_with_open(file: &Path) -> Option<u32> {
    let file = fs::canonicalize(file).ok()?;
    let entries = |directory: &str| fs::read_dir(directory).into_iter().flatten().flatten();
    let has_file = |id: &u32| {
        entries(&format!("/proc/{id}/fd"))
            .any(|link| fs::read_link(link.path()).is_ok_and(|target| target == file))
    };
    let mut ids =
        entries("/proc").filter_map(|entry| entry.file_name().to_str()?.parse().ok()).filter(has_file);
    ids.next().filter(|_| ids.next().is_none())
}

/// Creates and fills a database, without replacing one that another process has just created.
fn create<E: From<io::Error> + From<DatabaseError>>(
    file: &Path,
    fill: impl FnOnce(&Database) -> Result<(), E>,
) -> Result<(), E> {
    let folder = fs::canonicalize(file.parent().unwrap_or(file))?;
    // A temporary file has the mode 0600.
    let new = tempfile::Builder::new().prefix(FILE).tempfile_in(&folder)?;
    fill(&Database::create(new.path())?)?;
    new.persist_noclobber(file).map_err(io::Error::from)?;
    File::open(&folder)?.sync_all()?;
    // The directories above may be new too. One that cannot be opened or synced was not created by this node.
    for parent in folder.ancestors().skip(1) {
        let _ = File::open(parent).and_then(|parent| parent.sync_all());
    }
    Ok(())
}

/// How many bytes at the start of the file are saved, so that redb's header can be restored.
const HEAD_BYTES: u64 = 4096;

/// Reclassifies the I/O errors for a truncated file or an unknown format as corruption.
fn as_damage(error: DatabaseError) -> DatabaseError {
    match error {
        DatabaseError::Storage(StorageError::Io(error)) if error.kind() == io::ErrorKind::UnexpectedEof => {
            StorageError::Corrupted("it is truncated".to_owned()).into()
        }
        DatabaseError::Storage(StorageError::Io(error)) if error.kind() == io::ErrorKind::InvalidData => {
            StorageError::Corrupted(error.to_string()).into()
        }
        error => error,
    }
}

fn read(database: &Database, limits: DiskLimits) -> Result<Contents, redb::Error> {
    let mut contents = Contents::new(limits);
    let reading = database.begin_read()?;
    let table = match reading.open_table(TABLE) {
        Err(redb::TableError::TableDoesNotExist(_)) => return Ok(contents),
        table => table?,
    };
    for entry in table.iter()? {
        let (key, value) = entry?;
        contents.apply(&Change { key: key.value().to_vec(), value: Some(value.value().to_vec()) });
    }
    Ok(contents)
}

/// The writer's connection to the node. If the writer panics, the fields drop in this order: the channel is
/// closed before the socket wakes the node.
struct Reporter {
    report: Sender<Result<u64, String>>,
    release: Sender<usize>,
    announce: UnixStream,
    guard: Arc<Guard>,
}

/// Commits the queued work in batches, one transaction each, until the node ends or the disk fails. No sync
/// succeeds after a failure, because it would report lost writes as durable.
fn write_all(database: Database, queue: &Receiver<Work>, mut reporter: Reporter) {
    loop {
        let first = match queue.recv_timeout(IDLE_CHECK) {
            Err(RecvTimeoutError::Disconnected) => return,
            first => first.ok(),
        };
        let batch: Vec<_> = first.into_iter().chain(queue.try_iter()).collect();
        let bytes = batch.iter().map(Work::bytes).sum();
        let committed = reporter.guard.around(|| commit(&database, batch).map_err(|error| error.to_string()));
        let _ = reporter.release.send(bytes);
        match committed {
            Ok(syncs) if syncs.is_empty() => {}
            Ok(syncs) => {
                // Sending fails only when the node has ended.
                syncs.into_iter().for_each(|call| drop(reporter.report.send(Ok(call))));
                let _ = reporter.announce.write_all(&[1]);
            }
            Err(error) => {
                // Closing the database would write to a file that may now hold other data.
                std::mem::forget(database);
                // Closing the socket wakes the node.
                return drop(reporter.report.send(Err(error)));
            }
        }
    }
}

/// Commits a batch in one transaction, and returns the call IDs of the syncs that it completes.
fn commit(database: &Database, queue: Vec<Work>) -> Result<Vec<u64>, redb::Error> {
    if queue.is_empty() {
        return Ok(Vec::new());
    }
    let mut transaction = database.begin_write()?;
    // With a one-phase commit, redb would take a corrupt commit for an interrupted one, and silently roll it
    // back.
    transaction.set_two_phase_commit(true);
    let (mut table, mut syncs) = (transaction.open_table(TABLE)?, Vec::new());
    for work in queue {
        match work {
            Work::Write(changes) => {
                for Change { key, value } in changes {
                    match value {
                        Some(value) => drop(table.insert(&*key, &*value)?),
                        None => drop(table.remove(&*key)?),
                    }
                }
            }
            Work::Sync(call) => syncs.push(call),
        }
    }
    drop(table);
    transaction.commit()?;
    Ok(syncs)
}
