//! The active process's side of the log. The event loop puts its messages behind the gate, and gets them back
//! when a later commit is stored.
//!
//! A separate task appends the commits, so that the heartbeats continue during a long event. It shares no lock
//! with the disk, which a forked copy of the node reads.

use std::time::Duration;

use anyhow::{Context, Result};
use glomers_runtime::node::disk::Disk;
use glomers_stdio::process::TrackedDisk;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::entry::{Lineage, encode};
use super::marker::Marker;
use super::stream::{Stream, Trouble};
use super::trim::{self, Pass};
use super::writer::{Deposed, Writer};
use crate::health::Health;

/// An idle process appends an empty commit after this time, so that no standby claims the node.
const HEARTBEAT: Duration = Duration::from_millis(500);

/// The time between two checks of the stream.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The node takes no more input while this many bytes of writes and messages wait for a commit.
const MAX_WAITING_BYTES: usize = 8 << 20;

/// The memory that a message takes in addition to its texts.
const MESSAGE_OVERHEAD: usize = 128;

/// What a message behind the gate is.
#[derive(Clone, Copy)]
pub(crate) enum Outgoing {
    /// It comes from the node's outbox.
    Message,
    /// It is the driver's error reply to a client.
    Error,
    /// It is the outcome of an upgrade request, and its destination is a subject.
    Outcome,
}

/// A message's kind, destination and body.
pub(crate) type Held = (Outgoing, String, String);

struct Commit {
    changes: Vec<u8>,
    /// Set if the commit ends a pass.
    base: Option<u64>,
    lineage: Lineage,
    resigns: bool,
}

/// The log after its last finished commit, which may be a heartbeat.
#[derive(Clone, Copy, Default)]
struct Progress {
    /// How many of the event loop's commits are stored.
    commits: u64,
    number: u64,
    base: u64,
    /// See [`Writer::bytes`].
    bytes: u64,
}

pub(crate) struct Gate {
    writer: u64,
    commits: mpsc::UnboundedSender<Commit>,
    progress: watch::Receiver<Progress>,
    /// How many commits have been sent.
    sent: u64,
    /// The messages that leave after the commit in flight, if there is one.
    in_flight: Option<Vec<Held>>,
    /// The messages that need the next commit, and their size.
    waiting: Vec<Held>,
    waiting_bytes: usize,
    lineage: Lineage,
    is_lineage_new: bool,
    /// The running pass, with the progress before it.
    pass: Option<(Pass, Progress)>,
    /// How many of [`Progress::bytes`] are no longer needed.
    trimmed_bytes: u64,
    /// The stream's limit at the last check.
    max_bytes: watch::Receiver<Option<u64>>,
}

impl Gate {
    /// Starts the task of a writer that has claimed the log.
    pub(super) fn new(
        writer: Writer,
        marker: Marker,
        max_bytes: Option<u64>,
        warn: mpsc::Sender<String>,
    ) -> Gate {
        let (commits, queue) = mpsc::unbounded_channel();
        let (report, progress) = watch::channel(Progress::of(&writer, 0));
        let (id, lineage) = (writer.id, writer.head.plugin.clone());
        let (limit, max_bytes) = watch::channel(max_bytes);
        let check =
            check_and_purge(writer.stream.clone(), writer.health.clone(), progress.clone(), limit, warn);
        tokio::spawn(async {
            tokio::select! {
                _ = write(writer, marker, queue, report) => {}
                () = check => {}
            }
        });
        Gate {
            writer: id,
            commits,
            progress,
            sent: 0,
            in_flight: None,
            waiting: Vec::new(),
            waiting_bytes: 0,
            lineage,
            is_lineage_new: false,
            pass: None,
            trimmed_bytes: 0,
            max_bytes,
        }
    }

    /// The queue group in which to receive the node's messages. A server names the groups when it routes a
    /// message, so a delayed one cannot reach a later claim's subscription.
    pub fn queue_group(&self) -> String {
        self.writer.to_string()
    }

    /// The versions as of the next commit.
    pub fn lineage(&self) -> &Lineage {
        &self.lineage
    }

    pub fn set_lineage(&mut self, lineage: Lineage) {
        (self.lineage, self.is_lineage_new) = (lineage, true);
    }

    pub fn hold(&mut self, kind: Outgoing, dest: &str, body: &str) {
        self.waiting_bytes += MESSAGE_OVERHEAD + dest.len() + body.len();
        self.waiting.push((kind, dest.to_owned(), body.to_owned()));
    }

    /// Whether the node must wait for the commit in flight before it handles another event.
    pub fn is_congested(&self, disk: &TrackedDisk) -> bool {
        self.waiting_bytes + disk.written_bytes() > MAX_WAITING_BYTES
    }

    pub fn is_committing(&self) -> bool {
        self.in_flight.is_some()
    }

    /// Begins a commit, if none is in flight and there is a reason for one. Call it only between two events.
    pub fn commit(&mut self, disk: &mut TrackedDisk, resigns: bool) -> Result<()> {
        if self.is_committing() {
            return Ok(());
        }
        let progress = *self.progress.borrow();
        if self.pass.is_none()
            && trim::is_due(disk.contents(), progress.bytes - self.trimmed_bytes, *self.max_bytes.borrow())
        {
            self.pass = Some((Pass::new(disk.contents()), progress));
        }
        let has_news = self.waiting_bytes + disk.written_bytes() > 0 || self.is_lineage_new;
        if !has_news && !resigns && self.pass.is_none() {
            return Ok(());
        }
        let mut changes = Vec::new();
        disk.take_changes()
            .context("the plugin changed keys of more than twice --max-disk in one event")?
            .for_each(|change| encode(&mut changes, &change.key, change.value.as_deref()));
        let base =
            self.pass.take_if(|(pass, _)| pass.copy(disk.contents(), &mut changes)).map(|(_, before)| {
                self.trimmed_bytes = before.bytes;
                before.number + 1
            });
        // If the task has ended, `release` reports that.
        let _ = self.commits.send(Commit { changes, base, lineage: self.lineage.clone(), resigns });
        self.in_flight = Some(std::mem::take(&mut self.waiting));
        (self.sent, self.waiting_bytes, self.is_lineage_new) = (self.sent + 1, 0, false);
        Ok(())
    }

    /// Waits for the log to grow, and returns the messages that may now leave. Returns `None` if this process
    /// is no longer active.
    pub async fn release(&mut self) -> Option<Vec<Held>> {
        self.progress.changed().await.ok()?;
        let is_stored = self.progress.borrow_and_update().commits == self.sent;
        Some(self.in_flight.take_if(|_| is_stored).unwrap_or_default())
    }
}

impl Progress {
    fn of(writer: &Writer, commits: u64) -> Progress {
        Progress { commits, number: writer.position.number, base: writer.head.base, bytes: writer.bytes }
    }
}

/// Appends the event loop's commits and the heartbeats, until the writer resigns or is deposed.
async fn write(
    mut writer: Writer,
    mut marker: Marker,
    mut queue: mpsc::UnboundedReceiver<Commit>,
    report: watch::Sender<Progress>,
) -> Result<(), Deposed> {
    let mut commits = 0;
    while !writer.head.resigns {
        match timeout(HEARTBEAT, queue.recv()).await {
            Ok(Some(Commit { changes, base, lineage, resigns })) => {
                let base = base.unwrap_or(writer.head.base);
                writer
                    .commit(&changes, |head| {
                        (head.base, head.plugin, head.resigns) = (base, lineage, resigns)
                    })
                    .await?;
                commits += 1;
            }
            Ok(None) => break,
            Err(_) => writer.commit(&[], |_| ()).await?,
        }
        // The claim has created the file, so this cannot fail.
        let _ = marker.store(writer.position);
        report.send_replace(Progress::of(&writer, commits));
    }
    Ok(())
}

/// Deletes the entries before each new base, and logs why appends wait. Returns if the stream lacks a later one, or could drop one.
async fn check_and_purge(
    stream: Stream,
    health: Health,
    mut progress: watch::Receiver<Progress>,
    limit: watch::Sender<Option<u64>>,
    warn: mpsc::Sender<String>,
) {
    let (mut has_failed, mut logged) = (false, String::new());
    loop {
        let obstacle = health.lock().standing().obstacle.clone();
        if obstacle != std::mem::replace(&mut logged, obstacle.clone()) && !obstacle.is_empty() {
            let _ = warn.try_send(format!("cannot append to the stream {} yet: {obstacle}", stream.name));
        }
        let base = progress.borrow().base;
        match stream.survey().await.inspect(|extent| _ = limit.send(extent.max_bytes)) {
            Ok(extent) if extent.first < base => {
                let failure = stream.purge(base).await.err();
                if let Some(reason) = failure.as_ref().filter(|_| !has_failed) {
                    let _ = warn.try_send(format!("cannot trim the stream {} yet: {reason}", stream.name));
                }
                has_failed = failure.is_some();
            }
            Ok(extent) if extent.first > base => return,
            Err(Trouble::Refused(_)) => return,
            // An append notices a deleted stream.
            _ => {}
        }
        let _ = timeout(CHECK_INTERVAL, progress.wait_for(|progress| progress.base != base)).await;
    }
}
