//! Builds the two versions of the designs, and starts a node with one of them.

use std::fs;

use glomers_campaign::trial::load;
use glomers_runtime::guest::Plugin;
use glomers_test_support::driver::{Driver, Message, Network};
use glomers_test_support::root;
use glomers_toolchains::Language;
use serde_json::{Value, json};

use crate::support::build_source;

/// A source in which a line that starts with `-` belongs to the old version, and one with `+` to the new.
pub struct Versions {
    pub old: Plugin,
    pub new: Plugin,
    source: String,
    file: &'static str,
}

impl Versions {
    pub fn build(language: &Language, suffix: &str) -> Versions {
        let path = format!("host/tests/languages/script_swaps/{}{suffix}.txt", language.name);
        let source = fs::read_to_string(root().join(path)).unwrap();
        let place = tempfile::tempdir().unwrap();
        let [old, new] = [('-', '+'), ('+', '-')].map(|(own, other)| {
            let lines = source.lines().map(|line| if line.starts_with(other) { "" } else { line });
            let lines: Vec<_> = lines.map(|line| line.trim_start_matches(own)).collect();
            let file = build_source(place.path(), "designs", language, &lines.join("\n"));
            load::plugin(&file, &fs::read(&file).unwrap()).unwrap()
        });
        Versions { old, new, source, file: language.markers[0] }
    }

    /// The file and number of the line that ends with this comment.
    pub fn place(&self, comment: &str) -> String {
        let is_marked =
            |line: &str| ["//", "#"].iter().any(|sign| line.ends_with(&format!("{sign} {comment}")));
        format!("{}:{}", self.file, self.source.lines().position(is_marked).unwrap() + 1)
    }
}

/// A key-value service in which every key has the value 100, and a peer that is down at first.
#[derive(Default)]
pub struct Neighbours {
    pub is_peer_up: bool,
}

impl Network for Neighbours {
    fn serve(&mut self, Message { dest, body, .. }: &Message) -> Option<Value> {
        let is_up = dest == "lin-kv" || dest == "n2" && self.is_peer_up;
        is_up.then(|| json!({"type": format!("{}_ok", body["type"].as_str().unwrap()), "value": 100}))
    }
}

pub type Rig = Driver<Neighbours>;

/// Starts a design, and adds 3 and 4. In its cache, only the 3 has expired.
pub fn start(plugin: &Plugin, design: &str) -> Rig {
    start_with(plugin, &[("design", design)])
}

pub fn start_with(plugin: &Plugin, settings: &[(&str, &str)]) -> Rig {
    println!("{settings:?}");
    let mut rig = Rig::started(plugin, settings);
    rig.pass_ms(300);
    rig.request(json!({"type": "add", "value": 3, "ttl": 100}));
    rig.request(json!({"type": "add", "value": 4, "ttl": 3_600_000}));
    rig.pass_ms(450);
    rig
}
