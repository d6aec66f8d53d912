//! Rebuilds an instance as if some requests had never arrived, so that their half-finished handlers leave no trace in its state.
//!
//! A handler consists of a request, the outcomes of the calls and timers that it started, and so on. The node replays the other
//! events. If one of them depended on the handler, its imports differ from the recorded ones, and the omission fails.

use std::collections::{BTreeSet, HashMap};

use glomers_protocol::ErrorCode;

use super::super::Node;
use super::super::calls::Wakeup;
use super::super::environment::Environment;
use super::super::event::Event;
use super::super::recorder::{Kind, Tape};
use super::recording::Recording;
use crate::guest::Level;

/// Assigns the recorded events to handlers. A handler is named by the index of its message.
struct Handlers<'a> {
    recording: &'a Recording,
    tape: &'a Tape,
    /// The index of the first event that is assigned.
    first: usize,
    /// The handler of each event from there on. Background work that `init` or `load` started has none.
    of_events: Vec<Option<usize>>,
    of_wakeups: HashMap<Wakeup, usize>,
}

impl<'a> Handlers<'a> {
    fn new(recording: &'a Recording, tape: &'a Tape, first: usize) -> Self {
        let (mut of_events, mut of_wakeups) = (Vec::new(), HashMap::new());
        for (index, (event, imports)) in
            (first..).zip(recording.events[first..].iter().zip(&recording.imports[first..]))
        {
            let handler = match event {
                Event::Message { .. } => Some(index),
                _ => event.wakeup().and_then(|wakeup| of_wakeups.get(&wakeup).copied()),
            };
            let wakeups = tape.imports[imports.clone()].iter().filter_map(|import| import.wakeup());
            of_wakeups.extend(wakeups.filter_map(|wakeup| Some((wakeup, handler?))));
            of_events.push(handler);
        }
        Handlers { recording, tape, first, of_events, of_wakeups }
    }

    /// The kinds of imports that each handler has called, with the handler.
    fn imports(&self) -> impl Iterator<Item = (usize, Kind)> {
        let events = self.of_events.iter().zip(&self.recording.imports[self.first..]);
        let events =
            events.filter_map(|(handler, imports)| Some(((*handler)?, &self.tape.imports[imports.clone()])));
        events.flat_map(|(handler, imports)| imports.iter().map(move |import| (handler, import.kind)))
    }

    /// The handlers that wait for one of these wakeups, and have changed nothing but the guest's memory and their own timers.
    fn without_effects(&self, wakeups: &[Wakeup]) -> BTreeSet<usize> {
        let mut handlers: BTreeSet<_> =
            wakeups.iter().filter_map(|it| self.of_wakeups.get(it).copied()).collect();
        for (handler, kind) in self.imports() {
            let is_effect = match kind {
                Kind::CancelTimer(timer) => self.of_wakeups.get(&Wakeup::Timer(timer)) != Some(&handler),
                kind => kind.is_effect(),
            };
            if is_effect {
                handlers.remove(&handler);
            }
        }
        handlers
    }

    /// It needs the handlers of all events.
    fn omission(&self, handlers: &BTreeSet<usize>) -> Omission {
        let wakeups = self.of_wakeups.iter().filter(|(_, handler)| handlers.contains(handler));
        Omission {
            is_kept: self
                .of_events
                .iter()
                .map(|handler| handler.is_none_or(|it| !handlers.contains(&it)))
                .collect(),
            wakeups: wakeups.map(|(wakeup, _)| *wakeup).collect(),
            messages: handlers.iter().map(|handler| self.recording.events[*handler].clone()).collect(),
        }
    }
}

struct Omission {
    /// For each recorded event, whether the replay has it.
    is_kept: Vec<bool>,
    /// The calls and timers of the omitted handlers.
    wakeups: Vec<Wakeup>,
    /// The messages that started them.
    messages: Vec<Event<'static>>,
}

impl<E: Environment> Node<E> {
    fn handlers(&mut self, first: usize) -> Option<Handlers<'_>> {
        Some(Handlers::new(self.versions.recording.as_ref()?, self.guest.host().tape.as_ref()?, first))
    }

    /// The first event from the index `first` on whose handler [`Node::omit_handler`] could omit.
    pub(super) fn first_omissible(&mut self, first: usize) -> Option<usize> {
        let open = self.core().calls.wakeups();
        self.handlers(first)?.without_effects(&open).pop_first()
    }

    /// Omits the handler that waited for `wakeup`, if it has had no effect. Returns its message, which can be delivered again.
    pub(super) fn omit_handler(&mut self, wakeup: Wakeup) -> Option<Event<'static>> {
        let handlers = self.handlers(0)?;
        let crashed = Some(handlers.without_effects(&[wakeup])).filter(|it| !it.is_empty())?;
        let omission = handlers.omission(&crashed);
        self.omit(omission)?.pop()
    }

    /// Omits every handler that is waiting and has not replied, whatever its effects, and fails its request. This needs the
    /// operator's consent. Returns whether it succeeded.
    pub(super) fn abandon_handlers(&mut self) -> bool {
        let open = self.core().calls.wakeups();
        let Some(handlers) = self.handlers(0) else { return false };
        let mut waiting: BTreeSet<_> =
            open.iter().filter_map(|it| handlers.of_wakeups.get(it).copied()).collect();
        waiting
            .retain(|it| matches!(handlers.recording.events[*it], Event::Message { request: Some(_), .. }));
        for (handler, _) in handlers.imports().filter(|(_, kind)| *kind == Kind::Reply) {
            waiting.remove(&handler);
        }
        let omission = (!waiting.is_empty()).then(|| handlers.omission(&waiting));
        let Some(messages) = omission.and_then(|omission| self.omit(omission)) else { return false };
        for message in messages {
            if let Event::Message { src, request: Some(request), body } = message {
                let text = format!("abandoned the handler of {} from {src}", glomers_protocol::quote(&body));
                self.log(Level::Warn, &text);
                self.core().fail_request(request, ErrorCode::CRASH, "a forced swap abandoned this request");
            }
        }
        true
    }

    /// Replaces the instance and the recording, or changes nothing. Returns the omitted messages.
    fn omit(&mut self, omission: Omission) -> Option<Vec<Event<'static>>> {
        let (recording, tape) =
            self.versions.recording.as_ref()?.without(self.guest.host().tape.as_ref()?, &omission.is_kept);
        self.standby.replica.take_if(|replica| omission.is_kept[..replica.events].contains(&false));
        let earlier = (
            self.versions.recording.replace(Box::new(recording)),
            self.guest.host().tape.replace(Box::new(tape)),
        );
        if self.replay().is_err() {
            (self.versions.recording, self.guest.host().tape) = earlier;
            return None;
        }
        omission.wakeups.into_iter().for_each(|wakeup| self.core().calls.forget(wakeup));
        Some(omission.messages)
    }
}
