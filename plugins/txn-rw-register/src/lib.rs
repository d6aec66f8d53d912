//! `txn-rw-register`: transactions that read and write registers, executed at once by whichever node is
//! asked.
//!
//! **Promises** transactional causal consistency, the strongest of the usual models that needs no
//! coordination (Bailis et al., "Highly Available Transactions: Virtues and Limitations", 2013; Akkoorath et
//! al., "Cure", 2016): each transaction executes on a snapshot that includes each other transaction entirely
//! or not at all (read atomic, so read committed too). If the snapshot includes a transaction, it also
//! includes that transaction's dependencies. A client that stays with its node reads its own writes and never
//! goes back in time. Every transaction succeeds, under any partition, and nodes that can talk, directly or
//! through others, soon agree. **Does not promise** snapshot isolation, which no always-available system can
//! provide. One of two concurrent writes to a register is lost, and reads may be stale.
//!
//! **How**: `registers.rs` is the whole algorithm.
//!
//! * A node executes one transaction at a time on its own registers. All writes of a transaction share one
//!   version, which consists of a Lamport time, later than every time that the node has seen, and a random ID
//!   of the node's start. So versions put all transactions in one order that respects causality, and in each
//!   register the last write wins.
//! * A node's registers always reflect a causally closed set of transactions: with each transaction, the set
//!   includes all those that its node had seen. Executing a transaction adds it to the set. Applying a batch
//!   forms the union of the sender's and the receiver's sets, because a batch holds the current value of
//!   every register that changed since the receiver was last up to date. A batch is applied atomically, or
//!   not at all if the receiver lacks earlier changes. A backlog larger than one batch is staged until all of
//!   it has arrived.
//! * So snapshots are atomic: where a register shows one write of a transaction, no register shows an older
//!   version than what that transaction, or one that it depends on, wrote there.
//!
//! All this holds through crashes of any number of nodes: a node replies when the transaction and everything
//! that it read are durable. A node that loses its disk loses the transactions that it had not yet passed on
//! (those of an interval, or of a partition) and its clients' sessions; it gets the rest back from its peers.
//! Even then snapshots stay atomic and causal. A node whose disk is damaged stops with an error.
//!
//! A node may start on an emptied disk or an older copy, and its writes would then lose against earlier ones.
//! So it delays transactions until its peers have replied, for up to two seconds after its start. If a peer
//! shows that it has lost data, it refuses them until it has recovered.
//!
//! **Costs** at most n−1 messages from each of n nodes each interval, none when there is nothing new, and two
//! syncs of the disk at most.
//!
//! Settings: `interval-ms`, how often changes are passed on (default 50); `max-store-mib` (default 32);
//! the thresholds in `plugins/README.md`.

mod registers;
mod staging;

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use anti_entropy::mesh::{self, Exchange, Header, Replicated};
use anti_entropy::{Capacity, Unconfirmed};
use guest_sdk::disk::Disk;
use guest_sdk::{
    Context, DiskError, Error, ErrorCode, Handler, Inspect, Json, JsonKey, Migrate, Node, Origin, Result,
    assert, size,
};
use serde::{Deserialize, Serialize};

use registers::{MicroOp, Registers, Versioned};
use staging::Staging;

const DEFAULT_INTERVAL_MS: NonZeroU32 = NonZeroU32::new(50).unwrap();

/// The default limit on stored data. It leaves room for a recovering node to stage a copy of the registers
/// from each peer.
const CAPACITY_MIB: u64 = 32;

#[derive(Serialize, Deserialize)]
struct TxnRwRegister {
    registers: Registers,
    interval: Duration,
    #[serde(default)]
    staging: Staging,
    /// For each peer, whether its plugin version can buffer a backlog that arrives in several batches.
    #[serde(skip)]
    can_stage: BTreeMap<usize, bool>,
    #[serde(skip)]
    capacity: Capacity,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Txn { txn: Vec<Wire> },
    Batch(Batch),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    TxnOk { txn: Vec<Wire> },
}

/// The wire format of a micro-operation: function, key, value.
type Wire = (Function, JsonKey, Option<Json>);

#[derive(Clone, Copy, Serialize, Deserialize)]
enum Function {
    #[serde(rename = "r")]
    Read,
    #[serde(rename = "w")]
    Write,
}

/// The sender's registers that have changed since the receiver's last acknowledgement.
#[derive(Serialize, Deserialize)]
struct Batch {
    header: Header,
    registers: Vec<(JsonKey, Versioned)>,
    /// Whether more registers must arrive before these become visible. Older versions, which cannot buffer
    /// partial batches, omit it.
    partial: Option<bool>,
}

impl TxnRwRegister {
    fn apply_batch(&mut self, peer: usize, batch: Batch) {
        let exchange = &mut self.registers.exchange;
        if !exchange.is_latest(peer, &batch.header) {
            return;
        }
        if batch.partial == Some(true) {
            // Skip the registers that are no newer than this node's own. Merging would discard them, so
            // buffering them would waste memory.
            let mut registers = batch.registers;
            registers
                .retain(|(key, new)| self.registers.get(key).is_none_or(|old| old.version < new.version));
            return self.staging.add(peer, registers, &mut self.registers.exchange.storage);
        }
        let mut registers = self.staging.take(peer, &mut exchange.storage);
        assert::sometimes!(!registers.is_empty(), "staged registers become visible");
        registers.extend(batch.registers);
        self.registers.join(registers, peer);
    }
}

impl Handler for TxnRwRegister {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        mesh::check_settings(context, &["interval-ms"])?;
        let interval_ms = context.settings.get_or("interval-ms", DEFAULT_INTERVAL_MS)?;
        let interval = Duration::from_millis(interval_ms.get().into());
        Ok(TxnRwRegister {
            registers: Registers::new(Exchange::new(context, interval)),
            interval,
            staging: Staging::default(),
            can_stage: BTreeMap::new(),
            capacity: Capacity::read(&context.settings, CAPACITY_MIB)?,
        })
    }

    fn start(node: &Node<Self>) {
        let interval = node.state().interval;
        mesh::start(node, interval);
        node.state().capacity = Capacity::expect(node.settings(), CAPACITY_MIB);
        node.state().registers.measure();
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        match request {
            Request::Txn { txn } => {
                size::check_request(&txn)?;
                let micro_ops = txn.into_iter().map(parse).collect::<Result<Vec<_>>>()?;
                catch_up(&node).await?;
                let capacity = node.state().capacity;
                node.state().registers.check_capacity(capacity, &micro_ops)?;
                let executed = node.state().registers.execute(micro_ops);
                mesh::settle(&node).await;
                node.writable().await;
                Ok(Some(Response::TxnOk { txn: executed.into_iter().map(Wire::from).collect() }))
            }
            Request::Batch(batch) => {
                if let Some(peer) = node.index_of(origin.src()) {
                    node.state().can_stage.insert(peer, batch.partial.is_some());
                }
                if let Some(peer) = mesh::receive(&node, &origin, &batch.header)? {
                    node.state().apply_batch(peer, batch);
                }
                mesh::settle(&node).await;
                Ok(None)
            }
        }
    }
}

impl Migrate for TxnRwRegister {
    const VERSION: u32 = 1;
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary<'n> {
    keys: usize,
    /// The latest logical time seen.
    clock: u64,
    unconfirmed: Unconfirmed<'n>,
}

impl Inspect for TxnRwRegister {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let registers = &self.registers;
        let unconfirmed = registers.exchange.unconfirmed(&context.node_ids);
        Summary { keys: registers.len(), clock: registers.clock(), unconfirmed }
    }
}

guest_sdk::export!(TxnRwRegister, inspect, migrate);

impl Replicated for TxnRwRegister {
    type Item = JsonKey;
    type Batch = Batch;

    fn exchange(&mut self) -> &mut Exchange<JsonKey> {
        &mut self.registers.exchange
    }

    fn restore(&mut self, disk: &Disk) -> Result<(), DiskError> {
        self.staging.restore(disk)?;
        self.registers.restore(disk)
    }

    fn batch(&mut self, peer: usize, header: Header) -> Batch {
        Batch {
            header,
            registers: self.registers.changes_for(peer),
            partial: Some(self.registers.exchange.is_partial(peer)),
        }
    }

    fn cut(&self, peer: usize) -> Option<u64> {
        let cut = self.registers.cut(peer)?;
        match self.can_stage.get(&peer) {
            Some(can_stage) => can_stage.then_some(cut),
            // It is not known yet whether the peer accepts partial batches. Send an empty one, whose reply
            // shows that.
            None => Some(self.registers.exchange.batch_start(peer)),
        }
    }

    fn forget(&mut self, peer: usize) {
        self.staging.take(peer, &mut self.registers.exchange.storage);
    }
}

/// Waits for peers to return the registers that a restored or emptied disk may lack. The wait has a timeout,
/// after which only a node that is known to have lost data refuses a transaction.
async fn catch_up(node: &Node<TxnRwRegister>) -> Result<()> {
    mesh::wait_for_peers(node).await;
    let source = node.state().registers.exchange.recovery_source();
    source.map_or(Ok(()), |peer| Err(mesh::recovering(node, peer)))
}

/// A read's value in a request is ignored.
fn parse(micro_op: Wire) -> Result<MicroOp> {
    match micro_op {
        (Function::Read, key, _) => Ok(MicroOp::Read { key, value: None }),
        (Function::Write, key, Some(value)) => Ok(MicroOp::Write { key, value }),
        (Function::Write, key, None) => {
            Err(Error::new(ErrorCode::MalformedRequest, format!("the write of {key} has no value")))
        }
    }
}

impl From<MicroOp> for Wire {
    fn from(micro_op: MicroOp) -> Wire {
        match micro_op {
            MicroOp::Read { key, value } => (Function::Read, key, value),
            MicroOp::Write { key, value } => (Function::Write, key, Some(value)),
        }
    }
}

#[cfg(test)]
mod tests;
