//! The host's built-in `g-set` workload, reimplemented as a component. It generates the same operations from
//! the same seed, and uses the host's set checker.

use std::time::Duration;

use guest_sdk::workload::{Check, Clients, Context, Description, Draws, Reply, Step, Workload};
use rand::RngExt;
use serde::{Deserialize, Serialize};
use serde_json::json;

struct GSet {
    next_element: i64,
    has_read: Vec<bool>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Operation {
    Add(i64),
    Read,
}

impl Workload for GSet {
    type Operation = Operation;

    fn describe() -> Description {
        Description::new()
            .write("add")
            .write("read")
            .check("elements", Check::SetFull("add".to_owned()))
            .final_phase()
    }

    fn start(context: &Context) -> Result<GSet, String> {
        Ok(GSet { next_element: 0, has_read: vec![false; context.workers] })
    }

    fn clients(&self) -> Clients {
        Clients { map_errors: false, ..Clients::default() }
    }

    fn next(&mut self, _: usize, _: Duration, draws: &mut Draws) -> Option<Operation> {
        Some(if draws.random() { Operation::Read } else { Operation::Add(self.next_element) })
    }

    fn next_final(&mut self, worker: usize, _: Duration) -> Option<(Operation, Duration)> {
        let is_first = !std::mem::replace(&mut self.has_read[worker], true);
        is_first.then_some((Operation::Read, Duration::ZERO))
    }

    fn begin(&mut self, _: usize, operation: &Operation) -> Step {
        Step::request(&match operation {
            Operation::Add(element) => {
                // Advance the counter here instead of in `next`, so that elements from a replayed schedule
                // are not generated again.
                self.next_element = self.next_element.max(element + 1);
                json!({"type": "add", "element": element})
            }
            Operation::Read => json!({"type": "read"}),
        })
    }

    fn reply(&mut self, _: usize, operation: &Operation, reply: &Reply) -> Result<Step, String> {
        match operation {
            Operation::Add(element) => reply.acknowledges("add_ok").map(|()| Step::ok(element)),
            Operation::Read => {
                let elements = reply.raw("read_ok", "value")?;
                let is_list = elements.get().starts_with('[');
                is_list.then(|| Step::ok(&elements)).ok_or_else(|| format!("`value` is no list: {elements}"))
            }
        }
    }
}

guest_sdk::export_workload!(GSet);
