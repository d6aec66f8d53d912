//! Asks the running guest for its state or its work, so that a failure does not end the node.
//!
//! An instance cannot be used after a trap. A real node therefore saves in a copy of its process, and a
//! simulated one rebuilds the instance from its recorded events.

use crate::guest::{Guest, Saved, Trap, Work};
use crate::node::runner::CopyMethod;
use crate::node::swap::recovery::probation;
use crate::node::{Environment, Event, Node, Recorder};

/// The state that can pass to a successor, or why none can.
pub(in crate::node::swap) enum SaveOutcome {
    /// The guest declines to save its state for now.
    Busy,
    /// The guest has saved this state, and can be replaced now.
    Saved(Saved),
    /// The guest can be replaced now, because it has no state before `init`.
    BeforeInit,
    /// The state cannot be migrated, for this reason. A swap would have to discard it.
    CannotMigrate(String),
    /// The requested version is refused, because it has crashed before.
    Rejected,
}

/// The result of `migrate.save`.
pub(in crate::node::swap) type SaveResult = Result<Option<Saved>, String>;

/// A call of a guest export that does not change the guest's state.
pub(in crate::node::swap) type Query<E, T> = fn(&mut Guest<Recorder<E>>) -> Result<T, Trap>;

impl From<SaveResult> for SaveOutcome {
    fn from(result: SaveResult) -> SaveOutcome {
        match result {
            Ok(None) => SaveOutcome::Busy,
            Ok(Some(saved)) => SaveOutcome::Saved(saved),
            Err(reason) => {
                SaveOutcome::CannotMigrate(format!("the running plugin cannot save its state: {reason}"))
            }
        }
    }
}

/// Asks the running guest for its state. An error means that the node has ended.
pub fn save<E: Environment>(node: &mut Node<E>) -> Result<SaveOutcome, Trap> {
    save_with(node, Event::Snapshot, Guest::snapshot)
}

/// Asks the guest for its state by calling `save`. `event` stands for that call in the recording. An error
/// means that the node has ended.
pub fn save_with<E: Environment>(
    node: &mut Node<E>,
    event: Event<'_>,
    save: Query<E, SaveResult>,
) -> Result<SaveOutcome, Trap> {
    let CopyMethod::Subprocess(subprocess) = node.runner.copy_method else {
        return Ok(query(node, event, save)?.unwrap_or_else(|trap| Err(crashed(&trap))).into());
    };
    let timeout = node.runner.guest.limits().event_timeout;
    let mut task = |_| {
        node.core().begin_event();
        encode(save(&mut node.runner.guest).unwrap_or_else(|trap| Err(crashed(&trap))))
    };
    Ok((subprocess.run)(&mut task, timeout).and_then(decode).into())
}

/// Lists the running guest's unfinished handlers and background tasks.
pub fn list_work<E: Environment>(node: &mut Node<E>) -> Result<Vec<Work>, Trap> {
    list(node, Event::ListWork, Guest::work)
}

/// Calls an export that lists tasks. Returns an empty list if the guest lacks the export, or crashes in it
/// and is rebuilt.
pub fn list<E: Environment, T>(
    node: &mut Node<E>,
    event: Event<'_>,
    list: Query<E, Vec<T>>,
) -> Result<Vec<T>, Trap> {
    if !node.runner.guest.has_handover() {
        return Ok(Vec::new());
    }
    Ok(query(node, event, list)?.unwrap_or_default())
}

/// Calls a read-only export, and records it as `event`. The inner error is a trap after which the instance
/// was rebuilt. The outer error means that the node has ended.
fn query<E: Environment, T>(
    node: &mut Node<E>,
    event: Event<'_>,
    query: Query<E, T>,
) -> Result<Result<T, Trap>, Trap> {
    let mark = node.core().begin_event();
    match node.runner.call_staged(query) {
        Err(trap) if node.runner.restore_instance(mark).is_err() => Err(node.die(mark, trap)),
        result => Ok(result.inspect(|_| probation::record(node, event))),
    }
}

fn crashed(trap: &Trap) -> String {
    format!("`save` crashed: {}", trap.reason)
}

const BUSY: u8 = 0;
const SAVED: u8 = 1;
const FAILED: u8 = 2;

/// Serializes the result of `save` in the subprocess. The version and the tag follow the payload, so that a
/// large state need not be moved.
fn encode(result: SaveResult) -> Vec<u8> {
    let (mut bytes, version, tag) = match result {
        Ok(None) => (Vec::new(), 0, BUSY),
        Ok(Some(Saved { version, bytes })) => (bytes, version, SAVED),
        Err(reason) => (reason.into_bytes(), 0, FAILED),
    };
    bytes.reserve_exact(size_of::<u32>() + 1);
    bytes.extend(u32::to_le_bytes(version).into_iter().chain([tag]));
    bytes
}

fn decode(mut bytes: Vec<u8>) -> SaveResult {
    let (payload, &[version @ .., tag]) = bytes.split_last_chunk::<5>().ok_or("`save` returned nothing")?;
    bytes.truncate(payload.len());
    match tag {
        BUSY => Ok(None),
        SAVED => Ok(Some(Saved { version: u32::from_le_bytes(version), bytes })),
        _ => Err(String::from_utf8_lossy(&bytes).into_owned()),
    }
}
