//! What guests show of their state, and what they assert, in C, C++ and Zig.

use std::fs;

use glomers_runtime::guest::{Cache, Plugin, Sandbox};
use glomers_runtime::node::Timeouts;
use glomers_test_support::driver::Driver;
use glomers_test_support::root;
use glomers_test_support::tools::with_language;

use super::support::{INIT, g_counter, host_ok};

const LANGUAGES: [&str; 3] = ["c", "cpp", "zig"];

/// The store loses an addition, and the node notices.
const TALK: &str = r#"
= {"last_known":0,"outstanding":0}
> {"src":"c1","dest":"n1","body":{"type":"add","msg_id":2,"delta":3}}
< {"src":"n1","dest":"seq-kv","body":"*"}
= {"last_known":0,"outstanding":1}
> {"src":"seq-kv","dest":"n1","body":{"type":"error","in_reply_to":1,"code":22,"text":"expected 0, had 5"}}
< {"src":"n1","dest":"seq-kv","body":{"type":"read","key":"counter","msg_id":2}}
! reachable: another node was faster
> {"src":"seq-kv","dest":"n1","body":{"type":"read_ok","in_reply_to":2,"value":5}}
< {"src":"n1","dest":"seq-kv","body":{"type":"cas","key":"counter","from":5,"to":8,"create_if_not_exists":true,"msg_id":3}}
> {"src":"seq-kv","dest":"n1","body":{"type":"cas_ok","in_reply_to":3}}
< {"src":"n1","dest":"c1","body":{"type":"add_ok","in_reply_to":2}}
= {"last_known":8,"outstanding":0}
> {"src":"c1","dest":"n1","body":{"type":"read","msg_id":3}}
< {"src":"n1","dest":"seq-kv","body":"*"}
> {"src":"seq-kv","dest":"n1","body":{"type":"write_ok","in_reply_to":4}}
< {"src":"n1","dest":"seq-kv","body":{"type":"read","key":"counter","msg_id":5}}
> {"src":"seq-kv","dest":"n1","body":{"type":"read_ok","in_reply_to":5,"value":5}}
! always: the counter never shrinks (5)
< {"src":"n1","dest":"c1","body":{"type":"read_ok","in_reply_to":3,"value":5}}
"#;

#[test]
#[ignore = "suite: c cpp zig"]
fn a_node_shows_its_state_and_notices_what_cannot_be() {
    for language in LANGUAGES {
        with_language(language, |language| {
            let place = tempfile::tempdir().unwrap();
            let plugin = g_counter(language.name).display().to_string();
            fs::write(place.path().join("talk.txt"), format!("{INIT}{TALK}")).unwrap();
            host_ok(place.path(), &["converse", "talk.txt", "--plugin", &plugin]);
        });
    }
}

#[test]
#[ignore = "suite: c cpp zig"]
fn assertions_are_declared_at_the_start_and_told_when_there_is_news() {
    let sandbox = Sandbox::new().expect("the engine starts");
    for language in LANGUAGES {
        with_language(language, |language| {
            let wasm = fs::read(g_counter(language.name)).unwrap();
            let plugin = Plugin::load(&sandbox, &Cache::for_user(), &wasm).expect("a plugin");
            let mut node: Driver = Driver::new(&plugin, Timeouts::default(), &[]);
            let mut say = |src: &str, body: &str| {
                let line = format!(r#"{{"src":"{src}","dest":"n1","body":{{{body}}}}}"#);
                node.say(&line);
                let mut assertions = node.take_assertions();
                assertions.sort();
                assertions
            };
            assert_eq!(
                say("c1", r#""type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]"#),
                ["always: the counter never shrinks declared", "reachable: another node was faster declared"],
                "{}",
                language.title
            );
            say("c1", r#""type":"add","msg_id":2,"delta":8"#);
            say("seq-kv", r#""type":"cas_ok","in_reply_to":1"#);
            for (read, value, news) in [
                (0, 8, Some("always: the counter never shrinks (8) holds")),
                (1, 9, None),
                (2, 7, Some("always: the counter never shrinks (7) does not hold")),
                (3, 6, Some("always: the counter never shrinks (6) does not hold")),
                (4, 8, None),
            ] {
                say("c1", &format!(r#""type":"read","msg_id":{}"#, 3 + read));
                say("seq-kv", &format!(r#""type":"write_ok","in_reply_to":{}"#, 2 + 2 * read));
                let read_ok = format!(r#""type":"read_ok","in_reply_to":{},"value":{value}"#, 3 + 2 * read);
                assert_eq!(say("seq-kv", &read_ok), Vec::from_iter(news), "{}, {value}", language.title);
            }
        });
    }
}

#[test]
#[ignore = "suite: c cpp zig"]
fn a_plugin_that_shows_nothing_exports_no_inspect() {
    for language in LANGUAGES {
        with_language(language, |language| {
            let place = tempfile::tempdir().unwrap();
            let dir = place.path().join("patient");
            fs::create_dir(&dir).unwrap();
            let source = root().join("host/tests/languages/patient").join(language.markers[0]);
            fs::copy(source, dir.join(language.markers[0])).unwrap();
            let built = glomers_toolchains::one(&dir, Some(place.path())).expect("it compiles");
            let told = host_ok(place.path(), &["inspect", &built.wasm.display().to_string()]);
            assert!(told.contains("/expiry@") && !told.contains("/inspect@"), "{told}");
        });
    }
}
