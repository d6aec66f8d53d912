//! The subjects and requests of JetStream's API, in the connected server's domain or in another.

use std::time::Duration;

use async_nats::{Client, Request, RequestErrorKind};
use serde::Deserialize;
use serde_json::Value;

/// A connection to one JetStream domain.
#[derive(Clone)]
pub(crate) struct JetStream {
    pub client: Client,
    domain: Option<String>,
}

/// Why a request failed.
#[derive(Deserialize)]
pub(crate) struct ApiError {
    /// JetStream's code, or [`NO_RESPONSE`].
    pub err_code: u32,
    pub description: String,
}

pub(super) const NO_RESPONSE: u32 = 0;

impl JetStream {
    pub fn new(client: Client, domain: Option<String>) -> JetStream {
        JetStream { client, domain }
    }

    /// Whether the buckets are certainly on the connected server alone.
    pub(super) fn is_single_server(&self) -> bool {
        let server = self.client.server_info();
        server.jetstream && server.cluster.is_none() && self.domain.is_none()
    }

    /// Whether the buckets may be beyond the connection of a leaf node.
    pub(super) fn is_remote(&self) -> bool {
        self.domain.is_some() || !self.client.server_info().jetstream
    }

    /// The subject of an endpoint such as `STREAM.INFO.name`.
    pub(crate) fn api_subject(&self, endpoint: &str) -> String {
        match &self.domain {
            Some(domain) => format!("$JS.{domain}.API.{endpoint}"),
            None => format!("$JS.API.{endpoint}"),
        }
    }

    /// Where to publish an entry that is stored under `subject`. Only the API's subjects cross into another
    /// domain.
    pub(super) fn write_subject(&self, subject: String) -> String {
        if self.domain.is_some() { self.api_subject(&subject) } else { subject }
    }

    pub(crate) async fn request(
        &self,
        endpoint: &str,
        body: &Value,
        timeout: Duration,
    ) -> Result<Value, ApiError> {
        let request = Request::new().payload(body.to_string().into()).timeout(Some(timeout));
        self.send(self.api_subject(endpoint), request).await
    }

    /// Sends a request to any subject on which JetStream replies.
    pub(crate) async fn send(&self, subject: String, request: Request) -> Result<Value, ApiError> {
        let unanswered = |description| ApiError { err_code: NO_RESPONSE, description };
        let reply = self.client.send_request(subject.clone(), request).await.map_err(|error| {
            unanswered(match (error.kind(), &self.domain) {
                (RequestErrorKind::NoResponders, _) if !subject.starts_with('$') => {
                    "it has no leader; check that most NATS servers run".to_owned()
                }
                (RequestErrorKind::NoResponders, None) => {
                    "no reachable NATS server has JetStream enabled; start the servers with --jetstream, or on \
                     a leaf node pass --js-domain".to_owned()
                }
                (RequestErrorKind::NoResponders, Some(domain)) => {
                    format!("no reachable NATS server has the JetStream domain {domain}; check --js-domain")
                }
                _ => format!(
                    "JetStream is not responding ({error}); check that a majority of the NATS servers is \
                     running, and that this user may publish to {subject}"
                ),
            })
        })?;
        let malformed = |error| unanswered(format!("cannot parse JetStream's response: {error}"));
        let reply: Value = serde_json::from_slice(&reply.payload).map_err(malformed)?;
        match reply.get("error") {
            Some(error) => Err(ApiError::deserialize(error).map_err(malformed)?),
            None => Ok(reply),
        }
    }
}
