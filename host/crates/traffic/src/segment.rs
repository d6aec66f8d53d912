//! The messages that carry the traffic of simulated sockets. Each is an ordinary body whose `type` begins
//! with `tcp/` or `udp/`.

use std::borrow::Cow;
use std::hash::BuildHasher;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};

/// A node's client program has this prefix and the node's name. Like every client's name, it begins with `c`.
const CLIENT_PREFIX: &str = "client-";

/// The longest word that counts as the command of a text protocol.
const MAX_COMMAND: usize = 12;

/// The name of the machine that runs the client program of a node.
pub fn client_of(node: &str) -> String {
    format!("{CLIENT_PREFIX}{node}")
}

/// The node whose client program has this name.
pub fn node_of_client(name: &str) -> Option<&str> {
    name.strip_prefix(CLIENT_PREFIX)
}

/// Whether a body from a simulated TCP stack is a keepalive probe: a data segment without a payload.
pub fn is_probe(body: &str) -> bool {
    body.starts_with(r#"{"type":"tcp/data""#) && !body.ends_with(r#""}"#)
}

/// The type of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// Asks for a connection.
    #[serde(rename = "tcp/connect")]
    Connect,
    /// Accepts a connection.
    #[serde(rename = "tcp/accept")]
    Accept,
    /// Refuses a connection, because nothing listens on the port.
    #[serde(rename = "tcp/refuse")]
    Refuse,
    /// Carries the stream's bytes from `offset` on.
    #[serde(rename = "tcp/data")]
    Data,
    /// Reports that the sender has read `offset` bytes, so that its peer may send more.
    #[serde(rename = "tcp/window")]
    Window,
    /// Ends the stream at `offset`. The sender still reads.
    #[serde(rename = "tcp/shutdown")]
    Shutdown,
    /// Ends the stream at `offset`. The sender has closed its socket.
    #[serde(rename = "tcp/close")]
    Close,
    /// Aborts the connection.
    #[serde(rename = "tcp/reset")]
    Reset,
    /// Carries one datagram.
    #[serde(rename = "udp/datagram")]
    Datagram,
}

/// One message between two sockets. The envelope names their machines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// The type of the segment.
    pub kind: Kind,
    /// The sender's port.
    pub from: u16,
    /// The receiver's port.
    pub to: u16,
    /// The number that the dialling machine gave the connection, or 0 for a datagram.
    pub connection: u32,
    /// A position in the stream.
    pub offset: u64,
    /// The payload.
    pub bytes: Vec<u8>,
}

/// The JSON form. A payload is `data` if it is text, and otherwise `bytes`, in Base64.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Body<'a> {
    #[serde(rename = "type")]
    kind: Kind,
    ports: (u16, u16),
    #[serde(default, skip_serializing_if = "is_zero")]
    connection: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    offset: u64,
    #[serde(default, borrow, skip_serializing_if = "str::is_empty")]
    data: Cow<'a, str>,
    #[serde(default, borrow, skip_serializing_if = "str::is_empty")]
    bytes: Cow<'a, str>,
}

fn is_zero<T: Default + PartialEq>(number: &T) -> bool {
    *number == T::default()
}

fn as_text(bytes: &[u8]) -> Option<&str> {
    let is_text = |byte: &u8| !byte.is_ascii_control() || matches!(byte, b'\t' | b'\n' | b'\r');
    bytes.iter().all(is_text).then(|| str::from_utf8(bytes).ok())?
}

impl Segment {
    /// Whether a body begins like a segment. This is much cheaper than [`Segment::parse`].
    #[inline]
    pub fn is_one(body: &str) -> bool {
        body.starts_with(r#"{"type":"tcp/"#) || body.starts_with(r#"{"type":"udp/"#)
    }

    /// Parses a body as a segment. Returns `None` for any other message.
    pub fn parse(body: &str) -> Option<Segment> {
        let Body { kind, ports: (from, to), connection, offset, data, bytes } =
            Segment::is_one(body).then(|| serde_json::from_str(body).ok())??;
        let bytes =
            if bytes.is_empty() { data.into_owned().into() } else { STANDARD.decode(&*bytes).ok()? };
        Some(Segment { kind, from, to, connection, offset, bytes })
    }

    /// The body that carries the segment.
    pub fn to_body(&self) -> String {
        let &Segment { kind, from, to, connection, offset, .. } = self;
        let (data, bytes) = match as_text(&self.bytes) {
            Some(text) => (text.into(), "".into()),
            None => ("".into(), STANDARD.encode(&self.bytes).into()),
        };
        serde_json::to_string(&Body { kind, ports: (from, to), connection, offset, data, bytes })
            .expect("numbers and strings can be written")
    }

    /// The port of the server. Ports that the simulator assigns are above those that servers usually choose.
    pub fn server_port(&self) -> u16 {
        self.from.min(self.to)
    }

    /// The first line of the payload, if that is text and not empty.
    pub fn first_line(&self) -> Option<&str> {
        let end = memchr::memchr(b'\n', &self.bytes).unwrap_or(self.bytes.len());
        as_text(&self.bytes[..end]).map(str::trim_end).filter(|line| !line.is_empty())
    }

    /// Hashes the segment's type, server port, direction, approximate size and, in a text protocol, its
    /// command. The hash ignores the connection, but separates heartbeats from votes and log entries in most
    /// protocols.
    pub(super) fn shape(&self) -> u64 {
        let word = self.first_line().and_then(|line| line.split(' ').next());
        let command =
            word.filter(|word| word.len() <= MAX_COMMAND && word.chars().all(|c| c.is_ascii_uppercase()));
        let size = (self.bytes.len() as u64 + 1).pow(2).ilog2();
        FxBuildHasher.hash_one((self.kind, self.server_port(), self.to < self.from, command, size))
    }
}

#[cfg(test)]
mod tests {
    use glomers_protocol::kind;

    use super::*;
    use crate::shape;

    fn data(bytes: &[u8]) -> Segment {
        Segment { kind: Kind::Data, from: 40_000, to: 4222, connection: 7, offset: 12, bytes: bytes.into() }
    }

    #[test]
    fn any_payload_survives_its_body_and_text_stays_readable() {
        for bytes in [&b""[..], b"PING\r\n", "\"\\ \u{e4}\u{2028}".as_bytes(), b"\xff\0binary", b"\x1b[2J"] {
            let body = data(bytes).to_body();
            assert_eq!((Segment::parse(&body), kind(&body)), (Some(data(bytes)), Some("tcp/data".into())));
            assert_eq!(is_probe(&body), bytes.is_empty());
        }
        assert!(data(b"PING\r\n").to_body().ends_with(r#""data":"PING\r\n"}"#));
        assert_eq!(data(b"PUB a 2\r\n\0\0\r\n").first_line(), Some("PUB a 2"));
        assert_eq!(data(b"\0\0PUB\n").first_line(), None);
    }

    #[test]
    fn a_programs_own_message_is_no_segment() {
        assert_eq!(Segment::parse(r#"{"type":"tcp/data","ports":[1,2],"msg_id":1}"#), None);
        assert_eq!(Segment::parse(r#"{"type":"tcp/gossip"}"#), None);
    }

    #[test]
    fn a_shape_has_the_command_but_not_the_connection() {
        let of = |segment: Segment| shape(&segment.to_body());
        let other = Segment { from: 50_001, connection: 900, offset: 0, ..data(b"PUB inbox.xyz\r\n") };
        assert_eq!(of(data(b"PUB inbox.abc\r\n")), of(other));
        assert_ne!(of(data(b"PUB inbox.abc\r\n")), of(data(b"SUB inbox.abc\r\n")));
        assert_ne!(of(data(&[0; 20])), of(data(&[0; 200])));
    }
}
