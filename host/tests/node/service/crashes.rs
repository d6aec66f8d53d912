//! A crash costs its request. If it cannot be undone, the plugin restarts from its disk.

use std::fs;

use glomers_test_support::servers::Servers;
use glomers_test_support::tools::with_nats;
use glomers_test_support::unstable::version_of;
use rustix::process::Signal;
use serde_json::json;

use super::Service;

#[test]
#[ignore = "suite: nats"]
fn a_crash_is_undone_unless_its_handler_has_had_an_effect() {
    with_nats(|program| {
        for flags in [&[][..], &["--replicated"]] {
            let servers = Servers::start(program.clone(), 1);
            let mut service = Service::start(&servers, flags);
            assert_eq!(service.post(json!({"type": "sell", "id": 1})).0, 200);
            for request in [json!({"type": "crash"}), json!({"type": "crash_later"})] {
                let (status, reply) = service.post(request);
                assert_eq!((status, &reply["code"]), (500, &json!(13)));
            }
            service.assert_metrics(&[r#"glomers_crashes_total{recovery="undone"} 2"#]);
            assert_eq!(service.post(json!({"type": "version"})).1["begun"], 0);
            assert!(!service.process.logged().contains("restarted"));

            for id in 2..5 {
                assert!(service.get("healthz").contains(" 200 "));
                assert_eq!(service.post(json!({"type": "crash_later", "sale": id})).1["code"], 13);
                assert_eq!(service.post(json!({"type": "audit"})).1["sales"], json!(Vec::from_iter(1..=id)));
            }
            service.process.expect_logged("restarted from its disk; it has lost its state in memory");
            service.assert_metrics(&[r#"glomers_crashes_total{recovery="restarted"} 3"#]);
            assert!(service.get("healthz").contains("keeps crashing"));
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn half_of_an_update_is_not_served_after_a_swap() {
    with_nats(|program| {
        let servers = Servers::start(program, 1);
        let mut service = Service::start(&servers, &[]);
        assert_eq!(service.post(json!({"type": "sell", "id": 1})).0, 200);
        fs::write(servers.data().join("plugin.wasm"), version_of("registers", 'B')).unwrap();
        service.process.signal(Signal::HUP);
        service.process.expect_logged("swapped the plugin");
        for (sale, recovery) in [(None, "undone"), (Some(2), "restarted")] {
            assert_eq!(service.post(json!({"type": "crash_later", "sale": sale})).1["code"], 13);
            let reply = service.post(json!({"type": "version"})).1;
            assert_eq!((&reply["letter"], &reply["begun"]), (&json!("B"), &json!(0)));
            service.assert_metrics(&[&format!(r#"glomers_crashes_total{{recovery="{recovery}"}} 1"#)]);
        }
        assert!(!service.process.logged().contains("from an earlier run"));
    });
}
