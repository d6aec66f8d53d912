//! New versions of a plugin's file. A thread of its own waits for changes and for signals, and compiles: the node's
//! thread only hears of plugins that are ready to run, and keeps answering meanwhile.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context, Result};
use glomers_runtime::guest::Plugin;
use glomers_runtime::node::{Otherwise, SwapOptions};
use signal_hook::consts::{SIGHUP, SIGUSR2};
use signal_hook::iterator::Signals;

use super::fallback::Files;
use super::wake::Sleeper;
use super::watch::{self, anchored};

/// A file is read when it has not changed for this long: whoever writes it is done by then. If not, half a file is
/// rejected, and the rest of it is one more change.
const SETTLE: Duration = Duration::from_millis(100);

/// A file that keeps changing is read this long after the first change.
const MAX_SETTLE: Duration = Duration::from_secs(1);

/// How often the node's thread is woken until it has taken a version: it may just be about to wait.
const WAKE_INTERVAL: Duration = Duration::from_millis(10);

/// Compiles what is in the plugin's file.
pub type Load = Box<dyn Fn(&[u8]) -> Result<Plugin> + Send>;

/// The versions of a plugin's file that come after the first.
pub struct Reload {
    /// What becomes of a state that cannot be handed over.
    pub otherwise: Otherwise,
    ready: UnixStream,
    versions: Receiver<Version>,
    is_ready: Arc<AtomicBool>,
    reason: Sender<Reason>,
    load: SharedLoad,
    /// Present if the node has a data directory.
    files: Mutex<Option<Files>>,
}

type SharedLoad = Arc<Mutex<Load>>;

fn compile(load: &SharedLoad, contents: &[u8]) -> Result<Plugin> {
    load.lock().unwrap_or_else(PoisonError::into_inner)(contents)
}

/// A version of the file.
pub(crate) struct Version {
    /// A plugin that is ready to run with the file's contents, or why there is none.
    pub plugin: Result<(Plugin, Arc<[u8]>)>,
    pub options: SwapOptions,
}

/// Why to look at the file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// It may have changed.
    Change,
    /// A signal or a command asks for a swap, whether the file has changed or not.
    Request(SwapOptions),
}

impl Reload {
    /// From now on SIGHUP and SIGUSR2 mean: read the file again. It had these contents. To be called by the node's thread.
    pub fn on_hangup(path: &Path, contents: &[u8], load: Load, otherwise: Otherwise) -> Result<Reload> {
        let (reason, reasons) = channel();
        let file = File::new(path, contents, load);
        Reload::start(file, contents, reason, reasons, otherwise)
    }

    /// The same, and every change of the file means it, too.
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
        let (signalled, load, first) = (reason.clone(), file.load.clone(), file.seen);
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
            files: Mutex::new(Some(Files::new(contents, first))),
        })
    }

    /// Has the file read and compiled, as a signal would.
    pub(crate) fn request(&self, options: SwapOptions) {
        // The thread lives as long as this sender.
        let _ = self.reason.send(Reason::Request(options));
    }

    /// Compiles another file on this thread.
    pub(super) fn compile(&self, contents: &[u8]) -> Result<Plugin> {
        compile(&self.load, contents)
    }

    pub(super) fn files(&self) -> MutexGuard<'_, Option<Files>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether there is a version. If one comes while the node waits in `read`, it is woken.
    pub(crate) fn is_ready(&self) -> bool {
        self.is_ready.load(SeqCst)
    }

    /// Becomes readable when there is a version.
    pub(crate) fn ready(&self) -> BorrowedFd<'_> {
        self.ready.as_fd()
    }

    /// The newest version, compiled, or why it cannot be used.
    pub(crate) fn take(&self) -> Option<Version> {
        self.is_ready.store(false, SeqCst);
        let _ = (&self.ready).read(&mut [0; 64]);
        self.versions.try_iter().last()
    }
}

/// Tells the node's thread about versions.
struct Announcer {
    version: Sender<Version>,
    announce: UnixStream,
    is_ready: Arc<AtomicBool>,
    node: Sleeper,
}

impl Announcer {
    /// Returns when the node has taken it; false if nobody wants it.
    fn tell(&mut self, version: Version) -> bool {
        if self.version.send(version).is_err() {
            return false;
        }
        // Before the byte: the node may take the version as soon as it is there, and clears this.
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

/// A plugin's file, as it was when it was looked at last.
struct File {
    path: PathBuf,
    seen: blake3::Hash,
    load: SharedLoad,
}

impl File {
    fn new(path: &Path, contents: &[u8], load: Load) -> File {
        File { path: anchored(path), seen: blake3::hash(contents), load: Arc::new(Mutex::new(load)) }
    }

    /// Compiles every version, for as long as someone wants to know.
    fn follow(mut self, reasons: &Receiver<Reason>, mut announcer: Announcer) {
        while let Ok(reason) = reasons.recv() {
            let reason = if reason == Reason::Change { settle(reasons) } else { reason };
            let Some(plugin) = self.look(reason != Reason::Change) else { continue };
            let options =
                if let Reason::Request(options) = reason { options } else { SwapOptions::default() };
            if !announcer.tell(Version { plugin, options }) {
                return;
            }
        }
    }

    /// The file's plugin, if it has changed or is wanted anyway.
    fn look(&mut self, is_wanted: bool) -> Option<Result<(Plugin, Arc<[u8]>)>> {
        let contents = match fs::read(&self.path) {
            Ok(contents) => contents,
            // Between the old file and the new one there may be none.
            Err(error) if error.kind() == io::ErrorKind::NotFound && !is_wanted => return None,
            Err(error) => {
                return Some(Err(error).with_context(|| format!("cannot read {}", self.path.display())));
            }
        };
        let hash = blake3::hash(&contents);
        if hash == self.seen && !is_wanted {
            return None;
        }
        self.seen = hash;
        let plugin = compile(&self.load, &contents).map(|plugin| (plugin, contents.into()));
        Some(plugin.with_context(|| format!("cannot use {}", self.path.display())))
    }
}

/// Waits until a file that has changed is likely to be whole. A request ends the wait, and is returned.
fn settle(reasons: &Receiver<Reason>) -> Reason {
    let began = Instant::now();
    loop {
        let patience = SETTLE.min(MAX_SETTLE.saturating_sub(began.elapsed()));
        match reasons.recv_timeout(patience) {
            Ok(Reason::Change) if !patience.is_zero() => {}
            Ok(Reason::Change) | Err(_) => return Reason::Change,
            Ok(request) => return request,
        }
    }
}
