//! `{{name}}`: a workload, which generates client operations and checks their results.

use std::time::Duration;

use guest_sdk::workload::{Check, Context, Description, Draws, Model, Reply, Step, Workload};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The workload's state.
struct Echoes {
    last: u64,
}

/// Client operations. In the history, a variant's name is `f` and its payload is `value`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Operation {
    Echo(u64),
}

impl Workload for Echoes {
    type Operation = Operation;

    fn describe() -> Description {
        Description::new().write("echo").check("echoes", Check::Linearizable)
    }

    fn start(_: &Context) -> Result<Self, String> {
        Ok(Echoes { last: 0 })
    }

    // Returns the next operation for an idle worker. Take random values from `draws`, so that runs can be replayed.
    fn next(&mut self, _worker: usize, _elapsed: Duration, _draws: &mut Draws) -> Option<Operation> {
        self.last += 1;
        Some(Operation::Echo(self.last))
    }

    fn begin(&mut self, _worker: usize, operation: &Operation) -> Step {
        let Operation::Echo(number) = operation;
        Step::request(&json!({"type": "echo", "echo": number}))
    }

    fn reply(&mut self, _worker: usize, _operation: &Operation, reply: &Reply) -> Result<Step, String> {
        Ok(Step::ok(&reply.field::<u64>("echo_ok", "echo")?))
    }
}

/// The sequential specification. The linearizability checker searches for an order of the operations that satisfies it.
impl Model for Echoes {
    type State = ();

    fn initial(&self, _part: &Value) {}

    fn step(&self, (): (), operation: &Operation, _seen: Option<&Value>) -> Vec<((), Value)> {
        let Operation::Echo(number) = operation;
        vec![((), json!(number))]
    }
}

guest_sdk::export_workload!(Echoes, model);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_echo_returns_its_payload() {
        let returned = Echoes { last: 0 }.step((), &Operation::Echo(7), None);
        assert_eq!(returned, [((), json!(7))]);
    }
}
