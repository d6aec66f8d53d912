//! Delivers messages that arrive together in one call, because a call into the guest costs as much as
//! handling a small message.

use glomers_protocol::Envelope;
use wasmtime::Result;
use wasmtime::error::Context;

use super::environment::Environment;
use super::{Node, Phase};
use crate::guest::{Answer, Answers, Entry, Host, Message, Trap};

/// Larger batches would save no time, and a whole batch must finish within the time limit of one event.
const MAX_MESSAGES: usize = 16;

/// Batching does not help with long messages: the call overhead is negligible next to the cost of handling
/// them.
const MAX_BYTES: usize = 16 << 10;

/// The messages that one call into the guest delivers.
#[derive(Default)]
pub(super) struct Batch {
    /// Each message's sender and body, concatenated.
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

    /// The message, if the batch holds exactly one.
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
    /// Adds a message to the batch, or returns false if it cannot be batched. In that case, call
    /// [`Node::receive_gathered`] and then pass the message to [`Node::receive`].
    pub fn gather(&mut self, now_ns: u64, message: &Envelope<'_>) -> bool {
        let Envelope { src, body, fields, .. } = message;
        // Do not batch while recording: a rollback must redeliver only the message that crashed.
        let is_ordinary =
            matches!(self.phase, Phase::Running) && self.swap.is_calm() && !self.runner.is_recording();
        if !is_ordinary
            || !self.runner.guest.takes_batches()
            || fields.in_reply_to.is_some()
            || fields.is("init")
        {
            return false;
        }
        self.set_now(now_ns);
        let request = self.core().open_request(src, fields.msg_id.clone(), now_ns);
        self.batch.push(Message { src, request, body });
        true
    }

    /// Whether the batch is full, so that the driver should call [`Node::receive_gathered`].
    pub fn has_gathered_enough(&self) -> bool {
        self.batch.is_full()
    }

    /// Delivers the batch to the guest as one event. If the guest traps, none of the messages has an effect.
    pub fn receive_gathered(&mut self) -> Result<(), Trap> {
        let batch = std::mem::take(&mut self.batch);
        let handled = match batch.only() {
            Some(message) => self.call_guest(|guest| guest.on_message(message)),
            None if batch.entries.is_empty() => Ok(()),
            None => self.call_guest(|guest| {
                let answers = guest.on_messages(&batch.text, &batch.entries)?;
                send_replies(&answers, guest.host()).map_err(|error| Trap::new(error.to_string()))
            }),
        };
        self.batch = batch;
        handled?;
        self.batch.clear();
        self.check_invariants();
        Ok(())
    }

    /// After a trap in [`Node::receive_gathered`], the sender of the fatal message, if the batch held only
    /// one.
    pub fn fatal_sender(&self) -> Option<&str> {
        self.batch.only().map(|message| message.src)
    }
}

/// Sends the replies that the guest returned for a batch.
fn send_replies(answers: &Answers, host: &mut dyn Host) -> Result<()> {
    let mut rest = &answers.text[..];
    for Answer { request, body } in &answers.answers {
        let (body, after) =
            rest.split_at_checked(*body as usize).context("the plugin returned a reply without a body")?;
        host.reply(*request, body)?;
        rest = after;
    }
    Ok(())
}
