//! Signals, and NATS servers that are distant or have limits.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::mpsc::channel;
use std::thread;
use std::time::{Duration, Instant};

use async_nats::RequestErrorKind;
use futures_util::future::join_all;
use glomers_test_support::nats_client::Client;
use glomers_test_support::process::{Process, eventually, output};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools::with_nats;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{Hosts, Service, command};

/// A proxy that delays all bytes by `delay` in each direction.
fn distant(address: String, delay: Duration) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let own = listener.local_addr().unwrap().to_string();
    let carry = move |mut from: TcpStream, mut to: TcpStream| {
        let ((sender, chunks), mut buffer) = (channel(), vec![0; 1 << 16]);
        thread::spawn(move || {
            while let Ok(length @ 1..) = from.read(&mut buffer) {
                let _ = sender.send((Instant::now() + delay, buffer[..length].to_vec()));
            }
        });
        thread::spawn(move || -> io::Result<()> {
            chunks.iter().try_for_each(|(at, chunk): (Instant, Vec<u8>)| {
                thread::sleep(at.saturating_duration_since(Instant::now()));
                to.write_all(&chunk)
            })
        });
    };
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let far = TcpStream::connect(&address).unwrap();
            carry(near.try_clone().unwrap(), far.try_clone().unwrap());
            carry(far, near);
        }
    });
    own
}

#[test]
#[ignore = "suite: nats"]
fn a_node_reads_from_a_distant_server_and_notices_another_list_there() {
    with_nats(|program| {
        let servers = Servers::start(program, 1);
        let url = distant(servers.urls()[0].replace("nats://", ""), Duration::from_millis(150));
        let _service = Service::start(&servers, &["--nats", &url]);
        let client = Client::connect(&servers);
        eventually("a read", || client.call("n1", json!({"type": "increment"}))["type"] == "read_ok");
        let other = ["serve", "--node", "n2", "--nodes", "n1,n2", "--plugin", "echo", "--nats", &url];
        let ended = output(&mut servers.host(&other));
        assert!(String::from_utf8_lossy(&ended.stderr).contains("cannot join the cluster"));
    });
}

#[test]
#[ignore = "suite: nats"]
fn after_sigterm_each_request_gets_a_reply_or_no_responders() {
    with_nats(|program| {
        let servers = Servers::start(program, 1);
        let client = Client::connect(&servers);
        for _ in 0..3 {
            let service = Service::start(&servers, &[]);
            let caller = async |number| {
                for count in 0.. {
                    if (number, count) == (0, 20) {
                        service.process.signal(Signal::TERM);
                    }
                    match client.nats.request("glomers.n1", r#"{"type":"version"}"#.into()).await {
                        Ok(reply) => {
                            let reply: Value = serde_json::from_slice(&reply.payload).unwrap();
                            assert!(reply["type"] == "version_ok" || reply["code"] == 11, "{reply}");
                        }
                        Err(error) => return assert_eq!(error.kind(), RequestErrorKind::NoResponders),
                    }
                }
            };
            client.runtime.block_on(join_all((0..16).map(caller)));
            assert!(service.process.wait().status.success());
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn empty_variables_are_unset_and_an_expired_key_is_absent() {
    with_nats(|program| {
        let servers = Servers::start(program, 1);
        let client = Client::connect(&servers);
        let bucket = json!({
            "name": "KV_glomers_lin-kv", "subjects": ["$KV.glomers_lin-kv.>"], "allow_direct": true, "discard": "new",
            "max_msgs_per_subject": 1, "max_age": 1_000_000_000_u64, "subject_delete_marker_ttl": 600_000_000_000_u64,
        });
        assert_eq!(client.request("$JS.API.STREAM.CREATE.KV_glomers_lin-kv", &bucket)["error"], Value::Null);
        let empty = ["NATS_TOKEN", "NATS_CREDS", "NATS_NKEY", "NATS_CA", "NATS_CERT"].map(|name| (name, ""));
        let service = Service::of(command(&servers, &[]).envs(empty), "serving");
        let call = |body| service.post(json!({"type": "call", "dest": "lin-kv", "body": body})).1;
        assert_eq!(call(json!({"type": "write", "key": 1, "value": 1}))["type"], "call_ok");
        eventually("the expiry", || {
            let reply = call(json!({"type": "read", "key": 1}));
            assert!(reply["type"] == "call_ok" || reply["code"] == 20, "{reply}");
            reply["code"] == 20
        });
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_reload_signal_during_the_start_does_not_end_the_node() {
    with_nats(|program| {
        let (servers, place) = (Servers::start(program, 1), tempfile::tempdir().unwrap());
        // The node reads this pipe before it loads its plugin.
        let pipe = place.path().join("headers");
        assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        let headers = format!("--service-headers=pay={}", pipe.display());
        let mut node = Process::start(&mut command(&servers, &["--service=pay=nats:pay", &headers]));
        let writer = File::options().write(true).open(pipe).unwrap();
        [Signal::HUP, Signal::USR2, Signal::XFSZ].into_iter().for_each(|signal| node.signal(signal));
        drop(writer);
        node.expect_logged("serving");
    });
}
