//! `handover` in the SDKs for Rust, C, C++ and Zig, in virtual time.
//!
//! Each language has one plugin. `init` sets `limit` to 1 and adds the cluster's size to `members`, which is not saved. Only
//! version `B` saves `limit`. `spend` replies with `[count, limit, members]` and clears `limit`; `wait` does so after a minute.

use std::fs;
use std::path::Path;
use std::time::Duration;

use glomers_campaign::trial::load;
use glomers_protocol::Envelope;
use glomers_runtime::guest::{Limits, Plugin};
use glomers_runtime::node::{Node, Otherwise, SwapOptions, Timeouts};
use glomers_test_support::root;
use glomers_toolchains::Language;
use serde_json::{Value, json};

use super::handover::Desk;
use super::support::build_source;

const MARKER: &[u8] = b"native-version=";

fn source(language: &Language) -> String {
    fs::read_to_string(root().join(format!("host/tests/languages/idioms/native/{}.txt", language.name)))
        .unwrap()
}

/// Versions `A` and `B`, from one build.
fn versions(language: &Language, source: &str) -> [Plugin; 2] {
    let place = tempfile::tempdir().unwrap();
    let mut wasm = fs::read(build_source(place.path(), "native", language, source)).unwrap();
    let marker = wasm.windows(MARKER.len()).position(|bytes| bytes == MARKER).expect("it has the marker");
    b"AB".map(|letter| {
        wasm[marker + MARKER.len()] = letter;
        load::plugin(Path::new("native"), &wasm, 1).unwrap()
    })
}

struct Driver {
    node: Node<Desk>,
    now_ns: u64,
}

impl Driver {
    fn start(plugin: &Plugin) -> Driver {
        let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
        let node = Node::new(plugin, Desk::default(), Limits::default(), timeouts, Vec::new()).unwrap();
        let mut driver = Driver { node, now_ns: 0 };
        driver.request("c1", json!({"type": "init", "node_id": "n1", "node_ids": ["n1", "n2"]}));
        driver
    }

    fn request(&mut self, src: &str, mut body: Value) {
        body["msg_id"] = 1.into();
        let line = json!({"src": src, "dest": "n1", "body": body}).to_string();
        self.node.outbox().clear();
        self.node.receive(self.now_ns, &Envelope::parse(line.as_bytes()).unwrap()).unwrap();
    }

    fn last_reply(&mut self) -> Option<Value> {
        self.node.outbox().messages().last().map(|(_, body)| serde_json::from_str(body).unwrap())
    }

    fn spend(&mut self) -> Value {
        self.request("c1", json!({"type": "spend"}));
        self.last_reply().expect("it replies at once")["values"].take()
    }

    /// Lets time pass until the swap has an outcome.
    fn swap(&mut self, plugin: &Plugin, is_forced: bool) -> Result<(), String> {
        let options = SwapOptions::default().forced(is_forced).single_attempt(true);
        self.node.swap_with(self.now_ns, plugin, Otherwise::Refuse, options).unwrap();
        loop {
            if let Some(outcome) = self.node.take_swap() {
                return outcome.map(drop);
            }
            self.now_ns = self.node.next_alarm_ns().expect("something is due").max(self.now_ns);
            self.node.environment().now_ns = self.now_ns;
            self.node.fire(self.now_ns).unwrap();
        }
    }

    /// The request comes from a peer, so it does not expire.
    fn force_past_a_busy_handler(&mut self, plugin: &Plugin, language: &Language) {
        let line = 1 + source(language).lines().position(|line| line.contains("60000")).unwrap();
        let name = match language.name {
            "rust" => format!("a handler at src/lib.rs:{line}"),
            "zig" => "the timer for `finish`".to_owned(),
            extension => format!("the timer at plugin.{extension}:{line}"),
        };
        self.request("n2", json!({"type": "wait"}));
        let refusal = self.swap(plugin, false).unwrap_err();
        assert!(refusal.contains(&name), "{name}: {refusal}");
        assert_eq!(self.last_reply(), None);
        assert_eq!(self.swap(plugin, true), Ok(()));
        assert_eq!(self.last_reply().expect("the request fails")["code"], 0, "a peer gets error 0");
    }
}

mod with_init {
    use super::*;

    crate::each_language!(
        @suites new_variables_get_initial_values_and_a_busy_handler_needs_force
        rust "suite: rust" c "suite: c" cpp "suite: cpp" zig "suite: zig"
    );

    fn new_variables_get_initial_values_and_a_busy_handler_needs_force(language: &'static Language) {
        let [old, new] = versions(language, &source(language));
        let mut node = Driver::start(&old);
        assert_eq!([node.spend(), node.spend()], [json!([1, 1, 2]), json!([2, 0, 2])]);
        assert_eq!(node.swap(&new, false), Ok(()));
        assert_eq!(node.spend(), json!([3, 1, 2]));
        node.force_past_a_busy_handler(&new, language);
        assert_eq!(node.spend(), json!([4, 0, 2]), "a saved zero is not a new field");
    }
}

mod in_place_of_init {
    use super::*;

    crate::each_language!(
        @suites a_released_load_sets_up_once_and_its_save_has_no_veto c "suite: c" cpp "suite: cpp" zig "suite: zig"
    );

    fn a_released_load_sets_up_once_and_its_save_has_no_veto(language: &'static Language) {
        let released = source(language)
            .replace("// in place of init: ", "")
            .replace("GLOMERS_HANDOVER", "GLOMERS_MIGRATION")
            .replace("fn restore", "fn load");
        let [_, plugin] = versions(language, &released);
        let mut node = Driver::start(&plugin);
        assert_eq!(node.spend(), json!([1, 1, 2]));
        assert_eq!(node.swap(&plugin, false), Ok(()));
        assert_eq!(node.spend(), json!([2, 0, 2]));
        node.force_past_a_busy_handler(&plugin, language);
        assert_eq!(node.spend(), json!([3, 0, 2]));
    }
}
