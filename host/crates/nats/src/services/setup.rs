//! Makes a bucket or another stream usable: checks the configuration of one that exists, or creates one that the
//! servers and the account allow.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use super::jetstream::{ApiError, JetStream};

// JetStream's error codes.
const NO_SUITABLE_PEERS: u32 = 10005;
const INSUFFICIENT_STORAGE: u32 = 10047;
const STREAM_NAME_IN_USE: u32 = 10058;
pub(crate) const STREAM_NOT_FOUND: u32 = 10059;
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

/// The configuration and the state of a bucket's stream.
pub(super) async fn look_up(jetstream: &JetStream, name: &str) -> Result<Value, ApiError> {
    jetstream.request(&format!("STREAM.INFO.KV_{name}"), &json!({}), LOOKUP_TIMEOUT).await
}

/// Microseconds since 1970.
pub(crate) fn now_us() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros() as u64
}

/// Checks a bucket's configuration, and returns the facts about it that the operator should know.
pub(super) async fn adopt(jetstream: &JetStream, name: &str, config: &Value) -> Result<Vec<String>, String> {
    if let Some(defect) = defect(config, &format!("$KV.{name}")) {
        return Err(format!(
            "the bucket {name} cannot be used, because {defect}; correct the stream KV_{name}, or choose another --cluster"
        ));
    }
    let expiry = || format!("the bucket {name} drops old values, because its keys expire (max_age, or TTL)");
    let mut warnings = Vec::from_iter(limit(config, "max_age").map(|_| expiry()));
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
    Ok(warnings)
}

/// Describes the first setting that keeps a stream from storing the subjects under `prefix`, or lets it lose writes.
pub(crate) fn defect(config: &Value, prefix: &str) -> Option<String> {
    let keys = format!("{prefix}.>");
    let has_keys = config["subjects"]
        .as_array()
        .into_iter()
        .flatten()
        .any(|it| *it == keys || *it == format!("{prefix}.*"));
    let is_limited = limit(config, "max_bytes").or(limit(config, "max_msgs")).is_some();
    let defects = [
        (config["mirror"].is_object(), "it is a mirror"),
        (!has_keys, &format!("its subjects do not include {keys}")),
        (config["sealed"] == true, "it is sealed"),
        (config["retention"] != "limits", "its retention is not `limits`"),
        (config["no_ack"] == true, "it has no_ack"),
        (config["discard_new_per_subject"] == true, "it has discard_new_per_subject"),
        (config["subject_transform"].is_object(), "it has a subject_transform"),
        (config["allow_msg_counter"] == true, "it has allow_msg_counter"),
        (config["persist_mode"] == "async", "its persist_mode is async, which loses acknowledged writes"),
        (config["storage"] == "memory", "its storage is memory, which loses acknowledged writes"),
        (config["discard"] == "old" && is_limited, "it discards old keys when it is full"),
    ];
    defects.into_iter().find_map(|(applies, text)| applies.then(|| text.to_owned()))
}

/// Reads a limit, or returns `None` for "unlimited", which JetStream writes as 0 or -1.
pub(crate) fn limit(object: &Value, field: &str) -> Option<u64> {
    object[field].as_u64().filter(|limit| *limit > 0)
}

/// Creates a bucket with [`create_stream`].
pub(super) async fn create(jetstream: &JetStream, name: &str) -> Result<Vec<String>, ApiError> {
    // Timestamps are sequence numbers, so their bucket must start after any that it replaces.
    let first =
        if name.ends_with("lin-tso") { now_us() } else { now_us() / START_WINDOW_US * START_WINDOW_US };
    let config = json!({
        "name": format!("KV_{name}"),
        "subjects": [format!("$KV.{name}.>")],
        "max_msgs_per_subject": 1,
        "allow_rollup_hdrs": true,
        "first_seq": first,
    });
    create_stream(jetstream, &format!("the bucket {name}"), config).await
}

/// Creates a durable stream with these further settings. If the servers or the account cannot support the preferred
/// configuration, it retries with fewer replicas or a size limit, and returns warnings about `what`. It succeeds if
/// another node was quicker.
pub(crate) async fn create_stream(
    jetstream: &JetStream,
    what: &str,
    mut config: Value,
) -> Result<Vec<String>, ApiError> {
    let name = config["name"].as_str().unwrap_or_default().to_owned();
    (config["storage"], config["discard"]) = ("file".into(), "new".into());
    (config["allow_direct"], config["deny_delete"]) = (true.into(), true.into());
    let mut replicas = if jetstream.is_single_server() { 1 } else { REPLICAS };
    let (mut max_bytes, mut warnings) = (None, Vec::new());
    let endpoint = format!("STREAM.CREATE.{name}");
    loop {
        (config["num_replicas"], config["max_bytes"]) =
            (replicas.into(), max_bytes.map_or(json!(-1), Value::from));
        let Err(error) = jetstream.request(&endpoint, &config, CHANGE_TIMEOUT).await else { break };
        // A cluster has one code for every failed placement, and gives the reason only as text.
        let lacks_space =
            error.err_code == INSUFFICIENT_STORAGE || error.description.contains("insufficient storage");
        let is_server_down = error.description.contains("offline");
        match (error.err_code, max_bytes) {
            (STREAM_NAME_IN_USE, _) => return Ok(Vec::new()),
            (MAX_BYTES_REQUIRED, None) => max_bytes = Some(allowed_bytes(jetstream, replicas).await?),
            (_, Some(bytes)) if lacks_space && bytes > MIN_BYTES => max_bytes = Some(bytes / SHARES),
            (REPLICAS_NEED_A_CLUSTER, _) if replicas > 1 => replicas = 1,
            (NO_TIER_FOR_REPLICAS, _) if replicas > 1 => {
                replicas = 1;
                warnings.push(format!("{what} has one replica, because the account does not allow three"));
            }
            (NO_SUITABLE_PEERS, _) if replicas == REPLICAS && !lacks_space && !is_server_down => {
                replicas = 2;
                warnings.push(format!("{what} has two replicas, and needs both; add a third NATS server, and raise num_replicas of the stream {name}"));
            }
            _ => return Err(error),
        }
    }
    warnings.extend(max_bytes.map(|bytes| format!("{what} is limited to {bytes} bytes, because the account requires a limit; for more, raise max_bytes of the stream {name}")));
    Ok(warnings)
}

/// The size of a new bucket within the account's limits.
async fn allowed_bytes(jetstream: &JetStream, replicas: u64) -> Result<u64, ApiError> {
    let account = jetstream.request("INFO", &json!({}), LOOKUP_TIMEOUT).await?;
    let limits = &account["tiers"].get(format!("R{replicas}")).unwrap_or(&account)["limits"];
    let share = limit(limits, "max_storage").map(|bytes| bytes / SHARES / replicas);
    Ok(share.into_iter().chain(limit(limits, "storage_max_stream_bytes")).fold(MAX_BYTES, u64::min))
}
