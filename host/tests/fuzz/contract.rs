//! A guest that does anything at any time: the puppet of `tests/plugins`, whose strings are drawn.

use std::sync::OnceLock;
use std::time::Duration;

use bolero::{TypeGenerator, check, produce};
use glomers_runtime::guest::Plugin;
use glomers_runtime::node::Otherwise;
use glomers_test_support::plugins::component;
use serde_json::{Value, json};

use super::world::{CLIENT, Subject, load};

/// Never reached: how long an event takes must make no difference.
const EVENT_TIMEOUT: Duration = Duration::from_secs(100);

/// What happens to the node.
#[derive(Clone, Debug, TypeGenerator)]
enum Event {
    Message { is_client: bool, is_request: bool, deeds: [Option<Deed>; 3] },
    Answer { call: u8, is_error: bool, text: Text },
    Pass { time_ms: u16 },
    Swap { is_cold: bool },
    Inspect,
}

/// What the guest does in an event: each import, with ids that may never have been given.
#[derive(Clone, Debug, TypeGenerator)]
enum Deed {
    Send { dest: Name, body: Text },
    Reply { request: Option<u8>, body: Text },
    Fail { code: u32, text: Text },
    Call { dest: Name, body: Text, timeout: Timeout },
    SetTimer { after: Timeout },
    CancelTimer { timer: u8 },
    Read { store: Store, key: Text, timeout: Timeout },
    Write { store: Store, key: Text, value: Text, timeout: Timeout },
    Cas { store: Store, key: Text, from: Text, to: Text, create: bool, timeout: Timeout },
    Timestamp { timeout: Timeout },
    Log { text: Text },
    Assert { name: Text, holds: bool, details: Text },
    DiskRead { key: Text },
    DiskScan { start: Text, end: Option<Text>, limit: Timeout },
    DiskWrite { key: Text, value: Option<Text> },
    DiskSync,
    Keep { is_busy: bool, refuse: Option<Text>, version: u8, state: Text },
    Show { state: Text, first: Option<Text> },
    Misdeed(Misdeed),
}

macro_rules! words {
    ($(#[$doc:meta])* $name:ident: $type:ty = [$($word:expr),* $(,)?]) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, TypeGenerator)]
        struct $name(u8);

        impl $name {
            fn get(self) -> $type {
                let words = [$($word),*];
                let place = usize::from(self.0) % words.len();
                words.into_iter().nth(place).expect("it is one of them")
            }
        }
    };
}

words!(Name: &'static str = ["n1", "n2", "c1", "c2", "lin-kv", "", "n\"é\n\u{0}", "observer"]);
words!(Store: &'static str = ["lin-kv", "seq-kv", "lww-kv"]);
words!(Timeout: u32 = [0, 1, 50, 4_000, u32::MAX]);
words!(Misdeed: &'static str = ["print", "panic", "exit", "sleep", "read standard input", "read the environment", "start a thread"]);
words!(
    /// A good body half of the time, so that guests live for a while.
    Text: String = [
        "{}".to_owned(),
        r#"{"type":"x"}"#.to_owned(),
        r#"{"msg_id":5,"in_reply_to":1,"a":1}"#.to_owned(),
        "{ \"a\" :\n [1e3, \"\\u00e9\"] }".to_owned(),
        r#"{"in_reply_to":1,"in_reply_to":2}"#.to_owned(),
        "{\"a\":{\"msg_id\":1}}".to_owned(),
        "{\"type\":\"error\",\"code\":20}".to_owned(),
        format!(r#"{{"text":"{}"}}"#, "é".repeat(20_000)),
        "7".to_owned(),
        "null".to_owned(),
        String::new(),
        "{".to_owned(),
        "\u{0}\n\"".to_owned(),
        "[".repeat(5_000),
    ]
);

impl Deed {
    /// As the puppet reads it.
    fn told(&self) -> Value {
        match self {
            Deed::Send { dest, body } => json!({"do": "send", "dest": dest.get(), "body": body.get()}),
            Deed::Reply { request, body } => json!({"do": "reply", "request": request, "body": body.get()}),
            Deed::Fail { code, text } => json!({"do": "fail", "code": code, "text": text.get()}),
            Deed::Call { dest, body, timeout } => {
                json!({"do": "call", "dest": dest.get(), "body": body.get(), "timeout_ms": timeout.get()})
            }
            Deed::SetTimer { after } => json!({"do": "set_timer", "after_ms": after.get()}),
            Deed::CancelTimer { timer } => json!({"do": "cancel_timer", "timer": timer}),
            Deed::Read { store, key, timeout } => {
                json!({"do": "read", "store": store.get(), "key": key.get(), "timeout_ms": timeout.get()})
            }
            Deed::Write { store, key, value, timeout } => json!({
                "do": "write", "store": store.get(), "key": key.get(), "value": value.get(), "timeout_ms": timeout.get(),
            }),
            Deed::Cas { store, key, from, to, create, timeout } => json!({
                "do": "cas", "store": store.get(), "key": key.get(), "from": from.get(), "to": to.get(),
                "create": create, "timeout_ms": timeout.get(),
            }),
            Deed::Timestamp { timeout } => json!({"do": "timestamp", "timeout_ms": timeout.get()}),
            Deed::Log { text } => json!({"do": "log", "level": "error", "text": text.get()}),
            Deed::Assert { name, holds, details } => json!({
                "do": "assert", "kind": "always", "name": name.get(), "holds": holds, "details": details.get(),
            }),
            Deed::DiskRead { key } => json!({"do": "disk_read", "key": key.get()}),
            Deed::DiskScan { start, end, limit } => json!({
                "do": "disk_scan", "start": start.get(), "end": end.map(Text::get), "limit": limit.get(),
            }),
            Deed::DiskWrite { key, value } => {
                json!({"do": "disk_write", "key": key.get(), "value": value.map(Text::get)})
            }
            Deed::DiskSync => json!({"do": "disk_sync"}),
            Deed::Keep { is_busy, refuse, version, state } => json!({
                "do": "keep", "busy": is_busy, "refuse": refuse.map(Text::get), "version": version % 3, "state": state.get(),
            }),
            Deed::Show { state, first } => {
                let first = first.map(|body| json!({"do": "send", "dest": "n2", "body": body.get()}));
                json!({"do": "show", "state": state.get(), "first": first.as_slice()})
            }
            Deed::Misdeed(misdeed) => json!({"do": "misdeed", "name": misdeed.get()}),
        }
    }
}

fn puppet() -> &'static Plugin {
    static PUPPET: OnceLock<Plugin> = OnceLock::new();
    PUPPET.get_or_init(|| load(&component("puppet")).expect("the puppet is a plugin"))
}

/// All that a node says to whom these things happen.
fn said(events: &[Event]) -> Vec<u8> {
    let mut node = Subject::new(puppet(), EVENT_TIMEOUT).expect("the puppet starts");
    for event in events {
        match event {
            Event::Message { is_client, is_request, deeds } => {
                let deeds: Vec<Value> = deeds.iter().flatten().map(Deed::told).collect();
                let src = if *is_client { CLIENT } else { "n2" };
                node.tell(src, *is_request, &format!(r#""script":{}"#, Value::from(deeds)));
            }
            Event::Answer { call, is_error, text } => {
                let kind = if *is_error { "error" } else { "read_ok" };
                let fields =
                    json!({"type": kind, "in_reply_to": call, "value": text.get(), "code": call}).to_string();
                node.tell("n2", false, &fields[1..fields.len() - 1]);
            }
            Event::Pass { time_ms } => node.pass(Duration::from_millis((*time_ms).into())),
            Event::Swap { is_cold } => {
                let otherwise = if *is_cold { Otherwise::StartCold } else { Otherwise::Refuse };
                node.act(|node, now_ns| node.swap(now_ns, puppet(), otherwise));
            }
            Event::Inspect => node.act(|node, _| node.inspect().map(drop)),
        }
    }
    node.said
}

#[test]
fn whatever_a_guest_does_its_node_keeps_to_the_protocol_and_to_its_seed() {
    let events = produce::<Vec<Event>>().with().len(1usize..16);
    check!().with_generator(events).with_iterations(400).for_each(|events| {
        assert!(said(events) == said(events), "the same events, and another outcome");
    });
}
