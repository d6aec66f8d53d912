//! Makes a bucket usable: checks the configuration of one that exists, or creates one that the servers and
//! the account allow.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use super::jetstream::{ApiError, JetStream};

// JetStream's error codes.
const NO_SUITABLE_PEERS: u32 = 10005;
const INSUFFICIENT_STORAGE: u32 = 10047;
const STREAM_NAME_IN_USE: u32 = 10058;
const REPLICAS_NEED_A_CLUSTER: u32 = 10074;
const MAX_BYTES_REQUIRED: u32 = 10113;
const NO_TIER_FOR_REPLICAS: u32 = 10120;

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);

/// A new bucket's first sequence number is the time rounded down to this many microseconds, so that nodes
/// that start together usually request the same configuration.
const START_WINDOW_US: u64 = 10_000_000;

/// The smallest number of replicas that tolerates the loss of one.
const REPLICAS: u64 = 3;

/// The range of the size of a new bucket, if the account requires one. JetStream reserves all of it.
const MAX_BYTES: u64 = 256 << 20;
const MIN_BYTES: u64 = 64 << 10;

/// A bucket reserves at most the account's storage divided by this, so that the four services leave half of
/// it free.
const SHARES: u64 = 8;

/// The result of finding or creating a bucket.
#[derive(Default)]
pub(super) struct Prepared {
    pub is_new: bool,
    /// Facts about its configuration that the operator should know.
    pub warnings: Vec<String>,
}

/// Finds or creates a bucket. `was_open` is set if this node has used the bucket before.
pub(super) async fn prepare(jetstream: &JetStream, name: &str, was_open: bool) -> Result<Prepared, String> {
    if let Ok(info) = look_up(jetstream, name).await {
        return adopt(jetstream, name, &info["config"]).await;
    }
    match create(jetstream, name, was_open).await {
        // The bucket exists, but probably has no leader. A second lookup would only delay the callers'
        // errors.
        Err(error) if error.err_code == STREAM_NAME_IN_USE && was_open => Ok(Prepared::default()),
        // Another node was quicker, the bucket has no leader, or this user may not look it up.
        Err(error) if error.err_code == STREAM_NAME_IN_USE => match look_up(jetstream, name).await {
            Ok(info) => adopt(jetstream, name, &info["config"]).await,
            Err(_) => Ok(Prepared::default()),
        },
        created => {
            created.map_err(|error| format!("cannot find or create the bucket {name}: {}", error.description))
        }
    }
}

/// The configuration and the state of a bucket's stream.
pub(super) async fn look_up(jetstream: &JetStream, name: &str) -> Result<Value, ApiError> {
    jetstream.request(&format!("STREAM.INFO.KV_{name}"), &json!({}), LOOKUP_TIMEOUT).await
}

/// Microseconds since 1970.
pub(super) fn now_us() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros() as u64
}

async fn adopt(jetstream: &JetStream, name: &str, config: &Value) -> Result<Prepared, String> {
    if let Some(defect) = defect(name, config) {
        return Err(format!(
            "the bucket {name} cannot be used, because {defect}; correct the stream KV_{name}, or choose another --cluster"
        ));
    }
    let mut warnings: Vec<_> = risks(config)
        .map(|risk| format!("the bucket {name} can lose acknowledged writes, because {risk}"))
        .collect();
    // The services need direct reads, because only those report the log position that they reflect.
    if config["allow_direct"] == false {
        let mut config = config.clone();
        config["allow_direct"] = true.into();
        let updated = jetstream.request(&format!("STREAM.UPDATE.KV_{name}"), &config, LOOKUP_TIMEOUT).await;
        updated.map_err(|error| format!(
            "the bucket {name} needs allow_direct; enable it on the stream KV_{name}, because this node could not: {}", error.description
        ))?;
        warnings.push(format!(
            "enabled allow_direct on the bucket {name}, because the service needs direct reads"
        ));
    }
    Ok(Prepared { is_new: false, warnings })
}

/// Describes the first setting that makes a stream unusable as a key-value store, if there is one.
fn defect(name: &str, config: &Value) -> Option<String> {
    let keys = format!("$KV.{name}.>");
    let has_keys = config["subjects"]
        .as_array()
        .into_iter()
        .flatten()
        .any(|it| *it == keys || *it == format!("$KV.{name}.*"));
    let defects = [
        (config["mirror"].is_object(), "it is a mirror"),
        (!has_keys, &format!("its subjects do not include {keys}")),
        (config["sealed"] == true, "it is sealed"),
        (config["retention"] != "limits", "its retention is not `limits`"),
        (config["no_ack"] == true, "it has no_ack"),
        (config["discard_new_per_subject"] == true, "it has discard_new_per_subject"),
        (config["subject_transform"].is_object(), "it has a subject_transform"),
        (config["allow_msg_counter"] == true, "it has allow_msg_counter"),
    ];
    defects.into_iter().find_map(|(applies, text)| applies.then(|| text.to_owned()))
}

/// Describes the settings that can make a bucket lose keys. They are only warnings, because an operator may
/// intend them.
fn risks(config: &Value) -> impl Iterator<Item = &'static str> {
    let is_limited = |field| limit(config, field).is_some();
    let risks = [
        (is_limited("max_age"), "its keys expire (max_age, or TTL)"),
        (config["storage"] == "memory", "its storage is memory"),
        (
            config["discard"] == "old" && (is_limited("max_bytes") || is_limited("max_msgs")),
            "it discards old keys when it is full",
        ),
    ];
    risks.into_iter().filter_map(|(applies, text)| applies.then_some(text))
}

/// Reads a limit, or returns `None` for "unlimited", which JetStream writes as 0 or -1.
fn limit(object: &Value, field: &str) -> Option<u64> {
    object[field].as_u64().filter(|limit| *limit > 0)
}

/// Creates a bucket. If the servers or the account cannot support the preferred configuration, it retries
/// with fewer replicas or a size limit.
async fn create(jetstream: &JetStream, name: &str, is_lost: bool) -> Result<Prepared, ApiError> {
    // Round the time, so that nodes that start together request the same configuration. The replacement of a
    // lost bucket uses the exact time, so that it reuses no sequence number.
    let first = if is_lost { now_us() } else { now_us() / START_WINDOW_US * START_WINDOW_US };
    let mut replicas = if jetstream.is_single_server() { 1 } else { REPLICAS };
    let (mut max_bytes, mut warnings) = (None, Vec::new());
    let endpoint = format!("STREAM.CREATE.KV_{name}");
    while let Err(error) =
        jetstream.request(&endpoint, &config(name, first, replicas, max_bytes), CHANGE_TIMEOUT).await
    {
        // A cluster has one code for every failed placement, and gives the reason only as text.
        let lacks_space =
            error.err_code == INSUFFICIENT_STORAGE || error.description.contains("insufficient storage");
        let is_server_down = error.description.contains("offline");
        match (error.err_code, max_bytes) {
            (MAX_BYTES_REQUIRED, None) => max_bytes = Some(allowed_bytes(jetstream, replicas).await?),
            (_, Some(bytes)) if lacks_space && bytes > MIN_BYTES => max_bytes = Some(bytes / SHARES),
            (REPLICAS_NEED_A_CLUSTER, _) if replicas > 1 => replicas = 1,
            (NO_TIER_FOR_REPLICAS, _) if replicas > 1 => {
                replicas = 1;
                warnings.push(format!(
                    "the bucket {name} has one replica, because the account does not allow three"
                ));
            }
            (NO_SUITABLE_PEERS, _) if replicas == REPLICAS && !lacks_space && !is_server_down => {
                replicas = 2;
                warnings.push(format!("the bucket {name} has two replicas, and needs both; add a third NATS server, and raise num_replicas of the stream KV_{name}"));
            }
            _ => return Err(error),
        }
    }
    warnings.extend(max_bytes.map(|bytes| format!("the bucket {name} is limited to {bytes} bytes, because the account requires a limit; for more, raise max_bytes of the stream KV_{name}")));
    Ok(Prepared { is_new: true, warnings })
}

fn config(name: &str, first_seq: u64, replicas: u64, max_bytes: Option<u64>) -> Value {
    json!({
        "name": format!("KV_{name}"),
        "subjects": [format!("$KV.{name}.>")],
        "max_msgs_per_subject": 1,
        "max_bytes": max_bytes.map_or(json!(-1), Value::from),
        "storage": "file",
        "num_replicas": replicas,
        "discard": "new",
        "allow_direct": true,
        "allow_rollup_hdrs": true,
        "deny_delete": true,
        "first_seq": first_seq,
    })
}

/// The size of a new bucket within the account's limits.
async fn allowed_bytes(jetstream: &JetStream, replicas: u64) -> Result<u64, ApiError> {
    let account = jetstream.request("INFO", &json!({}), LOOKUP_TIMEOUT).await?;
    let limits = &account["tiers"].get(format!("R{replicas}")).unwrap_or(&account)["limits"];
    let share = limit(limits, "max_storage").map(|bytes| bytes / SHARES / replicas);
    Ok(share.into_iter().chain(limit(limits, "storage_max_stream_bytes")).fold(MAX_BYTES, u64::min))
}
