//! A workload for a lock with fencing tokens, modelled on Jepsen's fenced-lock tests. `acquire` returns a
//! token greater than all earlier ones, and `release` frees the lock. The holder may acquire again and gets a
//! new token, so a client can retry after a lost reply.
//!
//! A history is **invalid** if two clients hold the lock at once, a stale token releases it, or the tokens do
//! not increase.

use std::time::Duration;

use guest_sdk::workload::{Check, Context, Description, Draws, Entry, Kind, Model, Reply, Step, Workload};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The workload's state: each worker's token, if any, and when it was acquired.
struct Lock {
    held: Vec<Option<(u64, Duration)>>,
    hold: Duration,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Operation {
    /// Acquires the lock for the given owner.
    Acquire(usize),
    /// Releases the lock with the given token.
    Release(u64),
}

impl Workload for Lock {
    type Operation = Operation;

    fn describe() -> Description {
        Description::new()
            .attempt("acquire")
            .attempt("release")
            .option("hold", "how long a client keeps the lock, in milliseconds", "200")
            .check("mutex", Check::Linearizable)
    }

    fn start(context: &Context) -> Result<Lock, String> {
        let hold = Duration::from_millis(context.option("hold")?);
        Ok(Lock { held: vec![None; context.workers], hold })
    }

    fn next(&mut self, worker: usize, elapsed: Duration, _: &mut Draws) -> Option<Operation> {
        let Some((token, since)) = self.held[worker] else { return Some(Operation::Acquire(worker)) };
        (elapsed >= since + self.hold).then_some(Operation::Release(token))
    }

    fn begin(&mut self, worker: usize, operation: &Operation) -> Step {
        Step::request(&match operation {
            Operation::Acquire(owner) => json!({"type": "acquire", "owner": owner}),
            // Shrinking may have removed the matching acquire.
            Operation::Release(token) if self.held[worker].is_none_or(|(held, _)| held != *token) => {
                return Step::Fail("this client was never given the token".to_owned());
            }
            Operation::Release(token) => json!({"type": "release", "token": token}),
        })
    }

    fn reply(&mut self, _: usize, operation: &Operation, reply: &Reply) -> Result<Step, String> {
        match operation {
            Operation::Acquire(_) => Ok(Step::ok(&reply.field::<u64>("acquire_ok", "token")?)),
            Operation::Release(_) => reply.acknowledges("release_ok").map(|()| Step::ok(&())),
        }
    }

    fn observe(&mut self, worker: usize, completion: &Entry) {
        let token = completion.read().filter(|_| completion.kind == Kind::Ok);
        self.held[worker] = token.map(|token| (token, completion.time));
    }
}

/// The sequential model of the lock.
#[derive(Default, Serialize, Deserialize)]
struct State {
    owner: Option<usize>,
    /// The owner's token, or `None` if the reply that carried it was lost.
    token: Option<u64>,
    /// The greatest token that any client has received.
    last: u64,
}

impl Model for Lock {
    type State = State;

    fn initial(&self, _: &Value) -> State {
        State::default()
    }

    fn step(&self, state: State, operation: &Operation, seen: Option<&Value>) -> Vec<(State, Value)> {
        let token = seen.and_then(Value::as_u64);
        match *operation {
            Operation::Acquire(who) if state.owner.is_none_or(|owner| owner == who) => {
                let last = token.unwrap_or(state.last);
                let is_new = token.is_none_or(|token| token > state.last);
                is_new.then(|| (State { owner: Some(who), token, last }, json!(token))).into_iter().collect()
            }
            Operation::Release(given) if state.owner.is_some() && state.token == Some(given) => {
                vec![(State { owner: None, token: None, last: state.last }, Value::Null)]
            }
            _ => Vec::new(),
        }
    }
}

guest_sdk::export_workload!(Lock, model);
