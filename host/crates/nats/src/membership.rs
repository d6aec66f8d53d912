//! Keeps nodes with different `--nodes` apart. Plugins derive quorums and key ownership from the list and its
//! order, so nodes that disagree acknowledge conflicting writes.
//!
//! A starting node compares its list with those of the nodes it can reach, and exits on a difference. Running
//! nodes announce their lists regularly, which reveals a node that started during a partition.

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use async_nats::{Client, Message, Subscriber};
use futures_util::{StreamExt, stream};
use glomers_protocol::file_name;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval, timeout_at};

use super::Member;
use super::health::Health;
use super::names::Names;

/// How long a starting node waits for the first reply of a node, or of a server that knows none.
const FIRST_REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// How long it then listens for the other nodes' lists.
const JOIN_WINDOW: Duration = Duration::from_millis(200);

const ANNOUNCEMENT_INTERVAL: Duration = Duration::from_secs(2);

/// The file beside a node's disk that holds the list with which the node last ran.
const FILE: &str = "disk.nodes";

/// A message with a node's `--nodes` list. A status reply also parses as one, which covers older hosts that
/// send no announcements.
#[derive(Serialize, Deserialize)]
struct Announcement {
    node: String,
    nodes: Vec<String>,
    #[serde(default)]
    starting: bool,
}

/// Announces this node's `--nodes` list, and compares it with those of the other nodes.
pub(super) struct Membership {
    client: Client,
    subject: String,
    own: Announcement,
}

impl Membership {
    /// Fails if a reachable node has a different list. Later conflicts go to `health` and `warn`.
    pub async fn join(
        client: &Client,
        member: &Member,
        health: Health,
        warn: mpsc::Sender<String>,
    ) -> Result<()> {
        let names = Names::new(&member.cluster);
        let own = Announcement { node: member.node.clone(), nodes: member.nodes.clone(), starting: true };
        let mut this = Membership { client: client.clone(), subject: names.membership(), own };
        // Subscribing first ensures that of two nodes that start together, at least one hears the other.
        let mut announcements = client.subscribe(names.membership()).await?;
        this.announce().await;
        let inbox = client.new_inbox();
        let mut lists = stream::select(&mut announcements, client.subscribe(inbox.clone()).await?);
        client.publish_with_reply(names.all_status(), inbox.clone(), "".into()).await?;
        let mut deadline = Instant::now() + FIRST_REPLY_TIMEOUT;
        while let Ok(Some(message)) = timeout_at(deadline.into(), lists.next()).await {
            if *message.subject == inbox {
                deadline = deadline.min(Instant::now() + JOIN_WINDOW);
            }
            if let Some(other) = this.conflict_in(&message) {
                bail!("cannot join the cluster {}: {}", member.cluster, this.describe(&other));
            }
        }
        this.own.starting = false;
        tokio::spawn(this.watch(announcements, health, warn));
        Ok(())
    }

    async fn watch(self, mut announcements: Subscriber, health: Health, warn: mpsc::Sender<String>) {
        let mut due = interval(ANNOUNCEMENT_INTERVAL);
        due.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = due.tick() => health.lock().expire_conflicts(Instant::now()),
                Some(message) = announcements.next() => {
                    let Some(other) = self.conflict_in(&message) else { continue };
                    // A starting node exits when it hears this one, so it must not disturb the running
                    // cluster.
                    if !other.starting {
                        let description = self.describe(&other);
                        if !health.lock().record_conflict(Instant::now(), other.node, description.clone()) {
                            continue;
                        }
                        let _ = warn.try_send(format!("refusing client requests: {description}"));
                    }
                }
            }
            self.announce().await;
        }
    }

    async fn announce(&self) {
        let payload = serde_json::to_vec(&self.own).expect("it is JSON");
        // The next announcement replaces a lost one.
        let _ = self.client.publish(self.subject.clone(), payload.into()).await;
    }

    fn conflict_in(&self, message: &Message) -> Option<Announcement> {
        serde_json::from_slice::<Announcement>(&message.payload)
            .ok()
            .filter(|other| other.nodes != self.own.nodes)
    }

    fn describe(&self, other: &Announcement) -> String {
        describe_conflict((&self.own.node, &self.own.nodes), (&other.node, &other.nodes))
    }
}

/// Describes two nodes with different lists, and the remedy.
pub(super) fn describe_conflict(one: (&str, &[String]), other: (&str, &[String])) -> String {
    let [one, other] = [one, other].map(|(node, nodes)| format!("{node} has --nodes {}", nodes.join(",")));
    format!(
        "{}, but {}; pass the same names in the same order to every node",
        one.escape_debug(),
        other.escape_debug()
    )
}

/// A node's `--nodes` and `--previous-nodes`, as they are stored beside its disk and in its buckets.
#[derive(Clone)]
pub(super) struct NodeList {
    pub current: String,
    previous: String,
}

impl NodeList {
    pub fn new(current: &[String], previous: &[String]) -> NodeList {
        NodeList { current: current.join(","), previous: previous.join(",") }
    }

    /// Fails if the data in `place` has another list, unless the operator has accepted that change.
    pub fn check(&self, stored: &str, place: &str) -> Result<(), String> {
        let (current, stored) = (&self.current, stored.trim().escape_debug().to_string());
        if ["", current, &self.previous].contains(&&*stored) {
            return Ok(());
        }
        Err(format!(
            "the data in {place} was written with --nodes {stored}, not {current}, so the plugin may not find \
             it; restore the list, or accept the change by starting each node with --previous-nodes {stored}"
        ))
    }

    /// Checks and stores the list in a node's directory. A new node is checked against the latest list of
    /// those that share `data`.
    pub fn record(&self, data: &Path, node: &str) -> Result<()> {
        let folder = data.join(file_name(node));
        let folders = fs::read_dir(data).into_iter().flatten().flatten().map(|it| it.path());
        let folders = folders
            .filter_map(|it| Some((it == folder, it.join(FILE).metadata().ok()?.modified().ok()?, it)));
        if let Some((is_own, _, other)) = folders.max() {
            let stored = NodeList::stored(&other)?;
            self.check(&stored, &data.display().to_string()).map_err(anyhow::Error::msg)?;
            if is_own && stored == self.current {
                return Ok(());
            }
        }
        NodeList::store(&folder, &self.current)
    }

    /// The list in a node's directory. It is empty if there is none.
    pub fn stored(folder: &Path) -> Result<String> {
        let path = folder.join(FILE);
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
            list => Ok(list.with_context(|| format!("cannot read {}", path.display()))?.trim().to_owned()),
        }
    }

    /// Writes a list to a node's directory.
    pub fn store(folder: &Path, list: &str) -> Result<()> {
        let path = folder.join(FILE);
        let write = || -> io::Result<()> {
            fs::create_dir_all(folder)?;
            let mut file = tempfile::NamedTempFile::new_in(folder)?;
            writeln!(file, "{list}")?;
            file.as_file().sync_all()?;
            Ok(file.into_temp_path().persist(&path)?)
        };
        write().with_context(|| format!("cannot write {}; check the disk that holds --data", path.display()))
    }
}
