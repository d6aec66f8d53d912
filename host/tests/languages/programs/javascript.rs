//! JavaScript programs get the verdict of a native run, or none.

use std::path::Path;

use glomers_programs::{Options, Output, Process, Stop, Time};
use glomers_runtime::node::disk::{Contents, DiskLimits};
use glomers_test_support::tools::with_language;
use glomers_toolchains::program::{self, Program, Unsupported};

use super::{Session, source};

fn build(path: &Path) -> Program {
    program::build(path).unwrap_or_else(|error| panic!("{error:#}"))
}

/// Runs a program on input that arrives in these pieces. Returns its lines of output, its log, and how it ended.
fn run(program: &Program, mode: &str, pieces: &[&[u8]]) -> (String, String, Option<Stop>) {
    let options = Options { arguments: vec!["program".to_owned(), mode.to_owned()], ..Options::default() };
    let mut process = Process::new(&program.executable, &options, 1, &Contents::new(DiskLimits::default()));
    let mut output = Output::default();
    let time = Time { monotonic_ns: Time::UPTIME_NS, wall_ns: Time::UPTIME_NS };
    process.run(time, &mut output);
    for piece in pieces {
        process.write_input(piece);
        process.run(time, &mut output);
    }
    let text = |bytes| String::from_utf8(bytes).unwrap();
    let stdout = text(output.stdout).lines().collect::<Vec<_>>().join(" ");
    (stdout, text(output.stderr), process.exit().map(|exit| exit.stop.clone()))
}

#[test]
#[ignore = "suite: js-programs"]
fn lines_can_share_a_read_and_span_reads() {
    with_language("js", |_| {
        let program = build(&source("javascript/input.js"));
        let pieces: &[&[u8]] = &[b"a\nb\nc\xc3", b"\xa9\r", b"\nd\n"];
        for (mode, expected) in [
            ("sizes", "6 2 3"),
            ("decoded", r#""a\nb\nc" "é\r" "\nd\n""#),
            ("chunks", r#""a\nb\nc" "é\r" "\nd\n""#),
            ("readable", r#""a\nb" "\ncé" "\r\nd""#),
            ("lines", r#""a" "b" "a done" "b done" "cé" "cé done" "d" "d done""#),
            ("iterated", r#""a" "b" "cé" "d""#),
            ("asked", r#""a" "cé" "d""#),
        ] {
            assert_eq!(run(&program, mode, pieces), (expected.to_owned(), String::new(), None), "{mode}");
        }
        assert_eq!(run(&program, "sizes", &[&[b'x'; 70_000]]).0, "65536 4464");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn each_module_has_its_own_strictness() {
    with_language("js", |_| {
        let session = Session::new();
        let mode = "(function () { return this ? 'sloppy' : 'strict'; })()";
        session.write("old.cjs", &format!("module.exports = [{mode}, require('./directive.cjs')].join();"));
        session.write("directive.cjs", &format!("'use strict';\nmodule.exports = {mode};"));
        session.write("new.mjs", &format!("export const mode = {mode};"));
        let import = "import old from './old.cjs';\nimport { mode } from './new.mjs';";
        let require = "const old = require('./old.cjs'), { mode } = require('./new.mjs');";
        for (name, start, expected) in [
            ("a.mjs", import, "strict"),
            ("b.mjs", &format!("{import}\nawait null;"), "strict"),
            ("c.js", &format!("#!/usr/bin/env node\n'use strict';\n{require}"), "strict"),
            ("d.js", require, "sloppy"),
        ] {
            session.write(name, &format!("{start}\nconsole.log({mode}, old, mode);"));
            let (stdout, log, _) = run(&build(&session.path().join(name)), "", &[]);
            assert_eq!(stdout, format!("{expected} sloppy,strict strict"), "{name}: {log}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn the_directory_changes_neither_the_stack_nor_the_hash() {
    with_language("js", |_| {
        let session = Session::new();
        for start in ["", "await null;"] {
            let [plain, odd] = ["plain", "é #%41"].map(|directory| {
                session.write(
                    &format!("{directory}/ü %42.cjs"),
                    "exports.fail = () => {\n  throw Error('no');\n};",
                );
                let main = format!("import {{ fail }} from './ü %42.cjs';\n{start}\nconsole.log(fail());");
                session.write(&format!("{directory}/main.mjs"), &main);
                build(&session.path().join(directory))
            });
            assert_eq!(plain.hash, odd.hash);
            let log = run(&odd, "", &[]).1;
            assert!(log.contains("(ü %42.cjs:2)") && log.contains("(main.mjs:3)"), "{log}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn what_the_shim_lacks_is_named_even_if_the_program_catches_errors() {
    with_language("js", |_| {
        let session = Session::new();
        let uses = [
            ("process.debugPort", "process.debugPort"),
            ("worker_threads.parentPort", "require('worker_threads').parentPort"),
            ("os.constants.signals", "require('os').constants.signals"),
            ("Intl.Collator", "new Intl.Collator()"),
            ("RegExp.$1", "RegExp.$1"),
            ("locale de", "'a'.localeCompare('b', 'de')"),
            ("option bigint", "require('fs').statSync('/', { bigint: true })"),
            ("65535 arguments", "process.nextTick(() => Math.max(...Array(70000)))"),
            ("Bun runtime", "Bun.sleep(1)"),
            ("Bun runtime (bun:sqlite)", "require('bun:sqlite')"),
            ("Deno runtime", "globalThis.Deno.stdin"),
            ("Deno runtime (jsr:@std/io)", "require('jsr:@std/io')"),
        ];
        let cases: String = uses.iter().map(|(name, code)| format!("'{name}': () => {code},\n")).collect();
        session.write("main.js", &format!("try {{ ({{ {cases} }})[process.argv[2]](); }} catch {{}}"));
        let program = build(session.path());
        for (name, _) in uses {
            let ended = run(&program, name, &[]);
            assert!(
                matches!(&ended.2, Some(Stop::Unsupported(why)) if why.contains(name)),
                "{name}: {ended:?}"
            );
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn the_native_command_names_the_runtime_of_the_program() {
    with_language("js", |_| {
        let session = Session::new();
        let path = session.path().join("main.js");
        for (text, runtime) in [
            ("Bun.write(Bun.stdout, '');", "bun"),
            ("import 'npm:chalk';", "deno"),
            ("if (typeof Deno !== 'undefined') Deno.exit();", "node"),
        ] {
            session.write("main.js", text);
            assert_eq!(build(&path).native.command[0], format!("\"$(command -v {runtime})\""));
        }
        session.write("main.js", "#!/usr/bin/env -S deno run\nconsole.log();");
        let error = program::build(&path).err().expect("the build is refused");
        assert!(
            error.downcast_ref::<Unsupported>().is_some_and(|refusal| refusal.cause.contains("Deno")),
            "{error}"
        );
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn handlers_interleave_at_asynchronous_file_calls() {
    with_language("js", |_| {
        let (session, program) = (Session::new(), source("javascript/racing-files.js"));
        let test =
            "test -w unique-ids --node-count 1 --concurrency 8 --rate 1000 --time-limit 1 --program {} --";
        session.expect(0, &format!("{test} serial"), &program);
        session.expect(1, &format!("{test} concurrent"), &program);
    });
}

/// Forwards each value once, along a tree of the nodes' numbers.
const TREE_BROADCAST: &str = r#"const seen = new Set();
let peers;
require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, dest, body } = JSON.parse(line);
  const send = (to, fields) => console.log(JSON.stringify({ src: dest, dest: to, body: fields }));
  const parent = (name) => `n${(name.slice(1) - 1) >> 1}`;
  if (body.type === "init") peers = body.node_ids.filter((name) => name === parent(dest) || parent(name) === dest);
  if (body.type === "broadcast" && !seen.has(body.message)) {
    seen.add(body.message);
    for (const peer of peers) if (peer !== src) send(peer, { type: "broadcast", message: body.message });
  }
  if (body.msg_id) send(src, { type: body.type + "_ok", in_reply_to: body.msg_id, messages: body.type === "read" ? [...seen] : undefined });
});
"#;

#[test]
#[ignore = "suite: js-programs"]
fn a_message_that_is_lost_deep_in_a_tree_needs_two_nodes() {
    with_language("js", |_| {
        let session = Session::new();
        session.write("main.js", TREE_BROADCAST);
        let schedule = [
            serde_json::json!({"at": 0.1, "node": "n11", "f": "broadcast", "value": 1}),
            serde_json::json!({"message": "n5 -> n2", "nth": 1, "lost": true}),
        ];
        let scenario =
            serde_json::json!({"test": "-w broadcast --node-count 12 --time-limit 1", "schedule": schedule});
        session.write("lost.json", &scenario.to_string());
        session.expect(1, "test --program main.js --schedule lost.json", session.path());
        let text = session.expect(0, "shrink store/latest --budget 1h", session.path());
        assert!(text.contains("to 1 operation, 0 faults, 1 message fault, 2 nodes"), "{text}");
    });
}
