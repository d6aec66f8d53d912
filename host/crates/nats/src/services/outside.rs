//! Calls to the services that the operator names with `--service`. Each is sent at most once, and error 11 means
//! that it was not sent.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use async_nats::connection::State;
use async_nats::{Client, RequestErrorKind};
use glomers_checker::input::read_text;
use glomers_protocol::{Body, ErrorCode, json, quote, without_ids};
use glomers_services::kv;
use hyper::header::{CONTENT_TYPE, HOST, HeaderName, HeaderValue};
use hyper::{HeaderMap, Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use url::{Host, Position, Url};

use crate::http::next_chunk;
use crate::outcomes::ErrorReply;

/// How long a connection may take, and how long a whole call.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const CALL_TIMEOUT: Duration = Duration::from_secs(60);

const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// An HTTP status other than 2xx becomes the error with this code plus the status. Such a code is indefinite.
const FIRST_CUSTOM_CODE: u32 = 1000;

/// A service outside the cluster.
#[derive(Clone)]
pub struct Outside {
    /// The name by which the plugin calls it.
    pub name: &'static str,
    address: Address,
    /// A file with a header on each line. Each call reads it, so that a renewal needs no restart.
    headers: Option<PathBuf>,
}

#[derive(Clone)]
enum Address {
    Nats(String),
    Http(Url, Option<TlsConnector>),
}

fn failure(code: ErrorCode, text: impl Display) -> ErrorReply {
    ErrorReply { code, text: format!("{text:#}") }
}

fn unsent(reason: impl Display) -> ErrorReply {
    failure(ErrorCode::TEMPORARILY_UNAVAILABLE, format_args!("the call was not sent: {reason:#}"))
}

fn unknown(reason: impl Display) -> ErrorReply {
    failure(ErrorCode::CRASH, format_args!("the call may or may not have taken effect: {reason:#}"))
}

/// The error quotes nothing, because any part of the file may be a secret.
fn read_headers(path: &Path) -> Result<HeaderMap> {
    let text = read_text(path).with_context(|| format!("cannot read {}", path.display()))?;
    let parse = |(line, number): (&str, usize)| {
        let header = line.split_once(':').and_then(|(name, value)| {
            HeaderName::try_from(name.trim()).ok().zip(HeaderValue::try_from(value.trim()).ok())
        });
        header
            .with_context(|| format!("line {number} of {} must have the form `Name: value`", path.display()))
    };
    text.lines().zip(1..).filter(|(line, _)| !line.trim().is_empty()).map(parse).collect()
}

impl Address {
    fn parse(text: &str) -> Result<Address> {
        if let Some(subject) = text.strip_prefix("nats:").filter(|it| !it.starts_with("//")) {
            let is_plain =
                |token: &str| !matches!(token, "" | "*" | ">") && !token.contains(char::is_whitespace);
            ensure!(
                subject.split('.').all(is_plain),
                "the subject must have no wildcard, space or empty part"
            );
            return Ok(Address::Nats(subject.to_owned()));
        }
        let url = Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
        let url = url.context(
            "the address must be nats:SUBJECT or an https:// URL; a plugin can play a service only in tests",
        )?;
        ensure!(
            url.username().is_empty() && url.password().is_none(),
            "put the credentials in a file, and pass --service-headers"
        );
        let is_local = match url.host() {
            Some(Host::Ipv4(address)) => address.is_loopback(),
            Some(Host::Ipv6(address)) => address.is_loopback(),
            host => host == Some(Host::Domain("localhost")),
        };
        let tls = match url.scheme() {
            "https" => Some(Arc::new(crate::tls::with_system_roots()?).into()),
            _ if is_local => None,
            _ => bail!("http:// is allowed only for this machine; use https://"),
        };
        Ok(Address::Http(url, tls))
    }
}

impl Outside {
    /// Fails unless the address and the file are usable. The error does not quote them.
    pub fn new(name: &str, address: &str, headers: Option<PathBuf>) -> Result<Outside> {
        headers.as_deref().map(read_headers).transpose()?;
        // The metrics keep the name for as long as the process runs.
        Ok(Outside { name: name.to_owned().leak(), address: Address::parse(address)?, headers })
    }

    /// Sends a message of the plugin, and returns the body of the reply without `in_reply_to`.
    pub(super) async fn call(&self, client: &Client, body: &str) -> String {
        let reply = timeout(CALL_TIMEOUT, self.exchange(client, body)).await;
        let reply = reply.unwrap_or_else(|_| {
            Err(failure(ErrorCode::TIMEOUT, format_args!("no response within {CALL_TIMEOUT:?}")))
        });
        reply.unwrap_or_else(|ErrorReply { code, text }| kv::error(code, &text))
    }

    async fn exchange(&self, client: &Client, body: &str) -> Result<String, ErrorReply> {
        let headers =
            self.headers.as_deref().map(read_headers).transpose().map_err(unsent)?.unwrap_or_default();
        let (is_call, body) =
            (Body::scan(body).is_ok_and(|it| it.msg_id.is_some()), without_ids(body).map_err(unsent)?);
        let (status, response) = match &self.address {
            Address::Nats(subject) => {
                (StatusCode::OK, publish(client, subject.clone(), &headers, body, is_call).await?)
            }
            Address::Http(url, tls) => post(url, tls.as_ref(), headers, body).await?,
        };
        let text = String::from_utf8_lossy(&response);
        let reply = without_ids(if text.trim().is_empty() { "{}" } else { &text });
        let has_code = json::field(&text, "code").is_some_and(|code| code.parse::<u32>().is_ok());
        match (ErrorReply::parse(&text), reply) {
            // The service says that it has done nothing, but the call was sent.
            (Some(ErrorReply { code: ErrorCode::TEMPORARILY_UNAVAILABLE, text }), Ok(_)) => {
                Err(failure(ErrorCode::ABORT, text))
            }
            (Some(_), Ok(reply)) if has_code => Ok(reply),
            _ if !status.is_success() => {
                let code = ErrorCode(FIRST_CUSTOM_CODE + u32::from(status.as_u16()));
                Err(failure(code, format_args!("HTTP {status}: {}", quote(&text))))
            }
            (None, Ok(reply)) => Ok(reply),
            _ => Err(unknown(format_args!("the response is {}", quote(&text)))),
        }
    }
}

async fn publish(
    client: &Client,
    subject: String,
    headers: &HeaderMap,
    body: String,
    is_call: bool,
) -> Result<Vec<u8>, ErrorReply> {
    // The client would keep the message, and send it when it has reconnected.
    if client.connection_state() != State::Connected {
        return Err(unsent("the node has no connection to a NATS server"));
    }
    let mut map = async_nats::HeaderMap::new();
    headers
        .iter()
        .for_each(|(name, value)| map.append(name.as_str(), &*String::from_utf8_lossy(value.as_bytes())));
    if !is_call {
        return client
            .publish_with_headers(subject, map, body.into())
            .await
            .map(|()| Vec::new())
            .map_err(unsent);
    }
    let request = async_nats::Request::new().headers(map).payload(body.into()).timeout(None);
    client.send_request(subject, request).await.map(|reply| reply.payload.into()).map_err(|error| match error
        .kind()
    {
        RequestErrorKind::NoResponders => unsent("nothing listens on the service's subject"),
        RequestErrorKind::MaxPayloadExceeded => failure(ErrorCode::MALFORMED_REQUEST, error),
        _ => unknown(error),
    })
}

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

async fn connect(url: &Url, tls: Option<&TlsConnector>) -> Result<Box<dyn Socket>> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned();
    let socket = TcpStream::connect((&*host, url.port_or_known_default().unwrap_or_default())).await?;
    socket.set_nodelay(true)?;
    Ok(match tls {
        Some(tls) => Box::new(tls.connect(host.try_into()?, socket).await?),
        None => Box::new(socket),
    })
}

/// Each call has its own connection. On a reused one, a failure would not show whether the call was sent.
async fn post(
    url: &Url,
    tls: Option<&TlsConnector>,
    headers: HeaderMap,
    body: String,
) -> Result<(StatusCode, Vec<u8>), ErrorReply> {
    let request = Request::post(&url[Position::BeforePath..Position::AfterQuery]);
    let request = request.header(HOST, &url[Position::BeforeHost..Position::AfterPort]);
    let mut request = request.header(CONTENT_TYPE, "application/json").body(body).map_err(unsent)?;
    request.headers_mut().extend(headers);
    let socket = timeout(CONNECT_TIMEOUT, connect(url, tls)).await;
    let socket = socket
        .unwrap_or_else(|_| Err(anyhow!("no connection within {CONNECT_TIMEOUT:?}")))
        .map_err(unsent)?;
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(socket)).await.map_err(unsent)?;
    let mut task = tokio::task::JoinSet::new();
    task.spawn(connection);
    let (head, mut incoming) = sender.send_request(request).await.map_err(unknown)?.into_parts();
    let mut response = Vec::new();
    while let Some(chunk) = next_chunk(&mut incoming).await.map_err(unknown)? {
        response.extend_from_slice(&chunk);
        if response.len() > MAX_RESPONSE_BYTES {
            return Err(unknown(format_args!("the response exceeds {MAX_RESPONSE_BYTES} bytes")));
        }
    }
    Ok((head.status, response))
}
