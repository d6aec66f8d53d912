//! A program's first seconds: an interpreter starts unoptimized, and a hunt begins with its cheap runs.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::tools::with_language;
use serde_json::Value;

use super::{Session, tiers_in};

/// An echo node. `before_reply` runs for each request, with their number so far in `count`.
fn echo(before_reply: &str) -> String {
    format!(
        r#"let count = 0;
require("readline").createInterface({{ input: process.stdin }}).on("line", (line) => {{
  const {{ src, dest, body }} = JSON.parse(line);
  count += 1;
  {before_reply}
  const reply = {{ type: body.type + "_ok", in_reply_to: body.msg_id, echo: body.echo }};
  console.log(JSON.stringify({{ src: dest, dest: src, body: reply }}));
}});
"#
    )
}

/// Logs what two compilers could disagree on: the bits of NaNs, rounding, and deep recursion.
const COMPILER_PROBE: &str = "if (count <= 3) {
    const depth = (n) => (n === 0 ? 0 : 1 + depth(n - 1));
    const x = count + Math.random();
    const floats = new Float64Array([(x - x) / (x - x), Math.sqrt(-x), x * Infinity - Infinity, Math.fround(x / 3), Math.sin(x)]);
    console.error(new Uint32Array(floats.buffer).join(), depth(1000));
  }";

#[test]
#[ignore = "suite: js-programs"]
fn light_commands_add_up_to_an_optimized_interpreter_that_gives_the_same_run() {
    with_language("js", |_| {
        let session = Session::new();
        session.write("main.js", &echo(COMPILER_PROBE));
        let cache = session.path().join("cache");
        let run = || {
            let words = "test -w echo --node-count 1 --rate 500 --time-limit 10 --seed 3 --no-report --program main.js";
            let mut host = Command::new(host_executable());
            host.current_dir(session.path()).env("GLOMERS_CACHE", &cache).args(words.split(' '));
            let output = glomers_test_support::process::output(&mut host);
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            (session.latest("journal.jsonl"), session.latest("node-logs/n0.log"))
        };
        let tiers = || tiers_in(&cache);
        let first = run();
        assert!(first.1.contains(" 1000\n"), "{}", first.1);
        assert_eq!(tiers(), 1);
        if cfg!(target_arch = "x86_64") {
            let is_optimized = (0..1000).any(|_| {
                assert!(run() == first);
                tiers() == 2
            });
            assert!(is_optimized);
        }
        assert!(run() == first);
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_hunt_postpones_its_expensive_runs_and_still_finds_a_bug_that_needs_one() {
    with_language("js", |_| {
        let session = Session::new();
        session.write("main.js", &echo(r#"if (count > 550) throw new Error("the buffer is full");"#));
        let hunt = |status: i32, flags: &str| -> Value {
            let words = format!(
                "hunt -w echo --node-count 1 --latency 0 --nemesis loss --strategies=rounds --first --for 1h \
                 --no-report --json --program main.js {flags}"
            );
            let text = session.expect(status, &words, session.path());
            serde_json::from_str(text.lines().next().unwrap()).unwrap()
        };
        let found = hunt(1, "--runs 300 --jobs 1")["findings"][0].clone();
        let (seed, run) = (found["seed"].as_u64().unwrap(), found["runs"].as_u64().unwrap());
        assert!(seed <= 64 && run > 96, "{found}");
        hunt(0, "--runs 50 --jobs 3 --corpus corpus");
        let resumed = hunt(1, "--runs 250 --jobs 3 --corpus corpus");
        assert_eq!(resumed["findings"][0]["seed"], seed, "a resumed hunt has the postponed runs");
        assert_eq!(hunt(1, &format!("--seed {seed} --runs 1"))["findings"][0]["seed"], seed);
    });
}
