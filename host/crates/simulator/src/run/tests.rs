//! Tests the event loop in virtual time, with nodes that are plain functions.

mod late_polls;

use std::collections::BTreeMap;
use std::sync::Arc;

use glomers_checker::history::Kind;
use glomers_protocol::Body;

use super::*;
use crate::cluster::{Death, Delivery, Output, Written};
use crate::inspection::Invariant;
use crate::inspection::condition::Condition;
use crate::log::Log;
use crate::nemesis::{FaultAction, FaultEpisode, Share, Skew, Targets};
use crate::network::{self, Latency};
use crate::random::{Probability, Seed};
use crate::schedule::{Entry, Fate, MessageName, Schedule, Scripted};
use crate::workload;

const MS: u64 = NS_PER_MS;

/// A fake node's handler, which returns its outgoing messages as `(destination, body)`.
type Answer = fn(node: usize, kind: &str, message: Delivery<'_>) -> Vec<(String, String)>;

/// A cluster whose nodes reply immediately through `answer`, and which logs the calls that it receives.
struct Fake {
    answer: Answer,
    names: Vec<String>,
    out: Vec<(usize, String, String)>,
    deaths: Vec<usize>,
    recorded: Vec<String>,
}

impl Fake {
    fn new(test: &Test, answer: Answer) -> Fake {
        let (out, deaths, recorded) = (Vec::new(), Vec::new(), Vec::new());
        Fake { answer, names: test.options.nodes.clone(), out, deaths, recorded }
    }
}

impl Cluster for Fake {
    fn start(&mut self, node: usize, _now_ns: u64) {
        self.recorded.push(format!("start {node}"));
    }

    fn kill(&mut self, node: usize) {
        self.recorded.push(format!("kill {node}"));
    }

    fn pause(&mut self, node: usize, paused: bool) {
        self.recorded.push(format!("{} {node}", if paused { "pause" } else { "resume" }));
    }

    fn skew(&mut self, _node: usize, _skew: Option<Skew>, _now_ns: u64) {}

    fn swap(&mut self, node: usize, _again: bool, _now_ns: u64) {
        self.recorded.push(format!("swap {node}"));
    }

    fn deliver(&mut self, node: usize, now_ns: u64, message: Delivery<'_>) {
        let kind = Body::scan(message.body).unwrap().kind.and_then(|kind| kind.decode()).unwrap();
        self.recorded.push(format!("{kind} {node} {}", now_ns / MS));
        if kind == "die" {
            self.deaths.push(node);
        }
        let answers = (self.answer)(node, &kind, message);
        self.out.extend(answers.into_iter().map(|(dest, body)| (node, dest, body)));
    }

    fn fire(&mut self, _node: usize, _now_ns: u64) {}

    fn next_alarm_ns(&mut self, _node: usize) -> Option<u64> {
        None
    }

    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>)) {
        for (node, dest, body) in self.out.drain(..) {
            take(node, Output::Message { src: &self.names[node], dest: &dest, body: &body });
        }
        for node in self.deaths.drain(..) {
            take(
                node,
                Output::Death(Death {
                    reason: "it was told to".to_owned(),
                    details: Vec::new(),
                    cause: None,
                }),
            );
        }
    }

    fn wait(&mut self, until_ns: u64) -> u64 {
        until_ns
    }

    fn written(&mut self, _node: usize) -> Written {
        Written::default()
    }

    fn stop(&mut self) -> Vec<Log> {
        self.names.iter().map(|_| Log::Lines(Vec::new())).collect()
    }
}

pub fn test(workload: &str, nodes: usize) -> Test {
    let options = workload::Options {
        fakes: Vec::new(),
        nodes: (0..nodes).map(|node| format!("n{node}")).collect(),
        concurrency: nodes,
        latency_ms: 0,
        flags: workload::Flags::default(),
    };
    Test::plain(workload::Definition::named(workload).unwrap(), options)
}

/// A reply to `message` with the JSON fields in `text`. Empty if the message has no integer `msg_id`.
fn reply(message: Delivery<'_>, text: &str) -> Vec<(String, String)> {
    let msg_id = Body::scan(message.body).unwrap().msg_id;
    let Some(glomers_protocol::MsgId::Int(msg_id)) = msg_id else { return Vec::new() };
    vec![(message.src.to_owned(), format!(r#"{{{text},"in_reply_to":{msg_id}}}"#))]
}

/// The handler of a correct unique-ids node.
fn answer(node: usize, kind: &str, message: Delivery<'_>) -> Vec<(String, String)> {
    match kind {
        "init" => reply(message, r#""type":"init_ok""#),
        "generate" => reply(message, &format!(r#""type":"generate_ok","id":"{node}-{}""#, message.id)),
        _ => Vec::new(),
    }
}

/// Runs a whole test on fake nodes with the handler `answer`.
fn run(test: &Test, answer: Answer) -> Run {
    let mut workload = test.workload.begin(&test.options).unwrap();
    let mut fake = Fake::new(test, answer);
    Loop::new(test, &mut *workload, &mut fake, &mut |_| true).run()
}

/// Initialises a fake cluster, calls `act`, and returns the calls that the cluster received during `act`.
fn calls_during(test: &Test, act: impl FnOnce(&mut Loop<'_>)) -> Vec<String> {
    let mut workload = test.workload.begin(&test.options).unwrap();
    let mut fake = Fake::new(test, answer);
    let mut quiet = |_| true;
    let mut begun = Loop::new(test, &mut *workload, &mut fake, &mut quiet);
    begun.prepare();
    assert!(begun.incidents.aborted.is_none());
    begun.phase = Phase::Quiet;
    act(&mut begun);
    fake.recorded.split_off(2 * test.options.nodes.len())
}

fn one(node: usize) -> Targets {
    Targets { share: Some(Share::One), nodes: vec![node] }
}

/// Advances the run by `ms` milliseconds.
fn pass(run: &mut Loop<'_>, ms: u64) {
    run.advance(run.world.now_ns + ms * MS, |_| false);
}

#[test]
fn each_worker_talks_to_its_own_node_and_every_message_belongs_to_its_operation() {
    let run = run(&test("unique-ids", 3), answer);
    assert!(run.history.completions().count() > 5);
    for completion in run.history.completions() {
        let invocation = run.history.invocation_of(completion.index).unwrap();
        let of_this = run.exchanges.iter().filter(|(_, operation)| *operation as usize == invocation.index);
        let ends: Vec<_> =
            of_this.map(|(message, _)| (run.journal.src(*message), run.journal.dest(*message))).collect();
        let node = format!("n{}", invocation.process.to_string().parse::<usize>().unwrap() % 3);
        assert_eq!((ends.len(), ends[0].1, ends[1].0), (2, &*node, &*node));
    }
}

#[test]
fn a_node_that_does_not_answer_init_ends_the_run() {
    let run = run(&test("unique-ids", 3), |node, kind, message| match node {
        1 => Vec::new(),
        _ => answer(node, kind, message),
    });
    let aborted = run.aborted.unwrap();
    assert_eq!((&*aborted.node, aborted.time_ns, run.history.ops().len()), ("n1", 10_000 * MS, 0));
}

#[test]
fn silence_leaves_every_outcome_open() {
    let silent: Answer = |node, kind, message| match kind {
        "generate" => Vec::new(),
        _ => answer(node, kind, message),
    };
    let run = run(&test("unique-ids", 1), silent);
    let ends: Vec<_> = run.history.completions().map(|op| op.kind).collect();
    assert!(!ends.is_empty() && ends.iter().all(|kind| *kind == Kind::Info), "{ends:?}");
    assert_eq!(run.offences[0].kind, Offending::Mute);
}

#[test]
fn a_node_that_does_not_answer_init_after_a_restart_is_named_though_the_run_is_short() {
    let forgetful: Answer = |node, kind, message| match kind {
        // Ignore only the `init` after a restart. The original ones are the first messages of the run.
        "init" if message.id > 6 => Vec::new(),
        _ => answer(node, kind, message),
    };
    let action = FaultAction::Kill(one(0));
    let kill = Entry::Fault(FaultEpisode { from_ns: 100 * MS, until_ns: Some(700 * MS), action });
    // The load must outlast the five seconds for which the killed node's client waits before its next
    // request.
    let short = Test { time_limit_ns: 8_000 * MS, rate: 50.0, ..test("unique-ids", 3) };
    let killed = scripted(&short, Schedule { entries: vec![kill] }, Some((300 * MS, Seed(2))));
    let recorded: Vec<_> = run(&killed, forgetful).offences.into_iter().map(|offence| offence.text).collect();
    assert_eq!(
        recorded,
        ["it was restarted at 0.700 s, and has replied to other requests since, but not to `init`"]
    );
    assert!(run(&killed, answer).offences.is_empty());
    // With a shorter load, the restarted node receives no request other than `init`.
    let recorded: Vec<_> = run(&Test { time_limit_ns: 2_000 * MS, ..killed }, forgetful).offences;
    assert_eq!(recorded[0].text, "it was restarted at 0.700 s, and has not replied to `init` since");
}

#[test]
fn a_paused_node_receives_queued_messages_when_it_resumes() {
    let recorded = calls_during(&test("unique-ids", 2), |run| {
        run.act(FaultAction::Pause(one(1)));
        run.world.post("n0", "n1", r#"{"type":"a"}"#);
        run.world.post("n0", "n1", r#"{"type":"b"}"#);
        pass(run, 10);
        run.act(FaultAction::Resume);
    });
    assert_eq!(recorded, ["pause 1", "resume 1", "a 1 10", "b 1 10"]);
}

#[test]
fn a_killed_node_loses_messages_in_flight_and_is_initialised_again() {
    let network =
        network::Options { latency: Latency { mean_ms: 5, ..Latency::default() }, ..Default::default() };
    let recorded = calls_during(&Test { network, ..test("unique-ids", 2) }, |run| {
        run.world.post("n0", "n1", r#"{"type":"a"}"#);
        run.act(FaultAction::Kill(one(1)));
        run.act(FaultAction::Restart);
        pass(run, 10);
        run.world.post("n0", "n1", r#"{"type":"b"}"#);
        pass(run, 10);
    });
    assert_eq!(recorded, ["kill 1", "start 1", "init 1 0", "b 1 15"]);
}

#[test]
fn a_paused_node_is_swapped_when_it_resumes() {
    let recorded = calls_during(&test("unique-ids", 1), |run| {
        run.act(FaultAction::Pause(one(0)));
        run.act(FaultAction::Swap(0));
        run.act(FaultAction::Resume);
    });
    assert_eq!(recorded, ["pause 0", "resume 0", "swap 0"]);
}

#[test]
fn a_node_that_dies_receives_nothing_further() {
    let recorded = calls_during(&test("unique-ids", 2), |run| {
        run.world.post("n0", "n1", r#"{"type":"die"}"#);
        run.world.post("n0", "n1", r#"{"type":"a"}"#);
        pass(run, 1);
        assert_eq!(run.incidents.crashes[0].node, "n1");
    });
    assert_eq!(recorded, ["die 1 0"]);
}

#[test]
fn a_message_to_nobody_or_in_a_false_name_is_an_offence() {
    let run = run(&test("unique-ids", 2), |node, kind, message| match (node, kind) {
        (0, "generate") => vec![("n7".to_owned(), "{}".to_owned())],
        _ => answer(node, kind, message),
    });
    let kinds: Vec<_> = run.offences.iter().map(|offence| (&*offence.culprit, offence.kind)).collect();
    assert_eq!(kinds, [("n0", Offending::UnknownDestination), ("n0", Offending::Mute)]);
}

#[test]
fn a_node_that_waits_for_its_turn_gets_all_at_once() {
    let recorded = calls_during(&Test { scheduling_jitter_ns: 1_000 * MS, ..test("unique-ids", 2) }, |run| {
        run.world.post("n0", "n1", r#"{"type":"a"}"#);
        pass(run, 1);
        run.world.post("n0", "n1", r#"{"type":"b"}"#);
        pass(run, 1_000);
    });
    let [a, b] = &recorded[..] else { panic!("{recorded:?}") };
    assert_eq!(a.split_once(' ').unwrap().1, b.split_once(' ').unwrap().1);
}

/// Like `answer`, but also sends a message to every other node for each `generate`.
fn answer_and_gossip(node: usize, kind: &str, message: Delivery<'_>) -> Vec<(String, String)> {
    let mut out = answer(node, kind, message);
    if kind == "generate" {
        out.extend(
            (0..3)
                .filter(|peer| *peer != node)
                .map(|peer| (format!("n{peer}"), format!(r#"{{"type":"told","of":{}}}"#, message.id))),
        );
    }
    out
}

/// A test with random latency, loss, duplication, partitions, kills and pauses.
fn rough() -> Test {
    let network = network::Options {
        latency: Latency { mean_ms: 20, distribution: network::Distribution::Exponential },
        loss: Probability::percent(10),
        duplication: Probability::percent(10),
        ..network::Options::default()
    };
    let faults = "partition,kill,pause,loss".parse().unwrap();
    Test { network, faults, nemesis_interval_ns: 200 * MS, rate: 50.0, ..test("unique-ids", 3) }
}

fn decided(test: &Test, run: &Run) -> Schedule {
    let workload = test.workload.begin(&test.options).unwrap();
    Schedule { entries: run.decisions(&test.options, &*workload).collect() }
}

fn scripted(test: &Test, schedule: Schedule, fork: Option<(u64, Seed)>) -> Test {
    Test { script: Some(Arc::new(Scripted { schedule, fork })), ..test.clone() }
}

#[test]
fn a_schedule_gives_the_run_it_was_made_of() {
    let test = rough();
    let first = run(&test, answer_and_gossip);
    let again = run(&scripted(&test, decided(&test, &first), None), answer_and_gossip);
    assert!(first.journal.happened() > 200);
    assert_eq!(first.journal.hash(), again.journal.hash());
    assert_eq!(again.idle, [0; 0]);
}

#[test]
fn a_fork_with_the_original_seed_reproduces_the_run() {
    let test = rough();
    let first = run(&test, answer_and_gossip);
    for at_ms in [0, 1, 137, 500, 731, 999] {
        let fork = Some((at_ms * MS, test.seed));
        let forked = run(&scripted(&test, decided(&test, &first), fork), answer_and_gossip);
        assert_eq!(first.journal.hash(), forked.journal.hash(), "from {at_ms} ms on");
    }
    let other = run(&scripted(&test, decided(&test, &first), Some((500 * MS, Seed(2)))), answer_and_gossip);
    assert_ne!(first.journal.hash(), other.journal.hash(), "another seed goes another way");
}

#[test]
fn a_fork_ends_active_faults_and_cancels_later_scheduled_ones() {
    let hit = || Targets { share: None, nodes: vec![0] };
    let fault = |from_ms, until_ms, action| {
        Entry::Fault(FaultEpisode { from_ns: from_ms * MS, until_ns: Some(until_ms * MS), action })
    };
    let entries = vec![fault(100, 700, FaultAction::Pause(hit())), fault(500, 600, FaultAction::Kill(hit()))];
    let schedule = Schedule { entries };
    let plain = test("unique-ids", 3);
    let spans = |test: &Test| -> Vec<_> {
        let run = run(&scripted(test, schedule.clone(), Some((300 * MS, Seed(2)))), answer_and_gossip);
        run.faults.into_iter().map(|fault| (fault.family, fault.from_ns / MS, fault.to_ns)).collect()
    };
    assert_eq!(spans(&plain), [("pause".to_owned(), 100, Some(700 * MS))]);
    // A nemesis with its own pause fault ends the scheduled pause early, and then injects more.
    let rough = Test { faults: "pause".parse().unwrap(), nemesis_interval_ns: 50 * MS, ..plain };
    let spans = spans(&rough);
    assert!(spans.len() > 2 && spans.iter().all(|(family, ..)| family == "pause"), "{spans:?}");
    assert!(
        spans[0].1 == 100 && spans[0].2.is_some_and(|to_ns| to_ns > 300 * MS && to_ns < 400 * MS),
        "{spans:?}"
    );
}

#[test]
fn rounds_continue_a_forked_run_and_end_its_faults() {
    let mut test = Test { faults: "partition".parse().unwrap(), rate: 1_000.0, ..test("unique-ids", 3) };
    (test.variation.rounds, test.strategies) = (Some(100), crate::strategies::Strategies::all());
    let pause = FaultAction::Pause(Targets { share: None, nodes: vec![0] });
    let entries = vec![Entry::Fault(FaultEpisode { from_ns: 100 * MS, until_ns: None, action: pause })];
    let mut journals = std::collections::BTreeSet::new();
    for seed in [test.seed, Seed(77), Seed(78)] {
        let schedule = Schedule { entries: entries.clone() };
        let forked = run(&scripted(&test, schedule, Some((300 * MS, seed))), answer_and_gossip);
        let (paused, later) = forked.faults.split_first().unwrap();
        assert!(paused.to_ns.is_some_and(|to_ns| (300 * MS..400 * MS).contains(&to_ns)), "{paused:?}");
        assert!(!later.is_empty() && later.iter().all(|fault| fault.from_ns > 300 * MS), "{later:?}");
        assert!(forked.history.requests().count() > 0);
        let replay = run(&scripted(&test, decided(&test, &forked), None), answer_and_gossip);
        assert_eq!(forked.journal.hash(), replay.journal.hash());
        journals.insert(forked.journal.hash().to_string());
    }
    assert_eq!(journals.len(), 3, "each seed continues differently");
}

#[test]
fn the_adversary_ambushes_with_every_fault_even_if_the_load_begins_at_once() {
    let mut test = Test { rate: 200.0, time_limit_ns: 20_000 * MS, ..test("unique-ids", 3) };
    (test.network, test.start_spread_ns) = Default::default();
    test.adversary.ambushes = Probability::percent(100);
    test.adversary.faults = "partition,wipe,corrupt,skew".parse().unwrap();
    let ambushed = run(&test, answer_and_gossip);
    assert_eq!(ambushed.load_began_ns, 0);
    for family in ["partition", "wipe", "corrupt", "skew"] {
        assert!(ambushed.faults.iter().any(|fault| fault.family == family), "no {family}");
    }
}

#[test]
fn a_node_may_start_as_late_as_a_schedule_likes() {
    let schedule = Schedule { entries: vec![Entry::Start { node: 1, after_ns: 60_000 * MS }] };
    let patient = scripted(&test("unique-ids", 3), schedule, None);
    assert!(run(&patient, answer_and_gossip).aborted.is_none());
    // A run that reaches its event limit before a node has started must not panic.
    run(&Test { max_events: 3, ..patient }, answer_and_gossip);
}

#[test]
fn a_run_that_exhausts_its_events_says_so() {
    let reason = |test: &Test| crate::livelock::why_unfinished(test, &run(test, answer_and_gossip));
    let test = test("unique-ids", 3);
    assert_eq!(reason(&test), None);
    assert_eq!(reason(&Test { max_events: 30, ..test }).unwrap(), "the run reached the limit of 30 events");
}

#[test]
fn invariants_see_states_that_are_too_large_to_record() {
    let mut test = test("unique-ids", 1);
    let condition = Condition::parse("nodes.all(n, n.state.term < 2)").unwrap();
    test.inspection.invariants = [Invariant { name: "early".to_owned(), condition }].into();
    test.inspection.remembers = true;
    calls_during(&test, |run| {
        run.inside.read = inside::MAX_READ + 1;
        for (term, breaches) in [(1, 0), (2, 1)] {
            run.nodes.all[0].declared_state = Some(format!(r#"{{"term":{term}}}"#));
            run.inspect_after_turn(0, Cause::Timer, 0);
            assert_eq!(run.inside.breaches.len(), breaches);
        }
        assert_eq!(run.inside.breaches[0].undecided, None);
        let recorded: String =
            run.inside.turns.iter().flat_map(|turn| &turn.change).map(ToString::to_string).collect();
        assert!(recorded.contains("omitted") && !recorded.contains("term"), "{recorded}");
    });
}

#[test]
fn removing_an_operation_keeps_the_decisions_about_messages() {
    let test = rough();
    let first = run(&test, answer_and_gossip);
    let whole = decided(&test, &first);
    let fates = |run: &Run| -> BTreeMap<MessageName, Fate> {
        let messages = run.decided.iter().filter_map(|entry| match entry {
            Entry::Message(message) => Some((message.name, message.fate.clone())),
            _ => None,
        });
        messages.collect()
    };
    let before = fates(&first);
    let operations =
        whole.entries.iter().enumerate().filter(|(_, entry)| matches!(entry, Entry::Operation(_)));
    for (place, _) in operations.step_by(7) {
        let mut less = whole.clone();
        less.entries.remove(place);
        let after = fates(&run(&scripted(&test, less, None), answer_and_gossip));
        assert!(!after.is_empty() && after.iter().all(|(name, fate)| before.get(name) == Some(fate)));
    }
}
