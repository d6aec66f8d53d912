//! Reloads a plugin's file. A background thread waits for changes and signals, and compiles each new version,
//! so the node keeps serving until that version is ready.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context, Result};
use glomers_runtime::guest::{Level, Origin, Plugin};
use glomers_runtime::node::{Otherwise, SwapOptions};
use signal_hook::consts::{SIGHUP, SIGUSR2};
use signal_hook::flag;
use signal_hook::iterator::Signals;

use super::environment::Log;
use super::fallback::Files;
use super::wake::Sleeper;
use super::watch::{self, anchored};

/// A changed file is read once it has been stable for this long. If its writer has not finished, the partial
/// file is rejected, and the next write triggers another reload.
const SETTLE: Duration = Duration::from_millis(100);

/// A file that keeps changing is read this long after the first change.
const MAX_SETTLE: Duration = Duration::from_secs(1);

/// How often the node's thread is interrupted until it takes a new version. One signal is not enough, because
/// it can arrive just before the thread blocks.
const WAKE_INTERVAL: Duration = Duration::from_millis(10);

/// Whether a signal has asked for a reload since [`hold_reload_signals`].
static HAS_EARLY_SIGNAL: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// Keeps SIGHUP and SIGUSR2 from ending a node that has no [`Reload`] yet.
pub fn hold_reload_signals() -> io::Result<()> {
    [SIGHUP, SIGUSR2]
        .into_iter()
        .try_for_each(|signal| flag::register(signal, HAS_EARLY_SIGNAL.clone()).map(drop))
}

/// Compiles the contents of a plugin's file.
pub type Load = Box<dyn Fn(&[u8]) -> Result<Plugin> + Send>;

/// Delivers newly compiled versions of a plugin's file to the node's thread.
pub struct Reload {
    /// What a swap does if the state cannot be transferred.
    pub otherwise: Otherwise,
    ready: UnixStream,
    versions: Receiver<Version>,
    is_ready: Arc<AtomicBool>,
    reason: Sender<Reason>,
    load: SharedLoad,
    log: Arc<OnceLock<Log>>,
    /// The plugin files to store after a rollback. `None` if the node has no data directory.
    files: Mutex<Option<Files>>,
}

type SharedLoad = Arc<Mutex<Load>>;

fn compile(load: &SharedLoad, contents: &[u8]) -> Result<Plugin> {
    load.lock().unwrap_or_else(PoisonError::into_inner)(contents)
}

/// The result of one reload, with the options for its swap.
pub struct Version {
    /// The compiled plugin and the file's contents, or the error from reading or compiling the file.
    pub plugin: Result<(Plugin, Arc<[u8]>)>,
    /// The options of the swap.
    pub options: SwapOptions,
}

/// The trigger of a reload.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// The file may have changed.
    Change,
    /// A signal or a command asks for a swap, whether the file has changed or not.
    Request(SwapOptions),
}

impl Reload {
    /// Reloads the file on each SIGHUP or SIGUSR2. `contents` is the running version. Call this on the node's
    /// thread, because the calling thread is interrupted when a version is ready.
    pub fn on_hangup(path: &Path, contents: &[u8], load: Load, otherwise: Otherwise) -> Result<Reload> {
        let (reason, reasons) = channel();
        let file = File::new(path, contents, load);
        Reload::start(file, contents, reason, reasons, otherwise)
    }

    /// Like [`Reload::on_hangup`], but also reloads the file whenever it changes.
    pub fn watch(path: &Path, contents: &[u8], load: Load, otherwise: Otherwise) -> Result<Reload> {
        let (reason, reasons) = channel();
        let change = reason.clone();
        let file = File::new(path, contents, load);
        watch::start(file.path.clone(), move || change.send(Reason::Change).is_ok())
            .with_context(|| format!("cannot watch {}", path.display()))?;
        Reload::start(file, contents, reason, reasons, otherwise)
    }

    fn start(
        file: File,
        contents: &[u8],
        reason: Sender<Reason>,
        reasons: Receiver<Reason>,
        otherwise: Otherwise,
    ) -> Result<Reload> {
        let mut hangups = Signals::new([SIGHUP, SIGUSR2])?;
        // The file may have been replaced after the node had read it.
        if HAS_EARLY_SIGNAL.load(SeqCst) {
            let _ = reason.send(Reason::Change);
        }
        let (signalled, load, log, first) = (reason.clone(), file.load.clone(), file.log.clone(), file.seen);
        thread::Builder::new().name("hangup".into()).spawn(move || {
            for signal in hangups.forever() {
                if signalled.send(Reason::Request(SwapOptions::default().forced(signal == SIGUSR2))).is_err()
                {
                    return;
                }
            }
        })?;
        let (ready, announce) = UnixStream::pair()?;
        ready.set_nonblocking(true)?;
        let (version, versions) = channel();
        let is_ready = Arc::<AtomicBool>::default();
        let announcer =
            Announcer { version, announce, is_ready: is_ready.clone(), node: Sleeper::this_thread()? };
        thread::Builder::new().name("reload".into()).spawn(move || file.follow(&reasons, announcer))?;
        Ok(Reload {
            otherwise,
            ready,
            versions,
            is_ready,
            reason,
            load,
            log,
            files: Mutex::new(Some(Files::new(contents, first))),
        })
    }

    /// Makes the reload thread log each change before it compiles the file, which can take many seconds.
    pub(super) fn log_changes(&self, log: Log) {
        self.log.get_or_init(|| log);
    }

    /// Compiles another file on this thread.
    pub fn compile(&self, contents: &[u8]) -> Result<Plugin> {
        compile(&self.load, contents)
    }

    pub(super) fn files(&self) -> MutexGuard<'_, Option<Files>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a new version is waiting. If one arrives while the node blocks in `read`, a signal interrupts
    /// the call.
    pub(crate) fn is_ready(&self) -> bool {
        self.is_ready.load(SeqCst)
    }
}

/// Takes the result of the latest reload, and discards any earlier ones.
pub fn take_version(reload: &Reload) -> Option<Version> {
    reload.is_ready.store(false, SeqCst);
    let _ = (&reload.ready).read(&mut [0; 64]);
    reload.versions.try_iter().last()
}

/// Asks the reload thread to read and compile the file, as a signal does.
pub fn request_reload(reload: &Reload, options: SwapOptions) {
    // The reload thread runs for as long as this sender exists, so the error can be ignored.
    let _ = reload.reason.send(Reason::Request(options));
}

/// A descriptor that becomes readable when a new version is waiting.
pub fn version_ready(reload: &Reload) -> BorrowedFd<'_> {
    reload.ready.as_fd()
}

/// Passes new versions to the node's thread, and wakes it.
struct Announcer {
    version: Sender<Version>,
    announce: UnixStream,
    is_ready: Arc<AtomicBool>,
    node: Sleeper,
}

impl Announcer {
    /// Sends a version, and blocks until the node takes it. Returns `false` if the node has ended.
    fn deliver(&mut self, version: Version) -> bool {
        if self.version.send(version).is_err() {
            return false;
        }
        // Set the flag before writing the wake-up byte, because the node clears the flag as soon as it wakes.
        self.is_ready.store(true, SeqCst);
        if self.announce.write_all(&[0]).is_err() {
            return false;
        }
        while self.is_ready.load(SeqCst) {
            if !self.node.interrupt() {
                return false;
            }
            thread::sleep(WAKE_INTERVAL);
        }
        true
    }
}

/// A plugin's file, with the hash of its contents at the last read.
struct File {
    path: PathBuf,
    seen: blake3::Hash,
    load: SharedLoad,
    log: Arc<OnceLock<Log>>,
}

impl File {
    fn new(path: &Path, contents: &[u8], load: Load) -> File {
        let load = Arc::new(Mutex::new(load));
        File { path: anchored(path), seen: blake3::hash(contents), load, log: Arc::default() }
    }

    /// Runs the reload thread, which compiles each new version until the node ends.
    fn follow(mut self, reasons: &Receiver<Reason>, mut announcer: Announcer) {
        while let Ok(reason) = reasons.recv() {
            let reason = if reason == Reason::Change { settle(reasons) } else { reason };
            let Some(plugin) = self.load_if_changed(reason != Reason::Change) else { continue };
            let options =
                if let Reason::Request(options) = reason { options } else { SwapOptions::default() };
            if !announcer.deliver(Version { plugin, options }) {
                return;
            }
        }
    }

    /// Reads and compiles the file. Returns `None` if it is unchanged or missing, unless the reload was
    /// explicitly requested.
    fn load_if_changed(&mut self, is_requested: bool) -> Option<Result<(Plugin, Arc<[u8]>)>> {
        let contents = match fs::read(&self.path) {
            Ok(contents) => contents,
            // The file can be missing briefly while a build replaces it.
            Err(error) if error.kind() == io::ErrorKind::NotFound && !is_requested => return None,
            Err(error) => {
                return Some(Err(error).with_context(|| format!("cannot read {}", self.path.display())));
            }
        };
        let hash = blake3::hash(&contents);
        if hash == self.seen && !is_requested {
            return None;
        }
        if let Some(log) = self.log.get().filter(|_| hash != self.seen) {
            log.write(
                "",
                Level::Info,
                Origin::Host,
                "the plugin's file has changed; compiling the new version",
            );
        }
        self.seen = hash;
        let plugin = compile(&self.load, &contents).map(|plugin| (plugin, contents.into()));
        Some(plugin.with_context(|| format!("cannot use {}", self.path.display())))
    }
}

/// Waits until the file stops changing, so that it is probably complete. An explicit request ends the wait,
/// and is returned.
fn settle(reasons: &Receiver<Reason>) -> Reason {
    let began = Instant::now();
    loop {
        let timeout = SETTLE.min(MAX_SETTLE.saturating_sub(began.elapsed()));
        match reasons.recv_timeout(timeout) {
            Ok(Reason::Change) if !timeout.is_zero() => {}
            Ok(Reason::Change) | Err(_) => return Reason::Change,
            Ok(request) => return request,
        }
    }
}
