//! What an upgrade reports about its clients, how a second run continues it, and what a script can read.

use super::*;

impl Cluster {
    /// Runs the command with `--json`. Its only output must be the result, and its status must agree with that.
    #[track_caller]
    fn result(&self, flags: &str) -> Value {
        let words: Vec<_> = ["cluster", "upgrade", "--json"].into_iter().chain(flags.split(' ')).collect();
        let output = output(&mut self.servers.host(&words));
        let mut result: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(i32::from(result["result"] == "failed")), "{result}");
        result["notes"] = String::from_utf8(output.stderr).unwrap().into();
        result
    }
}

#[track_caller]
fn assert_result(result: &Value, reason: &str, outcomes: [&str; 3]) {
    let of_nodes = [0, 1, 2].map(|node| result["nodes"][node]["outcome"].as_str().unwrap_or("-"));
    assert_eq!((result["reason"].as_str().unwrap_or("-"), of_nodes), (reason, outcomes), "{result}");
}

#[test]
#[ignore = "suite: nats"]
fn late_and_missing_replies_stop_an_upgrade_unless_they_are_allowed() {
    let check = |program: Found, delay: &str, flags: &str, reason: &str| {
        let settings = ["--request-timeout", "0", "--set", delay];
        let cluster = Cluster::start(Servers::start(program, 1), &unstable::version('A'), &settings);
        let client = Client::connect(&cluster.servers);
        (0..120).for_each(|_| drop(client.call("n1", json!({"type": "generate"}))));
        // This client does not wait for its replies.
        let send = || {
            let (subject, inbox) = ("glomers.n1", client.nats.new_inbox());
            let request = client.nats.publish_with_reply(subject, inbox, r#"{"type":"generate"}"#.into());
            client
                .runtime
                .block_on(async { request.await.ok().and(client.nats.flush().await.ok()) })
                .unwrap();
            Duration::from_millis(200)
        };
        cluster.distribute(&unstable::version('L'));
        repeat_during(send, || assert_result(&cluster.result(flags), reason, ["swapped", "-", "-"]));
    };
    tools::with_nats(|program| {
        thread::scope(|scope| {
            for (delay, flags, reason) in [
                ("delay-ms=3000", "n1 --watch-for 5s", "failing-requests"),
                ("delay-ms=9999999", "n1 --watch-for 5s", "failing-requests"),
                ("delay-ms=3000", "n1 --watch-for 5s --late-after 1m", "-"),
            ] {
                let program = program.clone();
                scope.spawn(move || check(program, delay, flags, reason));
            }
        });
    });
}

#[test]
#[ignore = "suite: nats"]
fn failing_calls_count_once_all_nodes_run_one_version() {
    tools::with_nats(|program| {
        let settings = ["--set", "victims=n1-n2-n3", "--set", "code=10"];
        let cluster = Cluster::start(Servers::start(program, 1), &unstable::version('A'), &settings);
        cluster.under_load(&[json!({"type": "notify", "to": "n1"})], || {
            cluster.distribute(&unstable::version('K'));
            let result = cluster.result("--watch-for 2s");
            assert_result(&result, "failing-calls", ["swapped"; 3]);
            assert!(
                result["message"].as_str().unwrap().contains(r#"of type "relayed" get error 10"#),
                "{result}"
            );
        });
    });
}

#[test]
#[ignore = "suite: nats"]
fn finish_passes_only_if_the_failures_end_with_the_mixed_versions() {
    let check = |program: Found, letter: char, reason: &str| {
        let settings = ["--set", "victims=n1-n2-n3", "--set", "code=10"];
        let cluster = Cluster::start(Servers::start(program, 1), &unstable::version('A'), &settings);
        cluster.under_load(&[json!({"type": "relay", "to": "n1"})], || {
            cluster.distribute(&unstable::version(letter));
            for first in ["swapped", "skipped"] {
                let result = cluster.result("--watch-for 2s");
                assert_result(&result, "failing-requests", [first, "-", "-"]);
                assert!(
                    result["mixed"] == true && result["notes"].as_str().unwrap().contains("--finish"),
                    "{result}"
                );
            }
            let status = output(&mut cluster.servers.host(&["cluster", "status"]));
            assert!(String::from_utf8_lossy(&status.stderr).contains("the nodes run different versions"));
            assert_result(
                &cluster.result("--watch-for 2s --finish"),
                reason,
                ["skipped", "swapped", "swapped"],
            );
        });
    };
    tools::with_nats(|program| {
        thread::scope(|scope| {
            scope.spawn(|| check(program.clone(), 'M', "-"));
            scope.spawn(|| check(program.clone(), 'K', "failing-requests"));
        });
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_rollback_outlasts_a_restart_and_keeps_its_file_from_every_node() {
    tools::with_nats(|program| {
        let data = tempfile::tempdir().unwrap();
        let (good, bad) = (idioms('A'), idioms('B'));
        let flags =
            ["--set", "start=no-flush", "--set", "crash=add", "--data", data.path().to_str().unwrap()];
        let mut cluster = Cluster::start(Servers::start(program, 1), &good, &flags);
        let result = cluster.result("--watch-for 0s");
        assert_result(&result, "-", ["skipped"; 3]);
        assert!(result["result"] == "unchanged" && result["requests_seen"] == false, "{result}");
        assert_result(&cluster.result("n9"), "unknown-node", ["-"; 3]);
        cluster.distribute(&bad);
        assert_eq!(cluster.result("n1 --watch-for 0s")["result"], "upgraded");
        cluster.send("n1", &["add"]);
        eventually("the rollback", || cluster.runs(&good) == [true; 3]);
        for restarts in [false, true] {
            if restarts {
                super::super::recovery::stop([cluster.nodes.remove(0)]);
                cluster.nodes.push(cluster.servers.node("n1", &cluster.file("n1"), &flags));
            }
            let result = cluster.result("n2");
            assert_result(&result, "crashed-before", ["-"; 3]);
            let versions =
                ["running", "file", "after_restart", "crashed"].map(|key| &result["nodes"][0][key]);
            assert_eq!(versions, [&good, &bad, &good, &bad].map(|it| json!(version(it))).each_ref());
            assert_eq!(cluster.statuses()[0]["last_swap"]["outcome"], "rolled-back");
        }
        cluster.distribute(&good);
        assert_result(&cluster.result("--watch-for 0s"), "-", ["skipped"; 3]);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_with_an_older_host_is_named_and_nothing_is_swapped() {
    tools::with_nats(|program| {
        let old = unstable::version('A');
        let mut cluster = Cluster::start(Servers::start(program, 1), &old, &[]);
        let mut status = cluster.statuses().remove(2);
        status.as_object_mut().unwrap().remove("requests");
        cluster.nodes.pop();
        let Client { nats, runtime } = Client::connect(&cluster.servers);
        let mut requests = runtime.block_on(nats.subscribe("glomers.host.status")).unwrap();
        runtime.block_on(nats.flush()).unwrap();
        runtime.spawn(async move {
            while let Some(request) = requests.next().await {
                nats.publish(request.reply.unwrap(), status.to_string().into()).await.unwrap();
            }
        });
        cluster.distribute(&edition(&old, 0));
        eventually("the older node", || cluster.statuses().len() == 3);
        assert!(cluster.upgrade("", 1).contains("n3 runs an older release of `host`"));
        assert_eq!(cluster.runs(&old), [true; 3]);
    });
}
