//! Connecting to NATS as the manual describes: permissions, credentials in URLs, TLS roots and server versions.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};

use futures_util::StreamExt;
use glomers_test_support::nats_client::Client;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{PATIENCE, Process, eventually, output};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use serde_json::json;

use super::cluster::Hosts;
use super::conversation::host;

/// What `host cluster status` prints when it can connect to a server without nodes.
const CONNECTED: &str = "no node of the cluster";

#[test]
#[ignore = "suite: nats"]
fn the_documented_permissions_are_enough() {
    tools::with_nats(|program| {
        let server = Servers::with_config(program, 3, include_str!("../../docs/cluster/shared-account.conf"));
        let node = server.node("n1", &plugin("kafka-lin-kv"), &[]);
        eventually("a write", || server.call("n1", r#"{"type":"send","key":"k","msg":7}"#).1);
        eventually("a read", || server.call("n1", r#"{"type":"poll","offsets":{"k":0}}"#).0.contains(",7]"));
        assert!(!node.logged().contains("Permissions"), "{}", node.logged());
    });
}

#[test]
#[ignore = "suite: nats"]
fn credentials_in_a_url_are_percent_decoded() {
    tools::with_nats(|program| {
        let server = Servers::with_config(program, 1, r#"authorization {user: "a@b", password: "p/:@,%ä"}"#);
        let url = server.urls()[0].replace("//", "//a%40b:p%2F%3A%40%2C%25%C3%A4@");
        let status = output(host().args(["cluster", "status", "--nats", &url]));
        assert!(String::from_utf8_lossy(&status.stderr).contains(CONNECTED), "{status:?}");
    });
}

#[test]
#[ignore = "suite: nats"]
fn tlsca_adds_to_the_system_roots() {
    tools::with_nats(|program| {
        let folder = tempfile::tempdir().unwrap();
        let [(right, key), (other, _)] = ["right", "other"].map(|name| {
            let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
            let (certificate, key) = (folder.path().join(name), folder.path().join(format!("{name}.key")));
            fs::write(&certificate, identity.cert.pem()).unwrap();
            fs::write(&key, identity.signing_key.serialize_pem()).unwrap();
            (certificate, key)
        });
        let config =
            format!("tls {{cert_file: {right:?}, key_file: {key:?}, ca_file: {right:?}, verify: true}}");
        let server = Servers::with_config(program, 1, &config);
        for (system, added, expected) in [
            (&right, &other, CONNECTED),
            (&other, &right, CONNECTED),
            (&other, &other, "invalid peer certificate"),
            (&right, &key, "contains no certificate"),
        ] {
            let mut command = server.host(&["cluster", "status", "--tlsca"]);
            let status = output(command.arg(added).envs([
                ("SSL_CERT_FILE", system),
                ("NATS_CERT", &right),
                ("NATS_KEY", &key),
            ]));
            assert!(String::from_utf8_lossy(&status.stderr).contains(expected), "{status:?}");
        }
    });
}

#[test]
fn a_server_that_is_too_old_for_the_services_is_named() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("nats://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || -> std::io::Result<()> {
        let mut stream = &listener.accept()?.0;
        stream.write_all(b"INFO {\"version\":\"2.10.27\",\"max_payload\":1048576,\"headers\":true}\r\n")?;
        let mut pings = BufReader::new(stream).lines().map_while(Result::ok).filter(|line| line == "PING");
        pings.try_for_each(|_| stream.write_all(b"PONG\r\n"))
    });
    let words = ["serve", "--node", "n1", "--nodes", "n1", "--nats", &url, "--plugin"];
    Process::start(host().args(words).arg(plugin("g-counter")))
        .expect_logged("need nats-server 2.11 or newer, but this server is 2.10.27");
}

#[test]
#[ignore = "suite: nats"]
fn a_plugin_reaches_only_inboxes_and_its_callers() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let _node = server.node("n1", &plugin("puppet"), &["--request-timeout", "0s"]);
        let Client { nats, runtime } = Client::connect(&server);
        let arrived = ["own.inbox", "$KV.other.key", "own.*", "glomers.host.anything"];
        let refused = [
            "c.other.n1",
            "c.$KV.other.key",
            "c.own.*",
            "c._INBOX.>",
            "c._INBOXES.a",
            "c.glomers.host.anything",
            "c1.a",
        ];
        let allowed = [
            ("c.own.inbox", "own.inbox"),
            ("c._INBOX.a", "_INBOX.a"),
            ("c7", "glomers.c7"),
            ("n2", "glomers.n2"),
        ];
        let body = r#"{"type":"probe"}"#;
        let script: Vec<_> = (refused.into_iter().chain(allowed.map(|(dest, _)| dest)))
            .flat_map(|dest| {
                ["send", "call"]
                    .map(|deed| json!({"do": deed, "dest": dest, "body": body, "timeout_ms": 60_000}))
            })
            .collect();
        runtime.block_on(async {
            let mut everything = nats.subscribe(">").await.unwrap();
            for reply in arrived {
                nats.publish_with_reply("glomers.n1", reply, r#"{"script":[]}"#.into()).await.unwrap();
            }
            nats.publish("glomers.n1", json!({"script": script}).to_string().into()).await.unwrap();
            for subject in allowed.into_iter().flat_map(|(_, subject)| [subject; 2]) {
                let probe = async {
                    loop {
                        let message = everything.next().await.unwrap();
                        if message.payload.windows(7).any(|part| part == br#""probe""#) {
                            return message.subject;
                        }
                    }
                };
                assert_eq!(tokio::time::timeout(PATIENCE, probe).await.unwrap().as_str(), subject);
            }
        });
    });
}

#[test]
#[ignore = "suite: nats"]
fn the_supplied_configurations_demand_a_password_for_routes() {
    tools::with_nats(|program| {
        for config in [
            include_str!("../../docs/cluster/nats.conf"),
            include_str!("../../docs/cluster/shared-account.conf"),
        ] {
            let servers = Servers::with_config(program.clone(), 2, config);
            let connect = || TcpStream::connect(("127.0.0.1", servers.route_port(0)));
            eventually("the route port", || connect().is_ok());
            let greeting = BufReader::new(connect().unwrap()).lines().next().unwrap().unwrap();
            assert!(greeting.contains(r#""auth_required":true"#), "{greeting}");
            assert!(config.contains("\nhost: 127.0.0.1\n"));
        }
    });
}

#[test]
fn no_error_prints_part_of_a_password() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let secrets = [
        "me:QQ,ZZ",
        "me:QQ/ZZ",
        "me:QQ#ZZ",
        "me:QQ?ZZ",
        "me:QQ@ZZ",
        "me:QQ,ZZ@ZZ",
        "me:QQ://ZZ",
        "QQ,ZZ",
        "QQ/ZZ",
        "QQ#ZZ",
        "QQZZ",
    ];
    let urls = secrets
        .into_iter()
        .flat_map(|secret| ["nats://", ""].map(|scheme| format!("{scheme}{secret}@{address}")));
    for url in urls.chain(["nats://me:QQZZ".to_owned()]) {
        let status = output(host().args(["cluster", "status", "--nats", &url, "--token", "-QQZZ"]));
        let text = String::from_utf8_lossy(&status.stderr).to_uppercase();
        assert!(text.contains("INVALID URL") || text.contains(&format!("{address}: ")), "{url}: {text}");
        assert!(!text.contains("QQ") && !text.contains("ZZ"), "{url}: {text}");
    }
}
