//! Servers without client code: the built-in client, the ways to start a cluster, and `host new --server`.

use glomers_test_support::tools::with_language;

use super::{Session, source};

const HTTP: &str = "
protocol = 'http'
port = 8080
write = 'PUT /kv/{key}?id={id} {value}'
read = 'GET /kv/{key}'
";

const JSON: &str = r#"
protocol = 'http'
port = 8080
write = 'POST /json {"Op": "set", "ID": "{id}", "Key": "{key:base64}", "Value": "{value}"}'
write_ok = '200 {"Status": "ok"}'
read = 'POST /json {"Op": "get", "Key": "{key:base64}"}'
read_ok = '200 {"Value": {value}, "Status": "ok"}'
missing = '200 {"Status": "missing"}'
refused = '200 {"Status": "ref*"}'
cas = 'POST /json {"Op": "cas", "ID": "{id}", "Key": "{key:base64}", "From": "{from}", "Value": "{to}"}'
cas_ok = '200 {"Value": "{from}"}'
cas_failed = '200 {"Status": "mismatch"}'
"#;

const RESP: &str = "
protocol = 'resp'
port = 6379
refused = '-MOVED *'
cas = 'CAS {key} {from} {to}'
cas_ok = '1'
cas_failed = '0'
";

const LINES: &str = r#"
protocol = 'line'
port = 7000
greeting = 'OK store *'
write = "set {key} {length}\r\n{value}\r\n"
write_ok = 'STORED'
read = 'get {key}'
read_ok = "VALUE {key} *\n{value}\nEND"
missing = 'END'
refused = 'ERROR refused'
"#;

const JOINERS: &str = "env = { JOIN = '{first}:8080' }\nfirst.env = { JOIN = '' }";

/// A directory whose `host.toml` describes the store, with these lines in `[server]` and in `[server.client]`.
fn store(server: &str, client: &str) -> Session {
    let session = Session::new();
    let package = toml::Value::from(source("store").to_str().unwrap());
    let common =
        "args = ['{index}', '{nodes...:{node}:8080}']\nflags = '--node-count 3 --rate 20 --time-limit 3'";
    session.write(
        "host.toml",
        &format!("[server]\npackage = {package}\n{common}\n{server}\n[server.client]{client}"),
    );
    session
}

fn test(session: &Session, status: i32, design: &str, flags: &str) -> String {
    session.expect(status, format!("test --seed 1 --env DESIGN={design} {flags}").trim_end(), session.path())
}

/// How many operations of the latest run have this name and ended like this.
fn count(session: &Session, f: &str, kind: &str) -> u64 {
    let results: serde_json::Value = serde_json::from_str(&session.latest("results.json")).unwrap();
    results["stats"]["by-f"][f][format!("{kind}-count")].as_u64().unwrap_or_else(|| panic!("{results}"))
}

#[test]
#[ignore = "suite: go-servers"]
fn each_protocol_finds_the_leader_and_carries_any_value() {
    with_language("go", |_| {
        for client in [JSON, RESP, LINES] {
            let session = store("", client);
            test(&session, 0, "refuses", "--awkward-values");
            assert!(count(&session, "write", "ok") > 0 && count(&session, "read", "ok") > 0, "{client}");
            assert_eq!(count(&session, "write", "info") + count(&session, "read", "info"), 0, "{client}");
            assert!(!session.latest("node-logs/n1.log").contains("unrecognized"), "{client}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn lost_writes_are_violations_even_if_a_missing_key_looks_like_an_error() {
    with_language("go", |_| {
        test(&store("", RESP), 1, "loses-writes", "");
        test(&store("", HTTP), 1, "forgets", "");
        let session = store("", &format!("{HTTP}missing = []"));
        test(&session, 0, "one-error", "--liveness");
        assert_eq!(count(&session, "read", "info"), 0);
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_write_that_may_have_happened_is_never_repeated() {
    with_language("go", |_| {
        // The store panics if a request's ID arrives twice.
        for (design, logged) in [
            ("redirects-late", "unrecognized reply to `write` from n1:8080: `307`"),
            ("hangs-up", "n1:8080 gave no complete reply"),
        ] {
            let session = store("", HTTP);
            test(&session, 0, design, "--rate 80");
            assert!(count(&session, "write", "info") > 0, "{design}");
            assert!(count(&session, "write", "ok") > count(&session, "write", "info"), "{design}");
            assert_eq!(session.latest("node-logs/n1.log").matches(logged).count(), 1, "{design}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_table_that_does_not_fit_the_server_gives_no_verdict() {
    with_language("go", |_| {
        for (design, line, expected) in [
            ("", "write_ok = '201'", "no reply matches `write_ok`: n0:8080 replied `200`"),
            ("one-error", "", "`missing` does not match"),
            ("standalone", "", "have not formed one cluster"),
        ] {
            let text = test(&store("", &format!("{HTTP}{line}")), 255, design, "");
            assert!(text.contains("failed a check of [server.client]") && text.contains(expected), "{text}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn joiners_wait_for_the_first_node_and_are_restarted_until_they_have_joined() {
    with_language("go", |_| {
        let session = store(JOINERS, HTTP);
        test(
            &session,
            0,
            "slow-founder",
            "--time-limit 20 --rate 5 --nemesis kill,partition --nemesis-interval 2 --liveness",
        );
        assert!(session.latest("node-logs/n2.log").contains("cannot join: refused"));
        session.expect(0, "test --schedule store/latest/schedule.json", session.path());
        test(&store("", &format!("{HTTP}join = 'POST /admit node={{node}}'")), 0, "needs-join-request", "");
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn restarts_hide_no_crash() {
    with_language("go", |_| {
        let session = store(JOINERS, HTTP);
        let text = test(&session, 1, "gives-up-later", "--time-limit 5");
        assert!(text.contains("lost a peer") && !text.contains("restarts"), "{text}");
        // The load ends while the node is still being restarted.
        let schedule = r#"{"test": "--node-count 3 --time-limit 2 --env DESIGN=cannot-restart", "schedule": [
            {"at": 0.5, "node": "n0", "f": "write", "value": [0, 1]},
            {"at": 1.0, "until": 1.5, "fault": "kill", "nodes": ["n1"]}]}"#;
        session.write("kill.json", schedule);
        let text = session.expect(1, "test --program host.toml --schedule kill.json", session.path());
        assert!(text.contains("after 10 restarts"), "{text}");
        assert!(session.latest("spans.json").contains("n1 fails to rejoin"));
    });
}

#[test]
fn a_mistake_in_the_client_table_is_named_before_anything_is_built() {
    let resp = |line: &str| format!("\nprotocol = 'resp'\nport = 1\n{line}");
    for (server, client, expected) in [
        ("", "\nprotocol = 'grpc'".to_owned(), "expected one of `http`, `resp`, `line`"),
        ("", "\nprotocol = 'resp'\nport = 'x'".to_owned(), "`port`: x is no port"),
        ("", "\nprotocol = 'http'\nport = 1".to_owned(), "`write` is missing"),
        ("", resp("reed = 'x'"), "unknown field `reed`"),
        ("", resp("write = 'SET {key}'"), "lacks {value}"),
        ("", resp("read = 'GET {kye}'"), "invalid placeholder; use {key}"),
        ("", resp("cas = 'CAS {key} {from} {to}'"), "need each other"),
        ("", HTTP.replace("GET /", "GET http://n0/"), "must be a method, a path"),
        ("", format!("{HTTP}refused = 'not leader'"), "must begin with a status"),
        ("first.args = ['-peers={nodes...}']", resp(""), "must be a whole argument"),
    ] {
        let session = store(server, &client);
        let text = session.expect(254, "test", session.path());
        assert!(text.contains(expected), "{client}: {text}");
    }
    let session = store("", RESP);
    assert!(session.expect(254, "test -w echo", session.path()).contains("serves lin-kv, not echo"));
}

#[test]
fn a_server_in_another_language_is_refused() {
    let session = Session::new();
    session.write("server.py", "");
    assert!(
        session.expect(1, "new --server http", session.path()).contains("only Go servers can be simulated")
    );
    session.write("host.toml", &format!("[server]\npackage = '.'\n[server.client]{RESP}"));
    assert!(session.expect(254, "test", session.path()).contains("only Go servers can be simulated"));
}

#[test]
fn new_writes_a_valid_table_and_never_replaces_one() {
    for protocol in ["http", "resp", "line", "grpc"] {
        let session = Session::new();
        for command in ["cli", "kvd"] {
            session.write(&format!("cmd/{command}/main.go"), "package main\n\nfunc main() {}\n");
        }
        assert!(session.expect(0, &format!("new --server {protocol}"), session.path()).contains("./cmd/kvd"));
        assert!(glomers_campaign::subject::program::source_of(session.path().join("host.toml")).is_ok());
        assert_eq!(session.path().join("host-client/calls.go").exists(), protocol == "grpc");
        assert!(session.expect(1, "new --server rpc", session.path()).contains("already exists"));
    }
}

#[test]
#[ignore = "suite: go-servers"]
fn the_client_for_net_rpc_tests_a_server_and_a_cluster_on_localhost_is_explained() {
    with_language("go", |_| {
        let session = Session::new();
        session.write("go.mod", "module kv\n\ngo 1.22\n");
        session.write("main.go", include_str!("../../programs/store/rpc/main.go"));
        session.expect(0, "new --server rpc", session.path());
        test(&session, 0, "", "--time-limit 3");
        assert!(count(&session, "write", "ok") > 0 && count(&session, "read", "ok") > 0);
        let text = test(&session, 255, "localhost", "");
        assert!(text.contains("hard-codes localhost ports"), "{text}");
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_damaged_value_is_a_wrong_read_and_an_error_message_is_not() {
    with_language("go", |_| {
        for client in [HTTP, JSON, RESP, LINES] {
            for damage in ["", "x7b2", "-3"] {
                let text = test(&store("", client), 1, "damages", &format!("--env DAMAGE={damage}"));
                assert!(text.contains("a damaged value"), "{damage:?}: {text}");
            }
        }
        for client in [HTTP, JSON] {
            let session = store("", client);
            let text = test(&session, 1, "damages", "--env DAMAGE=NOTLEADER");
            assert!(!text.contains("a damaged value") && count(&session, "read", "ok") == 0, "{text}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn an_accepted_write_is_done_only_if_the_table_says_so() {
    with_language("go", |_| {
        let session = store("", HTTP);
        test(&session, 0, "accepts", "--rate 80");
        assert!(count(&session, "write", "info") > 0);
        test(&store("", &format!("{HTTP}write_ok = ['200', '202']")), 1, "accepts", "--rate 80");
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn slow_reads_and_a_slow_cas_raise_the_timeout_of_every_client() {
    with_language("go", |_| {
        let session = store("", RESP);
        for time in ["GET_TIME=1.5s", "CAS_TIME=1.5s"] {
            let flags = format!("--time-limit 20 --liveness --env {time}");
            test(&session, 0, "refuses", &flags);
            assert!(!session.latest("history.jsonl").contains("timeout"), "{time}");
        }
        test(&session, 1, "forgets", "--node-count 1 --time-limit 60 --env GET_TIME=1.5s");
        let text = test(&session, 255, "refuses", "--env GET_TIME=4s");
        assert!(text.contains("raise `timeout`") && !text.contains("check `write_ok`"), "{text}");
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn the_timeout_follows_a_slow_server_unless_the_table_sets_it() {
    with_language("go", |_| {
        let flags = |time: &str| format!("--node-count 1 --time-limit 20 --liveness --env WRITE_TIME={time}");
        for (line, time) in [("", "1.2s"), ("timeout = '5s'", "4s")] {
            let session = store("", &format!("{HTTP}{line}"));
            test(&session, 0, "", &flags(time));
            assert_eq!(count(&session, "write", "info"), 0);
        }
        let text = test(&store("", &format!("{HTTP}timeout = '1s'")), 1, "", &flags("1.2s"));
        assert!(text.contains("operations tried: `write`"), "{text}");
        let text = test(&store("", &format!("{HTTP}timeout = '3'")), 254, "", "");
        assert!(text.contains("`timeout`"), "{text}");
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn an_absent_local_service_is_a_warning_that_hides_no_violation() {
    with_language("go", |_| {
        for (design, status) in [("", 0), ("forgets", 1)] {
            let text = test(&store("", HTTP), status, design, "--env COLLECTOR=localhost:4317");
            assert!(text.contains("warning: n0 tried to reach port 4317"), "{text}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_placeholder_in_a_file_that_may_be_the_servers_own_gets_a_warning() {
    with_language("go", |_| {
        let session = store("files = { '/server.conf' = 'server.conf' }", HTTP);
        for (text, warns) in
            [("log-{index}.seg", true), ("{literal:index} {host:index} ${index} {node}", false)]
        {
            session.write("server.conf", text);
            assert_eq!(test(&session, 0, "", "").contains("write {literal:index}"), warns, "{text}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn the_hunt_of_a_server_begins_with_its_cheap_runs() {
    with_language("go", |_| {
        let session = store("", RESP);
        let table = std::fs::read_to_string(session.path().join("host.toml")).unwrap();
        session.write("host.toml", &table.replace("3 --rate 20 --time-limit 3", "1"));
        let text = session.expect(0, "hunt --nemesis pause --runs 16 --for 1h --json", session.path());
        let hunt: serde_json::Value = serde_json::from_str(text.lines().next().unwrap()).unwrap();
        assert!(hunt["runs"] == 16 && hunt["operations"].as_u64().unwrap() < 1_500, "{hunt}");
    });
}
