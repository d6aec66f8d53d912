//! Messages that wait side by side go to the guest in one call: a call costs as much as handling a small message.

use wasmtime::Result;
use wasmtime::error::Context;

use super::environment::Environment;
use super::{Node, Phase};
use crate::guest::{Answer, Answers, Entry, Host, Message, Trap};
use crate::protocol::Envelope;

/// More would save nothing, and all of them must be done in the time of one event.
const MAX_MESSAGES: usize = 16;

/// Long messages cost so much themselves that their calls do not matter.
const MAX_BYTES: usize = 16 << 10;

/// Messages for one call.
#[derive(Default)]
pub(super) struct Batch {
    /// Of each the sender's name and the body.
    pub text: String,
    pub entries: Vec<Entry>,
}

impl Batch {
    pub fn push(&mut self, Message { src, request, body }: Message<'_>) {
        self.text.push_str(src);
        self.text.push_str(body);
        self.entries.push(Entry { src: src.len() as u32, body: body.len() as u32, request });
    }

    pub fn is_full(&self) -> bool {
        self.entries.len() >= MAX_MESSAGES || self.text.len() >= MAX_BYTES
    }

    /// The message, if there is one and no other.
    pub fn only(&self) -> Option<Message<'_>> {
        let [Entry { src, request, .. }] = self.entries[..] else { return None };
        let (src, body) = self.text.split_at(src as usize);
        Some(Message { src, request, body })
    }

    pub fn clear(&mut self) {
        self.text.clear();
        self.entries.clear();
    }
}

impl<E: Environment> Node<E> {
    /// Takes a message that the guest may get together with others, and says whether it was one; all others are to be
    /// [received](Node::receive), after [`Node::receive_gathered`].
    pub fn gather(&mut self, now_ns: u64, message: &Envelope<'_>) -> bool {
        let Envelope { src, body, fields, .. } = message;
        // A recording needs single events, so that a rollback repeats only the one that crashed.
        let is_ordinary = matches!(self.phase, Phase::Running)
            && self.versions.pending.is_none()
            && self.versions.recording.is_none();
        if !is_ordinary || !self.guest.takes_batches() || fields.in_reply_to.is_some() || fields.is("init") {
            return false;
        }
        self.set_now(now_ns);
        let request = self.core().open_request(src, fields.msg_id.clone(), now_ns);
        self.batch.push(Message { src, request, body });
        true
    }

    /// Whether [`Node::receive_gathered`] is due.
    pub fn has_gathered_enough(&self) -> bool {
        self.batch.is_full()
    }

    /// Hands the guest what was gathered, which is one event: if it traps, none of it has an effect.
    pub fn receive_gathered(&mut self) -> Result<(), Trap> {
        let batch = std::mem::take(&mut self.batch);
        let handled = match batch.only() {
            Some(message) => self.event(|guest| guest.on_message(message)),
            None if batch.entries.is_empty() => Ok(()),
            None => self.event(|guest| {
                let answers = guest.on_messages(&batch.text, &batch.entries)?;
                give(&answers, guest.host()).map_err(|error| Trap::new(error.to_string()))
            }),
        };
        self.batch = batch;
        handled?;
        self.batch.clear();
        Ok(())
    }

    /// After a trap in [`Node::receive_gathered`]: who sent the message that the guest died of, if it was alone.
    pub fn fatal_sender(&self) -> Option<&str> {
        self.batch.only().map(|message| message.src)
    }
}

/// Sends the answers that a guest has given together.
fn give(answers: &Answers, host: &mut dyn Host) -> Result<()> {
    let mut rest = &answers.text[..];
    for Answer { request, body } in &answers.answers {
        let (body, after) =
            rest.split_at_checked(*body as usize).context("the plugin returned a reply without a body")?;
        host.reply(*request, body)?;
        rest = after;
    }
    Ok(())
}
