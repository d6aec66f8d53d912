//! Python programs get the verdict of a native run, or none.

use glomers_programs::{DiskRequest, Executable, Options, Output, Process, Stop, Time};
use glomers_runtime::node::disk::{Contents, DiskLimits};
use glomers_test_support::tools::with_language;
use glomers_toolchains::program::build;

use super::source;

const SECOND_NS: u64 = 1_000_000_000;

/// Calls `test` with `process.py`, if Python is installed.
fn with_program(test: impl Fn(&Executable)) {
    with_language("python", |_| {
        test(&build(&source("python/process.py")).unwrap().executable);
    });
}

/// One process in virtual time.
struct Node {
    process: Process,
    output: Output,
    now_ns: u64,
}

impl Node {
    fn start(executable: &Executable, words: &str) -> Node {
        Node::start_with(executable, words, 1, &[])
    }

    fn start_with(executable: &Executable, words: &str, seed: u64, variables: &[(&str, &str)]) -> Node {
        let options = Options {
            arguments: ["program"].into_iter().chain(words.split(' ')).map(str::to_owned).collect(),
            environment: variables.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect(),
            ..Options::default()
        };
        let process = Process::new(executable, &options, seed, &Contents::new(DiskLimits::default()));
        Node { process, output: Output::default(), now_ns: Time::UPTIME_NS }
    }

    /// Runs the process for some seconds, and returns what it printed.
    fn run(&mut self, seconds: u64) -> String {
        let end_ns = self.now_ns + seconds * SECOND_NS;
        let mut next_ns = Some(self.now_ns);
        while let Some(time_ns) = next_ns.filter(|time_ns| *time_ns < end_ns) {
            self.process.run(Time { monotonic_ns: time_ns, wall_ns: time_ns }, &mut self.output);
            next_ns = self.process.next_alarm_ns();
        }
        self.now_ns = end_ns;
        assert_eq!(String::from_utf8_lossy(&self.output.stderr), "");
        String::from_utf8(std::mem::take(&mut self.output.stdout)).unwrap()
    }

    /// Returns what the process prints in the second after this input.
    fn feed(&mut self, input: &[u8]) -> String {
        self.process.write_input(input);
        self.run(1)
    }

    /// Completes the last sync that the process started.
    fn finish_sync(&mut self) {
        let Some(&DiskRequest::Sync(call, _)) = self.output.disk.last() else { panic!("it has not synced") };
        self.process.synced(call);
    }
}

#[test]
#[ignore = "suite: python-programs"]
fn each_process_has_its_own_hash_salt_unless_the_environment_fixes_it() {
    with_program(|program| {
        let lines = |program: &Executable, seed, variables: &[(&str, &str)]| -> Vec<String> {
            Node::start_with(program, "hashes", seed, variables).run(1).lines().map(str::to_owned).collect()
        };
        let all_differ = |one: &str, other: &str| one.split(' ').zip(other.split(' ')).all(|(a, b)| a != b);
        let (first, second) = (lines(program, 1, &[]), lines(program, 2, &[]));
        assert_eq!(lines(program, 1, &[]), first);
        assert!(all_differ(&first[0], &second[0]), "{first:?} {second:?}");
        assert_eq!(first[1], second[1], "the hashes of numbers have no salt");
        assert_ne!(first[2], second[2], "addresses");

        let fixed = |seed, value| lines(program, seed, &[("PYTHONHASHSEED", value)]).remove(0);
        assert_eq!(fixed(1, "0"), fixed(2, "0"));
        assert!(all_differ(&fixed(1, "0"), &fixed(1, "7")));
        assert!(all_differ(&fixed(1, "random"), &fixed(2, "random")));
    });
}

/// These orders were recorded with another build of the interpreter. Stored schedules depend on them.
#[test]
#[ignore = "suite: python-programs"]
fn every_build_of_the_interpreter_orders_sets_in_the_same_way() {
    with_program(|program| {
        let orders = Node::start_with(program, "orders", 1, &[("PYTHONHASHSEED", "5")]).run(1);
        assert_eq!(orders, "2 4 9 10 6 0 7 8 1 3 11 5\nkjlcgbhifead\n");
    });
}

#[test]
#[ignore = "suite: python-programs"]
fn only_thread_safe_calls_wake_the_event_loop() {
    with_program(|program| {
        let outputs = |program: &Executable, call: &str| {
            let mut node = Node::start(program, &format!("wake {call}"));
            [node.run(1), node.feed(b"line\n"), node.run(10)]
        };
        for call in ["call_soon", "call_later", "set_result", "put_nowait", "set", "create_task"] {
            assert_eq!(outputs(program, call), ["", "", "called\n"], "{call}");
        }
        for call in ["call_soon_threadsafe", "run_coroutine_threadsafe"] {
            assert_eq!(outputs(program, call), ["", "called\n", ""], "{call}");
        }
    });
}

#[test]
#[ignore = "suite: python-programs"]
fn the_event_loop_runs_while_an_executor_function_syncs() {
    with_program(|program| {
        let mut node = Node::start(program, "sync");
        let during = node.run(1);
        node.finish_sync();
        assert_eq!([during, node.run(1)], ["timer\n", "synced\n"]);
    });
}

#[test]
#[ignore = "suite: python-programs"]
fn executor_functions_that_sync_do_not_starve_one_that_reads_input() {
    with_program(|program| {
        let mut node = Node::start(program, "busy_disk");
        node.run(1);
        node.process.write_input(b"line\n");
        node.finish_sync();
        assert_eq!(node.run(1), "line\n");
    });
}

#[test]
#[ignore = "suite: python-programs"]
fn lines_can_share_a_read_and_span_reads() {
    with_program(|program| {
        for reader in ["iteration", "readline", "input", "buffer", "pipe"] {
            let mut node = Node::start(program, &format!("lines {reader}"));
            assert_eq!(node.feed(b"one\ntwo\ncaf\xc3"), "one\ntwo\n", "{reader}");
            assert_eq!(node.feed(b"\xa9\n"), "café\n", "{reader}");
        }
    });
}

#[test]
#[ignore = "suite: python-programs"]
fn a_line_in_the_buffer_does_not_make_standard_input_ready() {
    with_program(|program| {
        for reader in ["select", "add_reader"] {
            let mut node = Node::start(program, &format!("lines {reader}"));
            assert_eq!(node.feed(b"one\ntwo\n"), "one\n", "{reader}");
            assert_eq!(node.feed(b"three\n"), "two\nthree\n", "{reader}");
        }
    });
}

#[test]
#[ignore = "suite: python-programs"]
fn an_exception_that_only_the_simulator_raises_ends_the_run_even_if_it_is_caught() {
    with_program(|program| {
        let attempt = |action: &str| {
            let mut node = Node::start(program, &format!("attempt {action}"));
            (node.run(1), node.process.exit().unwrap().stop.clone())
        };
        for (action, cause) in [
            ("sample", "32 bits"),
            ("deque", "32 bits"),
            ("split", "32 bits"),
            ("lock", "file locks"),
            ("attribute", "threading.get_native_id"),
            ("module", "lzma"),
            ("loop", "an event loop in an executor thread"),
        ] {
            let ended = attempt(action);
            assert!(matches!(&ended.1, Stop::Unsupported(reason) if reason.contains(cause)), "{ended:?}");
        }
        for (action, printed) in [
            ("float", "OverflowError\n"),
            ("bytes", "OverflowError\n"),
            ("typo", "AttributeError\n"),
            ("optional", ""),
        ] {
            assert_eq!(attempt(action), (printed.to_owned(), Stop::Status(0)), "{action}");
        }
    });
}
