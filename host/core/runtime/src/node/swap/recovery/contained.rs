//! Makes a crash fail only its request, on a node that [contains crashes](Environment::contains_crashes).
//!
//! An instance is unusable after a trap, so the node rebuilds it from the recording, as if the request had never
//! arrived. That is slow, and the recording soon ends, so a driver can first try a request in a copy.

use std::time::Duration;

use glomers_protocol::{Envelope, ErrorCode};

use crate::guest::{Level, Trap};
use crate::node::calls::CallKind;
use crate::node::runner::Runner;
use crate::node::runner::copies::Instance;
use crate::node::swap::crashed;
use crate::node::{Environment, Event};

/// A longer trial proves nothing, because its handler may wait for the copy's clock, which stands still.
const MAX_TRIAL: Duration = Duration::from_millis(100);

/// How many of a handler's syncs a trial completes.
const MAX_SYNCS: usize = 16;

/// Removes the earlier events of a crashed handler from the recording, and returns its request if it has one.
/// Returns `None` if the crash cannot be undone.
pub(super) fn forget<E: Environment>(runner: &mut Runner<E>, event: &Event<'_>) -> Option<Option<u64>> {
    if let Event::Message { request, .. } = event {
        return Some(*request);
    }
    let (request, events) = crashed::handler_of(runner, event)?;
    runner.forget(&events).then_some(Some(request))
}

/// Rebuilds the instance without a [forgotten](forget) request. If another event depended on it, the node must end.
pub(super) fn undo<E: Environment>(
    runner: &mut Runner<E>,
    request: Option<u64>,
    trap: Trap,
) -> Result<(), Trap> {
    runner.begin_pause();
    if runner.replay().is_err() {
        return Err(trap);
    }
    fail(runner, request, &trap);
    runner.log_pause(runner.paused_ns, "to undo the crash");
    Ok(())
}

/// Replies to a request whose crash has left no trace in the guest.
fn fail<E: Environment>(runner: &mut Runner<E>, request: Option<u64>, trap: &Trap) {
    runner.undone_crashes += 1;
    runner.log(Level::Error, &format!("the plugin crashed on a message, which was undone: {}", trap.reason));
    // A client can repeat its request at any rate.
    if runner.undone_crashes.is_power_of_two() {
        trap.frames.iter().for_each(|frame| runner.log(Level::Error, &format!("    at {frame}")));
    }
    request.into_iter().for_each(|it| runner.core().fail_request(it, ErrorCode::CRASH, &trap.reason));
}

/// Tries a message in a copy of the guest. If that crashes, this fails the request and returns true.
pub fn fails_in_copy<E: Environment>(runner: &mut Runner<E>, now_ns: u64, message: &Envelope<'_>) -> bool {
    let Envelope { src, body, fields, .. } = message;
    let handle = |copy: &mut Instance<E>| -> Result<(), Trap> {
        let core = &mut copy.host().core;
        let (newest, request) =
            (core.calls.newest_call(), core.open_request(src, fields.msg_id.clone(), now_ns));
        Event::Message { src: src.clone(), request, body: (*body).into() }.deliver(copy)?;
        for _ in 0..MAX_SYNCS {
            let calls = &mut copy.host().core.calls;
            let is_sync = |call: &u64| matches!(calls.get(*call), Some((CallKind::Sync, _)));
            let Some(sync) = (newest + 1..=calls.newest_call()).find(is_sync) else { break };
            calls.withdraw(sync);
            Event::Synced(sync).deliver(copy)?;
        }
        Ok(())
    };
    let world = runner.core().present();
    let outcome = runner.with_running_copy(world, |copy| {
        copy.within(MAX_TRIAL, handle).err().map(|it| (it.reason, it.frames))
    });
    let Ok(Some((reason, frames))) = outcome else {
        runner.forget_failures();
        return false;
    };
    let request = runner.core().open_request(src, fields.msg_id.clone(), now_ns);
    fail(runner, request, &Trap { reason, frames, cause: None });
    true
}
