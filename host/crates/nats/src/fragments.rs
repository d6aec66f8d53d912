//! Messages larger than the NATS server's `max_payload`: splitting them into fragments, and reassembling them
//! in bounded memory. A message that fits travels as one plain NATS message.
//!
//! NATS keeps the order of one connection's messages, so a gap means that a fragment was lost. The whole
//! message is then lost, which the at-most-once contract allows.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use async_nats::connection::State;
use async_nats::{Client, HeaderMap, Message, PublishError, PublishErrorKind, Subject};
use futures_util::FutureExt;

/// The largest message body. It is also the most that a plugin may send in one event.
pub const MAX_MESSAGE_BYTES: usize = 64 << 20;

/// The header of a fragment: `<message ID> <offset> <total length>`, in decimal.
const HEADER: &str = "Glomers-Fragment";

/// Space for the header, which counts towards `max_payload`.
const HEADER_BYTES: usize = 96;

/// The maximum size of a fragment. A link of 1 Mbit/s can carry one within [`SEND_TIMEOUT`].
const MAX_FRAGMENT_BYTES: usize = 96 << 10;

/// Limits on the total length and the number of the incomplete messages that a receiver holds.
const MAX_PARTIAL_BYTES: usize = 2 * MAX_MESSAGE_BYTES;
const MAX_PARTIALS: usize = 1 << 10;

/// An incomplete message is dropped when no fragment of it has arrived for this long.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a sender waits for the connection to accept data. Waiting slows down a node that sends more than
/// the network carries, instead of filling its memory.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a message was not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendError {
    /// It exceeds [`MAX_MESSAGE_BYTES`], or `max_payload` leaves no space for fragments.
    TooLarge,
    /// The connection is down or accepts no data.
    Disconnected,
    /// NATS does not allow the subject.
    InvalidSubject,
}

/// Publishes a body, in fragments if it does not fit one NATS message.
pub async fn publish(client: &Client, to: Subject, from: Subject, body: &[u8]) -> Result<(), SendError> {
    if body.len() <= client.max_payload() {
        return enqueue(client, client.publish_with_reply(to, from, body.to_vec().into())).await;
    }
    let size = client.max_payload().saturating_sub(HEADER_BYTES).min(MAX_FRAGMENT_BYTES);
    if size == 0 || body.len() > MAX_MESSAGE_BYTES {
        return Err(SendError::TooLarge);
    }
    for (headers, bytes) in split(body, size) {
        if client.connection_state() != State::Connected {
            return Err(SendError::Disconnected);
        }
        let payload = bytes.to_vec().into();
        enqueue(client, client.publish_with_reply_and_headers(to.clone(), from.clone(), headers, payload))
            .await?;
        // Flush each fragment to bound memory, because the client's queue limits only the number of messages.
        if !matches!(tokio::time::timeout(SEND_TIMEOUT, client.flush()).await, Ok(Ok(()))) {
            return Err(SendError::Disconnected);
        }
    }
    Ok(())
}

pub(super) async fn enqueue(
    client: &Client,
    publish: impl Future<Output = Result<(), PublishError>>,
) -> Result<(), SendError> {
    let result = match client.connection_state() {
        State::Connected => tokio::time::timeout(SEND_TIMEOUT, publish).await.ok(),
        _ => publish.now_or_never(),
    };
    result.ok_or(SendError::Disconnected)?.map_err(|error| match error.kind() {
        PublishErrorKind::MaxPayloadExceeded => SendError::TooLarge,
        PublishErrorKind::InvalidSubject => SendError::InvalidSubject,
        _ => SendError::Disconnected,
    })
}

fn split(body: &[u8], size: usize) -> impl Iterator<Item = (HeaderMap, &[u8])> {
    let id = getrandom::u64().expect("the operating system has random numbers");
    body.chunks(size).enumerate().map(move |(index, bytes)| {
        let mut headers = HeaderMap::new();
        headers.insert(HEADER, format!("{id} {} {}", index * size, body.len()));
        (headers, bytes)
    })
}

fn parse_header(header: &str) -> Option<(u64, usize, usize)> {
    let mut words = header.split(' ');
    Some((words.next()?.parse().ok()?, words.next()?.parse().ok()?, words.next()?.parse().ok()?))
}

/// Turns the NATS messages of a subscription into whole messages.
#[derive(Default)]
pub struct Reassembler {
    partials: HashMap<u64, Partial>,
    lost: u64,
}

struct Partial {
    bytes: Vec<u8>,
    total: usize,
    last_arrival: Instant,
}

impl Reassembler {
    /// Returns the message itself if it is not a fragment, and the whole message if it is the last fragment.
    pub fn push(&mut self, message: Message) -> Option<Message> {
        let Some(header) = message.headers.as_ref().and_then(|headers| headers.get(HEADER)) else {
            return Some(message);
        };
        let Some((id, offset, total)) = parse_header(header.as_str()) else { return self.lose() };
        let mut partial = match self.partials.remove(&id) {
            Some(partial) => partial,
            // This fragment belongs to a message that is already lost.
            None if offset > 0 => return None,
            None => self.reserve(total)?,
        };
        if offset != partial.bytes.len() || message.payload.len() > partial.total - offset {
            return self.lose();
        }
        partial.bytes.extend_from_slice(&message.payload);
        if partial.bytes.len() == partial.total {
            return Some(Message { payload: partial.bytes.into(), headers: None, ..message });
        }
        self.partials.insert(id, Partial { last_arrival: Instant::now(), ..partial });
        None
    }

    /// Reserves a message's full length at its first fragment, so that every admitted message can complete.
    fn reserve(&mut self, total: usize) -> Option<Partial> {
        let now = Instant::now();
        self.expire(now);
        let reserved: usize = self.partials.values().map(|partial| partial.total).sum();
        if total > MAX_MESSAGE_BYTES.min(MAX_PARTIAL_BYTES - reserved) || self.partials.len() == MAX_PARTIALS
        {
            return self.lose();
        }
        Some(Partial { bytes: Vec::with_capacity(total), total, last_arrival: now })
    }

    fn lose<T>(&mut self) -> Option<T> {
        self.lost += 1;
        None
    }

    /// Drops the incomplete messages that have received no fragment for [`IDLE_TIMEOUT`].
    pub(super) fn expire(&mut self, now: Instant) {
        let before = self.partials.len();
        self.partials.retain(|_, partial| now - partial.last_arrival < IDLE_TIMEOUT);
        self.lost += (before - self.partials.len()) as u64;
    }

    /// The number of messages dropped since the last call.
    pub(super) fn take_lost(&mut self) -> u64 {
        std::mem::take(&mut self.lost)
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn fragment((headers, bytes): (HeaderMap, &[u8])) -> Message {
        let (payload, headers) = (bytes.to_vec().into(), Some(headers));
        Message {
            subject: "glomers.n1".into(),
            reply: None,
            payload,
            headers,
            status: None,
            description: None,
            length: 0,
        }
    }

    fn with_header(header: &str) -> Message {
        let mut headers = HeaderMap::new();
        headers.insert(HEADER, header);
        fragment((headers, b"{}"))
    }

    #[test]
    fn interleaved_messages_arrive_whole_unless_a_fragment_is_lost() {
        let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        for _ in 0..200 {
            let bodies: [Vec<u8>; 3] =
                [(); 3].map(|()| (0..rng.random_range(1..99)).map(|_| rng.random()).collect());
            let mut senders = bodies.each_ref().map(|body| split(body, rng.random_range(1..30)));
            let (mut receiver, mut received) = (Reassembler::default(), [None, None, None]);
            let mut expected = bodies.clone().map(Some);
            for _ in 0..1000 {
                let sender = rng.random_range(0..3);
                let Some(next) = senders[sender].next() else { continue };
                if rng.random_ratio(1, 20) {
                    expected[sender] = None;
                } else if let Some(message) = receiver.push(fragment(next)) {
                    assert_eq!(received[sender].replace(message.payload.to_vec()), None);
                }
            }
            assert_eq!(received, expected);
        }
    }

    #[test]
    fn abandoned_messages_hold_bounded_memory_until_they_expire() {
        let mut receiver = Reassembler::default();
        for id in 0..5 {
            receiver.push(with_header(&format!("{id} 0 {MAX_MESSAGE_BYTES}")));
        }
        assert_eq!(receiver.take_lost(), 3);
        receiver.expire(Instant::now() + IDLE_TIMEOUT);
        assert_eq!(receiver.take_lost(), 2);
        assert!(receiver.push(with_header("9 0 2")).is_some());
    }

    #[test]
    fn invalid_fragments_are_counted_as_lost() {
        let mut receiver = Reassembler::default();
        for header in ["", "1 0", "a b c", "1 0 1", "1 0 67108865", "1 0 18446744073709551615"] {
            assert!(receiver.push(with_header(header)).is_none(), "{header}");
            assert_eq!(receiver.take_lost(), 1, "{header}");
        }
    }
}
