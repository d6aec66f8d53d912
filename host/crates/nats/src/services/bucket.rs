//! A minimal client for a JetStream key-value bucket. Unlike the client library's, its reads report the log
//! position that they reflect, which the services need for their consistency guarantees.
//!
//! Each log entry has a sequence number, and is acknowledged once a majority of the replicas have it. Any
//! replica can serve a read, even a lagging one, but its reply includes its last sequence number. A *mark* is
//! an empty entry that is written only to learn the current end of the log.
//!
//! A new log starts at the Unix time in microseconds, so that timestamps keep rising if it is replaced.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use async_nats::{HeaderMap, Message, Request, RequestErrorKind};
use base64::prelude::{BASE64_STANDARD, Engine};
use futures_util::StreamExt;
use glomers_protocol::ErrorCode;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::jetstream::{ApiError, JetStream};
use super::setup;
use crate::names::MAX_SUBJECT_BYTES;

/// The key of the empty entries that mark a position in the log. It cannot collide with a plugin's key,
/// because no JSON text begins with an underscore.
const MARK: &str = "_mark";

/// The key of a random number that distinguishes the bucket from any that replaces it.
pub(super) const ID: &str = "_id";

/// The key of the list of formats in which plugins have written to the bucket.
pub(super) const FORMATS: &str = "_formats";

/// JetStream's error codes for a conditional write whose key has changed, or has another write in flight.
const WRONG_LAST_SEQUENCE: [u32; 2] = [10071, 10164];

/// JetStream's error codes for a full account, a full server, and a stream that cannot store an entry.
const NO_SPACE: [u32; 3] = [10002, 10023, 10077];

/// JetStream's error code for an entry that exceeds the stream's `max_msg_size`.
const ENTRY_TOO_LARGE: u32 = 10054;

/// JetStream's error code for a key without an entry.
const NO_MESSAGE_FOUND: u32 = 10037;

/// How long the stream's leader may take to answer a read, unless replicas take longer.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);

/// The length of the reply subject that the NATS client gives a request.
const REPLY_SUBJECT_BYTES: usize = 52;

/// The status of the last message in the reply to a batched read.
const END_OF_BATCH: u16 = 204;

/// The status of a read that found neither the key nor the ID.
const NOTHING_FOUND: u16 = 404;

/// The status of a read that reached no replica.
const NO_RESPONDERS: u16 = 503;

/// The range of the time to wait for a replica's reply before the read is retried. It follows the time that reads
/// take, because that depends on the link and on the values.
const MIN_READ_TIMEOUT: Duration = Duration::from_millis(200);
const MAX_READ_TIMEOUT: Duration = Duration::from_secs(4);

/// A bucket, shared by all nodes of a cluster.
pub(super) struct Bucket {
    jetstream: JetStream,
    name: String,
    is_replicated: bool,
    /// The prefix of the reply subjects of reads. Each read appends its ID.
    inbox: String,
    reads: Arc<Mutex<Reads>>,
}

/// The reads in flight, each with the part of its reply that has arrived.
#[derive(Default)]
struct Reads {
    last_id: u64,
    /// The time for the next read, unless that is below [`MIN_READ_TIMEOUT`].
    timeout: Duration,
    open: HashMap<u64, (KeyView, oneshot::Sender<ReadResult>)>,
}

/// A replica's view of a key, or the status code of a failed read.
type ReadResult = Result<KeyView, u16>;

/// One replica's view of a key.
#[derive(Default)]
pub(super) struct KeyView {
    /// The key's latest entry, if it has one.
    pub entry: Option<Entry>,
    /// The replica's last sequence number. `entry` reflects all writes up to this position.
    pub up_to: u64,
    /// The bucket's [`ID`], or 0 if the replica has none.
    pub id: u64,
    /// The entry of [`FORMATS`]. It is at least as new as it was when `entry` was written.
    pub formats: Option<Entry>,
}

/// The last entry of a key.
pub(super) struct Entry {
    /// The entry's sequence number.
    pub number: u64,
    /// The value, or `None` if an operator has deleted the key. The services never delete keys.
    pub value: Option<String>,
}

/// Why an operation on a bucket failed, or has an unknown outcome.
#[derive(Clone)]
pub(super) enum Failure {
    /// A conditional write failed, because the key's latest entry is not the expected one.
    Conflict,
    /// The operation definitely had no effect, for this reason.
    Refused(String),
    /// Nothing was written, because the value or the key exceeds a limit of NATS.
    TooLarge(String),
    /// JetStream has no space. Some replicas may have stored the entry.
    Full(String),
    /// The operation had no effect, because no server responds for the bucket.
    Absent,
    /// The write may have taken effect, or may still do so.
    Unknown(String),
}

impl Failure {
    /// The code and the text of the error reply.
    pub fn describe(self) -> (ErrorCode, String) {
        match self {
            Failure::Absent => (ErrorCode::TEMPORARILY_UNAVAILABLE, "the service has no leader".to_owned()),
            Failure::Refused(text) => (ErrorCode::TEMPORARILY_UNAVAILABLE, text),
            Failure::TooLarge(text) => (ErrorCode::MALFORMED_REQUEST, text),
            Failure::Unknown(text) | Failure::Full(text) => (ErrorCode::CRASH, text),
            Failure::Conflict => {
                (ErrorCode::CRASH, "the write conflicted with a concurrent write".to_owned())
            }
        }
    }
}

#[derive(Deserialize)]
struct Reply {
    seq: Option<u64>,
    message: Option<StoredMessage>,
    error: Option<ApiError>,
}

/// An entry as the stream's leader returns it, with its data in base64.
#[derive(Deserialize)]
struct StoredMessage {
    seq: u64,
    /// The value. It is absent in the tombstone of a deleted key.
    data: Option<String>,
}

impl Bucket {
    /// Opens a bucket that has been [prepared](setup::prepare).
    pub async fn open(jetstream: &JetStream, name: String) -> Result<Bucket, String> {
        let client = &jetstream.client;
        let (inbox, reads) = (client.new_inbox(), Arc::<Mutex<Reads>>::default());
        let answers = client.subscribe(format!("{inbox}.*")).await.map_err(|error| error.to_string())?;
        let is_replicated = !jetstream.is_single_server();
        let bucket =
            Bucket { jetstream: jetstream.clone(), name, is_replicated, inbox, reads: Arc::clone(&reads) };
        tokio::spawn(answers.for_each(move |message| {
            reads.lock().unwrap_or_else(PoisonError::into_inner).take(&message);
            std::future::ready(())
        }));
        Ok(bucket)
    }

    /// Returns the last sequence number if the bucket has only one replica. With several, a deposed leader
    /// could return a stale number.
    pub async fn end_of_only_replica(&self) -> Option<u64> {
        let info = setup::look_up(&self.jetstream, &self.name).await.ok()?;
        info["state"]["last_seq"].as_u64().filter(|_| info["config"]["num_replicas"] == 1)
    }

    /// Discards all entries before `number`, and makes the log continue there if it is shorter.
    pub async fn skip_to(&self, number: u64) -> Result<(), ApiError> {
        let endpoint = format!("STREAM.PURGE.KV_{}", self.name);
        self.jetstream.request(&endpoint, &json!({"seq": number}), LEADER_TIMEOUT).await.map(drop)
    }

    fn reads(&self) -> MutexGuard<'_, Reads> {
        self.reads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn timeout(&self) -> Duration {
        self.reads().timeout.max(MIN_READ_TIMEOUT)
    }

    fn subject(&self, key: &str) -> String {
        subject(&self.name, key)
    }

    /// The hash under which to store a key that is too long for a subject; `None` if the key fits.
    pub fn alias(&self, key: &str) -> Option<String> {
        let is_too_long = self.subject(key).len() + REPLY_SUBJECT_BYTES > MAX_SUBJECT_BYTES;
        is_too_long.then(|| format!("_hash_{}", blake3::hash(key.as_bytes()).to_hex()))
    }

    /// Writes an empty entry, and returns its sequence number. Every previously acknowledged entry has a
    /// lower one.
    pub async fn mark(&self) -> Result<u64, Failure> {
        self.write(MARK, "", None).await
    }

    /// Writes a value, and returns the new entry's sequence number. If `expected` is set, the key's latest
    /// entry must have that number; 0 means that the key must not exist.
    pub async fn write(&self, key: &str, value: &str, expected: Option<u64>) -> Result<u64, Failure> {
        let subject = self.jetstream.write_subject(self.subject(key));
        // A domain lengthens the subject, so a key without an alias can still be too long. `alias` must
        // ignore the domain, because all nodes have to store a key under the same name.
        if subject.len() + REPLY_SUBJECT_BYTES > MAX_SUBJECT_BYTES {
            return Err(Failure::TooLarge(
                "the key is too long for a subject with --js-domain; shorten it".to_owned(),
            ));
        }
        let mut headers = HeaderMap::new();
        if let Some(expected) = expected {
            headers.insert("Nats-Expected-Last-Subject-Sequence", expected.to_string());
        }
        let sent =
            self.jetstream.client.request_with_headers(subject, headers, value.to_owned().into()).await;
        let reply = sent.map_err(|error| match error.kind() {
            // No stream received the write, so it definitely had no effect.
            RequestErrorKind::NoResponders => Failure::Absent,
            RequestErrorKind::MaxPayloadExceeded => Failure::TooLarge(format!(
                "the value exceeds the NATS server's max_payload of {} bytes; split it, or raise max_payload",
                self.jetstream.client.max_payload()
            )),
            _ => Failure::Unknown(format!("JetStream is not responding: {error}")),
        })?;
        match serde_json::from_slice::<Reply>(&reply.payload) {
            Ok(Reply { error: Some(error), .. }) if WRONG_LAST_SEQUENCE.contains(&error.err_code) => {
                Err(Failure::Conflict)
            }
            Ok(Reply { error: Some(error), .. }) if error.err_code == ENTRY_TOO_LARGE => {
                Err(Failure::TooLarge(format!(
                    "the value exceeds max_msg_size of the stream KV_{}; split it, or raise that limit",
                    self.name
                )))
            }
            Ok(Reply { error: Some(error), .. }) if NO_SPACE.contains(&error.err_code) => {
                Err(Failure::Full(format!(
                    "{}; check the storage limits of the stream KV_{}, its account and its servers",
                    error.description, self.name
                )))
            }
            Ok(Reply { error: Some(error), .. }) => Err(Failure::Unknown(error.description)),
            Ok(Reply { seq: Some(number), .. }) => Ok(number),
            _ => Err(Failure::Unknown("cannot parse JetStream's response".to_owned())),
        }
    }

    /// Returns a key's value, and first writes `value` if it has none. The write is conditional, so a stale
    /// leader cannot make a key look absent.
    pub async fn get_or_insert(&self, key: &str, value: &str) -> Result<String, Failure> {
        let number =
            match read_from_leader(&self.jetstream, &self.name, key).await.ok_or(Failure::Absent)?.entry {
                Some(Entry { value: Some(stored), .. }) => return Ok(stored),
                entry => entry.map_or(0, |entry| entry.number),
            };
        self.write(key, value, Some(number)).await.map(|_| value.to_owned())
    }

    /// Like [`Bucket::read`], but also asks the stream's leader and takes the newer entry. Neither is enough
    /// alone: a follower with a damaged file claims to be up to date although it lacks entries, and a deposed
    /// leader lacks the newest ones.
    pub async fn read_with_leader(
        &self,
        key: &str,
        has_id: bool,
        at_least: u64,
    ) -> Result<Option<KeyView>, Failure> {
        if !self.is_replicated {
            return self.read(key, has_id).await;
        }
        let ask = |query| ask_leader(&self.jetstream, &self.name, query, self.timeout().max(LEADER_TIMEOUT));
        let from_leader = |key| ask(json!({"last_by_subj": self.subject(key)}));
        let (replica, leader) = if self.jetstream.is_remote() {
            // A leaf node closes its connection if the leader's copy of a value, which is in base64, exceeds
            // `max_payload`. So ask only for an entry that a current replica lacks.
            let replica = self.read(key, has_id).await?;
            let Some(current) = replica.as_ref().filter(|it| it.up_to >= at_least) else {
                return Ok(replica);
            };
            let next = current.entry.as_ref().map_or(0, |entry| entry.number) + 1;
            (replica, ask(json!({"seq": next, "next_by_subj": self.subject(key)})).await)
        } else {
            tokio::try_join!(self.read(key, has_id), async { Ok(from_leader(key).await) })?
        };
        let Some((mut replica, leader)) = replica.zip(leader) else { return Ok(None) };
        // An entry that the replica lacks may have a format that it lacks too.
        if leader.up_to > replica.up_to {
            let Some(newer) = from_leader(FORMATS).await else { return Ok(None) };
            replica.formats = newer.entry;
        }
        Ok(Some(KeyView {
            up_to: replica.up_to.max(leader.up_to),
            entry: leader.entry.into_iter().chain(replica.entry).max_by_key(|entry| entry.number),
            ..replica
        }))
    }

    /// Reads a key from any replica. Returns `None` if the replica does not reply in time.
    pub async fn read(&self, key: &str, has_id: bool) -> Result<Option<KeyView>, Failure> {
        let (answer, answered) = oneshot::channel();
        let (began, timeout) = (Instant::now(), self.timeout());
        let number = self.reads().open(answer);
        // The second key gives the reply a log position even if the first does not exist.
        let keys = [key, if has_id { ID } else { MARK }, FORMATS].map(|key| self.subject(key));
        let request = json!({"multi_last": keys, "batch": keys.len()}).to_string();
        let subject = self.jetstream.api_subject(&format!("DIRECT.GET.KV_{}", self.name));
        let sent = self
            .jetstream
            .client
            .publish_with_reply(subject, format!("{}.{number}", self.inbox), request.into())
            .await;
        let seen = match sent {
            Ok(()) => tokio::time::timeout(timeout, answered).await.ok().and_then(Result::ok),
            Err(_) => None,
        };
        self.reads().open.remove(&number);
        // The timeout shrinks slowly, because small values may alternate with large ones.
        self.reads().timeout = (2 * began.elapsed()).max(timeout * 7 / 8).min(MAX_READ_TIMEOUT);
        match seen {
            Some(Ok(seen)) => Ok(Some(seen)),
            Some(Err(NO_RESPONDERS | NOTHING_FOUND)) => Err(Failure::Absent),
            _ => Ok(None),
        }
    }
}

/// Reads a key of the bucket `name` from the stream's leader. Returns `None` if no leader replies in time.
pub(super) async fn read_from_leader(jetstream: &JetStream, name: &str, key: &str) -> Option<KeyView> {
    ask_leader(jetstream, name, json!({"last_by_subj": subject(name, key)}), LEADER_TIMEOUT).await
}

async fn ask_leader(jetstream: &JetStream, name: &str, query: Value, timeout: Duration) -> Option<KeyView> {
    let request = Request::new().payload(query.to_string().into()).timeout(Some(timeout));
    let subject = jetstream.api_subject(&format!("STREAM.MSG.GET.KV_{name}"));
    let reply = jetstream.client.send_request(subject, request).await.ok()?;
    let reply: Reply = serde_json::from_slice(&reply.payload).ok()?;
    let Some(StoredMessage { seq, data }) = reply.message else {
        return (reply.error?.err_code == NO_MESSAGE_FOUND).then(KeyView::default);
    };
    let value = data.and_then(|data| String::from_utf8(BASE64_STANDARD.decode(data).ok()?).ok());
    Some(KeyView { entry: Some(Entry { number: seq, value }), up_to: seq, ..KeyView::default() })
}

fn subject(bucket: &str, key: &str) -> String {
    format!("$KV.{bucket}.{key}")
}

impl Reads {
    fn open(&mut self, answer: oneshot::Sender<ReadResult>) -> u64 {
        self.last_id += 1;
        self.open.insert(self.last_id, (KeyView::default(), answer));
        self.last_id
    }

    /// Handles one message of a read's reply: either an entry, or the status that completes the read.
    fn take(&mut self, message: &Message) -> Option<()> {
        let number = message.subject.rsplit('.').next()?.parse().ok()?;
        let header = |name: &str| message.headers.as_ref()?.get(name).map(|value| value.as_str());
        if let Some(status) = message.status {
            let (view, answer) = self.open.remove(&number)?;
            let up_to = header("Nats-UpTo-Sequence").and_then(|number| number.parse().ok());
            let up_to = up_to.filter(|_| status.as_u16() == END_OF_BATCH);
            let _ = answer.send(up_to.map(|up_to| KeyView { up_to, ..view }).ok_or(status.as_u16()));
            return Some(());
        }
        let view = &mut self.open.get_mut(&number)?.0;
        // An operator has deleted the key, or it has expired.
        let is_tombstone = header("KV-Operation").or(header("Nats-Marker-Reason")).is_some();
        let value = String::from_utf8(message.payload.to_vec()).ok().filter(|_| !is_tombstone);
        match header("Nats-Subject")?.rsplit('.').next() {
            Some(MARK | ID) => view.id = value?.parse().ok()?,
            Some(FORMATS) => {
                view.formats = Some(Entry { number: header("Nats-Sequence")?.parse().ok()?, value })
            }
            _ => view.entry = Some(Entry { number: header("Nats-Sequence")?.parse().ok()?, value }),
        }
        Some(())
    }
}
