//! The handle through which an algorithm accesses its node's identity, state and effects.

use std::any::TypeId;
use std::fmt::Display;
use std::ops::{Deref, DerefMut};
use std::panic::Location;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, TryLockError};
use std::task::Poll;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::call::Call;
use crate::disk::Disk;
use crate::error::{Error, ErrorCode, Result};
use crate::host::{Level, Operation, Store};
use crate::kv::Kv;
use crate::message::{from_peer_body, from_value};
use crate::runtime::{Runtime, Sleep};
use crate::settings::Settings;

/// A handle to the node; a clone is another handle to the same node.
pub struct Node<S> {
    shared: Arc<Shared<S>>,
}

struct Shared<S> {
    runtime: Arc<Runtime>,
    state: Mutex<S>,
}

impl<S> Clone for Node<S> {
    fn clone(&self) -> Self {
        Node { shared: self.shared.clone() }
    }
}

impl<S> Node<S> {
    pub(crate) fn new(runtime: Arc<Runtime>, state: S) -> Self {
        Node { shared: Arc::new(Shared { runtime, state: Mutex::new(state) }) }
    }

    pub(crate) fn runtime(&self) -> &Arc<Runtime> {
        &self.shared.runtime
    }

    /// This node's name.
    pub fn id(&self) -> &str {
        &self.runtime().context.node_id
    }

    /// The names of all nodes, this one included, in the same order on every node.
    pub fn nodes(&self) -> &[String] {
        &self.runtime().context.node_ids
    }

    /// This node's index in [`nodes`](Self::nodes), counted from 0.
    pub fn index(&self) -> usize {
        self.runtime().context.index()
    }

    /// The index of a node in [`nodes`](Self::nodes). A client or a service has none.
    pub fn index_of(&self, name: &str) -> Option<usize> {
        let nodes = self.nodes();
        // Maelstrom names nodes by index, so `n7` is usually at index 7.
        let index = name.get(1..).and_then(|number| number.parse().ok());
        let by_number = index.filter(|index| nodes.get(*index).is_some_and(|node| node == name));
        by_number.or_else(|| nodes.iter().position(|node| node == name))
    }

    /// The names of all other nodes, in the same order.
    pub fn peers(&self) -> impl Iterator<Item = &str> {
        self.nodes().iter().map(String::as_str).filter(|name| *name != self.id())
    }

    /// The plugin's settings.
    pub fn settings(&self) -> &Settings {
        &self.runtime().context.settings
    }

    /// Borrows the state. Keep the borrow short: it cannot be held across an `await` (the compiler says
    /// "future is not `Send`"), and only one borrow may exist at a time.
    ///
    /// # Panics
    /// If the state is already borrowed.
    #[track_caller]
    pub fn state(&self) -> State<'_, S> {
        match self.shared.state.try_lock() {
            Ok(guard) => State(guard),
            Err(TryLockError::Poisoned(poisoned)) => State(poisoned.into_inner()),
            Err(TryLockError::WouldBlock) => {
                panic!("the node's state is already borrowed: end that borrow first")
            }
        }
    }

    /// Sends a message that expects no reply. It may be lost without notice.
    ///
    /// # Panics
    /// If the body is not an object.
    #[track_caller]
    pub fn send<B: Serialize + ?Sized>(&self, dest: &str, body: &B) {
        match self.runtime().with_body(body, |text| self.runtime().host.send(dest, text)) {
            Ok(Some(())) => {}
            Ok(None) => panic!("a message needs a body"),
            Err(error) => panic!("{}", error.text),
        }
    }

    /// Sends a request when it is awaited, and returns the reply. See [`Call`] for timeouts and retries. To
    /// ignore the reply's body, use `()` as its type: `node.call::<(), _>(peer, &request).await?`.
    ///
    /// # Panics
    /// If the body is not an object.
    #[track_caller]
    pub fn call<T, B>(&self, dest: &str, body: &B) -> Call<T>
    where
        T: DeserializeOwned + 'static,
        B: Serialize + ?Sized,
    {
        let body = match self.runtime().with_body(body, str::to_owned) {
            Ok(Some(body)) => body,
            Ok(None) => panic!("a message needs a body"),
            Err(error) => panic!("{}", error.text),
        };
        Call::new(self.runtime().clone(), Operation::Request { dest: dest.to_owned(), body }, |outcome| {
            let body = outcome?;
            let is_wanted = TypeId::of::<T>() != TypeId::of::<()>();
            if is_wanted { from_peer_body(&body) } else { from_value("null") }
                .map_err(|error| Error::new(ErrorCode::Crash, format!("unexpected answer: {}", error.text)))
        })
    }

    /// Whether another large message can be sent now. The host stops a node that sends more than 64 MiB in
    /// one event; this turns false after 8 MiB, and true again with the next timer or call outcome.
    pub fn is_writable(&self) -> bool {
        self.runtime().is_writable()
    }

    /// Waits until the node [is writable](Self::is_writable). Await it before each message or reply that may
    /// be large.
    pub async fn writable(&self) {
        while !self.is_writable() {
            self.runtime().sleep(Duration::from_millis(1), None).await;
        }
    }

    /// A client of a key-value service.
    pub fn kv(&self, store: Store) -> Kv {
        Kv::new(self.runtime().clone(), store)
    }

    /// A client of `lin-kv`, the linearizable store.
    pub fn lin_kv(&self) -> Kv {
        self.kv(Store::Linearizable)
    }

    /// A client of `seq-kv`, the sequentially consistent store.
    pub fn seq_kv(&self) -> Kv {
        self.kv(Store::Sequential)
    }

    /// A client of `lww-kv`, where the last write wins.
    pub fn lww_kv(&self) -> Kv {
        self.kv(Store::LastWriteWins)
    }

    /// This node's disk, whose contents survive a crash. See the [module](crate::disk).
    pub fn disk(&self) -> Disk {
        Disk::new(self.runtime().clone())
    }

    /// The next timestamp of `lin-tso`: greater than every one handed out before.
    pub fn timestamp(&self) -> Call<u64> {
        Call::new(self.runtime().clone(), Operation::Timestamp, |outcome| from_value(&outcome?))
    }

    /// Runs a task alongside the handlers. It starts when the current task waits or ends. It must own the
    /// data that it uses:
    ///
    /// ```
    /// # use guest_sdk::{Handler, Node};
    /// # fn tell_all<S: Handler>(node: &Node<S>, news: &serde_json::Value) {
    /// for peer in node.peers() {
    ///     let (node, peer, news) = (node.clone(), peer.to_owned(), news.clone());
    ///     node.clone().spawn(async move {
    ///         let _ = node.call::<(), _>(&peer, &news).await;
    ///     });
    /// }
    /// # }
    /// ```
    ///
    /// A [hot swap](crate::migrate) waits for the task, unless the state and
    /// [`Handler::start`](crate::Handler::start) would bring its work back.
    #[track_caller]
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.runtime().spawn(task);
    }

    /// Runs a *resident* task: a background task that does not belong to the current request. Its work must
    /// be derivable from the state, so that [`Migrate::resume`](crate::Migrate::resume) can start it again
    /// after a [hot swap](crate::migrate).
    ///
    /// Most plugins need only [`spawn`](Self::spawn), because the host works out which tasks a swap may end.
    /// Use this method for a long-lived task that a handler or another task spawns, in these cases:
    ///
    /// - A unit test swaps the node with `testing::Cluster::swap`, which refuses while a non-resident task
    ///   runs.
    /// - The handler defers its reply. The host counts a non-resident task as part of that handler until the
    ///   request is answered.
    ///
    /// A task that the start hook spawns directly is always resident.
    #[track_caller]
    pub fn spawn_resident(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.runtime().spawn_resident(task);
    }

    /// Runs one job so that a [hot swap](crate::migrate) does not end it halfway, unless the swap is forced.
    ///
    /// While a swap waits, the job does not begin, and the swap may end its task here. So take the job's data
    /// from the state inside the block. Jobs nest, and dropping the future ends its job.
    ///
    /// ```
    /// # async fn pay_next(node: guest_sdk::Node<Vec<String>>) -> guest_sdk::Result<()> {
    /// node.uninterrupted(async {
    ///     let Some(order) = node.state().pop() else { return Ok(()) };
    ///     node.lin_kv().write(&order, "paid").await?;
    ///     node.call("n1", &serde_json::json!({"type": "ship", "order": order})).await
    /// })
    /// .await
    /// # }
    /// ```
    #[track_caller]
    pub fn uninterrupted<F: IntoFuture>(&self, job: F) -> impl Future<Output = F::Output> + use<S, F> {
        crate::job::run(self.runtime().clone(), Location::caller(), job.into_future())
    }

    /// Waits at least `duration`, in whole milliseconds, rounded up. The time starts with this call, not when
    /// it is awaited.
    #[track_caller]
    pub fn sleep(&self, duration: Duration) -> Sleep {
        self.runtime().sleep(duration, Some(Location::caller()))
    }

    /// Gives a future `limit` to finish; if it does not, drops it and returns error 0. With
    /// [`PATIENCE`](crate::PATIENCE) as the limit, a handler replies before its client times out.
    pub async fn timeout<F: Future>(&self, limit: Duration, future: F) -> Result<F::Output> {
        let mut future = pin!(future);
        let mut sleep = pin!(self.runtime().sleep(limit, None));
        std::future::poll_fn(|cx| {
            if let Poll::Ready(output) = future.as_mut().poll(cx) {
                return Poll::Ready(Ok(output));
            }
            sleep
                .as_mut()
                .poll(cx)
                .map(|()| Err(Error::new(ErrorCode::Timeout, format!("not done in {limit:?}"))))
        })
        .await
    }

    /// The node's monotonic clock: the time since an arbitrary moment.
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.runtime().host.now())
    }

    /// 64 uniformly distributed random bits.
    pub fn random(&self) -> u64 {
        self.runtime().host.random()
    }

    /// A random nonzero ID, for example for this incarnation of the node. It has 53 bits, so that every JSON
    /// parser preserves it exactly.
    pub fn random_id(&self) -> u64 {
        (self.random() >> 11).max(1)
    }

    /// Writes a line to the node's log. The macros [`info!`](crate::info) and so on are shorter.
    pub fn log(&self, level: Level, text: impl Display) {
        self.runtime().host.log(level, &text.to_string());
    }
}

/// A borrow of a node's state, from [`Node::state`].
pub struct State<'n, S>(MutexGuard<'n, S>);

impl<S> Deref for State<'_, S> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.0
    }
}

impl<S> DerefMut for State<'_, S> {
    fn deref_mut(&mut self) -> &mut S {
        &mut self.0
    }
}
