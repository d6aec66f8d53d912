//! Adapts a component's sequential model to the linearizability checker.

use glomers_checker::checker::linear::object::{self, Model, Transition};
use glomers_checker::history::{Op, Value};

use super::instance::{Instance, describe_trap};
use super::types::Asked;

/// A [`Model`] that calls an instance's `model` interface.
pub(super) struct ForeignModel<'i>(pub &'i Instance);

impl ForeignModel<'_> {
    /// Explains why a call to the model returned nothing.
    fn failure(&self) -> String {
        self.0.failure().map_or_else(|| "it has no model".to_owned(), |trap| describe_trap(&trap))
    }
}

impl Model for ForeignModel<'_> {
    fn part(&mut self, invocation: &Op) -> Result<Value, String> {
        let value = invocation.value.to_string();
        let asked = Asked { f: &invocation.f, value: &value };
        let part = self.0.call(|functions, store| {
            functions.model.as_ref().map(|model| model.part.call(store, (asked,))).transpose()
        });
        let part = part.flatten().and_then(|(part,)| self.0.value("part", &part));
        part.ok_or_else(|| self.failure())
    }

    fn initial(&mut self, part: &Value) -> Result<Vec<u8>, String> {
        let part = part.to_string();
        let state = self.0.call(|functions, store| {
            functions.model.as_ref().map(|model| model.initial.call(store, (&part,))).transpose()
        });
        state.flatten().map(|(state,)| state).ok_or_else(|| self.failure())
    }

    fn step(&mut self, state: &[u8], asked: &object::Asked) -> Result<Vec<Transition>, String> {
        let (value, seen) = (asked.argument.to_string(), asked.seen.as_ref().map(Value::to_string));
        let operation = Asked { f: &asked.f, value: &value };
        let transitions = self.0.call(|functions, store| {
            let model = functions.model.as_ref();
            model.map(|model| model.step.call(store, (state, operation, seen.as_deref()))).transpose()
        });
        let (transitions,) = transitions.flatten().ok_or_else(|| self.failure())?;
        let transition = |transition: super::types::Transition| {
            let outcome = self.0.value("step", &transition.outcome).ok_or_else(|| self.failure())?;
            Ok(Transition { state: transition.state, outcome })
        };
        transitions.into_iter().map(transition).collect()
    }

    fn is_read(&self, f: &str) -> bool {
        self.0.component.operations.iter().any(|kind| kind.name == f && kind.is_read)
    }
}
