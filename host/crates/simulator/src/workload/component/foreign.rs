//! Adapts a component instance to the [`Workload`] trait. Values cross the boundary as JSON, and the
//! component's results are validated before use.

use glomers_checker::history::{History, Op, Value};
use glomers_protocol::quote;
use glomers_runtime::sandbox::Trap;

use super::contract::Functions;
use super::instance::{Instance, describe_trap};
use super::types::{self, Asked, Operation};
use super::written::EntryJson;
use super::{judge, watch};
use crate::workload::monitor::{Watched, Watcher};
use crate::workload::{
    Checked, Clients, Draws, Final, Invocation, Malformed, OperationKind, Options, Step, Workload, told_error,
};

/// A sandboxed workload. After a failure its calls have no effect, and the event loop finds the cause through
/// [`Workload::failure`].
pub struct Foreign {
    pub(super) instance: Instance,
    pub(super) clients: Clients,
    pub(super) options: Options,
    /// Whether the component still wants `observe` calls for completed operations.
    pub(super) is_observing: bool,
}

impl Foreign {
    fn invocation(&self, function: &str, operation: Operation) -> Option<Invocation> {
        let value = self.instance.value(function, &operation.value)?;
        let kinds = &self.instance.component.operations;
        let Some(kind) = kinds.iter().find(|kind| kind.name == operation.f) else {
            let f = quote(&operation.f);
            self.instance
                .fail(format!("`{function}` returned an operation {f}, which `describe` does not list"));
            return None;
        };
        Some(Invocation::new(kind.name.clone(), value))
    }

    /// Validates and converts a client step that `function` returned. If the workload has failed, the result
    /// is [`Step::Info`].
    fn step(&self, function: &str, step: Option<types::Step>) -> Step {
        let failed = || Step::Info("the workload has failed".to_owned());
        match step {
            None => failed(),
            Some(types::Step::Request(body)) => match self.instance.value(function, &body) {
                // Re-serialize the body, so that it is one line to which the simulator can add a field.
                Some(body @ Value::Map(_)) => Step::Request(body.to_string()),
                Some(_) => {
                    let what = quote(&body);
                    self.instance
                        .fail(format!("`{function}` returned a request that is not an object: {what}"));
                    failed()
                }
                None => failed(),
            },
            Some(types::Step::Ok(value)) => {
                self.instance.value(function, &value).map_or_else(failed, Step::Ok)
            }
            Some(types::Step::Fail(reason)) => Step::Fail(reason),
            Some(types::Step::Info(reason)) => Step::Info(reason),
            Some(types::Step::Crash) => Step::Crash,
        }
    }
}

impl Workload for Foreign {
    fn operations(&self) -> &[OperationKind] {
        &self.instance.component.operations
    }

    fn clients(&self) -> Clients {
        self.clients
    }

    fn accept(&self, invocation: &Invocation) -> Result<(), String> {
        let value = invocation.value.to_string();
        let asked = Asked { f: &invocation.f, value: &value };
        match self.instance.call(|functions, store| functions.accept.call(store, (asked,))) {
            Some((accepted,)) => accepted,
            None => Err(self.instance.failure().map(|trap| describe_trap(&trap)).unwrap_or_default()),
        }
    }

    fn setup(&self, node: &str) -> Option<String> {
        let (body,) = self.instance.call(|functions, store| functions.setup.call(store, (node,)))?;
        match self.step("setup", Some(types::Step::Request(body?))) {
            Step::Request(body) => Some(body),
            _ => None,
        }
    }

    fn set_up(&self, node: &str, reply: &Value) -> Result<(), Malformed> {
        if let Some(error) = told_error(reply) {
            return Err(Malformed(format!("got {error}")));
        }
        let reply = reply.to_string();
        let done = self.instance.call(|functions, store| functions.set_up.call(store, (node, &reply)));
        done.map_or(Ok(()), |(done,)| done.map_err(Malformed))
    }

    fn next(&mut self, worker: usize, elapsed_ms: u64, draws: &mut Draws) -> Option<Invocation> {
        let next =
            |functions: &Functions, store: &mut _| functions.next.call(store, (worker as u32, elapsed_ms));
        let (operation,) = self.instance.call_with_rng(draws, next)?;
        self.invocation("next", operation?)
    }

    fn has_final_phase(&self) -> bool {
        self.instance.component.has_final_phase
    }

    fn next_final(&mut self, worker: usize, elapsed_ms: u64) -> Final {
        let next = self
            .instance
            .call(|functions, store| functions.next_final.call(store, (worker as u32, elapsed_ms)));
        let Some((Some(next),)) = next else { return Final::Done };
        let invocation = self.invocation("next-final", next.operation);
        invocation.map_or(Final::Done, |invocation| Final::Invoke(invocation, next.after_ms))
    }

    fn begin(&mut self, worker: usize, invocation: &Invocation) -> Step {
        let value = invocation.value.to_string();
        let asked = Asked { f: &invocation.f, value: &value };
        let step = self.instance.call(|functions, store| functions.begin.call(store, (worker as u32, asked)));
        self.step("begin", step.map(|(step,)| step))
    }

    fn reply(&mut self, worker: usize, invocation: &Invocation, body: Value) -> Result<Step, Malformed> {
        let (value, body) = (invocation.value.to_string(), body.to_string());
        let asked = Asked { f: &invocation.f, value: &value };
        let step = self
            .instance
            .call(|functions, store| functions.reply.call(store, (worker as u32, asked, body.as_str())));
        match step {
            Some((Err(malformed),)) => Err(Malformed(malformed)),
            step => Ok(self.step("reply", step.and_then(|(step,)| step.ok()))),
        }
    }

    fn refuse(&mut self, worker: usize, invocation: &Invocation, code: i64, text: &str) -> Option<Step> {
        let value = invocation.value.to_string();
        let asked = Asked { f: &invocation.f, value: &value };
        let step = self
            .instance
            .call(|functions, store| functions.refuse.call(store, (worker as u32, asked, code, text)));
        let (step,) = step?;
        Some(self.step("refuse", Some(step?)))
    }

    fn observe(&mut self, worker: usize, completion: &Op) {
        if !self.is_observing {
            return;
        }
        let written = EntryJson::of(completion);
        let entry = written.entry(completion);
        let wants_more =
            self.instance.call(|functions, store| functions.observe.call(store, (worker as u32, entry)));
        self.is_observing = wants_more == Some((true,));
    }

    fn reconnect(&mut self, worker: usize) {
        self.instance.call(|functions, store| functions.reconnect.call(store, (worker as u32,)));
    }

    /// Checks the history in a fresh instance, so that the verdict cannot depend on state left by the run.
    fn check(&self, history: &History) -> Checked {
        match Instance::begun(&self.instance.component, &self.options) {
            Ok((instance, _)) => judge::judge(&instance, history),
            Err(reason) => Checked::failed(reason, Vec::new()),
        }
    }

    fn watches(&self) -> Watched {
        self.instance.component.watches()
    }

    fn watch(&self, tell: &mut dyn FnMut(&mut Watcher<'_>)) -> Checked {
        watch::watch(&self.instance.component, &self.options, tell)
    }

    fn failure(&self) -> Option<Trap> {
        self.instance.failure()
    }
}
