//! Rebuilds an instance as if some requests had never arrived, so that their half-finished handlers leave no
//! trace in its state.
//!
//! A handler consists of a request, the outcomes of the calls and timers that it started, and so on. The node
//! replays the other events. If one of them depended on the handler, its imports differ from the recorded
//! ones, and the omission fails.

use std::collections::{BTreeSet, HashMap};

use glomers_protocol::is_client;

use super::Runner;
use super::recording::Recording;
use crate::guest::Saved;
use crate::node::calls::Wakeup;
use crate::node::recorder::{Kind, Tape};
use crate::node::{Environment, Event};

type Recorded = (Option<Box<Recording>>, Option<Box<Tape>>);

/// Assigns the recorded events to handlers. A handler is identified by the index of the message that started
/// it.
struct Handlers<'a> {
    recording: &'a Recording,
    tape: &'a Tape,
    /// The index of the first event to consider. Earlier events are ignored.
    first: usize,
    /// The handler of each event from `first` on. Background work that `init` or `load` started has none.
    of_events: Vec<Option<usize>>,
    of_wakeups: HashMap<Wakeup, usize>,
}

impl<'a> Handlers<'a> {
    fn new(recording: &'a Recording, tape: &'a Tape, first: usize) -> Self {
        let (mut of_events, mut of_wakeups) = (Vec::new(), HashMap::new());
        for (index, event) in recording.events.iter().enumerate().skip(first) {
            let handler = match event {
                Event::Message { .. } => Some(index),
                _ => event.wakeup().and_then(|wakeup| of_wakeups.get(&wakeup).copied()),
            };
            let wakeups = tape.imports[recording.imports[index].clone()].iter().filter_map(|it| it.wakeup());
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

    /// The handlers that wait for one of these wakeups, and have changed nothing but the guest's memory and
    /// their own timers.
    fn without_effects(&self, wakeups: &[Wakeup]) -> BTreeSet<usize> {
        let mut handlers: BTreeSet<_> =
            wakeups.iter().filter_map(|it| self.of_wakeups.get(it).copied()).collect();
        for (handler, kind) in self.imports() {
            let is_effect = match kind {
                Kind::WAKEUP_MARK => false,
                Kind::CancelTimer(timer) => self.of_wakeups.get(&Wakeup::Timer(timer)) != Some(&handler),
                kind => kind.is_effect(),
            };
            if is_effect {
                handlers.remove(&handler);
            }
        }
        handlers
    }

    /// Lists the events, calls and timers to omit with these handlers. Requires `first` to be 0.
    fn omission(&self, handlers: &BTreeSet<usize>) -> Omission {
        let wakeups = self.of_wakeups.iter().filter(|(_, handler)| handlers.contains(handler));
        Omission {
            is_kept: self.of_events.iter().map(|it| it.is_none_or(|it| !handlers.contains(&it))).collect(),
            wakeups: wakeups.map(|(wakeup, _)| *wakeup).collect(),
            messages: handlers.iter().map(|handler| self.recording.events[*handler].clone()).collect(),
        }
    }
}

struct Omission {
    /// For each recorded event, whether the replay includes it.
    is_kept: Vec<bool>,
    /// The calls and timers of the omitted handlers.
    wakeups: Vec<Wakeup>,
    /// The messages that started the omitted handlers.
    messages: Vec<Event<'static>>,
}

impl<E: Environment> Runner<E> {
    fn handlers(&mut self, first: usize) -> Option<Handlers<'_>> {
        Some(Handlers::new(self.recording.as_ref()?, self.guest.host().tape.as_ref()?, first))
    }

    /// Returns the index of the earliest message, at or after `first`, whose handler [`Runner::omit_handler`]
    /// could omit.
    pub fn first_omissible(&mut self, first: usize) -> Option<usize> {
        let open = self.core().calls.wakeups();
        self.handlers(first)?.without_effects(&open).pop_first()
    }

    /// Omits the handler that waited for `wakeup`, if it has had no effect. Returns its message, which can be
    /// delivered again.
    pub fn omit_handler(&mut self, wakeup: Wakeup) -> Option<Event<'static>> {
        let handlers = self.handlers(0)?;
        let crashed = Some(handlers.without_effects(&[wakeup])).filter(|it| !it.is_empty())?;
        let omission = handlers.omission(&crashed);
        self.omit(omission)?.pop()
    }

    /// Plans the omission of every waiting or crashed handler that has not replied, even if it has had
    /// effects. `with_blocked` adds the handlers of client requests that wait for no call or timer, and so
    /// may be blocked on a lock.
    fn unanswered_handlers(&mut self, crashed: &[Wakeup], with_blocked: bool) -> Option<Omission> {
        let mut open = self.core().calls.wakeups();
        open.extend(crashed);
        let requests = self.recording.as_ref()?.events.iter().filter_map(Event::request);
        let unanswered: BTreeSet<_> =
            requests.filter(|request| self.guest.host().core.is_unanswered(*request)).collect();
        let handlers = self.handlers(0)?;
        let mut waiting: BTreeSet<_> =
            open.iter().filter_map(|it| handlers.of_wakeups.get(it).copied()).collect();
        let is_of_client = |it: &usize| matches!(&handlers.recording.events[*it], Event::Message { src, .. } if is_client(src));
        waiting.extend((0..handlers.of_events.len()).filter(|it| with_blocked && is_of_client(it)));
        waiting.retain(|it| {
            handlers.recording.events[*it].request().is_some_and(|request| unanswered.contains(&request))
        });
        (!waiting.is_empty()).then(|| handlers.omission(&waiting))
    }

    /// Returns the state as if the unanswered requests had never arrived, and the IDs of those requests. Only
    /// a forced swap may use it, because their handlers may have had effects. `crashed` has the calls and timers
    /// on which tasks have crashed.
    pub fn state_without_handlers(&mut self, crashed: &[Wakeup]) -> Option<(Saved, Vec<u64>)> {
        [false, true].into_iter().find_map(|with_blocked| {
            let omission = self.unanswered_handlers(crashed, with_blocked)?;
            let earlier = self.remove_events(&omission)?;
            let replica = self.replica();
            (self.recording, self.guest.host().tape) = earlier;
            let (saved, _) = self.state_of(replica.ok()?);
            Some((saved?, omission.messages.iter().filter_map(Event::request).collect()))
        })
    }

    /// Rebuilds the instance without the omitted events, and returns their messages. If the replay fails,
    /// changes nothing and returns `None`.
    fn omit(&mut self, omission: Omission) -> Option<Vec<Event<'static>>> {
        let earlier = self.remove_events(&omission)?;
        if self.replay().is_err() {
            (self.recording, self.guest.host().tape) = earlier;
            return None;
        }
        omission.wakeups.into_iter().for_each(|wakeup| self.core().calls.forget(wakeup));
        Some(omission.messages)
    }

    /// Removes the omitted events from the recording and the tape. Returns the originals, so that the caller
    /// can restore them.
    fn remove_events(&mut self, omission: &Omission) -> Option<Recorded> {
        let (recording, tape) =
            self.recording.as_ref()?.without(self.guest.host().tape.as_ref()?, &omission.is_kept);
        self.standby.replica.take_if(|replica| omission.is_kept[..replica.events].contains(&false));
        Some((self.recording.replace(Box::new(recording)), self.guest.host().tape.replace(Box::new(tape))))
    }
}
