//! The [`Environment`] of a node that runs in real time. The simulator and transcript tests have their own,
//! in virtual time.

use std::collections::{BTreeSet, HashMap};
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use glomers_protocol::file_name;
use glomers_runtime::guest::{Level, Origin, Trap};
use glomers_runtime::node::disk::{Disk, DiskLimits, Memory};
use glomers_runtime::node::{DiskFormat, Environment, log_prefix};
use serde_json::json;

use super::disk::{FileDisk, TrackedDisk, has_disk};
use super::{Options, copy};

/// An environment that uses the operating system's clocks and random numbers, keeps the disk in a directory,
/// and logs to standard error.
pub struct Process {
    started: Instant,
    log: Log,
    data: Data,
    disk: Option<NodeDisk>,
    /// Whether the last attempt to open the disk has failed.
    lacks_disk: bool,
    /// Set for a node of a real service: the names of its outside services.
    outside_services: Option<Vec<String>>,
    /// What the driver knows of the services' formats. It stays empty if the driver has no services.
    pub formats: Formats,
}

/// The facts with which a node refuses a version that cannot read the services' data. They are plain values,
/// because a forked copy cannot take a lock that another thread held.
#[derive(Default)]
pub struct Formats {
    /// See [`Environment::service_formats`].
    pub in_services: BTreeSet<u32>,
    /// See [`Environment::format_of`].
    pub by_version: HashMap<[u8; 32], DiskFormat>,
}

/// The options of the log on standard error.
#[derive(Clone, Copy, Debug)]
pub struct Log {
    /// Lines below this level are not written.
    pub level: Level,
    /// The format of each log line.
    pub format: LogFormat,
}

/// The format of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum LogFormat {
    /// Plain text: node, level, origin and text.
    Text,
    /// One JSON object per line, with the same fields and the time.
    Json,
}

/// The location and the size limits of the nodes' disks.
#[derive(Clone, Debug, Default)]
pub struct Data {
    /// The directory that has a subdirectory for each node. With `None`, disks are kept in memory.
    pub directory: Option<PathBuf>,
    /// The size limits of each disk.
    pub limits: DiskLimits,
}

enum NodeDisk {
    File(FileDisk),
    Memory(Memory),
    Tracked(TrackedDisk),
}

impl Process {
    pub(crate) fn new(log: Log, data: Data) -> Process {
        Process {
            started: Instant::now(),
            log,
            data,
            disk: None,
            lacks_disk: false,
            outside_services: None,
            formats: Formats::default(),
        }
    }

    /// The environment of a real service, which [contains crashes](Environment::contains_crashes). Without a data
    /// directory, the plugin's use of the disk fails. Its imports cannot decide that earlier, because most SDKs always
    /// import the interface.
    pub fn of_service(options: &Options, outside_services: Vec<String>) -> Process {
        Process {
            outside_services: Some(outside_services),
            ..Process::new(options.log, options.data.clone())
        }
    }

    /// Gives the node this disk instead of a file. Call it before `init`.
    pub fn set_tracked_disk(&mut self, disk: TrackedDisk) {
        self.disk = Some(NodeDisk::Tracked(disk));
    }

    /// The disk from [`Process::set_tracked_disk`].
    pub fn tracked_disk(&mut self) -> Option<&mut TrackedDisk> {
        match &mut self.disk {
            Some(NodeDisk::Tracked(disk)) => Some(disk),
            _ => None,
        }
    }

    /// The time at which the node's clock was zero.
    pub(crate) fn origin(&self) -> Instant {
        self.started
    }

    pub(super) fn data_directory(&self) -> Option<&std::path::Path> {
        self.data.directory.as_deref()
    }

    /// Logs the trap that ended the plugin. `occasion` describes what the node was doing, such as "on a
    /// timer".
    pub(super) fn report(&mut self, node: &str, occasion: &str, trap: &Trap) {
        let is_disk_failure = self.lacks_disk || file_disk(self).is_some_and(|disk| disk.has_failed());
        let mut log = |line: &str| self.log(node, Level::Error, Origin::Host, line);
        if !is_disk_failure && trap.cause != Some(glomers_runtime::sandbox::TrapCause::Unsupported) {
            log(&format!("the plugin crashed {occasion}:"));
        }
        log(&trap.reason);
        trap.frames.iter().filter(|_| !is_disk_failure).for_each(|frame| log(&format!("    at {frame}")));
    }
}

/// The node's disk, if it is in a file and the node has used it.
pub fn file_disk(process: &mut Process) -> Option<&mut FileDisk> {
    match &mut process.disk {
        Some(NodeDisk::File(file_disk)) => Some(file_disk),
        _ => None,
    }
}

impl Environment for Process {
    fn now_ns(&mut self) -> u64 {
        // The cast is safe, because a `u64` holds 584 years in nanoseconds.
        self.started.elapsed().as_nanos() as u64
    }

    fn wall_clock_ns(&mut self) -> u64 {
        SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as u64)
    }

    fn random(&mut self) -> u64 {
        getrandom::u64().expect("the operating system has random numbers")
    }

    fn may_have_data(&mut self, node: &str) -> bool {
        self.disk.is_some() || self.data.directory.as_ref().is_some_and(|it| has_disk(it, node))
    }

    fn is_outside_service(&mut self, name: &str) -> bool {
        self.outside_services.iter().flatten().any(|service| service == name)
    }

    fn contains_crashes(&mut self) -> bool {
        self.outside_services.is_some()
    }

    fn service_formats(&mut self) -> BTreeSet<u32> {
        self.formats.in_services.clone()
    }

    fn format_of(&mut self, version: [u8; 32]) -> Option<DiskFormat> {
        self.formats.by_version.get(&version).cloned()
    }

    fn disk(&mut self, node: &str) -> Result<&mut dyn Disk, String> {
        if self.disk.is_none() {
            self.lacks_disk = true;
            let Data { directory, limits } = &self.data;
            self.disk = Some(match directory {
                None if self.outside_services.is_some() => {
                    return Err("its plugin uses one, so start it with --data DIR".to_owned());
                }
                _ if copy::is_copy() && !directory.as_ref().is_some_and(|it| has_disk(it, node)) => {
                    NodeDisk::Memory(Memory::new(*limits))
                }
                // Opening the file would lock the node out, so the node must make this check itself.
                _ if copy::is_in_background() => signal_hook::low_level::exit(1),
                Some(directory) => {
                    let state = if has_disk(directory, node) {
                        "holds data from an earlier run"
                    } else {
                        "is new and empty"
                    };
                    let disk = FileDisk::open(directory, node, *limits)?;
                    let folder = directory.join(file_name(node));
                    let folder = std::path::absolute(&folder).unwrap_or(folder);
                    self.log(
                        node,
                        Level::Info,
                        Origin::Host,
                        &format!("the data directory {} {state}", folder.display()),
                    );
                    NodeDisk::File(disk)
                }
                None => {
                    let disk = NodeDisk::Memory(Memory::new(*limits));
                    let text = "the plugin's disk is in memory and will be lost when this process exits; pass \
                         --data DIR to keep it";
                    self.log(node, Level::Info, Origin::Host, text);
                    disk
                }
            });
        }
        self.lacks_disk = false;
        Ok(match self.disk.as_mut().expect("it has just been opened") {
            NodeDisk::File(file_disk) => file_disk,
            NodeDisk::Memory(memory) => memory,
            NodeDisk::Tracked(tracked) => tracked,
        })
    }

    fn log(&mut self, node: &str, level: Level, origin: Origin, text: &str) {
        self.log.write(node, level, origin, text);
    }
}

impl Log {
    /// Logs `text` as prefixed lines, or as one JSON object. Write errors are ignored, because a closed
    /// standard error must not stop the node.
    pub fn write(self, node: &str, level: Level, origin: Origin, text: &str) {
        if level < self.level {
            return;
        }
        if self.format == LogFormat::Json {
            let time = jiff::Timestamp::now().to_string();
            let line = json!({
                "time": time, "level": level.name(), "node": node, "origin": origin.name(), "text": text,
            });
            let _ = writeln!(io::stderr(), "{line}");
            return;
        }
        let prefix = log_prefix(node, level, origin);
        let mut stderr = io::stderr().lock();
        for line in text.lines() {
            let _ = writeln!(stderr, "{prefix}{}", glomers_protocol::printable(line));
        }
    }
}
