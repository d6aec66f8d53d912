//! Implements `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso` on JetStream, each on a log that all nodes share.
//! `host/docs/cluster.md` lists their guarantees.
//!
//! Writes are log entries, so they are totally ordered. The services differ in how much of the log a replica
//! must have before its reply to a read is accepted:
//! * `lin-kv`: everything up to a *mark*, an empty entry that was written after the read began;
//! * `seq-kv`: everything that this node has seen or written before;
//! * `lww-kv`: no minimum.
//!
//! Restoring a backup shortens the log, which to a read looks like a lagging replica. Only a write reveals
//! the difference: its sequence number exceeds all acknowledged ones, unless entries were lost.

mod bucket;
mod checks;
mod formats;
pub(crate) mod jetstream;
mod outside;
mod position;
pub(crate) mod setup;

use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use async_nats::Client;
use glomers_checker::history::Value;
use glomers_protocol::{Body, ErrorCode};
use glomers_services::kv::{self, Operation, Request};
use glomers_services::{NAMES, Unanswered, in_reply_to};
use tokio::sync::{Mutex, OnceCell, Semaphore, mpsc};

use self::bucket::{Bucket, Entry, Failure, KeyView};
use self::checks::Checks;
pub(super) use self::formats::Contents;
use self::formats::{Formats, RunningFormat};
pub(super) use self::jetstream::JetStream;
pub use self::outside::Outside;
use self::position::Position;
use super::health::Health;
use super::membership::NodeList;
use super::metrics::Metrics;
use super::outcomes::{Activity, ErrorReply};

/// The maximum number of one node's service calls in flight. Further calls wait.
const MAX_IN_FLIGHT: usize = 1 << 10;

/// The same for each outside service, whose calls each take a connection. Further calls fail.
const MAX_OUTSIDE_IN_FLIGHT: usize = 128;

/// A service call is abandoned after this long, including the time that it waited to start.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// How long to wait for the write of a mark before it is retried.
const MARK_TIMEOUT: Duration = Duration::from_secs(1);

/// The initial and the maximum delay before a read from a lagging replica is retried.
const MIN_BACKOFF: Duration = Duration::from_micros(200);
const MAX_BACKOFF: Duration = Duration::from_millis(50);

/// How long a read waits for replicas to catch up before it checks whether the log has become shorter.
const MAX_LAG: Duration = Duration::from_millis(200);

/// The minimum time between two warnings about a failing service.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// No longer key can have been stored unhashed, because JetStream stores the length of a subject in 16 bits.
const MAX_PLAIN_KEY_BYTES: usize = u16::MAX as usize;

/// A service's reply to one of the node's calls.
pub(super) struct ServiceReply {
    /// The service's name.
    pub service: &'static str,
    /// The body of the reply, or the reason why the service does not reply.
    pub body: Result<String, String>,
}

/// Which writes a read must reflect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// A read reflects every write that was acknowledged before it began.
    Linearizable,
    /// A read reflects every write that this node has made or seen.
    Sequential,
    /// A read can be arbitrarily stale.
    Eventual,
}

/// The node that uses a service.
#[derive(Clone, Default)]
pub(super) struct Owner {
    pub list: Option<NodeList>,
    /// Its directory under `--data`.
    pub folder: Option<PathBuf>,
    pub health: Health,
    pub format: RunningFormat,
}

/// One node's handle to the four services, and to those outside the cluster.
#[derive(Clone)]
pub(super) struct Services {
    all: Arc<[Service; 4]>,
    /// The outside services, each with a limit on its calls in flight.
    outside: Vec<Arc<(Outside, Semaphore)>>,
    service_replies: mpsc::Sender<ServiceReply>,
    in_flight: Arc<Semaphore>,
    metrics: Metrics,
    health: Health,
}

impl Services {
    /// Returns the services and the channel on which their replies arrive. Each bucket is opened on first
    /// use, and failures are reported to `warn`.
    pub fn new(
        jetstream: &JetStream,
        cluster: &str,
        outside: &[Outside],
        metrics: Metrics,
        owner: &Owner,
        warn: &mpsc::Sender<String>,
    ) -> (Services, mpsc::Receiver<ServiceReply>) {
        let (sender, service_replies) = mpsc::channel(MAX_IN_FLIGHT);
        let service =
            |name| Service::on(jetstream.clone(), cluster, name, Consistency::of(name), owner, warn.clone());
        let all = Arc::new(NAMES.map(service));
        for (index, all) in std::iter::repeat_n(Arc::clone(&all), NAMES.len()).enumerate() {
            tokio::spawn(async move { all[index].watch().await });
        }
        let in_flight = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
        let outside =
            outside.iter().map(|it| Arc::new((it.clone(), Semaphore::new(MAX_OUTSIDE_IN_FLIGHT)))).collect();
        (
            Services {
                all,
                outside,
                service_replies: sender,
                in_flight,
                metrics,
                health: owner.health.clone(),
            },
            service_replies,
        )
    }

    /// Notes a message that has left the outbox. If it writes to a service, its value has one of these `formats`.
    pub fn note(&self, dest: &str, body: &str, formats: &[u32]) {
        self.all.iter().filter(|it| it.name == dest).for_each(|service| service.note_call(body, formats));
    }

    /// Starts a [noted](Services::note) call in the background. Returns `false` if `service` is not the name of a
    /// service.
    pub fn call(&self, service: &str, body: &str) -> bool {
        let Some(index) = NAMES.iter().position(|name| *name == service) else {
            return self.call_outside(service, body);
        };
        let (this, body) = (self.clone(), body.to_owned());
        tokio::spawn(async move {
            let began = Instant::now();
            let served = async {
                let permit = this.in_flight.acquire().await.expect("it is never closed");
                (permit, this.all[index].handle(&body).await)
            };
            let answer = tokio::time::timeout(CALL_TIMEOUT, served).await;
            this.metrics.served(NAMES[index], began.elapsed());
            let Ok((_permit, reply)) = answer else {
                // Send no reply. The plugin's call times out, which correctly means that the outcome is
                // unknown.
                let text = format!("no response within {CALL_TIMEOUT:?}");
                this.all[index].warn(&text);
                return this.record(NAMES[index], &body, Some(ErrorReply { code: ErrorCode::TIMEOUT, text }));
            };
            if let Ok(reply) = &reply {
                this.record(NAMES[index], &body, ErrorReply::parse(reply));
            }
            let body = reply.map_err(|error| error.to_string());
            let _ = this.service_replies.send(ServiceReply { service: NAMES[index], body }).await;
        });
        true
    }

    fn call_outside(&self, name: &str, body: &str) -> bool {
        let Some(service) = self.outside.iter().find(|it| it.0.name == name).cloned() else { return false };
        let (this, body) = (self.clone(), body.to_owned());
        tokio::spawn(async move {
            let ((outside, in_flight), began) = (&*service, Instant::now());
            let reply = match in_flight.try_acquire() {
                Ok(_permit) => outside.call(&this.all[0].jetstream.client, &body).await,
                Err(_) => kv::error(
                    ErrorCode::TEMPORARILY_UNAVAILABLE,
                    "the call was not sent: too many are in flight",
                ),
            };
            this.metrics.served(outside.name, began.elapsed());
            let error = ErrorReply::parse(&reply);
            this.record(outside.name, &body, error.clone());
            let body = match (Body::scan(&body).ok().and_then(|it| it.msg_id), error) {
                (Some(msg_id), _) => Ok(in_reply_to(Some(&msg_id), reply)),
                // The plugin expects no reply, so only the log can show a failure.
                (None, Some(error)) => Err(error.to_string()),
                (None, None) => return,
            };
            let _ = this.service_replies.send(ServiceReply { service: outside.name, body }).await;
        });
        true
    }

    /// Passes the outcome of a call to the metrics and the health check.
    fn record(&self, service: &'static str, request: &str, error: Option<ErrorReply>) {
        if let Some(error) = &error {
            self.metrics.service_error(service, error.code);
        }
        let is_read = Body::scan(request).is_ok_and(|request| request.is("read"));
        let activity = if is_read { Activity::Reads(service) } else { Activity::Writes(service) };
        self.health.lock().outcomes.record(Instant::now(), activity, error);
    }
}

/// Fails if the connected server is too old for the batched direct reads that the key-value services use.
pub(super) fn check_version(client: &Client) -> Result<(), String> {
    if client.is_server_compatible(2, 11, 0) {
        return Ok(());
    }
    let version = client.server_info().version;
    Err(format!(
        "the key-value services need nats-server 2.11 or newer, but this server is {version}; upgrade it"
    ))
}

impl Consistency {
    fn of(service: &str) -> Consistency {
        match service {
            "seq-kv" => Consistency::Sequential,
            "lww-kv" => Consistency::Eventual,
            _ => Consistency::Linearizable,
        }
    }
}

/// A service with its bucket.
pub struct Service {
    jetstream: JetStream,
    name: String,
    bucket: OnceCell<Bucket>,
    bucket_name: String,
    consistency: Consistency,
    owner: Owner,
    position: std::sync::Mutex<Position>,
    /// The file of the position.
    file: Option<PathBuf>,
    /// The sequence number of the latest mark, and the time at which its write began.
    mark: Mutex<(u64, Instant)>,
    checks: Mutex<Checks>,
    formats: std::sync::Mutex<Formats>,
    /// Held while a call updates the bucket's list of formats.
    recording: Mutex<()>,
    /// The number of the connection on which the last check passed, or `u64::MAX`.
    checked_on: AtomicU64,
    warn: mpsc::Sender<String>,
    /// When the last failure was logged, for rate limiting.
    warned: std::sync::Mutex<Option<Instant>>,
}

impl Service {
    /// Creates a cluster's service `name` with the given consistency. Failures are reported to `warn`.
    pub fn new(
        client: Client,
        cluster: &str,
        name: &str,
        consistency: Consistency,
        warn: mpsc::Sender<String>,
    ) -> Service {
        Service::on(JetStream::new(client, None), cluster, name, consistency, &Owner::default(), warn)
    }

    fn on(
        jetstream: JetStream,
        cluster: &str,
        name: &str,
        consistency: Consistency,
        owner: &Owner,
        warn: mpsc::Sender<String>,
    ) -> Service {
        let file = owner.folder.as_ref().map(|folder| folder.join(format!("{name}.position")));
        Service {
            jetstream,
            name: name.to_owned(),
            bucket: OnceCell::new(),
            bucket_name: format!("{cluster}_{name}"),
            consistency,
            owner: owner.clone(),
            position: Position::load(file.as_ref()).into(),
            file,
            mark: Mutex::new((0, Instant::now())),
            checks: Mutex::default(),
            formats: std::sync::Mutex::default(),
            recording: Mutex::default(),
            checked_on: AtomicU64::new(u64::MAX),
            warn,
            warned: std::sync::Mutex::default(),
        }
    }

    /// Handles a request, and returns the body of the reply.
    pub async fn handle(&self, body: &str) -> Result<String, Unanswered> {
        if self.name == "lin-tso" {
            let head = Body::scan(body).map_err(Unanswered::not_an_object)?;
            if !head.is("ts") {
                return Err(Unanswered::unknown_type("lin-tso supports only `ts`", &head));
            }
            let reply = self.timestamp().await;
            return Ok(in_reply_to(head.msg_id.as_ref(), self.reply_body(reply).await));
        }
        let (msg_id, request) = kv::read(body)?;
        let reply = match request {
            Ok(request) => self.reply_body(self.serve(&request).await).await,
            Err(refusal) => refusal,
        };
        Ok(in_reply_to(msg_id.as_ref(), reply))
    }

    /// Serves `lin-tso`. The timestamp is the sequence number of a new entry, which exceeds all earlier ones.
    async fn timestamp(&self) -> Result<String, Failure> {
        let bucket = self.bucket().await?;
        let number = self.append(bucket, bucket.mark()).await?;
        Ok(format!(r#"{{"type":"ts_ok","ts":{number}}}"#))
    }

    async fn serve(&self, Request { key, operation }: &Request) -> Result<String, Failure> {
        if !self.bucket.initialized() {
            check_version(&self.jetstream.client).map_err(Failure::Refused)?;
        }
        let (bucket, key) = (self.bucket().await?, key_text(key));
        let alias = bucket.alias(&key);
        let stored_key = alias.as_ref().unwrap_or(&key);
        if let Operation::Write(value) = operation {
            self.write(bucket, stored_key, value, None).await?;
            return Ok(operation.apply(None).reply);
        }
        let is_linearizable = self.consistency == Consistency::Linearizable;
        // A linearizable read needs a mark to prove that it is fresh. A `cas` first tries without one,
        // because a successful conditional write is proof enough.
        let mut is_proved = !is_linearizable || matches!(operation, Operation::Read);
        let mut at_least = match self.consistency {
            Consistency::Linearizable if is_proved => self.mark(bucket).await?,
            Consistency::Eventual => 0,
            _ => self.position().seen,
        };
        loop {
            let KeyView { mut entry, up_to, .. } = self.read(bucket, stored_key, &mut at_least).await?;
            // On a server with a raised `max_control_line`, an earlier release may have stored the long key
            // itself.
            if entry.is_none()
                && alias.is_some()
                && key.len() <= MAX_PLAIN_KEY_BYTES.min(self.jetstream.client.max_payload() / 2)
            {
                entry = self
                    .read(bucket, &key, &mut at_least)
                    .await?
                    .entry
                    .map(|entry| Entry { number: 0, ..entry });
            }
            let (number, current) = match entry {
                Some(Entry { number, value }) => (number, value.map(|text| parse(&text)).transpose()?),
                None => (0, None),
            };
            let outcome = operation.apply(current.as_ref());
            match outcome.written {
                None if is_proved => {
                    self.position().advance(up_to);
                    return Ok(outcome.reply);
                }
                None => (at_least, is_proved) = (self.mark(bucket).await?, true),
                Some(value) => {
                    match self.write(bucket, stored_key, &value, Some(number)).await {
                        Ok(_) => return Ok(outcome.reply),
                        // The read was stale. Retry on a replica that has more of the log.
                        Err(Failure::Conflict) => at_least = at_least.max(up_to + 1),
                        Err(failure) => return Err(failure),
                    }
                }
            }
        }
    }

    /// Returns a log position that covers every write acknowledged before this call. Concurrent reads share
    /// the next mark, to save writes.
    async fn mark(&self, bucket: &Bucket) -> Result<u64, Failure> {
        let asked = Instant::now();
        let mut newest = self.mark.lock().await;
        let (number, began) = *newest;
        if began > asked {
            return Ok(number);
        }
        loop {
            let began = Instant::now();
            // Retry after a timeout. An extra mark is harmless, and a lost one must not block the waiting
            // reads.
            if let Ok(number) = tokio::time::timeout(MARK_TIMEOUT, self.end(bucket)).await {
                *newest = (number?, began);
                return Ok(newest.0);
            }
        }
    }

    /// Returns a position at or after every entry that was acknowledged before this call. It writes a mark to
    /// find one, or asks the only replica if JetStream is full.
    async fn end(&self, bucket: &Bucket) -> Result<u64, Failure> {
        let seen = self.position().seen;
        match self.append(bucket, bucket.mark()).await {
            Err(full @ Failure::Full(_)) => match bucket.end_of_only_replica().await.ok_or(full)? {
                end if end < seen => Err(self.lose(bucket).await),
                end => {
                    self.position().advance(end);
                    Ok(end)
                }
            },
            mark => mark,
        }
    }

    /// Runs a write, and records its sequence number. That exceeds all earlier ones, unless entries were lost.
    async fn append(
        &self,
        bucket: &Bucket,
        write: impl Future<Output = Result<u64, Failure>>,
    ) -> Result<u64, Failure> {
        let seen = self.position().seen;
        let number = write.await?;
        if number <= seen {
            return Err(self.lose(bucket).await);
        }
        self.position().advance(number);
        Ok(number)
    }

    async fn write(
        &self,
        bucket: &Bucket,
        key: &str,
        value: &Value,
        expected: Option<u64>,
    ) -> Result<u64, Failure> {
        self.record_formats(bucket).await?;
        match self.append(bucket, bucket.write(key, &value.to_string(), expected)).await {
            // The write that reveals a loss has taken effect.
            Err(Failure::Refused(loss)) => Err(Failure::Unknown(loss)),
            written => written,
        }
    }

    /// Converts the outcome of a request to the body of its reply, and logs failures.
    async fn reply_body(&self, outcome: Result<String, Failure>) -> String {
        let failure = match outcome {
            Ok(reply) => return reply,
            Err(Failure::Absent) => self.check().await.err().unwrap_or(Failure::Absent),
            Err(failure) => failure,
        };
        // This is normal during a leader election, so it is not logged here.
        let is_absent = matches!(failure, Failure::Absent);
        let (code, text) = failure.describe();
        if !is_absent {
            self.warn(&text);
        }
        kv::error(code, &text)
    }

    /// Retries a read until a replica of the right bucket has the log up to `at_least`. Lowers `at_least` if it
    /// is beyond the end of the log.
    async fn read(&self, bucket: &Bucket, key: &str, at_least: &mut u64) -> Result<KeyView, Failure> {
        let (mut backoff, mut checked) = (MIN_BACKOFF, Instant::now());
        loop {
            let id = self.position().id;
            let seen = match self.consistency {
                Consistency::Eventual => bucket.read(key, id != 0).await,
                _ => bucket.read_with_leader(key, id != 0, *at_least).await,
            };
            match seen {
                Ok(Some(seen)) if seen.id != id => self.check().await?,
                Ok(Some(seen)) if seen.up_to >= *at_least => {
                    self.observe_formats(seen.formats.as_ref())?;
                    return self.ensure_readable().map(|()| seen);
                }
                Ok(Some(_)) if checked.elapsed() >= MAX_LAG => {
                    if let Ok(Ok(end)) = tokio::time::timeout(MARK_TIMEOUT, self.mark(bucket)).await {
                        *at_least = end.min(*at_least);
                    }
                    checked = Instant::now();
                }
                Err(Failure::Absent) => self.check().await?,
                _ => check_version(&self.jetstream.client).map_err(Failure::Refused)?,
            }
            tokio::time::sleep(backoff).await;
            backoff = MAX_BACKOFF.min(backoff * 2);
            self.bucket().await?;
        }
    }

    fn warn(&self, text: &str) {
        let mut warned = self.warned.lock().unwrap_or_else(PoisonError::into_inner);
        if warned.is_none_or(|warned| warned.elapsed() > WARNING_INTERVAL) {
            *warned = Some(Instant::now());
            // Drop the warning if the queue is full, so that logging cannot block a call.
            let _ = self.warn.try_send(format!("the service {} failed: {text}", self.name));
        }
    }
}

fn parse(text: &str) -> Result<Value, Failure> {
    Value::from_json(text)
        .map_err(|error| Failure::Refused(format!("the bucket contains a value that is not JSON: {error}")))
}

/// Encodes a key as a token of a NATS subject: its JSON text, with each unsafe byte written as `=XX` in
/// hexadecimal. Object members are sorted, so that equal keys get the same subject.
fn key_text(key: &Value) -> String {
    let mut text = String::new();
    for byte in ordered(key).to_string().bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' => text.push(char::from(byte)),
            _ => text.push_str(&format!("={byte:02X}")),
        }
    }
    text
}

fn ordered(value: &Value) -> Value {
    match value {
        Value::List(items) => Value::List(items.iter().map(ordered).collect()),
        Value::Map(members) => {
            let mut members: Vec<_> =
                members.iter().map(|(key, value)| (key.clone(), ordered(value))).collect();
            members.sort_by_cached_key(|(key, _)| key.to_string());
            Value::Map(members.into())
        }
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_are_equal_are_one_subject_and_others_are_not() {
        let text = |json: &str| key_text(&Value::from_json(json).unwrap());
        assert_eq!(text("17"), "17");
        assert_eq!(text(r#"{"b":[2],"a":1}"#), text(r#"{ "a":1, "b":[2] }"#));
        assert_eq!(text(r#""a.b""#), "=22a=2Eb=22");
        let different = ["1", "1.0", r#""1""#, "[1]", "null", r#""=31""#].map(text);
        for (at, one) in different.iter().enumerate() {
            assert!(!different[..at].contains(one), "{one}");
        }
    }
}
