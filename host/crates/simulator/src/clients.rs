//! Simulated clients: their identities, their pending requests, and the outcomes of their operations (spec
//! §6, §7).

use glomers_checker::history::Value;
use glomers_protocol::{ErrorCode, quote};

use crate::journal::MessageId;
use crate::workload::{Clients as ClientPolicy, Invocation, said};

/// The purpose for which a client was opened. Client IDs are never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    /// The client sends `init` to this node.
    Init(usize),
    /// The client sends the workload's setup request to this node.
    Setup(usize),
    /// The client sends the requests of this worker.
    Worker(usize),
    /// The client sends the request outside the workload that has this index.
    Outside(usize),
}

/// A client: `c<number>` on the network.
#[derive(Debug)]
pub(super) struct Client {
    pub owner: Owner,
    /// The `msg_id` of the latest request. Requests are numbered from 1.
    pub last_msg_id: i64,
    /// The `msg_id` of the pending request, if any.
    pub waiting_for: Option<i64>,
    /// The invocation index of the operation that made the latest request, if an operation did.
    operation: Option<usize>,
    /// The abandoned requests that still have no reply, by `msg_id`.
    abandoned: Vec<(i64, AbandonedRequest)>,
    /// Set if a reply arrived during the latest request without matching it. Identifies that protocol
    /// violation by its first message.
    pub unmatched: Option<MessageId>,
    /// When the client was closed, on the run's clock: a closed client receives nothing further.
    pub closed_ns: Option<u64>,
    /// Whether the latest request has a shorter timeout than usual.
    pub is_impatient: bool,
    /// Whether any request had such a timeout. A node is then not to blame for a late reply.
    pub was_impatient: bool,
}

/// A request that timed out, or whose client was closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AbandonedRequest {
    /// When the client stopped waiting, on the run's clock.
    pub since_ns: u64,
    /// The invocation index of the operation that made the request.
    pub operation: Option<usize>,
}

/// Why a message to a client is not the reply to its pending request. Maelstrom ignores such messages (spec
/// §3.3).
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Stray {
    /// A reply to a request that the client has abandoned.
    Late(AbandonedRequest),
    /// A second reply to the request with this `msg_id`.
    Again(i64),
    /// A reply to a `msg_id` that the client has not used.
    Unasked(i64),
    /// `in_reply_to` is missing.
    NoReply,
    /// `in_reply_to` has this value, which is not an integer.
    NotAnInteger(Value),
}

impl Client {
    /// Registers a new pending request, optionally as part of an operation, and returns its `msg_id`.
    pub fn ask(&mut self, operation: Option<usize>) -> i64 {
        (self.operation, self.unmatched) = (operation, None);
        self.last_msg_id += 1;
        self.waiting_for = Some(self.last_msg_id);
        self.last_msg_id
    }

    /// Stops waiting for a reply to `msg_id`. Returns false if that request was not pending.
    pub fn give_up(&mut self, msg_id: i64, now_ns: u64) -> bool {
        let waits = self.waiting_for == Some(msg_id);
        if waits {
            self.waiting_for = None;
            self.abandoned.push((msg_id, AbandonedRequest { since_ns: now_ns, operation: self.operation }));
        }
        waits
    }

    /// Completes the pending request if `body` is its reply. Otherwise classifies the stray message.
    pub fn take(&mut self, body: &Value) -> Result<(), Stray> {
        let msg_id = match body.get("in_reply_to") {
            None | Some(Value::Null) => return Err(Stray::NoReply),
            Some(Value::Int(msg_id)) => *msg_id,
            Some(other) => return Err(Stray::NotAnInteger(other.clone())),
        };
        if self.waiting_for == Some(msg_id) {
            self.waiting_for = None;
            return Ok(());
        }
        if let Some(at) = self.abandoned.iter().position(|(abandoned, _)| *abandoned == msg_id) {
            let (_, request) = self.abandoned.swap_remove(at);
            return Err(Stray::Late(request));
        }
        Err(if (1..=self.last_msg_id).contains(&msg_id) {
            Stray::Again(msg_id)
        } else {
            Stray::Unasked(msg_id)
        })
    }
}

impl Stray {
    /// Explains why the message does not match the pending request, `waiting_for`.
    pub fn reason(&self, waiting_for: Option<i64>) -> String {
        let wanted = match waiting_for {
            Some(msg_id) => format!("must be {msg_id}"),
            None => "must be the `msg_id` of a pending request".to_owned(),
        };
        match self {
            Stray::Late(_) => "it arrived too late".to_owned(),
            Stray::Again(msg_id) => format!("request {msg_id} was already answered"),
            Stray::Unasked(msg_id) => format!("`in_reply_to` is {msg_id}, but it {wanted}"),
            Stray::NoReply => format!("`in_reply_to` is missing; it {wanted}"),
            Stray::NotAnInteger(value) => {
                format!("`in_reply_to` is {}, but it {wanted}", quote(&value.to_string()))
            }
        }
    }
}

/// All clients of a run, including closed ones, indexed by their numbers.
#[derive(Debug, Default)]
pub(super) struct Clients(Vec<Client>);

impl Clients {
    pub fn open(&mut self, owner: Owner) -> usize {
        let abandoned = Vec::new();
        self.0.push(Client {
            owner,
            last_msg_id: 0,
            waiting_for: None,
            operation: None,
            abandoned,
            unmatched: None,
            closed_ns: None,
            is_impatient: false,
            was_impatient: false,
        });
        self.0.len() - 1
    }

    pub fn close(&mut self, client: usize, now_ns: u64) {
        let client = &mut self.0[client];
        client.closed_ns = Some(now_ns);
        if let Some(msg_id) = client.waiting_for {
            client.give_up(msg_id, now_ns);
        }
    }

    /// If `body` replies to a request that was already answered, describes that request: "`init` from c0".
    pub fn second_reply(&self, name: &str, body: &str) -> Option<String> {
        let client = &self.0[self.ever_named(name)?];
        let msg_id = Value::from_json(body).ok()?.get("in_reply_to")?.as_i64()?;
        let is_open =
            client.waiting_for == Some(msg_id) || client.abandoned.iter().any(|(open, _)| *open == msg_id);
        ((1..=client.last_msg_id).contains(&msg_id) && !is_open).then(|| match client.owner {
            Owner::Init(_) => format!("`init` from {name}"),
            Owner::Setup(_) => format!("the setup request from {name}"),
            Owner::Worker(_) | Owner::Outside(_) => format!("request {msg_id} from {name}"),
        })
    }

    pub fn get(&mut self, client: usize) -> &mut Client {
        &mut self.0[client]
    }

    pub fn was_impatient(&self, name: &str) -> bool {
        self.ever_named(name).is_some_and(|client| self.0[client].was_impatient)
    }

    pub fn is_waiting(&self, client: usize) -> bool {
        self.0[client].waiting_for.is_some()
    }

    /// The client that was opened most recently for `owner`.
    pub fn last_of(&self, owner: Owner) -> Option<usize> {
        self.0.iter().rposition(|client| client.owner == owner)
    }

    /// The number of the client called `name`, if that client is open.
    pub fn named(&self, name: &str) -> Option<usize> {
        self.ever_named(name).filter(|client| self.0[*client].closed_ns.is_none())
    }

    /// When a client was closed, or `None` if it is open.
    pub fn closed_ns(&self, client: usize) -> Option<u64> {
        self.0[client].closed_ns
    }

    /// The number of the client called `name`, whether it is open or closed.
    pub fn ever_named(&self, name: &str) -> Option<usize> {
        let digits = name.strip_prefix('c')?;
        let number: usize = digits.parse().ok()?;
        let is_plain = digits.starts_with(|first: char| first.is_ascii_digit())
            && (digits.len() == 1 || !digits.starts_with('0'));
        (is_plain && number < self.0.len()).then_some(number)
    }
}

/// A client's name on the network.
pub(super) fn id(client: usize) -> String {
    ["c", itoa::Buffer::new().format(client)].concat()
}

/// The state of a worker, which runs the workload's operations one at a time.
#[derive(Debug, Default)]
pub(super) struct Worker {
    /// The worker's current process number in the history.
    pub process: u64,
    /// The worker's client, which is opened when an operation first needs it.
    pub client: Option<usize>,
    /// The operation in flight, if any.
    pub busy: Option<PendingOperation>,
    /// The final operation that is scheduled to begin next.
    pub next_final: Option<Invocation>,
    /// Whether the worker has finished its final operations.
    pub is_done: bool,
}

/// An operation that has been invoked and has not completed.
#[derive(Clone, Debug)]
pub(super) struct PendingOperation {
    /// The index of the operation's invocation in the history.
    pub index: usize,
    pub invocation: Invocation,
    pub is_final: bool,
    /// How many requests the operation has sent so far.
    pub requests: u32,
    /// The latest request, and when it was sent, on the run's clock.
    pub last_request: Option<(MessageId, u64)>,
}

/// How an operation ended.
#[derive(Clone, Debug)]
pub(super) enum Outcome {
    /// The operation took effect, with this result.
    Ok(Value),
    /// The operation definitely failed, with this error.
    Fail(Value),
    /// The operation may or may not have taken effect.
    Info(Value),
    /// The outcome is unknown, because the client could not process the reply.
    Exception(String),
    /// The workload crashed the client on purpose.
    Crash,
}

impl Outcome {
    /// The outcome of an operation whose request timed out (spec §7.2).
    pub fn timeout(policy: ClientPolicy, is_idempotent: bool) -> Outcome {
        match (policy.maps_errors, is_idempotent) {
            (false, _) => Outcome::Info(Value::from("indeterminate: net-timeout")),
            (true, true) => Outcome::Fail(Value::from("net-timeout")),
            (true, false) => Outcome::Info(Value::from("net-timeout")),
        }
    }

    /// The outcome of an operation that got the error reply `body` (spec §7.1, §7.2).
    pub fn error(body: &Value, policy: ClientPolicy, is_idempotent: bool) -> Outcome {
        let given = body.get("code").filter(|code| !code.is_null());
        let number = given.and_then(Value::as_i64).and_then(|code| u32::try_from(code).ok());
        let code = ErrorCode(number.unwrap_or(u32::MAX));
        let text = said(body).map(|said| said.as_str().map_or_else(|| said.to_string(), str::to_owned));
        // The history records an error by name, so an unnamed code is preserved in the text.
        let text = if code.name() == ErrorCode(u32::MAX).name() {
            let code =
                given.map_or("no code".to_owned(), |code| format!("code {}", quote(&code.to_string())));
            Some(text.map_or_else(|| code.clone(), |text| format!("{code}: {text}")))
        } else {
            text
        };
        if !policy.maps_errors {
            let text = text.map_or_else(|| code.name().to_owned(), |text| format!("{}: {text}", code.name()));
            return Outcome::Info(Value::from(format!("indeterminate: {text}").as_str()));
        }
        let text = text.map_or(Value::Null, |text| Value::from(text.as_str()));
        let error = Value::List(vec![Value::from(code.name()), text]);
        if code.is_definite() || is_idempotent { Outcome::Fail(error) } else { Outcome::Info(error) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAPPING: ClientPolicy = ClientPolicy { reusable: false, timeout_ms: 5000, maps_errors: true };
    const PLAIN: ClientPolicy = ClientPolicy { reusable: false, timeout_ms: 5000, maps_errors: false };

    fn describe(outcome: &Outcome) -> String {
        match outcome {
            Outcome::Ok(value) => format!("ok {value}"),
            Outcome::Fail(error) => format!("fail {error}"),
            Outcome::Info(error) => format!("info {error}"),
            Outcome::Exception(text) => format!("exception {text}"),
            Outcome::Crash => "crash".to_owned(),
        }
    }

    fn error(body: &str, policy: ClientPolicy, is_idempotent: bool) -> String {
        describe(&Outcome::error(&Value::from_json(body).unwrap(), policy, is_idempotent))
    }

    #[test]
    fn a_definite_error_is_a_failure_and_any_other_is_open() {
        assert_eq!(
            error(r#"{"code":22,"text":"no"}"#, MAPPING, false),
            r#"fail ["precondition-failed","no"]"#
        );
        assert_eq!(error(r#"{"code":13}"#, MAPPING, false), r#"info ["crash",null]"#);
        assert_eq!(
            error(r#"{"code":1000,"text":"mine"}"#, MAPPING, false),
            r#"info ["unknown","code 1000: mine"]"#
        );
        assert_eq!(error(r#"{"code":-1}"#, MAPPING, false), r#"info ["unknown","code -1"]"#);
    }

    #[test]
    fn error_text_is_kept_from_any_field() {
        for (body, error_text) in [
            (r#"{"code":11,"message":"no leader","in_reply_to":1}"#, "no leader"),
            (r#"{"code":11,"text":{"why":"locked"}}"#, r#"{"why":"locked"}"#),
            (
                r#"{"code":11,"text":null,"reason":"locked","leader":"n2"}"#,
                r#"{"reason":"locked","leader":"n2"}"#,
            ),
        ] {
            let expected = Value::List(vec!["temporarily-unavailable".into(), error_text.into()]);
            assert_eq!(error(body, MAPPING, false), format!("fail {expected}"));
            let plain = format!("indeterminate: temporarily-unavailable: {error_text}");
            assert_eq!(error(body, PLAIN, false), format!("info {}", Value::from(plain.as_str())));
        }
    }

    #[test]
    fn an_indefinite_outcome_of_an_idempotent_operation_is_a_failure() {
        assert_eq!(error(r#"{"code":13,"text":"x"}"#, MAPPING, true), r#"fail ["crash","x"]"#);
        assert_eq!(describe(&Outcome::timeout(MAPPING, true)), r#"fail "net-timeout""#);
        assert_eq!(describe(&Outcome::timeout(MAPPING, false)), r#"info "net-timeout""#);
    }

    #[test]
    fn workloads_without_a_mapping_leave_every_error_open() {
        assert_eq!(
            error(r#"{"code":22,"text":"no"}"#, PLAIN, true),
            r#"info "indeterminate: precondition-failed: no""#
        );
        assert_eq!(describe(&Outcome::timeout(PLAIN, true)), r#"info "indeterminate: net-timeout""#);
    }

    #[test]
    fn an_error_without_a_usable_code_is_of_unknown_kind() {
        // Go's library leaves out code 0.
        assert_eq!(error(r#"{"text":"no"}"#, MAPPING, false), r#"info ["unknown","no code: no"]"#);
        assert_eq!(error(r#"{"code":null}"#, MAPPING, true), r#"fail ["unknown","no code"]"#);
        assert_eq!(error(r#"{"code":"22"}"#, MAPPING, false), r#"info ["unknown","code \"22\""]"#);
        assert_eq!(error("{}", PLAIN, true), r#"info "indeterminate: unknown: no code""#);
    }

    #[test]
    fn an_unmatched_reply_has_a_reason() {
        let mut clients = Clients::default();
        let client = clients.open(Owner::Worker(0));
        let client = clients.get(client);
        let reason = |client: &mut Client, in_reply_to: &str| {
            let body = Value::from_json(&format!("{{\"in_reply_to\":{in_reply_to}}}")).unwrap();
            client.take(&body).map_err(|stray| stray.reason(client.waiting_for))
        };
        client.ask(None);
        assert!(client.give_up(1, 0) && !client.give_up(1, 0));
        assert_eq!(reason(client, "1"), Err("it arrived too late".to_owned()));
        assert_eq!(reason(client, "1"), Err("request 1 was already answered".to_owned()));
        client.ask(None);
        assert_eq!(reason(client, "\"2\""), Err("`in_reply_to` is \"2\", but it must be 2".to_owned()));
        assert_eq!(reason(client, "2.0"), Err("`in_reply_to` is 2.0, but it must be 2".to_owned()));
        assert_eq!(reason(client, "null"), Err("`in_reply_to` is missing; it must be 2".to_owned()));
        assert_eq!(reason(client, "17"), Err("`in_reply_to` is 17, but it must be 2".to_owned()));
        assert_eq!(reason(client, "2"), Ok(()));
        assert_eq!(reason(client, "2"), Err("request 2 was already answered".to_owned()));
    }

    #[test]
    fn a_reply_to_a_closed_client_is_a_second_one_only_if_the_first_arrived() {
        let mut clients = Clients::default();
        let reply = r#"{"in_reply_to":1}"#;
        for is_answered in [true, false] {
            let client = clients.open(Owner::Init(0));
            clients.get(client).ask(None);
            if is_answered {
                clients.get(client).take(&Value::from_json(reply).unwrap()).unwrap();
            }
            clients.close(client, 5);
        }
        assert_eq!(clients.second_reply("c0", reply).as_deref(), Some("`init` from c0"));
        assert_eq!(clients.second_reply("c0", r#"{"in_reply_to":2}"#), None);
        assert_eq!(clients.second_reply("c1", reply), None);
    }

    #[test]
    fn only_open_clients_have_names() {
        let mut clients = Clients::default();
        let first = clients.open(Owner::Worker(0));
        assert_eq!(clients.named("c0"), Some(first));
        for name in ["c1", "c00", "n0", "c", "c+0"] {
            assert_eq!(clients.named(name), None, "{name}");
        }
        clients.close(first, 5);
        assert_eq!((clients.named("c0"), clients.ever_named("c0")), (None, Some(first)));
    }
}
