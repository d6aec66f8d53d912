//! Checks linearizability against a sequential model that is written with ordinary Rust types. This module adapts such
//! a model to the search in `checker::linear::object`, which works on serialized states.

use std::collections::HashMap;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::checker::Checked;
use crate::checker::linear::Budget;
use crate::checker::linear::object::{self, Asked, Freshness, Transition};
use crate::history::{History, Kind, Op, Value};

/// The state of a deterministic, single-threaded reference implementation.
///
/// States are compared and displayed as JSON, so different states must serialize differently. Prefer ordered
/// collections: equal states that serialize differently slow the search down.
///
/// ```
/// use glomers_checker::{Model, Recorder, Valid, check_model};
///
/// #[derive(Clone, serde::Serialize)]
/// struct Counter(i64);
///
/// impl Model for Counter {
///     type Input = i64;
///     type Output = i64;
///
///     fn step(&mut self, _name: &str, delta: i64) -> i64 {
///         self.0 += delta;
///         self.0
///     }
/// }
///
/// let recorder = Recorder::new();
/// let (first, second) = (recorder.invoke(0, "add", 1), recorder.invoke(1, "add", 1));
/// first.ok(1);
/// second.ok(1); // A lost update.
/// assert_eq!(check_model(Counter(0), &recorder.history()?).valid, Valid::False);
/// # Ok::<(), glomers_checker::Error>(())
/// ```
pub trait Model: Clone + Serialize {
    /// The argument of an operation.
    type Input: DeserializeOwned;
    /// The result of an operation. It is compared with the recorded result as JSON.
    type Output: Serialize;

    /// Applies an operation and returns the result that a correct system would give.
    fn step(&mut self, name: &str, input: Self::Input) -> Self::Output;

    /// Returns an identifier, such as a key, for the independent object that an operation accesses. Each object starts
    /// in the initial state and is checked separately, which is much faster than checking all objects together. By
    /// default there is one object.
    fn partition(_name: &str, _input: &Self::Input) -> Value {
        Value::Null
    }

    /// Whether operations with this name never change the state. Declaring read-only operations speeds up the search.
    fn is_read_only(_name: &str) -> bool {
        false
    }
}

/// Checks that a history is linearizable with respect to a model that starts in the state `initial`.
///
/// The verdict is unknown if no operation succeeded, an argument is not a [`Model::Input`], or the search exceeds the
/// default [`Budget`]. [`Checked::unjudged`] then has the reason.
#[must_use]
pub fn check_model(initial: impl Model, history: &History) -> Checked {
    check_model_within(initial, history, &Budget::default())
}

/// Like [`check_model`], with explicit limits for the search.
#[must_use]
pub fn check_model_within(initial: impl Model, history: &History, budget: &Budget) -> Checked {
    if !history.completions().any(|op| op.kind == Kind::Ok) {
        return Checked::inconclusive("no operation succeeded");
    }
    let mut adapter = Adapter { initial, states: HashMap::new() };
    let result = object::check(history, &mut adapter, Freshness::Fresh, budget);
    Checked::new(result.valid, &result)
}

struct Adapter<M> {
    initial: M,
    /// Every state that was passed to the search, keyed by its serialized form.
    states: HashMap<Vec<u8>, M>,
}

impl<M: Model> Adapter<M> {
    fn intern(&mut self, state: M) -> Result<Vec<u8>, String> {
        let bytes =
            serde_json::to_vec(&state).map_err(|error| format!("cannot serialize the model: {error}"))?;
        self.states.entry(bytes.clone()).or_insert(state);
        Ok(bytes)
    }
}

impl<M: Model> object::Model for Adapter<M> {
    fn part(&mut self, invocation: &Op) -> Result<Value, String> {
        Ok(M::partition(&invocation.f, &input(&invocation.value)?))
    }

    fn initial(&mut self, _part: &Value) -> Result<Vec<u8>, String> {
        self.intern(self.initial.clone())
    }

    fn step(&mut self, state: &[u8], operation: &Asked) -> Result<Vec<Transition>, String> {
        let mut state = self.states[state].clone();
        let outcome = Value::from_serializable(&state.step(&operation.f, input(&operation.argument)?))?;
        Ok(vec![Transition { state: self.intern(state)?, outcome }])
    }

    fn is_read(&self, name: &str) -> bool {
        M::is_read_only(name)
    }
}

fn input<T: DeserializeOwned>(argument: &Value) -> Result<T, String> {
    serde_json::to_string(argument)
        .and_then(|json| serde_json::from_str(&json))
        .map_err(|error| format!("{} is not an input of the model: {error}", argument.told()))
}
