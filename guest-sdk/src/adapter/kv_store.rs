//! The replicated state machine of the `lin-kv` workload, with request deduplication.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::error::{Error, ErrorCode, Result};
use crate::json::{Json, JsonKey, nesting};

/// The multiplier of the FNV-1a hash, and its inverse modulo 2^32.
const FNV_PRIME: u32 = 0x0100_0193;
const FNV_PRIME_INVERSE: u32 = 0x359c_449b;

/// How many checkpoints [`KvStore::digests`] shows.
const SHOWN_CHECKPOINTS: usize = 8;

/// A request of the `lin-kv` workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KvRequest {
    /// Reads a key.
    Read {
        /// The key.
        key: Json,
    },
    /// Sets a key.
    Write {
        /// The key.
        key: Json,
        /// Its new value.
        value: Json,
    },
    /// Sets a key if it has the expected value.
    Cas {
        /// The key.
        key: Json,
        /// The expected value.
        from: Json,
        /// The new value.
        to: Json,
    },
}

/// A successful response of the `lin-kv` workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KvResponse {
    /// The result of a read.
    ReadOk {
        /// The key's value.
        value: Json,
    },
    /// The write took effect.
    WriteOk,
    /// The compare-and-set took effect.
    CasOk,
}

/// A request as an entry of a replicated log, from [`KvStore::command`]. It contains [`Json`], so its serde
/// implementation works only with `serde_json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KvCommand {
    /// Identifies the command and all its duplicates.
    pub id: u64,
    /// How many commands the proposer had applied when it created this one. The store uses it to skip a
    /// command that is older than its deduplication window.
    after: u64,
    /// The client's request.
    pub request: KvRequest,
}

impl KvCommand {
    /// Encodes the command.
    pub fn to_bytes(&self) -> Vec<u8> {
        crate::disk::to_bytes(self)
    }

    /// Decodes the result of [`to_bytes`](Self::to_bytes).
    pub fn from_bytes(bytes: &[u8]) -> Result<KvCommand> {
        nesting::from_stored(&String::from_utf8_lossy(bytes))
            .map_err(|error| Error::new(ErrorCode::Crash, format!("not a key-value command: {error}")))
    }
}

/// A short form for traces, such as `write 0 = 3`.
impl fmt::Display for KvCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.request {
            KvRequest::Read { key } => write!(f, "read {}", key.excerpt()),
            KvRequest::Write { key, value } => write!(f, "write {} = {}", key.excerpt(), value.excerpt()),
            KvRequest::Cas { key, from, to } => {
                write!(f, "cas {} from {} to {}", key.excerpt(), from.excerpt(), to.excerpt())
            }
        }
    }
}

/// A deterministic key-value state machine. Its serialized form (`serde_json` only) is a complete snapshot.
///
/// A forwarded proposal can enter a log twice, so the store applies each command at most once. It remembers
/// the last [`WINDOW`](Self::WINDOW) IDs and skips any command that was created before them, which bounds its
/// size without client sessions. A node that lags by more than the window therefore cannot submit commands
/// until it catches up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KvStore {
    #[serde(with = "crate::json_map")]
    values: BTreeMap<JsonKey, Json>,
    applied: u64,
    digest: u32,
    recent_ids: VecDeque<u64>,
}

impl KvStore {
    /// How many command IDs the store remembers.
    pub const WINDOW: usize = 1000;

    /// Creates a command. The ID must be unique in the cluster, as
    /// [`Node::random_id`](crate::Node::random_id) is.
    pub fn command(&self, id: u64, request: KvRequest) -> KvCommand {
        KvCommand { id, after: self.applied, request }
    }

    /// Applies a committed command and returns its result. Returns `None` for a duplicate, or for a command
    /// that is so old that it could be one.
    pub fn apply(&mut self, command: &KvCommand) -> Option<Result<KvResponse>> {
        self.apply_within(command, Self::WINDOW)
    }

    /// Like [`apply`](Self::apply), but remembers `window` IDs.
    pub(super) fn apply_within(&mut self, command: &KvCommand, window: usize) -> Option<Result<KvResponse>> {
        if self.applied.saturating_sub(command.after) > window as u64 || self.recent_ids.contains(&command.id)
        {
            return None;
        }
        if self.recent_ids.len() >= window {
            self.recent_ids.pop_front();
        }
        self.recent_ids.push_back(command.id);
        self.applied += 1;
        let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(FNV_PRIME);
        self.digest = command.id.to_le_bytes().into_iter().fold(self.digest, mix);
        Some(self.execute(&command.request))
    }

    /// Reads a key without going through the log.
    pub fn read(&self, key: &Json) -> Result<KvResponse> {
        self.get(key).map(|value| KvResponse::ReadOk { value: value.clone() })
    }

    /// How many commands have been applied, excluding duplicates.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// A hash of the applied commands, in order. Replicas with the same [`applied`](Self::applied) and
    /// different digests have diverged.
    pub fn digest(&self) -> u32 {
        self.digest
    }

    /// The digests at recent checkpoints, for [`SAME_COMMANDS`](super::invariants::SAME_COMMANDS). Inspect
    /// them as the field `commands`.
    ///
    /// `digests` maps a number of applied commands to their digest; `count` and `digest` repeat its last
    /// entry. Each of the first 16 commands is a checkpoint, and then every eighth. A divergence changes all
    /// later digests, so none is missed unless the run ends first.
    pub fn digests(&self) -> impl Serialize {
        #[derive(Serialize)]
        struct Digests {
            count: u64,
            digest: u32,
            digests: BTreeMap<u64, u32>,
        }
        // The hash is reversible, so snapshots need not carry earlier digests.
        let unmix = |hash: u32, byte: u8| hash.wrapping_mul(FNV_PRIME_INVERSE) ^ u32::from(byte);
        let mut ids = self.recent_ids.iter().rev();
        let earlier = |digest: &u32| Some(ids.next()?.to_le_bytes().into_iter().rfold(*digest, unmix));
        let digests: BTreeMap<u64, u32> = (0..=self.applied)
            .rev()
            .zip(std::iter::successors(Some(self.digest), earlier))
            .filter(|(count, _)| *count <= 16 || count % 8 == 0)
            .take(SHOWN_CHECKPOINTS)
            .collect();
        let (&count, &digest) = digests.last_key_value().unwrap_or((&self.applied, &self.digest));
        Digests { count, digest, digests }
    }

    /// The fields `applied`, `digest` and `values`, for inspection.
    pub fn summary(&self) -> impl Serialize {
        #[derive(Serialize)]
        struct Summary<'a> {
            applied: u64,
            digest: u32,
            #[serde(with = "crate::json_map")]
            values: &'a BTreeMap<JsonKey, Json>,
        }
        Summary { applied: self.applied, digest: self.digest, values: &self.values }
    }

    fn execute(&mut self, request: &KvRequest) -> Result<KvResponse> {
        match request {
            KvRequest::Read { key } => self.read(key),
            KvRequest::Write { key, value } => {
                self.values.insert(key.clone().into(), value.clone());
                Ok(KvResponse::WriteOk)
            }
            KvRequest::Cas { key, from, to } => {
                let current = self.get(key)?;
                if current != from {
                    let text = format!("current value {} is not {}", current.excerpt(), from.excerpt());
                    return Err(Error::new(ErrorCode::PreconditionFailed, text));
                }
                self.values.insert(key.clone().into(), to.clone());
                Ok(KvResponse::CasOk)
            }
        }
    }

    fn get(&self, key: &Json) -> Result<&Json> {
        let missing =
            || Error::new(ErrorCode::KeyDoesNotExist, format!("key {} does not exist", key.excerpt()));
        self.values.get(&key.clone().into()).ok_or_else(missing)
    }
}
