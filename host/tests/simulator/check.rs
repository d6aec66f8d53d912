//! `host check`: histories made elsewhere.

mod aborted;
mod doubts;
mod files;
mod limits;
mod misread;
mod models;
mod order;
mod others;
mod stores;

use std::io::Write;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use glomers_test_support::host_executable;

fn check(words: &[&str], input: &[u8]) -> Output {
    let mut host = Command::new(host_executable())
        .arg("check")
        .args(words)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // A host that does not like its arguments does not read its input.
    let _ = host.stdin.take().unwrap().write_all(input);
    host.wait_with_output().unwrap()
}

fn told(output: &Output) -> (i32, String, String) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code().unwrap(), text(&output.stdout), text(&output.stderr))
}

const EDN: &str = "{:type :invoke, :f :add, :value 1, :time 1, :process 0, :index 0}
{:type :ok, :f :add, :value 1, :time 2, :process 0, :index 1}
{:type :info, :f :start-partition, :value nil, :time 3, :process :nemesis, :index 2}
{:type :invoke, :f :read, :value nil, :time 4, :process 1, :index 3}
{:type :ok, :f :read, :value [], :time 5, :process 1, :index 4}
";

#[test]
fn jepsen_s_own_history_is_judged() {
    let (status, stdout, stderr) = told(&check(&["-", "-w", "g-set"], EDN.as_bytes()));
    assert_eq!(status, 1, "{stderr}");
    assert!(stdout.starts_with("g-set: INVALID\n  Lost element: element 1 (acknowledged "), "{stdout}");
    let good = EDN.replace("[]", "[1]");
    assert_eq!(told(&check(&["-", "-w", "g-set"], good.as_bytes())).0, 0);
}

#[test]
fn our_own_history_is_judged_as_it_was() {
    let run = glomers_test_support::runs::test("-w broadcast --plugin broadcast --time-limit 5 --seed 1");
    let history = run.file("history.jsonl");
    let (status, stdout, _) = told(&check(&["-", "-w", "broadcast", "--json"], history.as_bytes()));
    let judged: serde_json::Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!((status, &judged["result"]), (0, &run.results()["workload"]));
}

#[test]
fn a_stored_run_is_judged_as_the_test_that_it_was() {
    let run = glomers_test_support::runs::test(
        "-w txn-rw-register --plugin txn-rw-register --consistency-models read-committed --concurrency 2n --rate 50 \
         --time-limit 5 --latency 20ms --seed 1 --no-report",
    );
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
    let folder = run.store.path().join("latest");
    for place in [folder.clone(), folder.join("history.jsonl")] {
        let (status, stdout, stderr) = told(&check(&[place.to_str().unwrap()], b""));
        assert_eq!((status, stdout.as_str()), (0, "txn-rw-register: valid\n"), "{stderr}");
    }
    let (status, _, stderr) = told(&check(&[run.store.path().to_str().unwrap()], b""));
    assert!(status == 255 && stderr.contains("a run directory such as store/latest"), "{stderr}");
}

#[test]
fn a_stored_run_stays_invalid_for_what_no_history_shows() {
    for (words, reason) in [
        (
            "-w echo --plugin echo --availability total --nemesis kill --nemesis-interval 1 --rate 50",
            "requests succeeded",
        ),
        ("-w lin-kv --plugin lin-kv --concurrency 2n --invariant nodes.size()<3", "nodes.size()<3"),
    ] {
        let run = glomers_test_support::runs::test(&format!("{words} --time-limit 5 --seed 1 --no-report"));
        assert_eq!(run.status(), 1, "{}{}", run.stdout(), run.stderr());
        let (status, stdout, stderr) =
            told(&check(&[run.store.path().join("latest").to_str().unwrap()], b""));
        assert!(status == 1 && stdout.contains(reason), "{stdout}{stderr}");
    }
}

#[test]
fn many_histories_in_one_compressed_file_are_judged_one_by_one() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/g-counter.jsonl.gz");
    let (status, stdout, stderr) = told(&check(&[file.to_str().unwrap()], b""));
    assert_eq!((status, stderr.as_str()), (1, ""));
    assert_eq!(stdout.lines().filter(|line| line.contains("g-counter: ")).count(), 32);
}

#[test]
fn the_model_decides_what_is_an_anomaly() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/txn-list-append.jsonl.gz");
    let invalid = |models: &str| {
        let (_, stdout, _) = told(&check(&[file.to_str().unwrap(), "--consistency-models", models], b""));
        stdout.lines().filter(|line| line.ends_with("INVALID")).count()
    };
    assert!(invalid("read-uncommitted") < invalid("serializable"));
    assert!(invalid("serializable") < invalid("read-committed,strict-serializable"));
}

#[test]
fn damaged_input_is_one_line_with_its_position() {
    for (input, words) in [
        ("{:type :invoke, :f :add", &["-", "-w", "g-set"][..]),
        ("{\"type\":\"ok\",\"process\":0,\"f\":\"add\"}\n", &["-", "-w", "g-set"]),
        ("\u{1f}\u{8b}", &["-", "-w", "g-set"]),
        ("hello", &["-", "-w", "g-set"]),
        ("", &["-", "-w", "g-set"]),
        (" \n\n", &["-", "-w", "g-set"]),
        ("; nothing\n", &["-", "-w", "g-set"]),
        ("[]", &["-", "-w", "g-set"]),
        ("{:type :invoke, :f :add, :process 0, :value 08}", &["-", "-w", "g-set"]),
        ("{:type :invoke, :f :add, :process 0, :value 1/0}", &["-", "-w", "g-set"]),
        ("[{\"type\":\"invoke\",\"process\":0,\"f\":\"add\",\"value\":1}", &["-", "-w", "g-set"]),
        ("{\"id\":\"x\",\"history\":[]}\n", &["-"]),
    ] {
        let (status, stdout, stderr) = told(&check(words, input.as_bytes()));
        assert_eq!((status, stdout.as_str(), stderr.lines().count()), (255, "", 1), "{input:?}: {stderr}");
    }
    let (status, _, stderr) = told(&check(&["-", "-w", "nonsense"], b""));
    assert!(status == 254 && stderr.contains("[possible values: broadcast, "), "{stderr}");
}

fn judged(words: &[&str], input: &str) -> (i32, String) {
    let (status, stdout, stderr) = told(&check(words, input.as_bytes()));
    assert_eq!(stderr, "", "{input}");
    (status, stdout)
}

/// An operation and its completion, by process 0.
fn pair(f: &str, asked: &str, done: &str) -> String {
    let line = |kind: &str, value: &str| format!("{{:type :{kind}, :process 0, :f :{f}, :value {value}}}\n");
    line("invoke", asked) + &line("ok", done)
}

#[test]
fn what_is_proven_makes_a_history_invalid_whatever_cannot_be_judged() {
    let kafka = [
        pair("send", r#"[[:send "1" 1]]"#, r#"[[:send "1" [0 1]]]"#),
        pair("send", r#"[[:send "1" 2]]"#, r#"[[:send "1" [1 2]]]"#),
        pair("poll", "[[:poll]]", r#"[[:poll {"1" [[1 2]] "2" []}]]"#),
    ];
    let ids = [("1", "1"), ("\"a\"", "\"a\"")]
        .map(|(id, again)| pair("generate", "nil", id) + &pair("generate", "nil", again));
    let set = pair("add", "1", "1") + &pair("read", "nil", "[]") + &pair("read", "nil", "7");
    let lists = pair("txn", "[[:append :x 1]]", "[[:append :x 1]]")
        + &pair("txn", "[[:r :x nil]]", "[[:r :x [2 1]]]");
    let unjudged = "inconclusive: ";
    for (workload, input, violation, beside) in [
        ("kafka", kafka.concat(), "  Lost write (lost-write): no poll returned message 1", true),
        ("unique-ids", ids.concat(), "  Duplicate ID: ID 1 was returned 2 times", true),
        ("g-set", set, "  Lost element: element 1 (acknowledged", true),
        (
            "txn-list-append",
            lists,
            "  Read of an unwritten value (unwritten-read): operation 3 (process 0) read 2 from key :x",
            false,
        ),
    ] {
        let (status, stdout) = judged(&["-", "-w", workload], &input);
        assert_eq!(status, 1, "{stdout}");
        assert!(stdout.starts_with(&format!("{workload}: INVALID\n{violation}")), "{stdout}");
        assert_eq!(stdout.contains(unjudged), beside, "{stdout}");
        let (_, json) = judged(&["-", "-w", workload, "--json"], &input);
        let json: serde_json::Value = serde_json::from_str(&json).unwrap();
        assert_eq!((&json["valid?"], json["unjudged"].is_array()), (&false.into(), beside));
    }
}

#[test]
fn impossible_results_are_violations() {
    let unwritten = pair("txn", "[[:w 1 8]]", "[[:w 1 8]]") + &pair("txn", "[[:r 1 nil]]", "[[:r 1 9]]");
    let seen = pair("txn", "[[:w 3 8]]", "[[:w 3 8]]") + &pair("txn", "[[:r 3 nil]]", "[[:r 3 8]]");
    let zero = seen.clone() + &pair("txn", "[[:r 1 nil]]", "[[:r 1 0]]");
    let short = seen + &pair("txn", "[[:w 1 8] [:w 2 8]]", "[[:w 1 8]]");
    let unread = pair("add", "1", "1");
    let phantom = pair("add", "1", "1") + &pair("read", "nil", "[1 2]");
    for (workload, input, warning) in [
        ("txn-rw-register", unwritten, "read 9 from key 1, which no transaction wrote"),
        ("txn-rw-register", zero, "wrote; a read of a key without a value must return null"),
        ("txn-rw-register", short.clone(), "does not match the request: it has 1 step instead of 2"),
        ("txn-rw-register", short.clone() + &short.replace('8', "9"), "2 transaction replies do not match"),
        ("g-counter", unread, "no final read succeeded, so nothing was checked"),
        ("g-set", phantom, "element 2 that no client ever added"),
    ] {
        let (status, stdout) = judged(&["-", "-w", workload], &input);
        let (expected, word) =
            if warning.contains("nothing was checked") { (2, "unproven") } else { (1, "INVALID") };
        assert!(status == expected && stdout.starts_with(&format!("{workload}: {word}\n")), "{stdout}");
        assert!(stdout.contains(warning), "{stdout}");
    }
}

#[test]
fn a_history_that_proves_nothing_rules_out_no_model() {
    let (status, stdout) =
        judged(&["-", "-w", "txn-rw-register", "--strict"], &pair("txn", "[[:w 1 8]]", "[[:w 1 8]]"));
    assert!(
        status == 2 && stdout.contains("proves nothing") && !stdout.contains("this rules out"),
        "{stdout}"
    );
}

#[test]
fn what_other_tools_write_is_read() {
    let edn = "
        {:index 0 :type :invoke :value [[:append 5 1] [:append 5 3]]}
        {:index 1 :type :ok :value [[:append 5 1] [:append 5 3]]} ; done
        {:index 2 :type :invoke :value [[:append 6 8] [:r 5 nil]]} {:index 3 :type :ok :value [[:append 6 8] [:r 5 [1 3]]]}";
    let json = r#"[{"type": "invoke", "f": "txn", "process": 0, "value": [["append", "k", 0]], "time": 1},
        {"type": "ok", "f": "txn", "process": 0, "value": [["append", "k", 0]], "time": 2},
        {"type": "invoke", "f": "txn", "process": 0, "value": [["r", "k", null]], "time": 3.0},
        {"type": "ok", "f": "txn", "process": 0, "value": [["r", "k", [0]]], "time": 4.0}]"#;
    let inputs = [
        edn.to_owned(),
        format!("[{edn}\n]"),
        format!("\u{feff}({edn}\n)"),
        edn.replace('\n', "\r\n"),
        json.to_owned(),
    ];
    for input in inputs {
        assert_eq!(judged(&["-", "-w", "txn-list-append"], &input).0, 0, "{input}");
    }
}

/// Which of two reads that overlap returned what, nobody can say who does not know the processes.
#[test]
fn what_follows_from_a_guess_is_no_verdict() {
    let history = |processes: [&str; 3]| {
        let [first, writer, second] = processes;
        format!(
            "{{:type :invoke {first} :f :read}} {{:type :invoke {writer} :f :write :value 1}} {{:type :ok {writer} :f :write :value 1}}
             {{:type :invoke {second} :f :read}} {{:type :ok {second} :f :read :value 1}} {{:type :ok {first} :f :read :value 0}}"
        )
    };
    let check = |input: String| told(&check(&["-", "-w", "register", "--initial", "0"], input.as_bytes()));
    assert_eq!(check(history([":process 0", ":process 1", ":process 2"])).0, 0);
    let (status, stdout, _) = check(history(["", "", ""]));
    assert!(status == 2 && stdout.contains("cannot be matched reliably"), "{stdout}");
    assert!(!stdout.contains("0.000 s"), "no operation has a time: {stdout}");
    let set = "{:type :invoke :f :read} {:type :invoke :f :add :value 1} {:type :ok :f :add :value 1} {:type :invoke :f :read}
               {:type :ok :f :read :value [1]} {:type :ok :f :read :value []}";
    assert_eq!(told(&self::check(&["-", "-w", "g-set"], set.as_bytes())).0, 2);
}

#[test]
fn operations_that_no_checker_looks_at_are_told() {
    let history = "{:type :invoke :process 0 :f :add :value 1} {:type :ok :process 0 :f :add :value 1}
                   {:type :invoke :process 0 :f :subtract :value 1} {:type :ok :process 0 :f :subtract :value 1}
                   {:type :invoke :process 0 :f :read} {:type :ok :process 0 :f :read :value 1}";
    let (status, stdout, _) = told(&check(&["-", "-w", "counter"], history.as_bytes()));
    assert!(status == 0 && stdout.contains("skipped an unknown operation: subtract"), "{stdout}");
    let (_, stdout, _) = told(&check(&["-", "-w", "counter"], history.replace("subtract", "add").as_bytes()));
    assert!(!stdout.contains("skipped an unknown operation"), "{stdout}");
}

/// In JSON the keys of a map are strings, whatever they are elsewhere.
#[test]
fn a_poll_in_json_is_of_the_keys_that_were_sent_to() {
    let send = r#"{"type":"TYPE","process":0,"f":"send","value":[["send",5,VALUE]]}"#;
    let poll = r#"{"type":"TYPE","process":0,"f":"poll","value":[["poll"VALUE]]}"#;
    let op = |op: &str, kind: &str, value: &str| op.replace("TYPE", kind).replace("VALUE", value);
    let history = [
        op(send, "invoke", "1"),
        op(send, "ok", "[0,1]"),
        op(poll, "invoke", ""),
        op(poll, "ok", r#",{"5":[[0,1]]}"#),
    ];
    let (status, stdout, _) = told(&check(&["-", "-w", "kafka"], history.join("\n").as_bytes()));
    assert_eq!(status, 0, "{stdout}");
}

#[test]
fn a_run_s_history_that_was_cut_short_is_not_judged() {
    let run = glomers_test_support::runs::test(
        "-w g-set --plugin g-set --time-limit 3 --rate 20 --seed 1 --no-report",
    );
    let folder = run.store.path().join("latest");
    let whole = std::fs::read_to_string(folder.join("history.jsonl")).unwrap();
    let half: String = whole.lines().take(20).map(|line| format!("{line}\n")).collect();
    std::fs::write(folder.join("history.jsonl"), half).unwrap();
    let (status, stdout, stderr) = told(&check(&[folder.to_str().unwrap()], b""));
    assert!(status == 255 && stdout.is_empty() && stderr.contains("truncated"), "{stdout}{stderr}");
}

#[test]
fn messages_speak_of_the_format_and_the_place() {
    for (input, message) in [
        (
            "[{:type :invoke, :process 0, :f :add,\n  :value 08}]",
            "line 2, column 10: in this EDN, an integer with a leading 0 is octal",
        ),
        (
            "[{\"type\": \"invoke\",\n\"process\": 0, \"f\": nil}]",
            "line 2, column 20: in this JSON, expected a JSON value",
        ),
        (
            "{:type :ok, :process 0, :f :add, :value 1}",
            "line 1, column 1: operation 0: its process has no open invocation",
        ),
    ] {
        let (status, _, stderr) = told(&check(&["-", "-w", "g-set"], input.as_bytes()));
        assert!(status == 255 && stderr.contains(message), "{stderr}");
    }
}

#[test]
fn no_message_quotes_a_long_value_whole() {
    let long = "x".repeat(3_000_000);
    let ids = pair("generate", "nil", &format!("\"{long}\"")).repeat(2);
    let (status, stdout) = judged(&["-", "-w", "unique-ids"], &ids);
    assert!(
        status == 1 && stdout.len() < 2_000 && stdout.contains("(3000002 bytes)"),
        "{} bytes",
        stdout.len()
    );
    let (status, _, stderr) = told(&check(
        &["-", "-w", "g-set"],
        format!("{{:type :ok :process 0 :f :add :value {}}}", "7".repeat(1_000_000)).as_bytes(),
    ));
    assert!(status == 255 && stderr.len() < 300 && stderr.contains("1000000 digits"), "{stderr}");
}

#[test]
fn a_kafka_poll_may_list_nothing_as_nil_and_come_before_a_failure() {
    let polls = pair("poll", "[[:poll]]", r#"[[:poll {"1" nil}]]"#)
        + &pair("send", r#"[[:send "1" 1]]"#, r#"[[:send "1" [0 1]]]"#)
        + &pair("poll", "[[:poll]]", r#"[[:poll {"1" [[0 1]]}]]"#);
    assert_eq!(judged(&["-", "-w", "kafka"], &polls).0, 0);
    let failed = pair("poll", "[[:poll]]", "[[:poll {}]]")
        + &pair("poll", "[[:poll]]", "[[:poll]]").replace(":ok", ":fail");
    assert_eq!(judged(&["-", "-w", "kafka"], &(pair("poll", "[[:poll]]", "[[:poll {}]]") + &failed)).0, 0);
}

#[test]
fn a_history_of_completions_alone_is_judged_without_an_order_of_time_that_nobody_knows() {
    const ELLES: &str = "[{:process 0, :type :ok, :value [[:append :x 1] [:r :y [1]]]}
        {:process 1, :type :ok, :value [[:append :x 2] [:append :y 1]]}
        {:process 2, :type :ok, :value [[:r :x [1 2]]]}]";
    let (status, told) = judged(&["-", "-w", "txn-list-append"], ELLES);
    assert!(status == 1 && told.contains("G1c"), "{told}");
    // The second comes later in the file, and may have come first: only one process has an order.
    let stale = "{:process 0 :type :ok :value [[:append :x 1]]} {:process 1 :type :ok :value [[:r :x nil]]}
        {:process 2 :type :ok :value [[:r :x [1]]]}";
    assert_eq!(judged(&["-", "-w", "txn-list-append"], stale).0, 0);
    let of_one = stale.replace(":process 1", ":process 0");
    assert_eq!(judged(&["-", "-w", "txn-list-append"], &of_one).0, 1);
    let unnamed = stale.replace(":process 0 ", "").replace(":process 1 ", "").replace(":process 2 ", "");
    assert_eq!(judged(&["-", "-w", "txn-list-append"], &unnamed).0, 0);
}
