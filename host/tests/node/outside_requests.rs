//! Every request from an ordinary NATS client gets exactly one reply.

use futures_util::StreamExt;
use glomers_test_support::nats_client::Client;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::PATIENCE;
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use serde_json::Value;

use super::cluster::Hosts;

#[test]
#[ignore = "suite: nats"]
fn a_request_gets_one_reply_even_if_it_is_malformed_or_ignored() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let _node = server.node("n1", &plugin("puppet"), &["--request-timeout", "500ms"]);
        assert!(server.call("n1", r#"{"script":[{"do":"reply","body":"{}"}]}"#).1);
        let Client { nats, runtime } = Client::connect(&server);
        // All replies come to one subject, so a second reply would be taken for that of the next request.
        let requests: [(&str, &[u8], u64); 11] = [
            ("n1", br#"{"script":[{"do":"fail","code":20,"text":""}]}"#, 20),
            ("n1", br#" {"msg_id":null, "script":[{"do":"fail","code":21,"text":""}]} "#, 21),
            ("n1", b"{}", 0),
            ("n1", br#"{"type":"#, 12),
            ("n1", b"", 12),
            ("n1", b"[1]", 12),
            ("n1", b"{\"a\":\"\xff\"}", 12),
            ("n1", br#"{"in_reply_to":1}"#, 12),
            ("host.upgrade.n1", b"{}", 12),
            ("n1", br#"{"msg_id":"a"}"#, 0),
            ("n1", br#"{"msg_id":"a","script":[{"do":"fail","code":22,"text":""}]}"#, 22),
        ];
        runtime.block_on(async {
            let mut replies = nats.subscribe("inbox").await.unwrap();
            for (subject, body, code) in requests {
                nats.publish_with_reply(format!("glomers.{subject}"), "inbox", body.into()).await.unwrap();
                let reply = tokio::time::timeout(PATIENCE, replies.next()).await.unwrap().unwrap();
                let reply: Value = serde_json::from_slice(&reply.payload).unwrap();
                assert_eq!(reply["code"], code, "{}: {reply}", body.escape_ascii());
                assert_eq!(reply["in_reply_to"] == "a", body.starts_with(br#"{"msg_id":"a""#), "{reply}");
            }
        });
    });
}
