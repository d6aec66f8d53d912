//! Copies a node's disk between its stream and an ordinary data directory.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use async_nats::Client;
use glomers_protocol::file_name;
use glomers_runtime::guest::Change;
use glomers_runtime::node::disk::{Contents, Disk, DiskLimits};
use glomers_stdio::process::{FileDisk, create_disk, fallback, has_disk};
use tokio::time::{sleep, timeout};

use super::entry::{Head, Lineage, Replay, encode};
use super::follower::Follower;
use super::marker::ensure_not_replicated;
use super::standby::known_to_others;
use super::stream::{Stream, Trouble};
use super::writer::Writer;
use crate::health::Health;
use crate::membership::NodeList;
use crate::names::Names;
use crate::services::JetStream;

/// How long a command waits for JetStream, which may be electing a leader.
const PATIENCE: Duration = Duration::from_secs(20);

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The size from which an import begins another commit.
const COMMIT_BYTES: usize = 1 << 20;

/// One node's stream and directory.
pub struct Transfer<'a> {
    /// The connection to NATS.
    pub client: Client,
    /// The JetStream domain, if it is not that of the connected server.
    pub js_domain: Option<String>,
    /// The subjects of the node's cluster.
    pub names: Names,
    /// The node's name.
    pub node: &'a str,
    /// The cluster's subdirectory of `--data`.
    pub data: &'a Path,
}

/// What a command has copied.
pub struct Copied {
    /// The name of the stream.
    pub stream: String,
    /// The number of keys.
    pub keys: usize,
    /// The total size of the keys and values.
    pub bytes: usize,
    /// What the operator should know of a new stream.
    pub warnings: Vec<String>,
}

impl Copied {
    fn of(stream: &Stream, contents: &Contents, warnings: Vec<String>) -> Copied {
        Copied {
            stream: stream.name.clone(),
            keys: contents.keys().count(),
            bytes: contents.bytes(),
            warnings,
        }
    }
}

/// Repeats a step while the stream is unavailable. Returns `None` if it does not exist.
async fn insist<T>(stream: &Stream, mut step: impl AsyncFnMut() -> Result<T, Trouble>) -> Result<Option<T>> {
    let began = Instant::now();
    loop {
        match step().await {
            Ok(result) => return Ok(Some(result)),
            Err(Trouble::Absent) => return Ok(None),
            Err(Trouble::Refused(text)) => bail!(text),
            Err(Trouble::Unavailable(text)) => {
                ensure!(began.elapsed() < PATIENCE, "cannot use the stream {}: {text}", stream.name)
            }
        }
        sleep(RETRY_INTERVAL).await;
    }
}

impl Transfer<'_> {
    fn stream(&self) -> Stream {
        Stream::new(JetStream::new(self.client.clone(), self.js_domain.clone()), &self.names, self.node)
    }

    /// Writes a directory with every commit that has ended before this call.
    pub async fn export(&self) -> Result<Copied> {
        let (stream, folder) = (self.stream(), self.data.join(file_name(self.node)));
        ensure!(
            !has_disk(self.data, self.node) && ensure_not_replicated(&folder).is_ok(),
            "{} already holds the data of a node; pass a new directory as --data",
            folder.display()
        );
        let known = known_to_others(&self.client, &self.names, self.node).await?;
        let mut follower = Follower::new(stream.clone(), known, DiskLimits::default());
        insist(&stream, async || follower.catch_up().await).await?.with_context(|| {
            format!(
                "there is no stream {}; check --node and --cluster, and that the node runs with --replicated",
                stream.name
            )
        })?;
        let Replay { contents, head, .. } = follower.replay;
        NodeList::store(&folder, &head.nodes)?;
        let entries =
            contents.entries().map(|(key, value)| Change { key: key.into(), value: value.map(Into::into) });
        create_disk(self.data, self.node, entries.collect())
            .with_context(|| format!("cannot write to {}", folder.display()))?;
        Ok(Copied::of(&stream, &contents, Vec::new()))
    }

    /// Creates the stream, and fills it from the directory of a stopped node.
    pub async fn import(&self) -> Result<Copied> {
        let (stream, folder) = (self.stream(), self.data.join(file_name(self.node)));
        ensure!(
            has_disk(self.data, self.node),
            "{} holds no disk; check --data, --node and --cluster",
            folder.display()
        );
        known_to_others(&self.client, &self.names, self.node).await?;
        let mut disk =
            FileDisk::open(self.data, self.node, DiskLimits::default()).map_err(anyhow::Error::msg)?;
        let copy =
            fallback::stored_copy(&folder).with_context(|| format!("cannot read {}", folder.display()))?;
        let plugin =
            copy.map(|(rejected, contents)| Lineage::default().with(blake3::hash(&contents), Some(rejected)));
        let nodes = NodeList::stored(&folder)?;
        let exists = || {
            anyhow!(
                "the stream {} exists; an import fills only an absent one, so delete it first, after an export if it has data",
                stream.name
            )
        };
        if insist(&stream, async || stream.survey().await).await?.is_some() {
            return Err(exists());
        }
        let warnings = insist(&stream, async || stream.create(true).await).await?.unwrap_or_default();
        let extent = insist(&stream, async || stream.survey().await).await?;
        let extent = extent.filter(|it| it.is_imported && it.last < it.origin).ok_or_else(exists)?;
        let mut writer =
            Writer::new(&stream, &extent, &Replay::new(DiskLimits::default()), &Health::default());
        let mut commit = Vec::new();
        for (key, value) in disk.contents().entries() {
            encode(&mut commit, key, value);
            if commit.len() >= COMMIT_BYTES {
                store(&mut writer, &std::mem::take(&mut commit), |_| ()).await?;
            }
        }
        let finish = |head: &mut Head| {
            (head.base, head.nodes, head.plugin, head.resigns) =
                (extent.origin, nodes, plugin.unwrap_or_default(), true);
        };
        store(&mut writer, &commit, finish).await?;
        Ok(Copied::of(&stream, disk.contents(), warnings))
    }
}

/// Like [`Writer::commit`], but gives up if the log does not grow.
async fn store(writer: &mut Writer, commit: &[u8], finish: impl FnOnce(&mut Head)) -> Result<()> {
    let patience = PATIENCE * (1 + commit.len() / COMMIT_BYTES) as u32;
    let reason = match timeout(patience, writer.commit(commit, finish)).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(_)) => "the stream did not take the next entry".to_owned(),
        Err(_) => writer.health.lock().standing().obstacle.clone(),
    };
    bail!("the import failed: {reason}; delete the stream {}, and run this command again", writer.stream.name)
}
