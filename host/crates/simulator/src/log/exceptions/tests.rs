//! Logs in each format, and ordinary logs that resemble them.

use super::Severity::*;
use super::*;

const TRACEBACK: &str =
    "Traceback (most recent call last):\n  File \"node.py\", line 16, in gossip\n    go()\n";

/// Asserts that `log`, surrounded by ordinary lines, yields exactly this exception. `frame` is the expected
/// innermost frame, or empty.
#[track_caller]
fn finds(log: &str, severity: Severity, reason: &str, frame: &str) {
    let log = Log::Text(format!("starting\n{log}\nReceived {{\"type\":\"read\"}}\n"));
    let found: Vec<Exception> = find(&log, "n1").collect();
    let [only] = &found[..] else { panic!("{found:?}") };
    assert_eq!(
        (only.severity, &*only.reason, only.frames.first().map_or("", |frame| frame)),
        (severity, reason, frame)
    );
}

#[test]
fn python_tracebacks() {
    let place = "gossip (node.py:16)";
    let task = "Task exception was never retrieved\nfuture: <Task finished exception=KeyError('n0')>\n";
    finds(&format!("{task}{TRACEBACK}KeyError: 'n0'"), Uncaught, "KeyError: 'n0'", place);
    finds(&format!("Exception in thread Thread-1:\n{TRACEBACK}Boom"), Uncaught, "Boom", place);
    finds(
        &format!("ERROR:root:failed\n{TRACEBACK}KeyError: 'timeout'"),
        Logged,
        "KeyError: 'timeout'",
        place,
    );
    finds(&format!("{task}{TRACEBACK}TimeoutError"), UncaughtRpcFailure, "TimeoutError", place);
    let chain = "TimeoutError\n\nDuring handling of the above exception, another exception occurred:\n\n";
    finds(&format!("{task}{TRACEBACK}{chain}{TRACEBACK}ValueError: x"), Uncaught, "ValueError: x", place);
    let member: String =
        format!("{TRACEBACK}ValueError: x").lines().map(|line| format!("    | {line}\n")).collect();
    let group = "  + Exception Group Traceback (most recent call last):\n  |   File \"a.py\", line 1, in main\n  \
                 | ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception)\n  +-+------- 1 -------\n";
    finds(&format!("{task}{group}{member}    +-------"), Uncaught, "ValueError: x", place);
}

#[test]
fn javascript_stacks_and_rejections() {
    let (error, place) = ("TypeError: x is not iterable", "gossip (/a.js:3:9)");
    let stack = format!("{error}\n    at {place}\n    at listOnTimeout (node:internal/timers:1:2)");
    finds(&stack, Logged, error, place);
    finds(&format!("Error processing request {{ text: 'AnError: no' }} {stack}"), Logged, error, place);
    finds(&format!("Boom: no peers\n    at {place}"), Logged, "Boom: no peers", place);
    finds(&format!("Error: {stack}"), Logged, error, place);
    finds(&format!("unhandled rejection: {stack}"), Uncaught, error, place);
    finds(
        &format!("n1 ERROR plugin: uncaught {error}\nn1 ERROR plugin:     at {place}"),
        Uncaught,
        error,
        place,
    );
    finds(&format!("Unhandled Rejection at: Promise {{\n  <rejected> {stack}\n}}"), Uncaught, error, place);
    for line in
        ["unhandledRejection no peers", "Uncaught RangeError: bad", "unhandled rejection: { code: 13 }"]
    {
        finds(line, Uncaught, line, "");
    }
}

#[test]
fn go_panics_and_handler_errors() {
    let time = "2024/01/02 03:04:05 ";
    let stack = "goroutine 7 [running]:\nruntime/debug.Stack()\n\t/go/debug/stack.go:26 +0x5e\nmain.safely.func1()\n\tmain.go:9 +0x1\n\
                 panic({0x1, 0x2})\n\t/go/runtime/panic.go:7 +0x1\nmain.gossip(0x1)\n\tmain.go:21 +0x5";
    for gap in ["\n", "\n\n", " "] {
        finds(
            &format!("{time}recovered: boom{gap}{stack}"),
            Uncaught,
            "recovered: boom",
            "main.gossip (main.go:21)",
        );
    }
    for line in ["recovered from panic: boom", "Recovered: assignment to entry in nil map"] {
        finds(&format!("{time}{line}"), Uncaught, line, "");
    }
    let handler =
        format!("{time}Exception handling maelstrom.Message{{Src:\"n2\", Body:json.RawMessage{{0x7b}}}}:");
    finds(&format!("{handler}\njson: bad"), Logged, "a handler returned an error: json: bad", "");
    finds(&format!("{time}callback error: json: bad"), Logged, "a callback returned an error: json: bad", "");
}

#[test]
fn other_runtimes() {
    let panic =
        "thread '<unnamed>' (7) panicked at src/main.rs:7:5:\nno peers\nnote: run with `RUST_BACKTRACE=1`";
    finds(panic, Uncaught, "panicked at src/main.rs:7:5: no peers", "");
    let java = "Exception in thread \"pool-1\" java.lang.RuntimeException: wrapped\n\tat A.run(A.java:1)\n\
                Caused by: app.Refused: no peers\n\tat java.base/java.util.List.of(List.java:9)\n\tat A.f(A.java:2)\n\t... 1 more";
    finds(java, Uncaught, "app.Refused: no peers", "A.f(A.java:2)");
    let dotnet = "Unhandled exception. System.AggregateException: One or more errors occurred.\n \
                  ---> System.NullReferenceException: not set\n   at Node.Gossip() in /Node.cs:line 7\n   --- End of inner exception ---\n   at Main()";
    finds(dotnet, Uncaught, "System.NullReferenceException: not set", "Node.Gossip() in /Node.cs:line 7");
}

#[test]
fn ordinary_lines_and_handled_rpc_failures_are_not_exceptions() {
    let cancelled = "asyncio.exceptions.CancelledError\n\nThe above exception was the direct cause of the following exception:\n\n";
    for log in [
        "ERROR could not reach n2, retrying\nError: no quorum yet\nValueError: ignored",
        r#"Received {"type":"error","text":"panic: runtime error: uncaught TypeError: x"}"#,
        "installing the uncaught exception handler\nuncaught exceptions: 0\npanics: 0\nrecovered: 5 entries",
        "unhandled message type: gossip_ok\nuncaught exception handler installed\npanic mode: off",
        "Error: no quorum\nTrace: here\n    at f (a.js:1:2)\nError\n    at f (a.js:1:2)",
        "state\ngoroutine 7 [running]:\nruntime/debug.Stack()\n\t/go/debug/stack.go:26 +0x5e",
        "retrying Error: RPC timed out\n    at call (a.js:1:2)",
        "Exception handling maelstrom.Message{Src:\"c1\"}:\ncontext deadline exceeded",
        "callback error: RPCError(PreconditionFailed, \"current value 1 is not 2\")",
        "java.util.concurrent.ExecutionException: failed\n\tat A.f(A.java:1)\nCaused by: java.util.concurrent.TimeoutException\n\tat A.g(A.java:2)",
        &format!("retrying\n{TRACEBACK}{cancelled}{TRACEBACK}TimeoutError"),
        &format!("{TRACEBACK}KeyboardInterrupt"),
        TRACEBACK,
    ] {
        let found: Vec<Exception> = find(&Log::Text(log.to_owned()), "n1").collect();
        assert!(found.is_empty(), "{log}\n{found:?}");
    }
}
