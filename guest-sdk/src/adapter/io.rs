//! Group commit: one task writes the buffered disk, syncs it, and then releases the output that waited for
//! it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use serde::Serialize;

use super::buffered_disk::BufferedDisk;
use crate::error::Result;
use crate::executor::lock;
use crate::node::Node;
use crate::notify::Notify;
use crate::origin::Deferred;

/// A library's disk and network. A clone is another handle to the same queue.
///
/// Messages and replies leave in order, once the writes of the current event and all earlier ones are
/// durable. Without such writes they leave at the end of the event. A message that the library allows before
/// the sync can bypass the queue: `io.node().send(…)`.
#[derive(Clone)]
pub struct Io(Arc<Shared>);

struct Shared {
    node: Node<()>,
    disk: BufferedDisk,
    queue: Mutex<Vec<Output>>,
    work: Notify,
    is_syncing: AtomicBool,
}

enum Output {
    Message { dest: String, body: String },
    Callback(Box<dyn FnOnce() + Send>),
    Mark(u64),
}

impl Io {
    /// Creates the queue of a [`Handler`](crate::Handler) and starts its task. An [`Adapter`](super::Adapter)
    /// is given one.
    pub fn new<S>(node: &Node<S>) -> Io {
        Io::with_listener(node, |_| {})
    }

    /// Creates the queue and starts its task. `listener` gets the number of each [`Io::mark`] whose writes
    /// are durable, and `None` after each sync.
    pub(super) fn with_listener<S>(node: &Node<S>, listener: impl Fn(Option<u64>) + Send + 'static) -> Io {
        let work = Notify::default();
        let io = Io(Arc::new(Shared {
            node: Node::new(node.runtime().clone(), ()),
            disk: BufferedDisk::new(node.disk(), work.clone()),
            queue: Mutex::default(),
            work,
            is_syncing: AtomicBool::new(false),
        }));
        node.spawn_resident(io.clone().run(listener));
        io
    }

    /// The node: its name, peers, settings, clock, randomness and log.
    pub fn node(&self) -> &Node<()> {
        &self.0.node
    }

    /// A handle to the disk, for the library's storage trait.
    pub fn disk(&self) -> BufferedDisk {
        self.0.disk.clone()
    }

    /// This node's numeric ID. IDs count from 1, in the order of [`Node::nodes`].
    pub fn id(&self) -> u64 {
        self.node().index() as u64 + 1
    }

    /// The numeric ID of a node. Clients have none.
    pub fn id_of(&self, name: &str) -> Option<u64> {
        self.node().index_of(name).map(|index| index as u64 + 1)
    }

    /// The name of the node with this numeric ID.
    ///
    /// # Panics
    /// If no node has the ID.
    #[track_caller]
    pub fn name_of(&self, id: u64) -> &str {
        let nodes = self.node().nodes();
        match usize::try_from(id).ok().and_then(|id| nodes.get(id.checked_sub(1)?)) {
            Some(name) => name,
            None => panic!("no node has the ID {id}; the IDs are 1 to {}", nodes.len()),
        }
    }

    /// Queues a message.
    ///
    /// # Panics
    /// If the body is not an object.
    #[track_caller]
    pub fn send<B: Serialize + ?Sized>(&self, dest: &str, body: &B) {
        match self.node().runtime().with_body(body, str::to_owned) {
            Ok(Some(body)) => self.push(Output::Message { dest: dest.to_owned(), body }),
            Ok(None) => panic!("a message needs a body"),
            Err(error) => panic!("{}", error.text),
        }
    }

    /// Queues a reply.
    pub fn reply<T: Serialize + Send + 'static>(&self, client: Deferred<T>, outcome: Result<T>) {
        self.after_sync(move || client.answer(outcome));
    }

    /// Queues a callback, such as a library's notification that its log is flushed.
    pub fn after_sync(&self, callback: impl FnOnce() + Send + 'static) {
        self.push(Output::Callback(Box::new(callback)));
    }

    /// Queues a call of [`Adapter::on_sync`](super::Adapter::on_sync) with this number.
    pub fn mark(&self, mark: u64) {
        self.push(Output::Mark(mark));
    }

    /// Waits until all earlier writes are durable.
    pub async fn sync(&self) {
        let synced = Notify::default();
        let done = synced.changed();
        self.after_sync(move || synced.notify());
        done.await;
    }

    /// Whether a sync is in flight.
    pub fn is_syncing(&self) -> bool {
        self.0.is_syncing.load(Ordering::Relaxed)
    }

    fn push(&self, output: Output) {
        lock(&self.0.queue).push(output);
        self.0.work.notify();
    }

    async fn run(self, listener: impl Fn(Option<u64>)) {
        loop {
            let more_work = self.0.work.changed();
            let outputs = std::mem::take(&mut *lock(&self.0.queue));
            let needs_sync = self.0.disk.commit();
            if needs_sync {
                self.0.is_syncing.store(true, Ordering::Relaxed);
                self.node().disk().sync().await;
                self.0.is_syncing.store(false, Ordering::Relaxed);
            }
            for output in outputs {
                match output {
                    Output::Message { dest, body } => self.node().runtime().host.send(&dest, &body),
                    Output::Callback(callback) => callback(),
                    Output::Mark(mark) => listener(Some(mark)),
                }
            }
            if needs_sync {
                listener(None);
            }
            more_work.await;
        }
    }
}
