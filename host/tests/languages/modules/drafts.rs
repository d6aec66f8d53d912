//! A large draft starts unoptimized, and its results do not depend on that.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use glomers_runtime::guest::{Cache, Sandbox, draft};
use glomers_test_support::process::{Process, output};
use tempfile::TempDir;

use super::starting::host_in;
use super::{assembled, example, printed};

/// The example, which recurses this deep for each random number. Only unoptimized code keeps the unused locals on the stack.
fn recursing(depth: i32) -> String {
    let descend = format!(
        "(func $descend (param i32) (local {})
            (if (local.get 0) (then (call $descend (i32.sub (local.get 0) (i32.const 1))))))",
        "i64 ".repeat(100)
    );
    let call = format!("(call $descend (i32.const {depth})) (call $random)");
    example("", &descend).replace("(call $random)", &call)
}

/// A directory with the module as `node.wasm`, with as much code as a language's runtime has.
fn large(text: &str, is_draft: bool) -> TempDir {
    // Each of these constants takes ten bytes.
    let padding = format!("(func {})", "f64.const 0 drop ".repeat(220_000));
    let dir = assembled(&format!("{} {padding})", text.strip_suffix(')').unwrap()));
    if is_draft {
        let mut wasm = fs::read(dir.path().join("node.wasm")).unwrap();
        draft::mark(&mut wasm);
        fs::write(dir.path().join("node.wasm"), wasm).unwrap();
    }
    dir
}

fn is_optimized(dir: &Path) -> bool {
    let wasm = fs::read(dir.join("node.wasm")).unwrap();
    draft::is_optimized(&Sandbox::new().unwrap(), &Cache::at(dir.join("cache"), u64::MAX), &wasm)
}

/// The exit status and the output of a short test.
fn test(dir: &Path) -> (Option<i32>, String) {
    let flags = "test -w unique-ids --plugin node.wasm --time-limit 1 --rate 20 --seed 1 --no-report";
    let output = output(host_in(dir).args(flags.split(' ')));
    (output.status.code(), printed(&output))
}

#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
#[test]
fn only_a_draft_runs_unoptimized_and_it_has_the_same_history() {
    let [of_draft, of_release] = [true, false].map(|is_draft| {
        let dir = large(&recursing(0), is_draft);
        super::starting::serve(dir.path());
        assert_eq!(test(dir.path()).0, Some(0));
        assert_eq!(is_optimized(dir.path()), !is_draft);
        glomers_report::store::file::read(&dir.path().join("store/latest/journal.jsonl")).unwrap()
    });
    assert!(!of_draft.is_empty() && of_draft == of_release);
}

#[test]
fn optimized_code_decides_whether_the_stack_overflows() {
    for (depth, status) in [(2_000, 0), (-1, 1)] {
        let dir = large(&recursing(depth), true);
        let (code, text) = test(dir.path());
        assert_eq!((code, text.contains("stack overflow")), (Some(status), status == 1), "{text}");
        assert!(is_optimized(dir.path()));
    }
}

#[test]
fn a_server_says_if_it_runs_a_draft() {
    // The node loads its plugin before it connects, and this server never greets it.
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("nats://{}", server.local_addr().unwrap());
    for is_draft in [true, false] {
        let dir = large(&recursing(0), is_draft);
        let mut command = host_in(dir.path());
        command.args("serve --plugin node.wasm --node n1 --nodes n1".split(' ')).env("NATS_URL", &url);
        let mut node = Process::start(&mut command);
        node.expect_logged("loaded the plugin");
        let _connection = server.accept().unwrap();
        node.signal(rustix::process::Signal::KILL);
        let log = node.wait().stderr;
        assert_eq!(log.contains("is a draft") && log.contains("build --release"), is_draft, "{log}");
    }
}

#[test]
fn a_node_on_standard_input_says_once_that_it_runs_a_draft() {
    for is_draft in [true, false] {
        let dir = large(&recursing(0), is_draft);
        let mut node = Process::start(host_in(dir.path()).args(["--plugin", "node.wasm", "--swap-fresh"]));
        node.say(
            r#"{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#,
        );
        node.hear();
        node.signal(rustix::process::Signal::HUP);
        node.expect_logged("swapped the plugin");
        let log = node.finish().stderr;
        let counts = ["loaded the plugin", "is a draft"].map(|text| log.matches(text).count());
        assert_eq!(counts, [2, usize::from(is_draft)], "{log}");
    }
}
