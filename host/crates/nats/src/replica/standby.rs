//! A process until it becomes active: it follows the log, replies to status requests, and claims the node.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use async_nats::Client;
use futures_util::{StreamExt, stream};
use glomers_protocol::{HOST, file_name};
use glomers_runtime::guest::{self, Level, Origin};
use glomers_stdio::process::{self, TrackedDisk, fallback, has_disk, take_version};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use super::Role;
use super::entry::{Head, Position};
use super::follower::Follower;
use super::gate::Gate;
use super::marker::Marker;
use super::stream::{Extent, FULL, Stream, Trouble, check_version};
use super::versions::Versions;
use super::writer::{MAX_PART_BYTES, Writer};
use crate::access::server_name;
use crate::health::Health;
use crate::membership::NodeList;
use crate::metrics::Metrics;
use crate::names::Names;
use crate::services::JetStream;
use crate::status::{self, Plugin, PluginFile, Report, Status, WITH_FILE, version_of};
use crate::{Member, admission, duplicates};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A standby claims the node when the stream's leader has had no new entry for this long. One that lacks the
/// running version waits this much longer, so that another one comes first.
const SILENCE: Duration = Duration::from_secs(2);

/// Trouble is reported once it has lasted this long, because a restarting server can give a wrong reply.
const CONFIRMATION: Duration = Duration::from_secs(1);

/// What a process of a replicated node keeps when it is deposed.
pub(crate) struct Replica {
    pub versions: Versions,
    folder: PathBuf,
    /// Whether the process has been able to use the log. If so, it outlasts a loss, and tells new processes of it.
    has_followed: bool,
}

impl Replica {
    /// `plugin` was compiled from `wasm`, which was read from `path`.
    pub fn new(
        node: &str,
        process: &process::Options,
        (plugin, path): (&guest::Plugin, &Path),
        wasm: Vec<u8>,
    ) -> Result<Replica> {
        let Some(data) = &process.data.directory else { bail!("--replicated needs --data DIR") };
        let folder = data.join(file_name(node));
        ensure!(
            !has_disk(data, node),
            "{} holds a local disk, which --replicated would ignore; copy it to JetStream with `{HOST} cluster \
             import` if you have not yet, and pass an empty directory as --data",
            folder.display()
        );
        fallback::disable(&process.reload);
        Ok(Replica { versions: Versions::new(path, &folder, plugin, wasm)?, folder, has_followed: false })
    }
}

/// The latest entry that the node's running processes have seen. Fails if one of them is not replicated.
pub(super) async fn known_to_others(client: &Client, names: &Names, node: &str) -> Result<Position> {
    let reports = status::reports_of(client, names, node).await?;
    ensure!(
        reports.iter().all(|report| report.replica.is_some()),
        "node {node} of the cluster {} is running without --replicated; stop that process first",
        names.cluster()
    );
    Ok(reports.iter().filter_map(|it| Some(it.replica.as_ref()?.position)).max().unwrap_or_default())
}

/// What a standby borrows from its process.
pub(crate) struct Standby<'a> {
    pub jetstream: &'a JetStream,
    pub member: &'a Member,
    pub list: &'a NodeList,
    pub process: &'a process::Options,
    pub file: &'a Plugin,
    pub health: &'a Health,
    pub metrics: &'a Metrics,
    pub warn: &'a mpsc::Sender<String>,
}

/// How long the log must be silent after this entry before a process with the version `own` claims the node.
fn patience(head: &Head, own: &str) -> Duration {
    let has_writer = !head.resigns && head.base != 0;
    SILENCE * (u32::from(has_writer) + u32::from(!head.plugin.admits(own)))
}

impl Standby<'_> {
    fn log(&self, level: Level, text: &str) {
        self.process.log.write(&self.member.node, level, Origin::Host, text);
    }

    /// Returns when this process has claimed the node, with the version that it must run.
    pub async fn take_over(&self, replica: &mut Replica) -> Result<(Gate, TrackedDisk, guest::Plugin)> {
        let (client, names, node) =
            (&self.jetstream.client, Names::new(&self.member.cluster), &self.member.node);
        check_version(&client.server_info().version).map_err(anyhow::Error::msg)?;
        let (mut marker, limits) = (Marker::new(&replica.folder), self.process.data.limits);
        let known = marker.load()?.max(known_to_others(client, &names, node).await?);
        self.health.lock().standing().process = duplicates::identity(client);
        self.health.lock().standing().advance(known, Some(Instant::now()));
        let mut follower = Follower::new(Stream::new(self.jetstream.clone(), &names, node), known, limits);
        let version = self.reply_to_status_requests(&names).await?;
        loop {
            let (extent, plugin) = self.await_silence(&mut follower, replica, &mut marker, &version).await?;
            let mut writer = Writer::new(&follower.stream, &extent, &follower.replay, self.health);
            writer.head.nodes.clone_from(&self.list.current);
            if writer.commit(&[], |head| head.base = head.base.max(extent.origin)).await.is_err() {
                continue;
            }
            marker.store(writer.position)?;
            let (own, stream) = (version_of(plugin.version().into()), &follower.stream.name);
            self.log(Level::Info, &format!("active with the version {own} and the stream {stream}"));
            let mut health = self.health.lock();
            (health.standing().role, health.is_serving) = (Role::Active, false);
            let gate = Gate::new(writer, marker, extent.max_bytes, self.warn.clone());
            return Ok((gate, TrackedDisk::new(follower.replay.contents, limits), plugin));
        }
    }

    /// Follows the log until this process may claim the node.
    async fn await_silence(
        &self,
        follower: &mut Follower,
        replica: &mut Replica,
        marker: &mut Marker,
        version: &watch::Sender<String>,
    ) -> Result<(Extent, guest::Plugin)> {
        let (mut silent_since, mut good_at, mut logged) = (Instant::now(), Instant::now(), String::new());
        loop {
            let (before, asked) = (follower.known, Instant::now());
            let step = self.follow(follower, replica).await;
            // Silence counts only while the stream has a leader, so that its election deposes nobody.
            if step.is_err() || follower.known != before {
                silent_since = Instant::now();
            }
            let news = match step {
                Ok((extent, plugin)) => {
                    let (own, head) = (version_of(plugin.version().into()), &follower.replay.head);
                    marker.store(follower.known)?;
                    (replica.has_followed, good_at) = (true, Instant::now());
                    self.record(follower, asked, &own, version);
                    if silent_since.elapsed() >= patience(head, &own) {
                        return Ok((extent, plugin));
                    }
                    let other = (!head.plugin.admits(&own))
                        .then(|| format!(", but the node runs {}", head.plugin.running));
                    Some((
                        Level::Info,
                        format!("standing by with the version {own}{}", other.unwrap_or_default()),
                    ))
                }
                Err(_) if good_at.elapsed() < CONFIRMATION => None,
                Err(Trouble::Refused(text)) if !replica.has_followed => bail!(text),
                Err(trouble) => self.record_trouble(trouble, &follower.stream),
            };
            if let Some((level, text)) = news.filter(|(_, text)| *text != logged) {
                self.log(level, &text);
                logged = text;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Tells the health check of the trouble, and returns a line for the log.
    fn record_trouble(&self, trouble: Trouble, stream: &Stream) -> Option<(Level, String)> {
        let mut health = self.health.lock();
        match trouble {
            Trouble::Refused(text) => Some((Level::Error, health.disk_loss.insert(text).clone())),
            Trouble::Unavailable(text) => {
                health.standing().obstacle.clone_from(&text);
                Some((Level::Warn, format!("waiting for the stream {}: {text}", stream.name)))
            }
            Trouble::Absent => None,
        }
    }

    /// Reads the new entries, and compiles the version that this process would run.
    async fn follow(
        &self,
        follower: &mut Follower,
        replica: &mut Replica,
    ) -> Result<(Extent, guest::Plugin), Trouble> {
        // A standby swaps nothing, and reads its file itself.
        take_version(&self.process.reload);
        let extent = match follower.catch_up().await {
            Err(Trouble::Absent) => {
                follower.stream.create(false).await?.iter().for_each(|text| self.log(Level::Warn, text));
                follower.catch_up().await?
            }
            extent => extent?,
        };
        let head = &follower.replay.head;
        // A claim may still fit, but the writer is silent only because its own entry does not.
        let room = extent.max_bytes.map_or(u64::MAX, |limit| limit.saturating_sub(extent.bytes));
        if room < (MAX_PART_BYTES + 1024) as u64 && extent.first >= head.base {
            return Err(Trouble::Unavailable(FULL.to_owned()));
        }
        self.list
            .check(&head.nodes, &format!("the stream {}", follower.stream.name))
            .map_err(Trouble::Refused)?;
        if let Err(error) = replica.versions.follow(&head.plugin) {
            self.log(Level::Warn, &format!("cannot store the running version in --data: {error}"));
        }
        Ok((extent, replica.versions.choose(&head.plugin, &self.process.reload).map_err(Trouble::Refused)?))
    }

    /// Records that the process had the whole log at the time `asked`, and would run the version `own`.
    fn record(&self, follower: &Follower, asked: Instant, own: &str, version: &watch::Sender<String>) {
        if version.send_replace(own.to_owned()) != own {
            self.metrics.set_version(own, None);
        }
        let mut health = self.health.lock();
        (health.is_serving, health.disk_loss) = (true, None);
        health.standing().advance(follower.known, Some(asked));
    }

    /// Starts a task that replies with the version in the returned channel, until that is dropped.
    async fn reply_to_status_requests(&self, names: &Names) -> Result<watch::Sender<String>> {
        let (client, Member { node, nodes, .. }) = (self.jetstream.client.clone(), self.member.clone());
        let mut requests = stream::select(
            client.subscribe(names.all_status()).await?,
            client.subscribe(names.status(&node)).await?,
        );
        let (sender, version) = watch::channel(self.file.version.clone());
        let (names, file, health, began) =
            (names.clone(), self.file.clone(), self.health.clone(), Instant::now());
        let own = Status { node, nodes, plugin: file.name(), ..Status::default() };
        tokio::spawn(async move {
            while let Some(request) = requests.next().await.filter(|_| version.has_changed().is_ok()) {
                let inbox = request
                    .reply
                    .filter(|it| names.may_reply_to(it) && request.payload != admission::REQUEST);
                let Some(inbox) = inbox else { continue };
                let (version, up, server) =
                    (version.borrow().clone(), began.elapsed().as_secs(), server_name(&client));
                let in_file =
                    || PluginFile { version: file.read_hash().map(version_of), after_restart: None };
                let problems = health.lock().problems(Instant::now());
                let report = Report {
                    status: Status { version, up, server, ..own.clone() },
                    problems,
                    replica: health.lock().replica(Instant::now()),
                    file: (request.payload == WITH_FILE).then(in_file),
                    ..Report::default()
                };
                let reply = match request.payload == duplicates::IDENTIFY {
                    true => duplicates::identity(&client).into_bytes(),
                    false => serde_json::to_vec(&report).expect("it is JSON"),
                };
                let _ = client.publish(inbox, reply.into()).await;
            }
        });
        Ok(sender)
    }
}
