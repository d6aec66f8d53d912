//! What a node in a process of its own runs on. The bench and conversations have an [`Environment`] of their own, in
//! virtual time.

use std::io::{self, Write};
use std::path::PathBuf;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use glomers_protocol::file_name;
use glomers_runtime::guest::{Level, Origin, Trap};
use glomers_runtime::node::disk::{Disk, DiskLimits, Memory};
use glomers_runtime::node::{Environment, log_prefix};
use serde_json::json;

use super::disk::{Stored, has_disk};

/// The real world: the operating system's clocks and random numbers, a directory for the disk, and standard error for the
/// log.
pub struct Process {
    started: Instant,
    log: Log,
    data: Data,
    disk: Option<NodeDisk>,
}

/// What is written to standard error, and how.
#[derive(Clone, Copy, Debug)]
pub struct Log {
    /// Lines below this level are not written.
    pub level: Level,
    /// The form of a line.
    pub format: LogFormat,
}

/// The form of a line of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// Plain text: node, level, origin and text.
    Text,
    /// One JSON object per line, with the same fields and the time.
    Json,
}

/// Where nodes keep their disks, and how much these hold.
#[derive(Clone, Debug, Default)]
pub struct Data {
    /// A directory, in which each node has one of its own; in memory without it.
    pub directory: Option<PathBuf>,
    /// How much a disk holds.
    pub limits: DiskLimits,
}

enum NodeDisk {
    Stored(Stored),
    Memory(Memory),
}

impl Process {
    pub(super) fn new(log: Log, data: Data) -> Process {
        Process { started: Instant::now(), log, data, disk: None }
    }

    pub(super) fn data_directory(&self) -> Option<&std::path::Path> {
        self.data.directory.as_deref()
    }

    /// The disk, if it is in a file and the node has used it.
    pub(crate) fn stored(&mut self) -> Option<&mut Stored> {
        match &mut self.disk {
            Some(NodeDisk::Stored(stored)) => Some(stored),
            _ => None,
        }
    }

    /// Logs how the plugin died. `occasion` is what the node was doing.
    pub(crate) fn report(&mut self, node: &str, occasion: &str, trap: &Trap) {
        let is_disk_failure = self.stored().is_some_and(|disk| disk.has_failed());
        let mut log = |line: &str| self.log(node, Level::Error, Origin::Host, line);
        if !is_disk_failure && !glomers_runtime::sandbox::shortage::has_caused(trap) {
            log(&format!("the plugin crashed {occasion}:"));
        }
        log(&trap.reason);
        trap.frames.iter().for_each(|frame| log(&format!("    at {frame}")));
    }
}

impl Environment for Process {
    fn now_ns(&mut self) -> u64 {
        // 584 years of uptime fit.
        self.started.elapsed().as_nanos() as u64
    }

    fn wall_clock_ns(&mut self) -> u64 {
        SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as u64)
    }

    fn random(&mut self) -> u64 {
        getrandom::u64().expect("the operating system has random numbers")
    }

    fn disk(&mut self, node: &str) -> Result<&mut dyn Disk, String> {
        if self.disk.is_none() {
            let Data { directory, limits } = &self.data;
            self.disk = Some(match directory {
                Some(directory) => {
                    let state = if has_disk(directory, node) {
                        "holds data from an earlier run"
                    } else {
                        "is new and empty"
                    };
                    let disk = Stored::open(directory, node, *limits)?;
                    let folder = directory.join(file_name(node));
                    let folder = std::path::absolute(&folder).unwrap_or(folder);
                    self.log(
                        node,
                        Level::Info,
                        Origin::Host,
                        &format!("the data directory {} {state}", folder.display()),
                    );
                    NodeDisk::Stored(disk)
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
        Ok(match self.disk.as_mut().expect("it has just been opened") {
            NodeDisk::Stored(stored) => stored,
            NodeDisk::Memory(memory) => memory,
        })
    }

    fn log(&mut self, node: &str, level: Level, origin: Origin, text: &str) {
        self.log.write(node, level, origin, text);
    }
}

impl Log {
    /// One line for each line of text, or one object for all of it. If standard error is closed, nobody wants to know.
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
