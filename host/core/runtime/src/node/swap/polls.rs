//! Stops the loops that poll, so that a swap can end them although they never sleep.
//!
//! A task **polls** if the same replies make it repeat the same calls, and do nothing else. Any other call
//! may be in the middle of a job, which the next version would repeat or lose. The node withholds a call that
//! looks like a poll, and confirms that in a copy before it drops the call.

use std::sync::Arc;

use crate::guest::{Failure, Plugin, Saved};
use crate::node::Environment;
use crate::node::calls::Replies;
use crate::node::core::Core;
use crate::node::outbox::Mark;
use crate::node::runner::Runner;
use crate::node::runner::copies::{Instance, snapshot};

/// How many times a copy must repeat the same calls before they count as polling.
const ROUNDS: usize = 32;

/// The replies that the guest has received while a swap is pending, from which the node recognizes polling.
#[derive(Clone, Default)]
pub struct Polls {
    replies: Arc<Replies>,
    /// Whether a withheld call has turned out not to be a poll. If so, no further calls are withheld in this
    /// window.
    pub is_refuted: bool,
}

impl Polls {
    /// Stores the reply to a call, and returns true. For a timeout it returns false, because the next equal
    /// call is a retry and not a poll.
    pub fn keep_reply(&mut self, digest: u64, outcome: &Result<&str, Failure>) -> bool {
        let replies = Arc::make_mut(&mut self.replies);
        let is_reply = replies.keep(digest, outcome);
        if !is_reply {
            replies.forget(digest);
        }
        is_reply
    }

    /// Whether an event has only repeated calls, including the one whose reply it handled. There are several
    /// if a loop polls all of its peers at once.
    fn may_be_polling(&self, answered: u64, calls: &[u64], messages: usize) -> bool {
        !self.is_refuted
            && calls.len() == messages
            && calls.contains(&answered)
            && calls.iter().all(|digest| self.replies.contains(*digest))
    }

    /// Withholds the calls that an event has just made, if they look like polls. `answered` is the hash of
    /// the call whose reply it handled. `newest` and `mark` are the last call ID and the outbox position
    /// before the event.
    pub fn withhold<E: Environment>(&self, core: &mut Core<E>, answered: u64, newest: u64, mark: Mark) {
        let calls = newest + 1..=core.calls.newest_call();
        let digests: Option<Vec<_>> = calls.clone().map(|call| Some(core.calls.get(call)?.1)).collect();
        if digests
            .is_some_and(|digests| self.may_be_polling(answered, &digests, core.outbox.count_since(mark)))
        {
            core.withhold_sent(calls, mark);
        }
    }

    /// Describes the withheld calls, unless a copy shows that they are polls: it repeats them for [`ROUNDS`]
    /// rounds, and only the first round changes its state, for example to store the time of the reply.
    pub fn unconfirmed<E: Environment>(&self, runner: &mut Runner<E>) -> Option<String> {
        let core = runner.core();
        let withheld = Some(core.gate.withheld()).filter(|it| !it.is_empty())?;
        let calls = core.calls.describe(|call| withheld.iter().any(|unsent| unsent.call == call))?;
        let world = core.present();
        let keeps_polling = runner.with_running_copy(world, |copy| {
            let mut state_after = |rounds: usize| {
                (0..rounds).all(|_| repeats_calls(copy, &self.replies)).then(|| snapshot(copy)).flatten()
            };
            state_after(1).is_some_and(|first| state_after(ROUNDS - 1) == Some(first))
        });
        (keeps_polling != Ok(true)).then_some(calls)
    }
}

/// Whether `plugin` makes each of these calls as soon as it has started with `saved`. Such a call is the first
/// step of its loop, so no acknowledged step is repeated if a rollback gives it up.
pub fn are_restarted<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    saved: &Saved,
    digests: &[u64],
) -> bool {
    let (newest, world) = (runner.core().calls.newest_call(), runner.core().present());
    let makes_all = runner.with_reloaded(plugin, saved, world, |copy| {
        let calls = &copy.host().core.calls;
        let first: Vec<_> = (newest + 1..=calls.newest_call()).filter_map(|call| calls.get(call)).collect();
        digests.iter().all(|digest| first.iter().any(|(_, made)| made == digest))
    });
    makes_all == Some(true)
}

/// Answers the withheld calls of a copy. Returns whether its only output is the same calls again.
fn repeats_calls<E: Environment>(copy: &mut Instance<E>, replies: &Replies) -> bool {
    let before = withheld_calls(copy);
    for &(digest, call) in &before {
        copy.host().core.calls.withdraw(call);
        let reply = replies.answer(call, digest);
        if copy.defer_timers().is_err() || reply.is_none_or(|reply| reply.deliver(copy).is_err()) {
            return false;
        }
    }
    let (after, core) = (withheld_calls(copy), &copy.host().core);
    core.outbox.is_empty()
        && core.scratch_disk.as_ref().is_none_or(|disk| disk.log.is_empty())
        && before.iter().map(|(digest, _)| digest).eq(after.iter().map(|(digest, _)| digest))
}

/// Returns the hash and the ID of each withheld call, sorted by hash.
fn withheld_calls<E: Environment>(copy: &mut Instance<E>) -> Vec<(u64, u64)> {
    let core = &copy.host().core;
    let withheld = core.gate.withheld().iter();
    let mut calls: Vec<_> = withheld.filter_map(|it| Some((core.calls.get(it.call)?.1, it.call))).collect();
    calls.sort_unstable();
    calls
}

#[cfg(test)]
mod tests {
    use glomers_protocol::ErrorCode;

    use super::*;
    use crate::node::calls::failure;

    #[test]
    fn an_event_may_be_a_poll_only_if_it_repeats_answered_calls_and_sends_nothing_else() {
        let mut polls = Polls::default();
        assert!(polls.keep_reply(1, &Ok("{}")));
        assert!(polls.keep_reply(2, &Err(failure(ErrorCode::KEY_DOES_NOT_EXIST, ""))));
        assert!(!polls.keep_reply(3, &Err(failure(ErrorCode::TIMEOUT, ""))));
        for row @ (calls, messages, expected) in [
            (&[1][..], 1, true),
            (&[2, 1], 2, true),
            (&[], 0, false),
            (&[2], 1, false),
            (&[1], 2, false),
            (&[1, 3], 2, false),
        ] {
            assert_eq!(polls.may_be_polling(1, calls, messages), expected, "{row:?}");
        }
    }
}
