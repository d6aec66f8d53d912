//! The services that every node can call: `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso` (spec §8). Each is an
//! in-memory store with a consistency model, which maps a request to a reply without a network or a clock.
//!
//! The simulator uses these stores directly. A NATS cluster shares the request handling in `kv`, but keeps
//! the values in JetStream.

pub mod kv;
mod lin_kv;
mod lin_tso;
mod lww_kv;
mod seq_kv;

use std::fmt;
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;

use glomers_checker::history::Value;
use glomers_protocol::json::{RawStr, SyntaxError};
use glomers_protocol::{Body, MsgId, is_client, quote};

pub use lin_kv::LinKv;
pub use lin_tso::LinTso;
pub use lww_kv::LwwKv;
pub use seq_kv::SeqKv;

/// The ids of the services.
pub const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

/// Checks that the node names are non-empty, unique, and not reserved for clients or services. The error is a
/// message for the user.
pub fn check_nodes(names: &[String]) -> Result<(), String> {
    let fault = |(at, name): (usize, &String)| match &**name {
        "" => Some("a node name cannot be empty".to_owned()),
        name if is_client(name) => {
            Some(format!("invalid node name {name}: names that start with c are reserved for clients"))
        }
        name if NAMES.contains(&name) => {
            Some(format!("invalid node name {name}: it is the name of a service"))
        }
        name if names[..at].iter().any(|earlier| earlier == name) => {
            Some(format!("duplicate node name {name}"))
        }
        _ => None,
    };
    names.iter().enumerate().find_map(fault).map_or(Ok(()), Err)
}

/// Like [`check_nodes`], for the names of `--service`.
pub fn check_outside(names: &[String], nodes: &[String]) -> Result<(), String> {
    let fault = |(at, name): (usize, &String)| {
        let is_taken =
            NAMES.contains(&&**name) || nodes.iter().chain(&names[..at]).any(|other| other == name);
        let reason = if is_client(name) {
            "names that start with c are reserved for clients"
        } else {
            "a node or another service has this name"
        };
        (is_taken || is_client(name)).then(|| format!("--service {name}: {reason}; choose another one"))
    };
    names.iter().enumerate().find_map(fault).map_or(Ok(()), Err)
}

/// How many replicas `lww-kv` has in Maelstrom (spec §8.4).
pub const LWW_REPLICAS: NonZeroUsize = NonZeroUsize::new(2).unwrap();

/// A built-in service, which replies to each request synchronously.
pub trait Service: Send {
    /// Handles a request from `src`, and returns the body of the reply. Its `in_reply_to` is the request's
    /// `msg_id`, or `null`. `choices` selects among the results that the consistency model allows.
    fn handle(&mut self, src: &str, body: &str, choices: &mut dyn Choices) -> Result<String, Unanswered>;

    /// Its data as JSON, or `None` if it has none.
    fn contents(&self) -> Option<String> {
        None
    }
}

/// The source of a service's nondeterministic choices.
pub trait Choices {
    /// Chooses the version of the map from which `seq-kv` serves a request.
    fn version(&mut self, versions: RangeInclusive<u64>) -> u64;

    /// Chooses an `lww-kv` replica in `0..replicas`, to serve a request or to be the source or target of a
    /// merge.
    fn replica(&mut self, replicas: usize) -> usize;
}

/// Makes each choice uniformly at random.
#[cfg(test)]
impl Choices for rand_chacha::ChaCha8Rng {
    fn version(&mut self, versions: RangeInclusive<u64>) -> u64 {
        rand::RngExt::random_range(self, versions)
    }

    fn replica(&mut self, replicas: usize) -> usize {
        rand::RngExt::random_range(self, 0..replicas)
    }
}

/// Why a service does not answer a message; for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unanswered(String);

impl Unanswered {
    /// The request is not a JSON object.
    pub fn not_an_object(error: SyntaxError) -> Unanswered {
        Unanswered(format!("the message is not a JSON object: {error}"))
    }

    /// The request has an unsupported `type`. `known` is a clause that lists the supported types.
    pub fn unknown_type(known: &str, head: &Body<'_>) -> Unanswered {
        Unanswered(match head.kind.and_then(RawStr::decode) {
            Some(kind) => format!("{known}, not `{}`", quote(&kind)),
            None => format!("{known}; the message has no type"),
        })
    }
}

impl fmt::Display for Unanswered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unanswered {}

/// All services of a cluster, in the order of [`NAMES`].
pub struct Services([Box<dyn Service>; 4]);

impl Services {
    /// Creates empty stores. `lww-kv` gets `lww_replicas` replicas, which gossip if `lww_merge` is set.
    /// [`LWW_REPLICAS`] and `false` give Maelstrom's behaviour.
    pub fn new(lww_replicas: NonZeroUsize, lww_merge: bool) -> Services {
        Services([
            Box::new(LinKv::default()),
            Box::new(SeqKv::default()),
            Box::new(LwwKv::new(lww_replicas, lww_merge)),
            Box::new(LinTso::default()),
        ])
    }

    /// Passes a message to the named service. Returns `None` if there is no such service.
    pub fn handle(
        &mut self,
        service: &str,
        src: &str,
        body: &str,
        choices: &mut dyn Choices,
    ) -> Option<Result<String, Unanswered>> {
        let place = NAMES.iter().position(|name| *name == service)?;
        Some(self.0[place].handle(src, body, choices))
    }

    /// The data of the named service as JSON, or `None` if it has none.
    pub fn contents(&self, service: &str) -> Option<String> {
        self.0[NAMES.iter().position(|name| *name == service)?].contents()
    }
}

/// Writes entries as a JSON object, in the order of their keys. A key that is no string becomes its JSON text.
fn object<'a>(entries: impl IntoIterator<Item = (&'a Value, &'a Value)>) -> String {
    let member = |(key, value): (&Value, &Value)| match key.as_str() {
        Some(_) => format!("{key}:{value}"),
        None => format!("{}:{value}", Value::from(key.to_string().as_str())),
    };
    let mut members: Vec<_> = entries.into_iter().map(member).collect();
    members.sort_unstable();
    format!("{{{}}}", members.join(","))
}

/// Adds `in_reply_to` to a reply, which must be a JSON object without space around its members.
pub fn in_reply_to(msg_id: Option<&MsgId>, mut reply: String) -> String {
    reply.pop();
    reply.push_str(if reply == "{" { r#""in_reply_to":"# } else { r#","in_reply_to":"# });
    match msg_id {
        None => reply.push_str("null"),
        Some(MsgId::Int(number)) => reply.push_str(itoa::Buffer::new().format(*number)),
        Some(MsgId::Other(text)) => reply.push_str(text),
    }
    reply.push('}');
    reply
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    /// A test client that owns the services and the random source for their choices.
    struct TestClient(Services, ChaCha8Rng);

    impl TestClient {
        fn handle(&mut self, service: &str, src: &str, body: &str) -> Option<Result<String, Unanswered>> {
            self.0.handle(service, src, body, &mut self.1)
        }
    }

    fn services() -> TestClient {
        TestClient(Services::new(LWW_REPLICAS, false), ChaCha8Rng::seed_from_u64(1))
    }

    #[test]
    fn every_service_answers_under_its_name() {
        let mut services = services();
        for name in ["lin-kv", "seq-kv", "lww-kv"] {
            let reply =
                services.handle(name, "n1", r#"{"type":"write","key":"x","value":3,"msg_id":2}"#).unwrap();
            assert_eq!(reply.unwrap(), r#"{"type":"write_ok","in_reply_to":2}"#);
        }
        let reply = services.handle("lin-tso", "n1", r#"{"type":"ts","msg_id":1}"#).unwrap();
        assert_eq!(reply.unwrap(), r#"{"type":"ts_ok","ts":0,"in_reply_to":1}"#);
        assert!(services.handle("n1", "n1", "{}").is_none());
    }

    #[test]
    fn an_unknown_type_gets_no_reply_but_a_reason() {
        let mut services = services();
        let mut reason =
            |service, body| services.handle(service, "n1", body).unwrap().unwrap_err().to_string();
        assert_eq!(
            reason("lin-kv", r#"{"type":"delete","key":1,"msg_id":1}"#),
            "a key-value service supports only `read`, `write` and `cas`, not `delete`"
        );
        assert_eq!(
            reason("lin-tso", r#"{"msg_id":1}"#),
            "lin-tso supports only `ts`; the message has no type"
        );
        assert_eq!(reason("seq-kv", "{"), "the message is not a JSON object: unexpected end at byte 1");
    }

    #[test]
    fn a_request_number_is_quoted_as_it_was_spelt() {
        let mut services = services();
        for (field, quoted) in [
            (r#","msg_id":1.0"#, "1.0"),
            (r#","msg_id":"a""#, r#""a""#),
            (r#","msg_id":null"#, "null"),
            ("", "null"),
        ] {
            let request = format!(r#"{{"type":"write","key":"x","value":3{field}}}"#);
            let reply = services.handle("lin-kv", "n1", &request).unwrap().unwrap();
            assert_eq!(reply, format!(r#"{{"type":"write_ok","in_reply_to":{quoted}}}"#));
        }
    }
}
