//! The `broadcast` workload: a value that is sent to one node must reach all nodes (spec §9.3).

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use glomers_checker::checker::set_full;
use glomers_checker::history::{History, Value};
use rand::RngExt;
use serde::{Deserialize, Serialize};

use super::awkward::{Layout, Slot, items};
use super::final_reads::FinalReads;
use super::g_set::SetProbes;
use super::reply::Type;
use super::{
    Checked, Clients, Descriptor, Draws, Final, Invocation, Malformed, OperationKind, Options,
    RPC_TIMEOUT_MS, Schema, Step, Topology, Workload,
};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    flags: &["topology"],
    recorded_flags: &["topology"],
    is_served_by_every_node: true,
    spread_request: Some("broadcast"),
    awkward_values: Some(Layout {
        depth: 2,
        visit_field: |name, field, visit| match name {
            "message" => visit(Slot::Value, field),
            "messages" => items(field).iter_mut().for_each(|item| visit(Slot::Value, item)),
            _ => {}
        },
    }),
    ..Descriptor::new("broadcast", &SetProbes, |options| Ok(Box::new(Broadcast::new(options))))
};

static OPERATIONS: [OperationKind; 2] =
    [OperationKind::writing("broadcast", Type::Any), OperationKind::reading("read", Type::Null)];

static TOPOLOGY_OK: Schema = Schema::acknowledgement("topology_ok");
static BROADCAST_OK: Schema = Schema::acknowledgement("broadcast_ok");
static READ_OK: Schema = Schema::with("read_ok", "messages", Type::List(&Type::Any));

/// The workload's own flags.
#[derive(Args, Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Flags {
    /// Neighbour topology for the broadcast workload.
    #[arg(long, value_name = "T", default_value = "grid", value_parser = topology(),
        help_heading = "Load")]
    pub topology: Topology,
}

/// The command-line parser for topology names.
fn topology() -> impl TypedValueParser<Value = Topology> {
    let names = Topology::NAMES.map(|(name, _)| name);
    PossibleValuesParser::new(names).map(|name| name.parse().expect("it is one of the names"))
}

pub(super) struct Broadcast {
    /// The body of the `topology` request.
    topology: String,
    next_message: i64,
    final_reads: FinalReads,
}

impl Broadcast {
    pub fn new(options: &Options) -> Broadcast {
        let topology = topology_request(options);
        Broadcast { topology, next_message: 0, final_reads: FinalReads::new(options.concurrency) }
    }
}

fn topology_request(options: &Options) -> String {
    let nodes = &options.nodes;
    let neighbours = options.flags.broadcast.topology.neighbours(nodes.len());
    let names =
        |places: Vec<usize>| places.into_iter().map(|place| Value::from(nodes[place].as_str())).collect();
    let entries =
        nodes.iter().zip(neighbours).map(|(node, places)| (Value::from(node.as_str()), names(places)));
    format!(r#"{{"type":"topology","topology":{}}}"#, Value::Map(entries.collect()))
}

impl Workload for Broadcast {
    fn operations(&self) -> &[OperationKind] {
        &OPERATIONS
    }

    fn clients(&self) -> Clients {
        Clients { reusable: false, timeout_ms: RPC_TIMEOUT_MS, maps_errors: true }
    }

    fn setup(&self, _node: &str) -> Option<String> {
        Some(self.topology.clone())
    }

    fn set_up(&self, _node: &str, reply: &Value) -> Result<(), Malformed> {
        TOPOLOGY_OK.check(reply)
    }

    fn next(&mut self, _worker: usize, _elapsed_ms: u64, rng: &mut Draws) -> Option<Invocation> {
        if rng.random() {
            return Some(Invocation::new("read", Value::Null));
        }
        let message = self.next_message;
        self.next_message += 1;
        Some(Invocation::new("broadcast", message))
    }

    fn has_final_phase(&self) -> bool {
        true
    }

    fn next_final(&mut self, worker: usize, _elapsed_ms: u64) -> Final {
        self.final_reads.next(worker)
    }

    fn begin(&mut self, _worker: usize, invocation: &Invocation) -> Step {
        // Skip past the values of a replayed schedule, so that operations generated later do not reuse them.
        self.next_message = invocation.value.as_i64().map_or(0, |message| message + 1).max(self.next_message);
        Step::Request(match &*invocation.f {
            "broadcast" => format!(r#"{{"type":"broadcast","message":{}}}"#, invocation.value),
            _ => r#"{"type":"read"}"#.to_owned(),
        })
    }

    fn reply(&mut self, _worker: usize, invocation: &Invocation, body: Value) -> Result<Step, Malformed> {
        match &*invocation.f {
            "broadcast" => BROADCAST_OK.accept(body).map(|_| Step::Ok(invocation.value.clone())),
            _ => READ_OK.accept(body).map(Step::Ok),
        }
    }

    fn check(&self, history: &History) -> Checked {
        let result = set_full::check(history, "broadcast");
        Checked::new(result.valid, &result)
    }
}

#[cfg(test)]
mod tests {
    use glomers_checker::checker::Valid;

    use super::super::simulation::{Answer, Simulation, options};
    use super::super::{Topology, named};
    use super::*;

    /// Simulates nodes that learn each message at once, except where `forgets(node, message)` is true.
    fn run(ops: usize, forgets: impl Fn(usize, i64) -> bool) -> Simulation {
        let mut known: Vec<i64> = Vec::new();
        Simulation::of("broadcast").run(ops, |node, request| {
            if let Some(message) = request.get("message") {
                known.push(message.as_i64().unwrap());
                return Answer::Reply(r#"{"type":"broadcast_ok"}"#.to_owned());
            }
            let messages: Vec<i64> =
                known.iter().copied().filter(|message| !forgets(node, *message)).collect();
            Answer::Reply(format!(r#"{{"type":"read_ok","messages":{messages:?}}}"#))
        })
    }

    #[test]
    fn the_topology_names_every_node_in_order() {
        let mut options = options();
        options.flags.broadcast.topology = Topology::Line;
        let workload = named("broadcast", &options).unwrap();
        let topology = r#"{"type":"topology","topology":{"n0":["n1"],"n1":["n0","n2"],"n2":["n1"]}}"#;
        assert_eq!(workload.setup("n1").unwrap(), topology);
        let reply = Value::from_json(r#"{"type":"topology_ok","in_reply_to":1}"#).unwrap();
        assert!(workload.set_up("n1", &reply).is_ok());
    }

    #[test]
    fn a_line_of_one_node_has_an_empty_topology() {
        let mut options = Options { nodes: vec!["n0".to_owned()], ..options() };
        options.flags.broadcast.topology = Topology::Line;
        let body = named("broadcast", &options).unwrap().setup("n0").unwrap();
        assert_eq!(body, r#"{"type":"topology","topology":{}}"#);
    }

    #[test]
    fn half_the_operations_are_broadcasts_of_consecutive_messages() {
        let simulation = run(1_000, |_, _| false);
        let broadcasts = simulation.history().invocations().filter(|op| op.f == "broadcast");
        let messages: Vec<i64> = broadcasts.filter_map(|op| op.value.as_i64()).collect();
        assert!((430..570).contains(&messages.len()), "{}", messages.len());
        assert!(messages.iter().copied().eq(0..messages.len() as i64));
        assert!(simulation.requests.contains(&r#"{"type":"broadcast","message":17}"#.to_owned()));
        assert!(simulation.requests.contains(&r#"{"type":"read"}"#.to_owned()));
    }

    #[test]
    fn every_worker_ends_with_one_read() {
        let simulation = run(20, |_, _| false);
        let finals: Vec<_> = simulation.history().invocations().filter(|op| op.is_final).collect();
        assert_eq!(finals.len(), options().concurrency);
        assert!(finals.iter().all(|op| op.f == "read"));
    }

    #[test]
    fn nodes_that_know_everything_are_valid() {
        let checked = run(200, |_, _| false).check();
        assert_eq!((checked.valid, checked.violations.len()), (Valid::True, 0));
    }

    #[test]
    fn a_message_lost_everywhere_is_invalid_and_reported() {
        let checked = run(200, |_, message| message == 17).check();
        assert_eq!(checked.valid, Valid::False);
        assert!(checked.violations[0].text.contains("element 17"), "{}", checked.violations[0].text);
    }

    #[test]
    fn a_broadcast_of_unknown_outcome_gets_a_new_process_and_a_read_does_not() {
        let simulation = Simulation::of("broadcast").run(30, |_, _| Answer::Silence);
        for op in simulation.history().completions() {
            let expected = if op.f == "read" { "fail" } else { "info" };
            assert_eq!(op.kind.as_str(), expected);
        }
    }
}
