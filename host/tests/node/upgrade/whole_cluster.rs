//! Upgrades that break other nodes or the next restart, and upgrades that lose their NATS server.

use rand::SeedableRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;

use super::*;

/// Each node relays requests to one node, whose new version fails a share of those of some senders.
fn assert_generated_upgrade(program: Found, seed: u64) {
    let random = &mut ChaCha8Rng::seed_from_u64(seed);
    let broken = NODES.choose(random).unwrap();
    let victims = ["n1", "n2", "n3", "n1-n2", "n2-n3", "n1-n2-n3"].choose(random).unwrap();
    let code = [0, 10, 11, 12, 13, 14, 1000][seed as usize % 7];
    let after_ms = [0, 300, 1000].choose(random).unwrap();
    let mut order = NODES;
    order.shuffle(random);
    // The one client would send too few requests if it waited for each timeout.
    let percent = if seed < 21 || code == 0 { 100 } else { [20, 20, 50, 90][seed as usize % 4] };
    let flags = format!(
        "--set victims={victims} --set code={code} --set after-ms={after_ms} --set percent={percent}"
    );
    let words: Vec<_> = flags.split(' ').collect();
    let cluster = Cluster::start(Servers::start(program, 1), &unstable::version('A'), &words);
    let requests =
        [json!({"type": "relay", "to": broken}), json!({"type": "read"}), json!({"type": "relay"})];
    cluster.under_load(&requests, || {
        let client = Client::connect(&cluster.servers);
        for node in NODES.repeat(if percent < 100 { 100 } else { 0 }) {
            drop(client.call(node, requests[0].clone()));
        }
        cluster.distribute(&unstable::version('K'));
        let text = cluster.upgrade(&format!("--watch-for 5s {}", order.join(" ")), 1);
        let (_, problem) = text.split_once("the upgrade failed: ").unwrap();
        // A partial failure can show first in the sum of all nodes.
        let is_of_cluster = percent < 100 && problem.starts_with("requests");
        let is_named = (is_of_cluster || victims.contains(&problem[..2]))
            && problem.contains(r#"requests of type "relay""#);
        assert!(is_named && text.contains(&format!("{broken} runs")), "{flags}, {broken}: {text}");
        if seed < 7 {
            assert!(cluster.upgrade("--watch-for 5s", 1).contains(r#"requests of type "relay""#), "{flags}");
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn every_generated_bad_upgrade_fails_and_names_a_node_that_it_broke() {
    tools::with_nats(|program| {
        // The clusters mostly wait, so several run at a time.
        for first in [0, 7, 14, 21] {
            thread::scope(|scope| {
                for seed in first..first + 7 {
                    let program = program.clone();
                    scope.spawn(move || assert_generated_upgrade(program, seed));
                }
            });
        }
    });
}

/// Runs `action` while a client keeps trying to flip key 1 from the bit `from`.
///
/// With a fixed rhythm, the phase between two clients decides which node wins, so one node can begin to fail
/// almost every request.
fn contend(cluster: &Cluster, from: u64, has_rhythm: bool, action: impl FnOnce()) {
    let client = Client::connect(&cluster.servers);
    let flip = |node| drop(client.call(node, json!({"type": "cas", "key": 1, "from": from, "to": 1 - from})));
    NODES.into_iter().for_each(flip);
    let mut random = ChaCha8Rng::seed_from_u64(from);
    let step = || {
        if has_rhythm {
            NODES.into_iter().for_each(flip);
            return Duration::from_millis(40);
        }
        flip(NODES.choose(&mut random).unwrap());
        Duration::from_millis(*[0, 10, 40].choose(&mut random).unwrap())
    };
    repeat_during(step, action);
}

#[test]
#[ignore = "suite: nats"]
fn forty_good_upgrades_pass_under_contention() {
    tools::with_nats(|program| {
        let wasm = component("lin-kv");
        let data = tempfile::tempdir().unwrap();
        let flags = ["--set", "deadline-ms=4400", "--data", data.path().to_str().unwrap()];
        let cluster = Cluster::start(Servers::start(program, 1), &wasm, &flags);
        for node in NODES {
            eventually("a write", || cluster.servers.call(node, r#"{"type":"write","key":1,"value":0}"#).1);
        }
        let upgrade = |number: u8| {
            cluster.distribute(&edition(&wasm, number % 2));
            let text = cluster.upgrade("--watch-for 200ms", 0);
            assert!(text.contains(r#""cas" before: "#) && text.contains("with error 22"), "{text}");
        };
        for (has_rhythm, numbers) in [(false, 0..40), (true, 0..10)] {
            contend(&cluster, 0, has_rhythm, || {
                contend(&cluster, 1, has_rhythm, || numbers.for_each(upgrade))
            });
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn the_repeated_trial_finds_a_version_that_cannot_read_its_own_writes() {
    tools::with_nats(|program| {
        for start in ["start=at-once", "start=after-sleep"] {
            let data = tempfile::tempdir().unwrap();
            let flags = ["--set", start, "--data", data.path().to_str().unwrap()];
            let cluster = Cluster::start(Servers::start(program.clone(), 1), &unstable::version('A'), &flags);
            NODES.iter().for_each(|node| cluster.send(node, &["generate"]));
            cluster.distribute(&unstable::version('J'));
            let mut upgrade =
                Process::start(&mut cluster.servers.host(&["cluster", "upgrade", "--watch-for", "3s"]));
            assert!(upgrade.hear().contains(": swapped: "));
            assert!(cluster.servers.call("n1", r#"{"type":"store","keys":1,"bytes":1,"rounds":1}"#).1);
            assert_fails(upgrade, "n1: its plugin cannot start from the disk that it has written");
            cluster.distribute(&edition(&unstable::version('J'), 1));
            assert!(cluster.upgrade("n1", 1).contains("cannot start from this node's disk"));
            cluster.distribute(&unstable::version('A'));
            cluster.upgrade("--watch-for 0s", 0);
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn the_command_outlasts_a_restart_of_the_server_and_names_one_that_stays_away() {
    tools::with_nats(|program| {
        let mut cluster = idioms_cluster(program);
        cluster.distribute(&idioms('C'));
        let mut upgrade =
            Process::start(&mut cluster.servers.host(&["cluster", "upgrade", "--watch-for", "1s"]));
        assert!(upgrade.hear().contains(": swapped: "));
        drop(cluster.servers.take(0));
        cluster.nodes[0].expect_logged("cannot reach");
        cluster.servers.run(0);
        let ending = upgrade.wait();
        assert!(ending.status.success(), "{}", ending.stderr);
        assert_eq!(cluster.runs(&idioms('C')), [true; 3]);

        cluster.distribute(&edition(&idioms('C'), 1));
        let (upgrade, url) = (cluster.watch_after_n1(), cluster.servers.urls().remove(0));
        drop(cluster.servers.take(0));
        assert_fails(upgrade, &format!("lost the connection to the NATS server {url}"));
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_forced_request_that_is_repeated_does_not_accept_the_loss_that_it_named() {
    tools::with_nats(|program| {
        let cluster = upgraded_cluster(program, 'C');
        cluster.send("n1", &["read"]);
        cluster.distribute(&idioms('A'));
        let client = Client::connect(&cluster.servers);
        for (inbox, is_refused) in [("_INBOX.one", true), ("_INBOX.one", true), ("_INBOX.two", false)] {
            let outcome = client.runtime.block_on(async {
                let mut outcomes = client.nats.subscribe(format!("{inbox}.outcome")).await.unwrap();
                let order = r#"{"upgrade":"force"}"#.into();
                client.nats.publish_with_reply("glomers.host.upgrade.n1", inbox, order).await.unwrap();
                tokio::time::timeout(PATIENCE, outcomes.next()).await.unwrap().unwrap()
            });
            let outcome: Value = serde_json::from_slice(&outcome.payload).unwrap();
            assert_eq!(outcome["outcome"] == "refused", is_refused, "{outcome}");
        }
    });
}
