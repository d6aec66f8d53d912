//! A cache of the model's transitions. The search visits the same state many times, and calling the model may be slow.

use std::collections::HashMap;
use std::rc::Rc;

use rustc_hash::FxHashMap;

use super::{Asked, Model};
use crate::history::Value;

/// The maximum number of cached transitions. A full cache is cleared, because old transitions are rarely needed again.
const MAX_STEPS: usize = 1 << 20;

/// The ID of an object state. IDs are assigned in order of first appearance.
pub(super) type StateId = u32;

/// A model, with a cache of its states and transitions.
pub(super) struct Memory<'m> {
    model: &'m mut dyn Model,
    asked: &'m [Asked],
    states: Vec<Rc<[u8]>>,
    ids: HashMap<Rc<[u8]>, StateId>,
    /// The possible next states, keyed by the current state and the operation's index in `asked`.
    steps: FxHashMap<(StateId, usize), Rc<[StateId]>>,
}

impl<'m> Memory<'m> {
    pub fn new(model: &'m mut dyn Model, asked: &'m [Asked]) -> Memory<'m> {
        Memory { model, asked, states: Vec::new(), ids: HashMap::new(), steps: FxHashMap::default() }
    }

    /// The ID of a part's initial state.
    pub fn initial(&mut self, part: &Value) -> Result<StateId, String> {
        let state = self.model.initial(part)?;
        Ok(self.id(state))
    }

    /// The states that can follow `state` if the operation `asked` runs and returns its recorded result.
    pub fn step(&mut self, state: StateId, asked: usize) -> Result<Rc<[StateId]>, String> {
        if let Some(next) = self.steps.get(&(state, asked)) {
            return Ok(next.clone());
        }
        let what = &self.asked[asked];
        let mut transitions = self.model.step(&self.states[state as usize], what)?;
        transitions.retain(|transition| what.seen.as_ref().is_none_or(|seen| *seen == transition.outcome));
        let next: Rc<[StateId]> =
            transitions.into_iter().map(|transition| self.id(transition.state)).collect();
        if self.steps.len() == MAX_STEPS {
            self.steps.clear();
        }
        self.steps.insert((state, asked), next.clone());
        Ok(next)
    }

    /// The results that the model allows for the operation `asked` in `state`, regardless of the recorded result.
    pub fn outcomes(&mut self, state: StateId, asked: usize) -> Vec<Value> {
        let transitions = self.model.step(&self.states[state as usize], &self.asked[asked]);
        transitions.unwrap_or_default().into_iter().map(|transition| transition.outcome).collect()
    }

    /// Converts a state to a value for display: the state's content if the state is JSON, and otherwise its length.
    pub fn shown(&self, state: StateId) -> Value {
        let bytes = &self.states[state as usize];
        let text = std::str::from_utf8(bytes).ok();
        let json = text.and_then(|text| Value::from_json(text).ok());
        json.unwrap_or_else(|| Value::from(format!("a state of {} bytes", bytes.len()).as_str()))
    }

    fn id(&mut self, state: Vec<u8>) -> StateId {
        let state: Rc<[u8]> = state.into();
        if let Some(id) = self.ids.get(&state) {
            return *id;
        }
        let id = self.states.len() as StateId;
        self.states.push(state.clone());
        self.ids.insert(state, id);
        id
    }
}
