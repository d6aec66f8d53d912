//! `--listen`, and the metrics of its requests.

use std::io::Write;
use std::net::TcpStream;
use std::thread;

use glomers_test_support::http::{exchange, post};
use glomers_test_support::process::eventually;
use glomers_test_support::servers::Servers;
use glomers_test_support::tools::with_nats;
use rustix::process::Signal;
use serde_json::json;

use super::{Service, assert_refused, command};

const VERSION: &str = r#"{"type":"version"}"#;

#[test]
#[ignore = "suite: nats"]
fn each_reply_has_its_status_and_its_metrics() {
    with_nats(|program| {
        let mut servers = Servers::start(program, 1);
        let mut service = Service::start(&servers, &["--request-timeout", "1s"]);
        assert_eq!(service.post(json!({"type": "write", "key": 1, "value": 2})).0, 200);
        for (request, status, code) in [
            (json!({"type": "read", "key": 2}), 404, 20),
            (json!({"type": "cas", "key": 1, "from": 0, "to": 0}), 409, 22),
            (json!({"type": "read", "key": "1"}), 400, 12),
            (json!([]), 400, 12),
            (json!({"type": "x\"} 1\nforged 1"}), 400, 10),
            (json!({"type": "call", "dest": "nobody", "body": {"type": "x"}}), 504, 0),
        ] {
            let reply = service.post(request);
            assert_eq!((reply.0, &reply.1["code"]), (status, &json!(code)), "{reply:?}");
        }
        (0..200).for_each(|number| _ = service.post(json!({"type": format!("t{number}")})));
        service.assert_metrics(&[
            r#"glomers_requests_total{type="write"} 1"#,
            r#"glomers_request_seconds_count{type="read"} 2"#,
            r#"glomers_request_errors_total{type="read",code="20"} 1"#,
            r#"glomers_requests_total{type="other"} 201"#,
        ]);
        assert!(!service.get("metrics").contains("forged"));
        assert_eq!(post(&service.monitor, "", VERSION).0, 404);

        drop(servers.take(0));
        service.process.expect_logged("lost the connection");
        eventually("a refusal", || post(&service.listen, "", VERSION).0 == 503);
    });
}

#[test]
#[ignore = "suite: nats"]
fn web_pages_and_clients_without_the_token_are_refused() {
    with_nats(|program| {
        let servers = Servers::start(program, 1);
        assert_refused(&servers, &["--listen", "0.0.0.0:0"], "needs a token");
        let service = Service::of(command(&servers, &[]).env("GLOMERS_LISTEN_TOKEN", "hunter2"), "serving");
        for (headers, status) in [
            ("", 401),
            ("Authorization: Bearer hunter\r\n", 401),
            ("Authorization: Bearer hunter2\r\nOrigin: null\r\n", 403),
            ("authorization: bearer hunter2\r\n", 200),
        ] {
            assert_eq!(post(&service.listen, headers, VERSION).0, status, "{headers}");
        }
        service.assert_metrics(&[r#"glomers_requests_total{type="version"} 1"#]);
    });
}

#[test]
#[ignore = "suite: nats"]
fn oversized_slow_and_half_sent_requests_are_refused_in_bounded_memory() {
    with_nats(|program| {
        let servers = Servers::start(program, 1);
        let service = Service::start(&servers, &[]);
        let head = |rest: &str| format!("POST / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{rest}");
        let chunks = format!("10000\r\n{}\r\n", " ".repeat(1 << 16)).repeat(17);
        let requests = [
            (head("Content-Length: 2000000\r\n\r\n"), 413),
            (head(&format!("Transfer-Encoding: chunked\r\n\r\n{}", &chunks[..(1 << 20) + 200])), 413),
            (head(&format!("X: {}", "x".repeat(32 << 10)))[..32 << 10].to_owned(), 431),
            (head(&format!("Content-Length: 100\r\n\r\n{VERSION}")), 408),
            (head(""), 0),
            (head("\r\n").replace("POST", "GET"), 405),
            (head("Transfer-Encoding: chunked\r\n\r\n12\r\n{\"type\":\"version\"}\r\n0\r\n\r\n"), 200),
        ];
        thread::scope(|scope| {
            for (request, status) in &requests {
                let address = &service.listen;
                scope.spawn(move || assert_eq!(exchange(address, request.as_bytes()).0, *status));
            }
        });
        service.assert_metrics(&[r#"glomers_requests_total{type="version"} 1"#]);

        let (before, half) =
            (service.process.peak_memory(), head("Content-Length: 1000000\r\n\r\n") + &" ".repeat(900_000));
        let open =
            |_| TcpStream::connect(&service.listen).inspect(|mut it| _ = it.write_all(half.as_bytes()));
        let clients = Vec::from_iter((0..300).map(open));
        assert!(service.process.peak_memory() < before + (100 << 20));
        drop(clients);
        eventually("a reply", || post(&service.listen, "", VERSION).0 == 200);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_standby_takes_requests_and_only_those_without_an_effect_get_503() {
    with_nats(|program| {
        let servers = Servers::start(program, 1);
        let start = |name, logged| {
            Service::of(command(&servers, &["--replicated", "--data"]).arg(servers.data().join(name)), logged)
        };
        let (active, standby) = (start("a", "serving"), start("b", "standing by"));
        let sell = |id: u64| (id, standby.post(json!({"type": "sell", "id": id})).0);
        let mut outcomes = Vec::from_iter((0..20).map(sell));
        active.process.signal(Signal::KILL);
        active.process.wait();
        eventually("a takeover", || {
            outcomes.push(sell(outcomes.len() as u64));
            outcomes.last().unwrap().1 == 200
        });
        let sales: Vec<u64> =
            serde_json::from_value(standby.post(json!({"type": "audit"})).1["sales"].take()).unwrap();
        assert!(outcomes.iter().any(|it| it.1 == 503));
        for (id, status) in outcomes.into_iter().filter(|it| it.1 != 504) {
            assert_eq!(
                sales.iter().filter(|it| **it == id).count(),
                usize::from(status == 200),
                "{id}: {status}"
            );
        }
    });
}
