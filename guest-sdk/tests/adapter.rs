//! `guest_sdk::adapter` as a wrapped library sees it: payloads, held output, operator input, logs and the state machine.

use std::collections::BTreeMap;
use std::time::Duration;

use guest_sdk::adapter::invariants::RaftMilestones;
use guest_sdk::adapter::{
    Action, Adapter, AdapterNode, Io, KvCommand, KvRequest, KvResponse, KvService, KvStore, LinkEvent,
    Payload, capture_logs, declare,
};
use guest_sdk::testing::{Cluster, Config};
use guest_sdk::{ErrorCode, Level, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const SYNC: Duration = Duration::from_millis(10);
const MOMENT: Duration = Duration::from_millis(1);

/// Records its input, and does what requests tell it to.
struct Probe {
    events: Vec<String>,
    kv: KvService,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    /// Sends a payload to n2, and only then writes the keys.
    Store {
        keys: Vec<String>,
        label: String,
    },
    Replace {
        prefix: String,
        key: String,
    },
    Raw {
        body: Value,
    },
    Log,
    Kv {
        request: KvRequest,
    },
}

impl Adapter for Probe {
    type Request = Request;

    fn open(io: &Io) -> Result<Self> {
        capture_logs(io.node())?;
        declare(io.node(), &["compact"], &[("log", &["warn", "off"])]);
        let keys = io.disk().scan_bytes("")?.into_iter().map(|(key, _)| String::from_utf8(key).unwrap());
        Ok(Probe { events: keys.collect(), kv: KvService::new(io) })
    }

    fn on_request(&mut self, io: &Io, request: Request, origin: &Origin) -> Result<()> {
        let mut reply = json!({"type": "ok"});
        match request {
            Request::Store { keys, label } => {
                io.send("n2", &Payload::new(label, vec![0, 255, 7]).with_decoded(&keys));
                keys.iter().for_each(|key| io.disk().write_bytes(key, vec![1]));
                io.mark(keys.len() as u64);
            }
            Request::Replace { prefix, key } => {
                io.disk().remove_prefix(&prefix)?;
                io.disk().write(&key, &2);
                reply["read"] = json!(io.disk().read::<u8>(&key)?);
                reply["count"] = json!(io.disk().scan::<u8>(&prefix)?.len());
            }
            Request::Raw { body } => io.send("n2", &body),
            Request::Log => {
                log::info!(target: "library", "hello from {}", io.node().id());
                log::debug!(target: "library", "details");
                tracing::info_span!("span")
                    .in_scope(|| tracing::warn!(target: "library", term = 3, "stepped down"));
            }
            Request::Kv { request } => {
                let command = self.kv.begin(request, origin);
                self.kv.serve_read(command.id);
                self.kv.apply(&command);
                self.kv.apply(&command);
                return Ok(());
            }
        }
        io.reply(origin.defer(), Ok(reply));
        Ok(())
    }

    fn on_payload(&mut self, _: &Io, from: &str, payload: Payload) -> Result<()> {
        self.events.push(format!("{from} {} {:?}", payload.label, payload.bytes));
        Ok(())
    }

    fn on_action(&mut self, io: &Io, action: Action) {
        self.events.push(format!("{:?} {:?}", action.kind, io.id_of(&action.node)));
    }

    fn on_link(&mut self, _: &Io, event: LinkEvent) {
        self.events.push(format!("{event:?}"));
    }

    fn on_sync(&mut self, _: &Io, mark: u64) {
        self.events.push(format!("synced {mark}"));
    }

    fn inspect(&self) -> impl Serialize {
        &self.events
    }
}

fn start(seed: u64, log: &str) -> Result<Cluster<AdapterNode<Probe>>> {
    let settings = vec![("log".to_owned(), log.to_owned())];
    let mut cluster = Cluster::start(Config { nodes: 2, seed, settings, ..Config::default() })?;
    cluster.set_sync_latency(SYNC);
    Ok(cluster)
}

fn store(keys: &[&str], label: &str) -> String {
    json!({"type": "store", "keys": keys, "label": label}).to_string()
}

#[test]
fn output_waits_for_the_writes_of_its_event_and_keeps_its_order() -> Result<()> {
    let mut cluster = start(0, "off")?;
    let ticket = cluster.submit("n1", &store(&["a"], "First"));
    cluster.advance(MOMENT);
    cluster.submit("n1", &store(&[], "Second"));
    cluster.submit("n1", &store(&["b", "c"], "Third"));
    cluster.advance(SYNC - 2 * MOMENT);
    assert_eq!(
        (cluster.answer(ticket), cluster.inspect("n1"), cluster.inspect("n2")),
        (None, json!([]), json!([]))
    );
    cluster.advance(MOMENT);
    assert!(cluster.answer(ticket).is_some());
    assert_eq!(cluster.inspect("n2"), json!(["n1 First [0, 255, 7]"]));
    cluster.advance(SYNC);
    assert_eq!(cluster.inspect("n1"), json!(["synced 1", "synced 0", "synced 2"]));
    assert_eq!(
        cluster.inspect("n2"),
        json!(["First", "Second", "Third"].map(|label| format!("n1 {label} [0, 255, 7]")))
    );
    Ok(())
}

#[test]
fn output_without_writes_does_not_wait_and_any_label_is_a_payload() -> Result<()> {
    let mut cluster = start(0, "off")?;
    // The label is also the name of a request.
    cluster.request_raw("n1", &store(&[], "log"))?;
    assert_eq!(cluster.now(), Duration::ZERO);
    assert_eq!(cluster.inspect("n2"), json!(["n1 log [0, 255, 7]"]));
    assert_eq!(cluster.messages_sent(), 1, "declarations are not network messages");
    Ok(())
}

#[test]
fn a_crash_keeps_all_or_none_of_an_events_writes() -> Result<()> {
    let mut outcomes = std::collections::BTreeSet::new();
    for seed in 0..40 {
        let mut cluster = start(seed, "off")?;
        cluster.submit("n1", &store(&["a", "b", "c"], "Lost"));
        cluster.advance(MOMENT);
        cluster.restart("n1");
        cluster.advance(2 * SYNC);
        assert_eq!(cluster.inspect("n2"), json!([]));
        outcomes.insert(cluster.inspect("n1").to_string());
    }
    assert_eq!(Vec::from_iter(outcomes), [r#"["a","b","c"]"#, "[]"]);
    Ok(())
}

#[test]
fn reads_see_buffered_writes_and_removals() -> Result<()> {
    let mut cluster = start(0, "off")?;
    cluster.request_raw("n1", &store(&["log/1", "log/2", "state"], "Any"))?;
    let reply = cluster.request("n1", json!({"type": "replace", "prefix": "log/", "key": "log/3"}))?;
    assert_eq!(reply, json!({"type": "ok", "read": 2, "count": 1}));
    cluster.restart("n1");
    assert_eq!(cluster.inspect("n1"), json!(["log/3", "state"]));
    Ok(())
}

#[test]
fn actions_and_link_events_arrive_typed() -> Result<()> {
    let mut cluster = start(0, "off")?;
    cluster.operate("remove-node", "n2");
    cluster.operate("drain", "n1");
    cluster.notify_link("n1", "n2", false);
    cluster.notify_link("n1", "n2", true);
    cluster.advance(MOMENT);
    let expected = [
        "RemoveNode Some(2)",
        r#"Custom("drain") Some(1)"#,
        r#"Disconnected { peer: "n2" }"#,
        r#"Reconnected { peer: "n2" }"#,
    ];
    assert_eq!(cluster.inspect("n1"), json!(expected));
    Ok(())
}

#[test]
fn bad_input_is_refused_with_its_reason() -> Result<()> {
    let mut cluster = start(0, "off")?;
    for body in
        [json!({"type": "operator", "action": "compact", "node": "n1"}), json!({"type": "A", "bytes": ""})]
    {
        assert_eq!(cluster.request("n1", body).unwrap_err().code, ErrorCode::NotSupported);
    }
    cluster.request("n1", json!({"type": "raw", "body": {"type": "MsgAppend", "bytes": "not base64"}}))?;
    assert!(cluster.log("n2")[0].1.contains("`bytes` is not base64"), "{:?}", cluster.log("n2"));
    let error = start(0, "loud").err().expect("the node does not start");
    assert_eq!(error.text, "setting log=loud: expected trace, debug, info, warn, error or off");
    Ok(())
}

#[test]
fn library_logs_go_to_the_node_that_wrote_them() -> Result<()> {
    let (mut cluster, mut silent) = (start(0, "info")?, start(0, "off")?);
    silent.request("n1", json!({"type": "log"}))?;
    cluster.request("n1", json!({"type": "log"}))?;
    let expected = [(Level::Info, "library: hello from n1"), (Level::Warn, "library: stepped down term=3")];
    assert_eq!(cluster.log("n1"), expected.map(|(level, text)| (level, text.to_owned())));
    assert_eq!((cluster.log("n2"), silent.log("n1")), (vec![], vec![]));
    Ok(())
}

#[test]
fn the_service_replies_as_lin_kv_does() -> Result<()> {
    let mut cluster = start(0, "off")?;
    let mut kv = |request| {
        cluster.request("n1", json!({"type": "kv", "request": request})).map_err(|error| error.code)
    };
    assert_eq!(kv(json!({"read": {"key": [1]}})), Err(ErrorCode::KeyDoesNotExist));
    assert_eq!(kv(json!({"write": {"key": [1], "value": "a"}})), Ok(json!({"type": "write_ok"})));
    assert_eq!(kv(json!({"cas": {"key": [1], "from": "b", "to": "c"}})), Err(ErrorCode::PreconditionFailed));
    assert_eq!(kv(json!({"cas": {"key": [1], "from": "a", "to": "c"}})), Ok(json!({"type": "cas_ok"})));
    assert_eq!(kv(json!({"read": {"key": [1]}})), Ok(json!({"type": "read_ok", "value": "c"})));
    Ok(())
}

fn write(store: &KvStore, id: u64) -> KvCommand {
    let command = store.command(id, KvRequest::Write { key: 0.into(), value: (id as i64).into() });
    KvCommand::from_bytes(&command.to_bytes()).unwrap()
}

#[test]
fn a_duplicate_of_any_age_is_skipped_and_the_store_stays_bounded() {
    let mut store = KvStore::default();
    let first = write(&store, 10_000);
    assert_eq!(store.apply(&first), Some(Ok(KvResponse::WriteOk)));
    let mut sizes = Vec::new();
    for id in 10_001..10_000 + 3 * KvStore::WINDOW as u64 {
        assert_eq!(store.apply(&first), None, "before {id}");
        assert!(store.apply(&write(&store, id)).is_some());
        if id % 250 == 0 {
            let snapshot = serde_json::to_string(&store).unwrap();
            sizes.push(snapshot.len());
            store = serde_json::from_str(&snapshot).unwrap();
        }
    }
    assert!(sizes.iter().all(|size| *size < 6 * KvStore::WINDOW + 100), "{sizes:?}");
}

#[test]
fn checkpoints_show_the_digests_that_the_store_had() {
    let mut store = KvStore::default();
    let mut history = vec![store.digest()];
    for (count, checkpoints) in [
        (2, vec![0, 1, 2]),
        (23, vec![9, 10, 11, 12, 13, 14, 15, 16]),
        (33, vec![11, 12, 13, 14, 15, 16, 24, 32]),
        (1_500, (1_440..1_500).step_by(8).collect()),
    ] {
        while history.len() <= count {
            store.apply(&write(&store, u64::MAX / 3 + history.len() as u64));
            history.push(store.digest());
        }
        let last = *checkpoints.last().unwrap();
        let digests: BTreeMap<usize, u32> = checkpoints.into_iter().map(|at| (at, history[at])).collect();
        assert_eq!(
            json!(store.digests()),
            json!({"count": last, "digest": history[last], "digests": digests})
        );
    }
}

#[test]
fn milestones_show_elections_and_only_commits_that_later_leaders_must_have() {
    let mut milestones = RaftMilestones::default();
    milestones.record_append(4, 2, 1);
    milestones.record_append(5, 2, 2);
    milestones.record_commit(5, 2, 2);
    milestones.record_commit(50, 2, 2);
    let election = json!({"term": 2, "last_index": 3, "last_term": 1});
    assert_eq!(json!(milestones), json!({"election": election, "settled": {"index": 5, "term": 2}}));

    // A leader of term 3 may lack an entry of term 2 that was only committed in term 4.
    milestones.record_commit(51, 2, 4);
    milestones.record_term(5);
    assert_eq!(json!(milestones), json!({"election": election, "settled": {"index": 50, "term": 2}}));
}

#[test]
fn the_digest_depends_on_the_order_of_commands() {
    let digest = |ids: [u64; 3]| {
        let mut store = KvStore::default();
        ids.into_iter().for_each(|id| drop(store.apply(&write(&store, id))));
        store.digest()
    };
    assert_eq!(digest([1, 2, 3]), digest([1, 2, 3]));
    assert_ne!(digest([1, 2, 3]), digest([2, 1, 3]));
}
