//! `--service`, with mocks on the loopback interface.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use futures_util::StreamExt;
use glomers_test_support::nats_client::Client;
use glomers_test_support::servers::Servers;
use glomers_test_support::tools::with_nats;
use serde_json::{Value, json};

use super::{Service, assert_refused, free_address};

/// An HTTP server that responds with the field `response` of each request. Returns its address and the requests.
fn mock() -> (String, Receiver<String>) {
    let (listener, (sender, requests)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let (mut reader, mut head, mut body) = (BufReader::new(&stream), String::new(), String::new());
            while reader.read_line(&mut head).is_ok_and(|length| length > 2) {}
            let Some(length) = head.lines().find_map(|it| it.strip_prefix("content-length: ")) else {
                continue;
            };
            reader.take(length.parse().unwrap()).read_to_string(&mut body).unwrap();
            let request: Value = serde_json::from_str(&body).unwrap();
            sender.send(head + &body).unwrap();
            stream.write_all(request["response"].as_str().unwrap().as_bytes()).unwrap();
        }
    });
    (address, requests)
}

fn call(service: &Service, dest: &str, body: Value) -> Value {
    service.post(json!({"type": "call", "dest": dest, "body": body})).1
}

#[test]
#[ignore = "suite: nats"]
fn a_call_over_http_is_sent_once_and_gets_error_11_only_if_it_was_not() {
    with_nats(|program| {
        let (servers, (address, requests), place) =
            (Servers::start(program, 1), mock(), tempfile::tempdir().unwrap());
        let file = place.path().join("headers");
        fs::write(&file, "\u{feff}Authorization: Bearer hunter2\r\n\r\n").unwrap();
        let flags = [
            format!("--service=pay=http://{address}/charge?v=1"),
            format!("--service-headers=pay={}", file.display()),
            format!("--service=down=http://{}", free_address()),
            format!("--service=plain=https://{address}"),
        ];
        let service = Service::start(&servers, &flags.each_ref().map(String::as_str));
        let redirect = format!("307 Moved\r\nLocation: http://{address}/other\r\n\r\n");
        for (response, field, value) in [
            ("200 OK\r\n\r\n { \"id\": 7 }\n", "id", json!(7)),
            ("204 No Content\r\n\r\n", "id", Value::Null),
            ("200 OK\r\n\r\n<html>", "code", json!(13)),
            ("200 OK\r\nContent-Length: 9\r\n\r\n{}", "code", json!(13)),
            ("402 Payment Required\r\n\r\n{\"reason\":1}", "code", json!(1402)),
            ("409 Conflict\r\n\r\n{\"type\":\"error\",\"code\":22}", "code", json!(22)),
            ("200 OK\r\n\r\n{\"type\":\"error\",\"code\":\"no\"}", "code", json!(13)),
            ("503 Busy\r\n\r\n{\"type\":\"error\",\"code\":11}", "code", json!(14)),
            (&redirect, "code", json!(1307)),
        ] {
            let reply =
                call(&service, "pay", json!({"type": "x", "response": format!("HTTP/1.1 {response}")}));
            let seen = if field == "code" {
                &reply[field]
            } else {
                reply.get("reply").map(|it| &it[field]).unwrap()
            };
            assert_eq!(*seen, value, "{reply}");
            let [request] = &Vec::from_iter(requests.try_iter())[..] else { panic!("not one request") };
            assert!(
                request.starts_with("POST /charge?v=1 ")
                    && request.contains("authorization: Bearer hunter2\r\n")
            );
            assert!(!request.contains("msg_id"));
        }
        assert_eq!(call(&service, "pay", json!({"type": "x", "response": ""}))["code"], 13);
        assert_eq!(requests.try_iter().count(), 1);

        fs::write(&file, "hunter2").unwrap();
        for dest in ["pay", "down"] {
            let reply = call(&service, dest, json!({"type": "x"}));
            assert!(reply["code"] == 11 && !reply.to_string().contains("hunter2"), "{reply}");
        }
        // The mock does not speak TLS.
        assert_ne!(
            call(&service, "plain", json!({"type": "x", "response": "HTTP/1.1 200 OK\r\n\r\n"}))["type"],
            "call_ok"
        );
        assert_eq!(requests.try_iter().count(), 0);
        assert!(!service.process.logged().contains("hunter2"));
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_call_over_nats_reaches_its_subject_and_a_replicated_node_gates_it() {
    with_nats(|program| {
        let servers = Servers::start(program, 1);
        let (service, client) = (
            Service::start(&servers, &["--service=pay=nats:pay.charge", "--replicated"]),
            Client::connect(&servers),
        );
        assert_eq!(call(&service, "pay", json!({"type": "x"}))["code"], 11);
        let (nats, (sender, requests)) = (client.nats.clone(), channel());
        let mut subscriber = client.runtime.block_on(nats.subscribe("pay.charge")).unwrap();
        client.runtime.spawn(async move {
            while let Some(request) = subscriber.next().await {
                sender.send(request.payload).unwrap();
                nats.publish(request.reply.unwrap(), r#"{"id":7}"#.into()).await.unwrap();
            }
        });
        let request = json!({"type": "call", "dest": "pay", "body": {"type": "x"}});
        assert_eq!(client.call("n1", request.clone())["reply"]["id"], 7);
        assert_eq!(Vec::from_iter(requests.try_iter()), [r#"{"type":"x"}"#]);

        client.request("$JS.API.STREAM.DELETE.DISK_glomers+n1", &json!({}));
        assert_eq!(client.call("n1", request), Value::Null);
        assert_eq!(requests.try_iter().count(), 0);
    });
}

#[test]
#[ignore = "suite: nats"]
fn unusable_services_are_refused_without_their_secrets() {
    with_nats(|program| {
        let servers = Servers::start(program, 1);
        for (flag, reason) in [
            ("pay=http://example.invalid/hunter2", "use https://"),
            ("pay=https://user:hunter2@example.invalid", "--service-headers"),
            ("pay=nats:pay.>", "wildcard"),
            ("pay=./fake", "only in tests"),
            ("cards=nats:pay", "reserved for clients"),
            ("lin-kv=nats:pay", "has this name"),
            ("https://example.invalid/hunter2", "NAME=ADDRESS"),
        ] {
            assert_refused(&servers, &["--service", flag], reason);
        }
        assert_refused(&servers, &["--service-headers=pay=file"], "which no --service does");
    });
}
