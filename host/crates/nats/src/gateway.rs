//! The port of `--listen`, which turns each `POST /` into one NATS request to the node.
//!
//! It has its own thread and connection, so it also serves on a standby, and outlasts a change of role.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use async_nats::connection::State;
use async_nats::{Client, RequestErrorKind, Subject};
use glomers_protocol::ErrorCode;
use glomers_services::kv;
use hyper::body::{Body, Incoming};
use hyper::header::{ALLOW, AUTHORIZATION, HeaderValue, ORIGIN, WWW_AUTHENTICATE};
use hyper::{Method, Request, Response, StatusCode};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use super::access::Access;
use super::http::{self, CLIENT_TIMEOUT, next_chunk};
use super::outcomes::ErrorReply;

/// The largest body of a request, unless the NATS server's `max_payload` is smaller.
const MAX_BODY_BYTES: usize = 1 << 20;

/// The limit on the bodies of all requests in progress.
const MAX_TOTAL_BYTES: usize = 32 << 20;

/// How long to wait for a reply if the node has no request timeout.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// Where a node takes requests over HTTP.
pub struct Listen {
    /// A host and a port.
    pub address: String,
    /// The bearer token that each request must have, if any.
    pub token: Option<String>,
}

/// Dropping it closes the port, and waits for the requests in progress.
pub(super) struct Gateway {
    pub address: SocketAddr,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

struct Forwarder {
    client: Client,
    subject: Subject,
    /// Hashes are compared in constant time.
    token: Option<blake3::Hash>,
    timeout: Duration,
    memory: Semaphore,
}

/// The status of a request that the gateway answers itself, and the reason.
type Refusal = (StatusCode, String);

impl Gateway {
    pub fn start(
        listen: &Listen,
        access: &Access,
        subject: String,
        request_timeout: Duration,
    ) -> Result<Gateway> {
        let listener = TcpListener::bind(&listen.address)
            .with_context(|| format!("cannot listen on {}", listen.address))?;
        let address = listener.local_addr()?;
        ensure!(
            listen.token.is_some() || address.ip().is_loopback(),
            "other machines can reach --listen {address}, so it needs a token; set GLOMERS_LISTEN_TOKEN, or listen on 127.0.0.1"
        );
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let forwarder = Arc::new(Forwarder {
            client: runtime.block_on(access.stay_connected(&format!("{subject} --listen")))?.0,
            subject: subject.into(),
            token: listen.token.as_ref().map(|token| blake3::hash(token.as_bytes())),
            // The node's own error comes first, unless the node has failed.
            timeout: if request_timeout.is_zero() {
                MAX_WAIT
            } else {
                request_timeout + Duration::from_secs(1)
            },
            memory: Semaphore::new(MAX_TOTAL_BYTES),
        });
        let (listener, (stop, stopped)) =
            (runtime.block_on(async { http::register(&listener) })?, oneshot::channel());
        let serve = http::serve(listener, move |request| Arc::clone(&forwarder).respond(request), stopped);
        let thread = thread::Builder::new().name("listen".into()).spawn(move || runtime.block_on(serve))?;
        Ok(Gateway { address, running: Some((stop, thread)) })
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            let _ = (stop.send(()), thread.join());
        }
    }
}

/// The status of a node's reply. 503 must mean that nothing has happened.
fn status_of(reply: &str) -> StatusCode {
    match ErrorReply::parse(reply).map(|error| error.code.0) {
        None => StatusCode::OK,
        Some(0) => StatusCode::GATEWAY_TIMEOUT,
        Some(10 | 12) => StatusCode::BAD_REQUEST,
        Some(11) => StatusCode::SERVICE_UNAVAILABLE,
        Some(20) => StatusCode::NOT_FOUND,
        Some(21 | 22 | 30) => StatusCode::CONFLICT,
        Some(_) => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

impl Forwarder {
    async fn respond(self: Arc<Self>, request: Request<Incoming>) -> Response<String> {
        let (status, body) = match self.forward(request).await {
            Ok(reply) => (status_of(&reply), reply),
            Err((status @ StatusCode::GATEWAY_TIMEOUT, text)) => {
                (status, kv::error(ErrorCode::TIMEOUT, &text))
            }
            Err((status @ StatusCode::SERVICE_UNAVAILABLE, text)) => {
                (status, kv::error(ErrorCode::TEMPORARILY_UNAVAILABLE, &text))
            }
            Err((status, text)) => (status, kv::error(ErrorCode::MALFORMED_REQUEST, &text)),
        };
        let mut response = http::response(status, "application/json", body + "\n");
        response.headers_mut().extend(match status {
            StatusCode::UNAUTHORIZED => Some((WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"))),
            StatusCode::METHOD_NOT_ALLOWED => Some((ALLOW, HeaderValue::from_static("POST"))),
            _ => None,
        });
        response
    }

    fn admit(&self, request: &Request<Incoming>) -> Result<(), Refusal> {
        let given =
            request.headers().get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
        let given = given.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let (status, text) = if request.headers().contains_key(ORIGIN) {
            (StatusCode::FORBIDDEN, "a web page may not call this node; omit the header Origin")
        } else if self.token.is_some()
            && self.token != given.map(|(_, token)| blake3::hash(token.trim().as_bytes()))
        {
            (StatusCode::UNAUTHORIZED, "send the node's token in the header `Authorization: Bearer TOKEN`")
        } else if request.uri().path() != "/" {
            (StatusCode::NOT_FOUND, "this port takes only `POST /`")
        } else if request.method() != Method::POST {
            (StatusCode::METHOD_NOT_ALLOWED, "this port takes only `POST /`")
        } else {
            return Ok(());
        };
        Err((status, text.to_owned()))
    }

    /// Sends the request at most once, and returns the node's reply.
    async fn forward(&self, request: Request<Incoming>) -> Result<String, Refusal> {
        self.admit(&request)?;
        let unavailable =
            |text: &str| (StatusCode::SERVICE_UNAVAILABLE, format!("{text}; the request was not delivered"));
        let (mut incoming, limit) = (request.into_body(), MAX_BODY_BYTES.min(self.client.max_payload()));
        let (mut body, mut memory) =
            (Vec::new(), self.memory.try_acquire_many(0).expect("it is never closed"));
        let read = async {
            while body.len() as u64 + incoming.size_hint().lower() <= limit as u64 {
                let chunk = next_chunk(&mut incoming).await;
                let Some(chunk) = chunk.map_err(|error| (StatusCode::BAD_REQUEST, error.to_string()))? else {
                    return Ok(());
                };
                memory.merge(
                    self.memory
                        .try_acquire_many(chunk.len() as u32)
                        .map_err(|_| unavailable("the node is overloaded"))?,
                );
                body.extend_from_slice(&chunk);
            }
            Err((StatusCode::PAYLOAD_TOO_LARGE, format!("a request may have at most {limit} bytes")))
        };
        let is_slow =
            |_| (StatusCode::REQUEST_TIMEOUT, format!("the body did not arrive within {CLIENT_TIMEOUT:?}"));
        timeout(CLIENT_TIMEOUT, read).await.map_err(is_slow)??;
        // The client would keep the request, and send it when it has reconnected.
        if self.client.connection_state() != State::Connected {
            return Err(unavailable("the node has no connection to a NATS server"));
        }
        let request = async_nats::Request::new().payload(body.into()).timeout(None);
        match timeout(self.timeout, self.client.send_request(self.subject.clone(), request)).await {
            Ok(Ok(reply)) => Ok(String::from_utf8_lossy(&reply.payload).into_owned()),
            Ok(Err(error)) if error.kind() == RequestErrorKind::NoResponders => {
                Err(unavailable("no process of the node is serving"))
            }
            _ => Err((
                StatusCode::GATEWAY_TIMEOUT,
                "the node did not reply; the request may or may not have taken effect".to_owned(),
            )),
        }
    }
}
