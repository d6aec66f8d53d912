//! A queue for messages that arrive before `init`, or while a swap waits for the guest. They are delivered in
//! order, each with its original arrival time.

/// The limit on the total size of the queued bodies.
const MAX_BYTES: usize = 64 << 20;

/// Queued messages, in order of arrival.
#[derive(Default)]
pub(super) struct Inbox {
    messages: Vec<QueuedMessage>,
    bytes: usize,
}

/// A message that has not been delivered to the guest yet.
pub(super) struct QueuedMessage {
    pub src: String,
    pub body: String,
    /// The arrival time, on the driver's clock.
    pub arrived_ns: u64,
}

impl Inbox {
    /// Queues a message. Returns false if the queue is full.
    pub fn keep(&mut self, src: &str, body: &str, arrived_ns: u64) -> bool {
        let bytes = self.bytes + body.len();
        if bytes > MAX_BYTES {
            return false;
        }
        self.bytes = bytes;
        self.messages.push(QueuedMessage { src: src.to_owned(), body: body.to_owned(), arrived_ns });
        true
    }

    /// Removes and returns the messages for which `is_wanted` is true.
    pub fn extract(&mut self, is_wanted: impl Fn(&QueuedMessage) -> bool) -> Vec<QueuedMessage> {
        let extracted: Vec<_> = self.messages.extract_if(.., |message| is_wanted(message)).collect();
        self.bytes -= extracted.iter().map(|message| message.body.len()).sum::<usize>();
        extracted
    }

    pub fn len(&self) -> usize {
        self.messages.len()
    }

    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }
}

impl IntoIterator for Inbox {
    type Item = QueuedMessage;
    type IntoIter = std::vec::IntoIter<QueuedMessage>;

    fn into_iter(self) -> Self::IntoIter {
        self.messages.into_iter()
    }
}
