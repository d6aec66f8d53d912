//! What the SDKs for JavaScript and Python promise of a node's state and assertions: what is shown, what is told, when the
//! state can be handed over, and to whom.

use std::fs;

use glomers_runtime::guest::{Cache, Plugin, Sandbox};
use glomers_runtime::node::{Handover, Otherwise, Timeouts};
use glomers_test_support::driver::Driver;
use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;
use serde_json::{Value, json};

use super::support::{INIT, host_ok};

const LANGUAGES: [&str; 2] = ["js", "python"];

const TALK: &str = r#"
= {"clients":[],"count":0}
> {"src":"c2","dest":"n1","body":{"type":"count","msg_id":1,"by":1}}
< {"src":"n1","dest":"c2","body":{"type":"count_ok","in_reply_to":1,"count":1}}
> {"src":"c1","dest":"n1","body":{"type":"count","msg_id":2,"by":1}}
< {"src":"n1","dest":"c1","body":{"type":"count_ok","in_reply_to":2,"count":2}}
! sometimes: it counts to two
> {"src":"c1","dest":"n1","body":{"type":"count","msg_id":3,"by":-1}}
! always: it counts up ({"by":-1})
< {"src":"n1","dest":"c1","body":{"type":"count_ok","in_reply_to":3,"count":1}}
> {"src":"c1","dest":"n1","body":{"type":"count","msg_id":4,"by":0}}
! always: it counts up ({"by":0})
! unreachable: nothing is counted
< {"src":"n1","dest":"c1","body":{"type":"count_ok","in_reply_to":4,"count":1}}
> {"src":"c1","dest":"n1","body":{"type":"ask","msg_id":5}}
< {"src":"n1","dest":"n2","body":"*"}
! reachable: somebody else is asked
"#;

/// Where plugins are built, and the engine that runs them.
struct Workshop {
    place: tempfile::TempDir,
    sandbox: Sandbox,
}

impl Workshop {
    fn new() -> Workshop {
        let sandbox = Sandbox::new().expect("the engine starts");
        Workshop { place: tempfile::tempdir().unwrap(), sandbox }
    }

    /// The plugin of this one source file.
    fn build(&self, name: &str, file: &str, text: &str) -> Plugin {
        let dir = self.place.path().join(name);
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join(file), text).unwrap();
        let built = glomers_toolchains::one(&dir, Some(self.place.path()))
            .unwrap_or_else(|error| panic!("{error:#}"));
        let wasm = fs::read(built.wasm).unwrap();
        Plugin::load(&self.sandbox, &Cache::for_user(), &wasm).expect("a plugin")
    }

    fn clerk(&self, language: &Language) -> Plugin {
        let source = root().join("host/tests/languages/clerk").join(language.markers[0]);
        self.build("clerk", language.markers[0], &fs::read_to_string(source).unwrap())
    }

    /// A plugin in JavaScript that does only this.
    fn script(&self, name: &str, text: &str) -> Plugin {
        self.build(name, "plugin.js", &format!("import {{ node }} from 'glomers';\n{text}\n"))
    }
}

fn start(plugin: &Plugin) -> Driver {
    let mut node = Driver::new(plugin, Timeouts::default(), &[]);
    let init = r#""type":"init","msg_id":1,"node_id":"n1","node_ids":["n1","n2"]"#;
    assert_eq!(responses(&mut node, "c0", init), ["init_ok"]);
    node
}

/// Delivers a message with these fields, and returns the types of the node's new messages.
fn responses(node: &mut Driver, src: &str, fields: &str) -> Vec<Value> {
    node.say(&format!(r#"{{"src":"{src}","dest":"n1","body":{{{fields}}}}}"#));
    node.sent.drain(..).map(|mut message| message.body["type"].take()).collect()
}

/// Requests a swap, and returns its outcome if it has one at once.
fn swap(node: &mut Driver, plugin: &Plugin, otherwise: Otherwise) -> Option<Result<Handover, String>> {
    node.swap(plugin, otherwise);
    swapped(node)
}

fn swapped(node: &mut Driver) -> Option<Result<Handover, String>> {
    node.node.take_swap().map(|swap| swap.map(|swap| swap.state))
}

#[track_caller]
fn expect_state(node: &mut Driver, expected: Value) {
    let state = node.node.inspect().expect("the guest lives").expect("it shows its state");
    assert_eq!(serde_json::from_str::<Value>(&state).unwrap(), expected);
}

fn is_migrated(swapped: Option<Result<Handover, String>>) -> bool {
    matches!(swapped, Some(Ok(Handover::Migrated { .. })))
}

#[test]
#[ignore = "suite: js python"]
fn a_node_shows_its_state_and_breaks_and_meets_assertions() {
    for language in LANGUAGES {
        with_language(language, |language| {
            let workshop = Workshop::new();
            workshop.clerk(language);
            let place = workshop.place.path();
            fs::write(place.join("talk.txt"), format!("{INIT}{TALK}")).unwrap();
            host_ok(place, &["converse", "talk.txt", "--plugin", "clerk.wasm"]);
        });
    }
}

#[test]
#[ignore = "suite: js python"]
fn the_host_hears_of_assertions_at_the_start_and_then_only_what_is_new() {
    for language in LANGUAGES {
        with_language(language, |language| {
            let mut node = start(&Workshop::new().clerk(language));
            let mut declared = node.take_assertions();
            declared.retain(|told| told.starts_with("sometimes") || told.starts_with("reachable"));
            declared.sort();
            let expected =
                ["reachable: somebody else is asked declared", "sometimes: it counts to two declared"];
            assert_eq!(declared, expected, "{}", language.title);

            let always = r#"always: it counts up ({"by":1}) holds"#;
            let broken = r#"always: it counts up ({"by":-1}) does not hold"#;
            for (by, news) in [
                (1, &[always][..]),
                (1, &["sometimes: it counts to two holds"]),
                (1, &[]),
                (-1, &[broken]),
                (-1, &[broken]),
                (1, &[]),
            ] {
                responses(&mut node, "c1", &format!(r#""type":"count","msg_id":2,"by":{by}"#));
                let told = node.take_assertions();
                assert_eq!(told, news, "{}", language.title);
            }
        });
    }
}

#[test]
#[ignore = "suite: js python"]
fn a_state_is_handed_over_when_no_handler_is_under_way() {
    for language in LANGUAGES {
        with_language(language, |language| {
            let clerk = Workshop::new().clerk(language);
            let mut node = start(&clerk);
            assert_eq!(responses(&mut node, "c1", r#""type":"count","msg_id":2,"by":2"#), ["count_ok"]);
            assert_eq!(responses(&mut node, "c1", r#""type":"ask","msg_id":3"#), ["question"]);
            assert_eq!(swap(&mut node, &clerk, Otherwise::Refuse), None, "{}", language.title);
            assert!(responses(&mut node, "c2", r#""type":"count","msg_id":1,"by":1"#).is_empty());
            // The outcome ends the handler; the successor takes over, and answers what has waited.
            let answers = responses(&mut node, "n2", r#""type":"answer","in_reply_to":1"#);
            assert_eq!(answers, ["ask_ok", "count_ok"], "{}", language.title);
            assert!(is_migrated(swapped(&mut node)));
            expect_state(&mut node, json!({"clients": ["c1", "c2"], "count": 3}));
        });
    }
}

#[test]
#[ignore = "suite: js python"]
fn a_state_in_an_older_form_is_converted_and_one_that_is_not_known_is_refused() {
    let state = |version: u32| format!("node.migrate({{ version: {version}, save: () => 7, load() {{}} }});");
    for language in LANGUAGES {
        with_language("js", |_| {
            with_language(language, |language| {
                let workshop = Workshop::new();
                let clerk = workshop.clerk(language);
                let mut node = start(&workshop.script("other", &state(0)));
                let refused = "the new plugin refused to take over: its state has version 0, which this plugin does not know";
                let Some(Err(reason)) = swap(&mut node, &clerk, Otherwise::Refuse) else {
                    panic!("it was swapped")
                };
                assert!(reason.starts_with(refused), "{}: {reason}", language.title);
                let mut node = start(&workshop.script("older", &state(1)));
                assert!(is_migrated(swap(&mut node, &clerk, Otherwise::Refuse)), "{}", language.title);
                expect_state(&mut node, json!({"clients": [], "count": 7}));
            });
        });
    }
}

#[test]
#[ignore = "suite: js"]
fn a_plugin_that_does_not_migrate_says_so_and_can_be_replaced_without_its_state() {
    with_language("js", |js| {
        let workshop = Workshop::new();
        let (clerk, other) = (workshop.clerk(js), workshop.script("other", "node.on('count', () => {});"));
        let mut node = start(&other);
        assert_eq!(node.node.inspect().expect("the guest lives"), None);
        for (successor, told) in [
            (&clerk, "the running plugin cannot save its state: the plugin does not call node.migrate"),
            (&other, "the new plugin refused to take over: it does not call node.migrate"),
        ] {
            let Some(Err(reason)) = swap(&mut node, successor, Otherwise::Refuse) else {
                panic!("it was swapped")
            };
            assert!(reason.starts_with(told), "{reason}");
            let swapped = swap(&mut node, successor, Otherwise::StartCold);
            assert_eq!(swapped, Some(Ok(Handover::Lost { requests: 0 })));
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_kept_request_is_answered_by_the_successor() {
    with_language("js", |js| {
        let clerk = Workshop::new().clerk(js);
        let mut node = start(&clerk);
        assert!(responses(&mut node, "c1", r#""type":"keep","msg_id":2"#).is_empty());
        assert!(is_migrated(swap(&mut node, &clerk, Otherwise::Refuse)));
        assert_eq!(responses(&mut node, "n2", r#""type":"release""#), ["keep_ok"]);
    });
}
