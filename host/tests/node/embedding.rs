//! Hot swaps of a node that runs inside another program, through the public API alone.

#[path = "../../examples/embed.rs"]
#[expect(dead_code, reason = "only the example calls its `main`")]
mod example;

use std::sync::LazyLock;

use glomers_test_support::plugins::{component, plugin};
use host::guest::{Cache, Level, Limits, Origin, Plugin, Sandbox};
use host::node::{Environment, Node, Otherwise, SwapEvent, SwapOptions, Timeouts};
use host::protocol::Envelope;
use serde_json::{Value, json};

struct StoppedClock;

impl Environment for StoppedClock {
    fn now_ns(&mut self) -> u64 {
        0
    }

    fn wall_clock_ns(&mut self) -> u64 {
        0
    }

    /// Version `B` therefore crashes on its second event.
    fn random(&mut self) -> u64 {
        1
    }

    fn log(&mut self, _: &str, _: Level, _: Origin, text: &str) {
        eprintln!("{text}");
    }
}

fn load(wasm: &[u8]) -> Plugin {
    static SANDBOX: LazyLock<Sandbox> = LazyLock::new(|| Sandbox::new().unwrap());
    Plugin::load(&SANDBOX, &Cache::for_user(), wasm).unwrap()
}

/// A version of the plugin `unstable`, whose source explains the letters.
fn version(letter: u8) -> Plugin {
    let (mut wasm, marker) = (component("unstable"), b"unstable-version=");
    let position = memchr::memmem::find(&wasm, marker).unwrap();
    wasm[position + marker.len()] = letter;
    load(&wasm)
}

struct Embedded(Node<StoppedClock>);

impl Embedded {
    fn new(plugin: &Plugin) -> Embedded {
        let node = Node::new(plugin, StoppedClock, Limits::default(), Timeouts::default(), Vec::new());
        let mut node = Embedded(node.unwrap());
        node.request(json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]}));
        node
    }

    fn request(&mut self, mut body: Value) -> Value {
        body["msg_id"] = json!(1);
        self.0.outbox().clear();
        self.0.receive(0, &Envelope::new("c1", "n1", &body.to_string()).unwrap()).unwrap();
        serde_json::from_str(self.0.outbox().messages().next().expect("the node replies").1).unwrap()
    }

    fn add(&mut self, value: u64) {
        assert_eq!(self.request(json!({"type": "broadcast", "message": value}))["type"], "broadcast_ok");
    }

    fn read(&mut self) -> Value {
        self.request(json!({"type": "read"}))["messages"].take()
    }

    fn swap(&mut self, letter: u8, options: SwapOptions) -> SwapEvent {
        self.0.swap_with(0, &version(letter), Otherwise::Refuse, options).unwrap();
        self.0.take_swap_event().expect("an idle node decides at once")
    }

    #[track_caller]
    fn expect_refusal(&mut self, letter: u8, reason: &str) {
        let event = self.swap(letter, SwapOptions::default());
        assert!(matches!(&event, SwapEvent::Refused(text) if text.contains(reason)), "{event:?}");
    }
}

#[test]
fn the_example_keeps_its_value_and_reports_a_refusal() {
    let reply = example::read_after_swap(&plugin("broadcast"), &plugin("broadcast-flood")).unwrap();
    assert!(reply.contains(r#""messages":[7]"#), "{reply}");
    let refusal = example::read_after_swap(&plugin("broadcast"), &plugin("unique-ids")).unwrap_err();
    assert!(refusal.to_string().contains("state"), "{refusal}");
}

#[test]
fn a_panic_in_save_refuses_the_swap_and_keeps_the_state() {
    let mut node = Embedded::new(&version(b'E'));
    node.add(7);
    node.expect_refusal(b'A', "save is broken");
    assert_eq!(node.read(), json!([7]));
}

#[test]
fn a_node_survives_a_panic_in_save_even_if_its_first_plugin_had_no_state() {
    let stateless =
        load(&wat::parse_str(include_str!("../../core/runtime/src/node/tests/guest-0.1.0.wat")).unwrap());
    let mut node = Embedded::new(&stateless);
    node.0.swap(0, &version(b'E'), Otherwise::StartCold).unwrap();
    assert!(matches!(node.0.take_swap_event(), Some(SwapEvent::Swapped { .. })));
    (0..1000).for_each(|_| node.add(7));
    node.0.fire(60_000_000_000).unwrap();
    assert!(!node.0.is_on_probation());
    node.0.swap(60_000_000_000, &version(b'A'), Otherwise::Refuse).unwrap();
    assert!(node.0.take_swap().unwrap().unwrap_err().contains("save is broken"));
}

#[test]
fn the_caller_sees_a_rollback() {
    let mut node = Embedded::new(&version(b'A'));
    assert!(matches!(node.swap(b'B', SwapOptions::default()), SwapEvent::Swapped { warning: None, .. }));
    assert!(node.0.is_on_probation());
    (1..=3).for_each(|value| node.add(value));
    let Some(SwapEvent::RolledBack { trap, .. }) = node.0.take_swap_event() else { panic!("no rollback") };
    assert!(trap.reason.contains("this version is broken"), "{trap}");
    assert_eq!(node.0.running_version(), version(b'A').version());
    assert_eq!(node.0.rejected_version(), Some(version(b'B').version()));
    assert_eq!(node.read(), json!([1, 2, 3]));
}

#[test]
fn the_caller_sees_a_degraded_node_and_forces_its_way_back() {
    let mut node = Embedded::new(&version(b'A'));
    node.swap(b'G', SwapOptions::default());
    node.add(7);
    assert_eq!(node.request(json!({"type": "read"}))["code"], 13);
    assert!(matches!(node.0.take_swap_event(), Some(SwapEvent::Degraded { .. })));
    assert!(node.0.degradation().unwrap().contains("arrivals"));
    node.expect_refusal(b'A', "arrivals");
    let forced = node.swap(b'A', SwapOptions::default().forced(true));
    assert!(matches!(forced, SwapEvent::Swapped { warning: Some(_), .. }), "{forced:?}");
    assert_eq!((node.read(), node.0.degradation()), (json!([7]), None));
}

#[test]
fn a_check_leaves_the_running_version_in_place() {
    let mut node = Embedded::new(&version(b'A'));
    let check = SwapOptions::default().check(true);
    assert!(matches!(node.swap(b'G', check), SwapEvent::Checked { outcome: Ok(_), .. }));
    assert!(matches!(node.swap(b'E', check), SwapEvent::Checked { outcome: Err(_), .. }));
    assert_eq!(node.0.known_versions(), [version(b'A').version()]);
}
