//! Calls the exports of the `handover` interface. For a guest without that interface, `snapshot` falls back
//! to `migrate.save`, and `pending` lists nothing.

use wasmtime::component::{Instance, TypedFunc};
use wasmtime::{Result, Store};

use super::super::host::Host;
use super::super::types::{Context, ListedWork, Saved, SavedText, TextToRestore, Work};
use super::{Guest, Save, calls};
use crate::sandbox::{State, Trap, function};

/// The result of a start-up export. The error is the guest's reason for refusing to start.
type Started = Result<(), String>;

/// The prefix with which `start` reports a loss of state, which the operator may accept. `wit/node.wit`
/// defines it.
const LOSS_PREFIX: &str = "loss: ";

#[derive(Clone, Copy)]
pub(super) struct Handover {
    snapshot: Save,
    pending: TypedFunc<(), (Vec<ListedWork>,)>,
    prepare: TypedFunc<(Context<'static>, bool), (Started,)>,
    restore: TypedFunc<(&'static Saved,), (Started,)>,
    start: TypedFunc<(), (Started,)>,
    set_probation: TypedFunc<(bool,), ()>,
}

impl Handover {
    pub fn find(instance: &Instance, store: &mut Store<State<dyn Host>>, name: &str) -> Result<Handover> {
        Ok(Handover {
            snapshot: function(instance, store, name, "snapshot")?,
            pending: function(instance, store, name, "pending")?,
            prepare: function(instance, store, name, "prepare")?,
            restore: function(instance, store, name, "restore")?,
            start: function(instance, store, name, "start")?,
            set_probation: function(instance, store, name, "set-probation")?,
        })
    }
}

#[derive(Clone, Copy)]
pub(super) struct Strings {
    snapshot: TypedFunc<(), (Result<SavedText, String>,)>,
    restore: TypedFunc<(TextToRestore<'static>,), (Started,)>,
}

impl Strings {
    pub fn find(instance: &Instance, store: &mut Store<State<dyn Host>>, name: &str) -> Result<Strings> {
        Ok(Strings {
            snapshot: function(instance, store, name, "snapshot")?,
            restore: function(instance, store, name, "restore")?,
        })
    }
}

impl<H: Host> Guest<H> {
    pub(crate) fn has_handover(&self) -> bool {
        self.functions.handover.is_some()
    }

    fn handover(&self) -> Result<Handover, Trap> {
        self.functions.handover.ok_or_else(|| Trap::new("it does not export `handover`"))
    }

    pub(crate) fn snapshot(&mut self) -> Result<Result<Option<Saved>, String>, Trap> {
        let saved = |SavedText { version, text }| Some(Saved { version, bytes: text.into_bytes() });
        match (self.functions.handover, self.functions.strings) {
            (Some(_), Some(strings)) => {
                Ok(self.with_headroom(|store| strings.snapshot.call(store, ()))?.map(saved))
            }
            (Some(handover), None) => self.with_headroom(|store| calls::save(handover.snapshot, store)),
            (None, _) => self.save(),
        }
    }

    pub(crate) fn work(&mut self) -> Result<Vec<Work>, Trap> {
        let Some(Handover { pending, .. }) = self.functions.handover else { return Ok(Vec::new()) };
        Ok(self.with_headroom(|store| pending.call(store, ()))?.into_iter().map(Work::from).collect())
    }

    pub(crate) fn prepare(&mut self, context: Context<'_>, with_init: bool) -> Result<Started, Trap> {
        let prepare = self.handover()?.prepare;
        self.enter(|store| prepare.call(store, (context, with_init))).map(|(result,)| result)
    }

    pub(crate) fn restore(&mut self, saved: &Saved) -> Result<Started, Trap> {
        if let Some(Strings { restore, .. }) = self.functions.strings
            && let Ok(text) = str::from_utf8(&saved.bytes)
        {
            let state = TextToRestore { version: saved.version, text };
            return self.enter(|store| restore.call(store, (state,))).map(|(result,)| result);
        }
        let restore = self.handover()?.restore;
        self.enter(|store| calls::restore(restore, store, (saved,))).map(|(result,)| result)
    }

    /// `handover.start`. If the guest reports a loss of state, stores that in `loss`, and calls `start` again
    /// to proceed anyway.
    pub(crate) fn start(&mut self, loss: &mut Option<String>) -> Result<Started, Trap> {
        let start = self.handover()?.start;
        let (started,) = self.enter(|store| start.call(store, ()))?;
        let Some(lost) = started.as_ref().err().and_then(|reason| reason.strip_prefix(LOSS_PREFIX)) else {
            return Ok(started);
        };
        *loss = Some(format!("the new plugin would lose state: {lost}"));
        self.enter(|store| start.call(store, ())).map(|(result,)| result)
    }

    pub(crate) fn set_probation(&mut self, is_on: bool) -> Result<(), Trap> {
        let Some(Handover { set_probation, .. }) = self.functions.handover else { return Ok(()) };
        self.enter(|store| set_probation.call(store, (is_on,)))
    }
}
