//! The JetStream stream that holds one node's log. Each request is sent once; the callers decide what to repeat.

use std::time::Duration;

use async_nats::{HeaderMap, Message, Request, header};
use futures_util::StreamExt;
use glomers_protocol::HOST;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::entry::Position;
use crate::names::Names;
use crate::services::JetStream;
use crate::services::jetstream::ApiError;
use crate::services::setup::{self, STREAM_NOT_FOUND, limit};

/// Earlier servers can store two entries that expect the same predecessor.
const MIN_VERSION: [u64; 3] = [2, 12, 8];

/// It must be well below the silence after which a standby claims the node.
const TIMEOUT: Duration = Duration::from_secs(1);

/// A leader that has heard from a majority within this time has no successor, because a follower waits at least
/// 4 s before an election.
const MAX_CONTACT_AGE_NS: u64 = 3_000_000_000;

/// The key in a stream's metadata that marks it as imported.
const IMPORTED: &str = "glomers.imported";

const NO_MESSAGE_FOUND: u32 = 10037;

/// The errors of an append for which the account, the server or the stream has no room.
const NO_ROOM: [u32; 3] = [10002, 10023, 10077];

/// What to do about a stream without room.
pub(super) const FULL: &str =
    "it is full; raise its max_bytes, or the storage limit of its account or server";

/// Why a process cannot use the log now.
pub(super) enum Trouble {
    /// The stream does not exist.
    Absent,
    /// JetStream is unreachable, busy or full.
    Unavailable(String),
    /// The operator must act.
    Refused(String),
}

/// The stream, as its leader reports it.
pub(super) struct Extent {
    /// The number with which the stream began. It is the time of its creation, so a stream that replaces it
    /// has only higher numbers, and a delayed trim cannot harm that one.
    pub origin: u64,
    pub is_imported: bool,
    /// The numbers of the first and the last entry. A new stream ends before its `origin`.
    pub first: u64,
    pub last: u64,
    pub bytes: u64,
    pub max_bytes: Option<u64>,
}

#[derive(Clone)]
pub(crate) struct Stream {
    pub jetstream: JetStream,
    pub name: String,
    /// An entry's subject is this prefix and its writer.
    prefix: String,
}

/// Fails if a server with this version is too old.
pub(super) fn check_version(version: &str) -> Result<(), String> {
    let numbers = version.split(['.', '-']).map_while(|number| number.parse::<u64>().ok());
    if numbers.ge(MIN_VERSION) {
        return Ok(());
    }
    let needed = MIN_VERSION.map(|number| number.to_string()).join(".");
    Err(format!(
        "a replicated node needs nats-server {needed} or newer, but a server is {version}; upgrade it"
    ))
}

impl Stream {
    pub fn new(jetstream: JetStream, names: &Names, node: &str) -> Stream {
        // Neither name can contain the separator.
        Stream { jetstream, name: format!("DISK_{}+{node}", names.cluster()), prefix: names.disk(node) }
    }

    /// Fails if JetStream says that the node has a stream. An ordinary node would ignore its data.
    pub async fn ensure_absent(&self) -> anyhow::Result<()> {
        anyhow::ensure!(
            self.ask("STREAM.INFO", json!({})).await.is_err(),
            "this node is replicated, and its disk is in the stream {}; pass --replicated, or run the node on a \
             directory from `{HOST} cluster export`",
            self.name
        );
        Ok(())
    }

    /// Describes a loss of data. `what` lacks its subject.
    pub(super) fn loss(&self, what: &str) -> Trouble {
        Trouble::Refused(format!(
            "the stream {} {what}, so acknowledged writes may be lost; restore a backup with `{HOST} cluster \
             import`, or see \"A lost stream\" in replication.md",
            self.name
        ))
    }

    /// Creates the stream unless it exists, and returns warnings for the operator.
    pub(super) async fn create(&self, is_imported: bool) -> Result<Vec<String>, Trouble> {
        check_version(&self.jetstream.client.server_info().version).map_err(Trouble::Refused)?;
        let config = json!({
            "name": self.name,
            "subjects": [format!("{}.*", self.prefix)],
            "first_seq": setup::now_us(),
            "metadata": { IMPORTED: is_imported.to_string() },
        });
        let created =
            setup::create_stream(&self.jetstream, &format!("the stream {}", self.name), config).await;
        created.map_err(|error| Trouble::Unavailable(error.description))
    }

    async fn ask(&self, endpoint: &str, body: Value) -> Result<Value, ApiError> {
        self.jetstream.request(&format!("{endpoint}.{}", self.name), &body, TIMEOUT).await
    }

    /// Asks the current leader for the stream's extent, and checks that its settings keep every entry.
    pub(super) async fn survey(&self) -> Result<Extent, Trouble> {
        let info = self.ask("STREAM.INFO", json!({})).await.map_err(|error| match error.err_code {
            STREAM_NOT_FOUND => Trouble::Absent,
            _ => Trouble::Unavailable(error.description),
        })?;
        let (config, state) = (&info["config"], &info["state"]);
        let version = config["metadata"]["_nats.ver"].as_str();
        check_version(version.unwrap_or("older than 2.11")).map_err(Trouble::Refused)?;
        if !has_quorum(&info["cluster"]) {
            return Err(Trouble::Unavailable(
                "it has no leader; check that most NATS servers run".to_owned(),
            ));
        }
        let drops_entries = limit(config, "max_age").or(limit(config, "max_msgs_per_subject")).is_some();
        let defect = setup::defect(config, &self.prefix)
            .or_else(|| drops_entries.then(|| "it has max_age or max_msgs_per_subject".to_owned()))
            .or_else(|| (config["allow_direct"] != true).then(|| "it lacks allow_direct".to_owned()))
            .or_else(|| (config["deny_purge"] == true).then(|| "it has deny_purge".to_owned()));
        if let Some(defect) = defect {
            let text = format!("the stream {} cannot be used, because {defect}; correct it", self.name);
            return Err(Trouble::Refused(text));
        }
        if limit(state, "num_deleted").is_some() {
            return Err(self.loss("lacks some entries"));
        }
        let number = |field| limit(state, field).unwrap_or(0);
        Ok(Extent {
            origin: limit(config, "first_seq").unwrap_or(1),
            is_imported: config["metadata"][IMPORTED] == "true",
            first: number("first_seq"),
            last: number("last_seq"),
            bytes: number("bytes"),
            max_bytes: limit(config, "max_bytes"),
        })
    }

    fn subject(&self, writer: u64) -> String {
        format!("{}.{writer}", self.prefix)
    }

    /// Stores an entry if the stream's last one is `after`. After an error, it may or may not be stored.
    pub async fn append(&self, after: Position, writer: u64, payload: Vec<u8>) -> Result<(), String> {
        // There is no `Nats-Msg-Id`, because the server acknowledges a duplicate before it checks these headers.
        let mut headers = HeaderMap::new();
        headers.insert(header::NATS_EXPECTED_LAST_SEQUENCE, after.number.to_string());
        // A restored stream can have another writer's entry under the same number.
        if after.writer != 0 {
            headers.insert(header::NATS_EXPECTED_LAST_SUBJECT_SEQUENCE, after.number.to_string());
            headers.insert("Nats-Expected-Last-Subject-Sequence-Subject", self.subject(after.writer));
        }
        let request = Request::new().headers(headers).payload(payload.into()).timeout(Some(TIMEOUT));
        let reply =
            self.jetstream.send(self.subject(writer), request).await.map_err(|error| match error {
                ApiError { err_code, description } if NO_ROOM.contains(&err_code) => {
                    format!("{FULL} ({description})")
                }
                _ => error.description,
            })?;
        (reply["seq"] == after.number + 1).then_some(()).ok_or_else(|| format!("JetStream replied {reply}"))
    }

    /// The last entry according to a leader. It is the default if the stream is empty or absent.
    pub async fn last(&self) -> Option<Position> {
        match self.ask("STREAM.MSG.GET", json!({"last_by_subj": format!("{}.*", self.prefix)})).await {
            Ok(Value::Object(reply)) => {
                let message = reply.get("message")?;
                Some(Position {
                    number: message["seq"].as_u64()?,
                    writer: writer_in(message["subject"].as_str()?),
                })
            }
            Err(ApiError { err_code: STREAM_NOT_FOUND | NO_MESSAGE_FOUND, .. }) => Some(Position::default()),
            _ => None,
        }
    }

    /// Passes some of the consecutive entries from `first` to `last` to `take`. Any replica may reply, so there
    /// may be none.
    pub async fn read(
        &self,
        (first, last): (u64, u64),
        mut take: impl FnMut(Position, &[u8]) -> Result<(), String>,
    ) -> Result<(), String> {
        let (client, inbox) = (&self.jetstream.client, self.jetstream.client.new_inbox());
        let Ok(mut replies) = client.subscribe(inbox.clone()).await else { return Ok(()) };
        let subject = self.jetstream.api_subject(&format!("DIRECT.GET.{}", self.name));
        let request = json!({"seq": first, "batch": (last - first + 1).min(1 << 14), "max_bytes": 4 << 20});
        let _ = client.publish_with_reply(subject, inbox, request.to_string().into()).await;
        for number in first..=last {
            let Ok(Some(reply)) = timeout(TIMEOUT, replies.next()).await else { break };
            let Some(position) = position_of(&reply).filter(|it| it.number == number) else { break };
            take(position, &reply.payload)?;
        }
        Ok(())
    }

    /// Asks the stream to delete the entries before `base`.
    pub async fn purge(&self, base: u64) -> Result<(), String> {
        self.ask("STREAM.PURGE", json!({"seq": base})).await.map(drop).map_err(|error| error.description)
    }
}

/// Whether the server that reports `cluster` is a leader that has a majority, or is alone.
fn has_quorum(cluster: &Value) -> bool {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Peer {
        /// The time since its last reply, or 0 if there was none.
        active: u64,
    }
    let peers = Vec::<Peer>::deserialize(&cluster["replicas"]).unwrap_or_default();
    let recent = peers.iter().filter(|peer| (1..MAX_CONTACT_AGE_NS).contains(&peer.active)).count();
    cluster.is_null()
        || cluster["leader"].as_str().is_some_and(|it| !it.is_empty()) && 2 * recent >= peers.len()
}

fn position_of(reply: &Message) -> Option<Position> {
    let value = |name| Some(reply.headers.as_ref()?.get(name)?.as_str());
    Some(Position {
        number: value(header::NATS_SEQUENCE)?.parse().ok()?,
        writer: writer_in(value(header::NATS_SUBJECT)?),
    })
}

fn writer_in(subject: &str) -> u64 {
    subject.rsplit('.').next().and_then(|writer| writer.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_servers_are_refused() {
        for version in ["2.12.8", "2.12.10", "2.14.0-RC.1", "3.0.0"] {
            assert_eq!(check_version(version), Ok(()));
        }
        for version in ["2.12.7", "2.11.17", "2.9.25", "1.13.9", ""] {
            assert!(check_version(version).unwrap_err().contains("2.12.8 or newer"));
        }
    }

    #[test]
    fn a_leader_needs_recent_replies_from_a_majority() {
        let cluster = |leader: &str, ages: &[u64]| json!({"leader": leader, "replicas": Vec::from_iter(ages.iter().map(|age| json!({"active": age})))});
        let old = MAX_CONTACT_AGE_NS;
        for good in [Value::Null, json!({"leader": "s1"}), cluster("s1", &[5]), cluster("s1", &[old, 5])] {
            assert!(has_quorum(&good), "{good}");
        }
        for bad in [json!({}), cluster("", &[5, 5, 5]), cluster("s1", &[old]), cluster("s1", &[0, old])] {
            assert!(!has_quorum(&bad), "{bad}");
        }
    }
}
