//! Counts the replies to clients, and replies in the plugin's place when an outside client would otherwise
//! get nothing.

use std::time::Instant;

use glomers_protocol::{ErrorCode, MsgId, json};
use glomers_services::{in_reply_to, kv};

use super::Server;
use crate::names::awaits_reply;
use crate::outcomes::ErrorReply;
use crate::replica::Outgoing;

impl Server<'_> {
    /// Notes a message from the plugin to a client, so that the host does not reply to the same request.
    pub(super) fn close_request(&mut self, client: &str, body: &str) {
        match json::field(body, "in_reply_to") {
            Some(request) => self.requests.close(client, request),
            None => self.has_called_clients |= json::field(body, "msg_id").is_some(),
        }
    }

    /// Records the outcome of a request, if this message to its client is a reply.
    pub(super) fn record_reply(&mut self, client: &str, body: &str) {
        let Some(request) = json::field(body, "in_reply_to") else { return };
        let error = ErrorReply::parse(body).inspect(|error| self.metrics.error_reply(error.code));
        self.record_outcome((client, request), error);
    }

    fn record_outcome(&mut self, request: (&str, &str), error: Option<ErrorReply>) {
        let (mut health, now) = (self.health.lock(), Instant::now());
        if let Some((kind, began)) = health.request_types.find(request) {
            self.metrics.request_ended(kind, now - began, error.as_ref().map(|error| error.code));
        }
        health.record_reply(now, request, error);
    }

    /// Replies with error 0 to the outside requests whose deadline is not after `until_ns`.
    pub(super) async fn expire_requests(&mut self, until_ns: u64, reason: &str) {
        while let Some((client, msg_id)) = self.requests.pop_expired(until_ns) {
            let (code, text) =
                (ErrorCode::TIMEOUT, format!("{reason}; the request may or may not have taken effect"));
            self.reply_error(&client, Some(&MsgId::Other(msg_id.clone().into())), code, &text).await;
            self.record_outcome((&client, &msg_id), Some(ErrorReply { code, text }));
        }
    }

    /// Sends an error of the host to `client`, if it is outside the cluster and has a reply subject.
    pub(super) async fn reply_error(
        &mut self,
        client: &str,
        msg_id: Option<&MsgId>,
        code: ErrorCode,
        text: &str,
    ) {
        if !awaits_reply(client) {
            return;
        }
        self.metrics.error_reply(code);
        self.post(Outgoing::Error, client, &in_reply_to(msg_id, kv::error(code, text))).await;
    }
}
