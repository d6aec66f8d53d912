//! Collections, identifiers, clocks and time zones work in a plugin, or fail with a remedy.

use std::fs;

use glomers_test_support::tools::with_language;
use serde_json::json;

use super::{ask, assert_fails, assert_succeeds, write};
use crate::support::{build_source, new_project};

#[test]
#[ignore = "suite: js"]
fn every_build_has_the_mixing_hash_and_finds_the_keys_of_its_top_level() {
    with_language("js", |language| {
        let place = tempfile::tempdir().unwrap();
        let source = "import { node } from 'glomers';
            const keys = Array.from({ length: 500 }, (_, i) => [i, -i - 1, i + 0.5, BigInt(i), {}, `${i}`]).flat();
            const set = new Set([...keys, NaN]);
            node.on('find', () => ({ type: 'find_ok', found: [
                [...keys, -0, 0 / 0, Math.sqrt(49)].every((key) => set.has(key)),
                [...set].slice(0, -1).every((key, index) => key === keys[index]),
                [500, 0.25, {}].some((key) => set.has(key)),
            ] }));";
        // `import.meta` needs a full build.
        for top_level in ["", "globalThis.meta = import.meta;"] {
            let plugin = build_source(place.path(), "trial", language, &format!("{source}{top_level}"));
            assert_eq!(ask(&plugin, &["find"])[0]["found"], json!([true, true, false]));
            let times_3163 = b"\xa7\x41\xdb\x18\x6c";
            assert!(!fs::read(plugin).unwrap().windows(times_3163.len()).any(|code| code == times_3163));
        }
    });
}

/// The plugin passes `unique-ids` with each of the `unique` expressions in place of `ID`, and fails it with a
/// plain `count`.
fn check_ids(language: &str, source: &str, unique: &[&str]) {
    with_language(language, |language| {
        let place = tempfile::tempdir().unwrap();
        let dir = place.path().join("trial");
        let test =
            "host test -w unique-ids --plugin trial --node-count 3 --time-limit 4 --seed 1 --no-report";
        for id in unique {
            build_source(place.path(), "trial", language, &source.replace("ID", id));
            assert_succeeds(&dir, &format!("{test} --check-determinism --nemesis kill --nemesis-interval 1"));
        }
        build_source(place.path(), "trial", language, &source.replace("ID", "count"));
        assert_fails(&dir, test, "duplicate");
    });
}

#[test]
#[ignore = "suite: js"]
fn javascript_identifiers_differ_between_nodes() {
    let source = "import { node } from 'glomers';
        let count = 0;
        node.on('generate', () => { count++; return { type: 'generate_ok', id: ID }; });";
    let unique = [
        "`${process.pid} ${count}`",
        "crypto.randomUUID()",
        "`${performance.timeOrigin + performance.now()}`",
    ];
    check_ids("js", source, &unique);
}

#[test]
#[ignore = "suite: python"]
fn python_identifiers_differ_between_nodes() {
    let source = r#"
import itertools, uuid
from os import getpid
from glomers import node
counter = itertools.count()

@node.handler("generate")
async def generate(message):
    count = next(counter)
    return {"type": "generate_ok", "id": str(ID)}
"#;
    check_ids(
        "python",
        source,
        &["[uuid.uuid1(), uuid.uuid6()]", "[uuid.getnode(), count]", "[getpid(), count]"],
    );
}

#[test]
#[ignore = "suite: python"]
fn python_has_clocks_and_names_a_remedy_for_sockets_and_time_zones() {
    with_language("python", |language| {
        let place = tempfile::tempdir().unwrap();
        let source = r#"import socket, time, zoneinfo
from glomers import errors, node
MISSING = [lambda: socket.socket(), lambda: socket.gethostbyname(""), lambda: zoneinfo.ZoneInfo("UTC")]

def error_of(call):
    try:
        call()
    except Exception as error:
        return errors.summary(error)

@node.handler("use")
async def use(message):
    values = [socket.getfqdn(), 0 <= time.process_time() <= time.thread_time()]
    return {"type": "use_ok", "values": values, "errors": [error_of(call) for call in MISSING]}
"#;
        let reply = ask(&build_source(place.path(), "trial", language, source), &["use"]).remove(0);
        assert_eq!(reply["values"], json!(["localhost", true]));
        for (index, remedy) in ["node.call", "node.id", "datetime.UTC"].into_iter().enumerate() {
            let error = reply["errors"][index].to_string();
            assert!(error.contains(remedy) && error.contains("plugin.py:3"), "{error}");
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn go_has_time_zones_and_warns_of_the_process_id() {
    with_language("go", |language| {
        let place = tempfile::tempdir().unwrap();
        let source = r#"package main
            import ("glomers"; "time")
            func main() {
                n := glomers.NewNode()
                n.Handle("hour", func(msg glomers.Message) error {
                    zone, err := time.LoadLocation("Asia/Tokyo") // not os.Getpid()
                    if err != nil { return err }
                    return n.Reply(msg, map[string]any{"type": "hour_ok", "hour": time.Unix(0, 0).In(zone).Hour()})
                })
                n.Run()
            }"#;
        assert_eq!(ask(&build_source(place.path(), "trial", language, source), &["hour"])[0]["hour"], 9);
        let dir = place.path().join("trial");
        write(&dir, "id.go", "package main\nimport \"os\"\nvar id = os.Getpid()\n");
        let printed = assert_succeeds(&dir, "host build");
        assert!(printed.contains("id.go:3: os.Getpid") && !printed.contains("plugin.go"), "{printed}");
    });
}

#[test]
#[ignore = "suite: js"]
fn an_unresolved_import_gets_its_line_and_a_remedy() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "js");
        write(&dir, "package.json", r#"{"dependencies": {"@team/rules": "1", "present": "1"}}"#);
        write(&dir, "node_modules/present/index.js", "");
        for (path, remedy) in [
            ("node:crypto", "crypto.randomUUID()"),
            ("fs/promises", "`disk`"),
            ("@team/rules/limits", "`npm install`"),
            ("unlisted", "`npm install`"),
            ("present/absent", "Check the import's path"),
        ] {
            write(&dir, "plugin.js", &format!("\nimport '{path}';"));
            let (is_built, printed) = super::run(&dir, "host build");
            assert!(!is_built && printed.contains("plugin.js:2") && printed.contains(remedy), "{printed}");
            assert!(!printed.contains("--platform") && !printed.contains("external"), "{printed}");
        }
    });
}
