//! Queues incoming messages until the node can handle them. The client library has its own queue, but does
//! not count the messages that it drops on overflow.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Instant;

use async_nats::{Client, Message, Subscriber};
use futures_util::StreamExt;
use tokio::sync::{Notify, mpsc};

use super::access::round_trip;
use super::fragments::{IDLE_TIMEOUT, MAX_MESSAGE_BYTES, Reassembler};

/// The maximum number of queued messages. Further messages are dropped and counted.
const MAX_WAITING: usize = 1 << 16;

/// The maximum total size of the queued messages.
const MAX_WAITING_BYTES: usize = 2 * MAX_MESSAGE_BYTES;

/// A bounded queue of a node's incoming messages, after reassembly.
pub(super) struct Inbox {
    messages: mpsc::Receiver<Message>,
    counters: Arc<Counters>,
}

#[derive(Default)]
struct Counters {
    waiting_bytes: AtomicUsize,
    lost: AtomicU64,
    incomplete: AtomicU64,
    closing: Notify,
}

impl Inbox {
    /// Starts a task that moves messages from the subscription into the queue as they arrive.
    pub fn of(client: &Client, subscriber: Subscriber) -> Inbox {
        let (queue, messages) = mpsc::channel(MAX_WAITING);
        let counters = Arc::<Counters>::default();
        tokio::spawn(fill(client.clone(), subscriber, queue, Arc::clone(&counters)));
        Inbox { messages, counters }
    }

    /// Waits for the next message. Returns `None` when the subscription has ended.
    pub async fn next(&mut self) -> Option<Message> {
        self.messages.recv().await.inspect(|message| self.release(message))
    }

    /// Ends the subscription. [`Inbox::next`] still returns all messages that the server has sent to it.
    pub fn close(&self) {
        self.counters.closing.notify_one();
    }

    /// Returns the next queued message, without waiting.
    pub fn take(&mut self) -> Option<Message> {
        self.messages.try_recv().ok().inspect(|message| self.release(message))
    }

    fn release(&self, message: &Message) {
        self.counters.waiting_bytes.fetch_sub(message.payload.len(), Relaxed);
    }

    /// The number of messages dropped because the queue was full, since the last call.
    pub fn take_lost(&self) -> u64 {
        self.counters.lost.swap(0, Relaxed)
    }

    /// The number of messages that could not be reassembled since the last call.
    pub fn take_incomplete(&self) -> u64 {
        self.counters.incomplete.swap(0, Relaxed)
    }
}

async fn fill(
    client: Client,
    mut subscriber: Subscriber,
    queue: mpsc::Sender<Message>,
    counters: Arc<Counters>,
) {
    let mut reassembler = Reassembler::default();
    let mut expiry = tokio::time::interval(IDLE_TIMEOUT);
    while !queue.is_closed() {
        let message = tokio::select! {
            message = subscriber.next() => message,
            () = counters.closing.notified() => {
                // The client's `drain` drops the messages that are on their way. A server takes this count, which it
                // cannot parse, as no count, so it ends the subscription while the client keeps it.
                let _ = subscriber.unsubscribe_after(u64::MAX).await;
                round_trip(&client).await;
                let _ = subscriber.unsubscribe().await;
                continue;
            }
            _ = expiry.tick() => {
                reassembler.expire(Instant::now());
                counters.incomplete.fetch_add(reassembler.take_lost(), Relaxed);
                continue;
            }
        };
        let Some(message) = message else { return };
        let Some(message) = reassembler.push(message) else { continue };
        let bytes = message.payload.len();
        let waiting_bytes = counters.waiting_bytes.fetch_add(bytes, Relaxed) + bytes;
        if waiting_bytes > MAX_WAITING_BYTES || queue.try_send(message).is_err() {
            counters.waiting_bytes.fetch_sub(bytes, Relaxed);
            counters.lost.fetch_add(1, Relaxed);
        }
    }
}
