//! Counts the replies to clients, and replies in the plugin's place when an outside client would otherwise
//! get nothing.

use std::time::Instant;

use glomers_protocol::{ErrorCode, MsgId, is_client, json};
use glomers_services::{in_reply_to, kv};

use super::Server;
use crate::names::awaits_reply;
use crate::outcomes::ErrorReply;

impl Server {
    /// Records the outcomes of the client requests that the outbox replies to.
    pub(super) fn record_replies(&mut self) {
        for (client, body) in self.node.outbox().messages().filter(|(dest, _)| is_client(dest)) {
            let Some(request) = json::field(body, "in_reply_to") else {
                self.has_called_clients |= json::field(body, "msg_id").is_some();
                continue;
            };
            self.requests.close(client, request);
            let error = ErrorReply::parse(body).inspect(|error| self.metrics.error_reply(error.code));
            self.health.lock().record_reply(Instant::now(), (client, request), error);
        }
    }

    /// Replies with error 0 to the outside requests whose deadline is not after `until_ns`.
    pub(super) async fn expire_requests(&mut self, until_ns: u64, reason: &str) {
        while let Some((client, msg_id)) = self.requests.pop_expired(until_ns) {
            let (code, text) =
                (ErrorCode::TIMEOUT, format!("{reason}; the request may or may not have taken effect"));
            self.reply_error(&client, Some(&MsgId::Other(msg_id.clone().into())), code, &text).await;
            self.health.lock().record_reply(
                Instant::now(),
                (&client, &msg_id),
                Some(ErrorReply { code, text }),
            );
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
        if let Err(reason) = self.wire.send_final(client, in_reply_to(msg_id, kv::error(code, text))).await {
            self.lost(reason, &format!("an error reply to {client}"), 1);
        }
    }
}
