//! Connects to the NATS servers: their addresses, authentication, TLS, and the errors when they are
//! unreachable.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use async_nats::connection::State;
use async_nats::{AuthError, Client, ConnectErrorKind, ConnectOptions, Event, ServerAddr};
use futures_util::StreamExt;
use glomers_protocol::without_secrets;
use percent_encoding::percent_decode_str;
use tokio::sync::mpsc;

use super::credentials::Credentials;

/// How often the client pings an idle server. Three missed replies end the connection. The default of NATS
/// takes minutes to detect a dead server, which is too slow for a protocol that elects leaders.
const PING_INTERVAL: Duration = Duration::from_secs(2);

/// How long to wait for a server to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The longest time between two attempts to reach a server.
const MAX_DELAY: Duration = Duration::from_secs(1);

/// The capacity of the client library's queue for each subscription. The library drops the excess without
/// counting it, so the queue must not fill up before [`super::inbox`] drains it.
const SUBSCRIPTION_CAPACITY: usize = 1 << 20;

/// The capacity of the queue of connection events.
const MAX_EVENTS: usize = 64;

/// The addresses of the NATS servers, and optional credentials for them.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// The URLs of one or more servers, in the order in which they are tried.
    pub servers: Vec<String>,
    /// A `.creds` file: a JWT and its key.
    pub credentials: Option<PathBuf>,
    /// A file with the seed of an NKey.
    pub nkey: Option<PathBuf>,
    /// A user name. Without a password, it is sent as a token.
    pub user: Option<String>,
    /// The user's password.
    pub password: Option<String>,
    /// An authentication token.
    pub token: Option<String>,
    /// The TLS settings.
    pub tls: Tls,
}

/// The TLS settings of a connection. Setting any of them makes TLS mandatory.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    /// Whether to refuse a connection without TLS.
    pub is_required: bool,
    /// Whether the handshake precedes the server's `INFO`, as a server with `handshake_first` expects.
    pub is_first: bool,
    /// A file of CA certificates to trust in addition to the system's.
    pub authorities: Option<PathBuf>,
    /// The client's own certificate and its key.
    pub certificate: Option<(PathBuf, PathBuf)>,
}

/// The events of a connection, such as disconnections, for the caller to log.
pub type Events = mpsc::Receiver<Event>;

impl Access {
    /// Connects, or fails with a one-line error. It does not keep retrying, because a user is waiting for the
    /// command.
    pub async fn connect(&self) -> Result<Client> {
        self.connect_once(self.options()?).await
    }

    pub(super) async fn connect_once(&self, options: ConnectOptions) -> Result<Client> {
        self.connect_with(options.max_reconnects(self.servers.len())).await
    }

    /// Tries each server once. The options decide whether the client later reconnects.
    pub(super) async fn connect_with(&self, options: ConnectOptions) -> Result<Client> {
        let connected = options.name("host").connect(self.addresses()?).await;
        connected.map_err(|error| {
            let is_silent = error.kind() == ConnectErrorKind::TimedOut;
            let hint = if is_silent { " (a server with handshake_first needs --tlsfirst)" } else { "" };
            anyhow::anyhow!(
                "cannot reach {}: {}{hint}",
                self.redacted_urls(),
                with_flag_names(&error.to_string())
            )
        })
    }

    /// Connects in the background, and reconnects whenever the connection breaks. The returned events report
    /// each change.
    pub async fn stay_connected(&self, name: &str) -> Result<(Client, Events)> {
        self.stay_connected_with(self.options()?.name(name)).await
    }

    pub(super) async fn stay_connected_with(&self, options: ConnectOptions) -> Result<(Client, Events)> {
        let (sender, events) = mpsc::channel(MAX_EVENTS);
        let options = options.retry_on_initial_connect().event_callback(move |event| {
            let sender = sender.clone();
            async move {
                // Drop the event if the queue is full, so that a slow reader cannot block the client.
                let _ = sender.try_send(event);
            }
        });
        Ok((options.connect(self.addresses()?).await?, events))
    }

    /// Lists valid server URLs without their credentials, for use in messages. A part without a scheme may be
    /// the rest of a password that has a comma.
    pub fn redacted_urls(&self) -> String {
        let urls = self.servers.chunk_by(|_, next| !next.contains("://"));
        urls.map(|parts| without_secrets(&parts.join(","))).collect::<Vec<_>>().join(", ")
    }

    /// Parses the URLs. The error quotes nothing, because any part of a malformed URL may be a secret.
    pub fn addresses(&self) -> Result<Vec<ServerAddr>> {
        ensure!(!self.servers.is_empty(), "no NATS server given; pass --nats URL or set NATS_URL");
        let parse = |(index, url): (usize, &String)| {
            // After one of these characters, the start of the credentials would be taken for a host.
            let has_comma = !url.contains("://")
                && self.servers[..index].last().is_some_and(|it| it.contains("://") || !it.contains('@'));
            let user = url.split_once("://").map_or(&**url, |it| it.1).rsplit_once('@');
            let is_cut = user.is_some_and(|(user, _)| has_comma || user.contains(['/', '?', '#', '\\']));
            url.parse().ok().filter(|_| !is_cut).context(
                "--nats or NATS_URL has an invalid URL; expected one such as nats://127.0.0.1:4222, with any user, \
                 password or token percent-encoded",
            )
        };
        self.servers.iter().enumerate().map(parse).collect()
    }

    /// Returns the user name and password from the flags, or else from a server's URL. The NATS tools accept
    /// credentials in a URL, but the client library ignores them.
    pub(super) fn user(&self) -> Result<(Option<String>, Option<String>)> {
        let in_url = self.addresses()?.into_iter().find(ServerAddr::has_user_pass);
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        Ok(match in_url.filter(|_| self.user.is_none()) {
            Some(url) => (url.username().map(decode), url.password().map(decode)),
            None => (self.user.clone(), self.password.clone()),
        })
    }

    pub(super) fn options(&self) -> Result<ConnectOptions> {
        let credentials = Credentials::new(self)?;
        let authenticate = move |nonce: Vec<u8>| {
            std::future::ready(
                credentials.authenticate(&nonce).map_err(|error| AuthError::new(format!("{error:#}"))),
            )
        };
        let mut options = ConnectOptions::with_auth_callback(authenticate)
            .ping_interval(PING_INTERVAL)
            .connection_timeout(CONNECT_TIMEOUT)
            .retain_servers_order()
            .subscription_capacity(SUBSCRIPTION_CAPACITY)
            .reconnect_delay_callback(|attempts| match attempts {
                0 | 1 => Duration::ZERO,
                _ => MAX_DELAY.min(Duration::from_millis(50 * attempts as u64)),
            });
        let Tls { is_required, is_first, authorities, certificate } = &self.tls;
        if *is_first {
            options = options.tls_first();
        }
        if let Some(file) = authorities {
            options = options.tls_client_config(super::tls::config(file, certificate.as_ref())?);
        } else if let Some((certificate, key)) = certificate {
            options = options.add_client_certificate(certificate.clone(), key.clone());
        }
        Ok(if *is_required { options.require_tls(true) } else { options })
    }
}

/// Rewrites an error of the client library so that it names the host's flags instead of the library's
/// functions.
fn with_flag_names(error: &str) -> String {
    const FLAGS: [(&str, &str); 4] = [
        ("require_tls(true)", "--tls"),
        ("tls_client_config()", "--tlsca"),
        ("add_client_certificate()", "--tlscert"),
        ("; tls_optional() leaves TLS to each server", "; omit the flag, or enable TLS on the server"),
    ];
    FLAGS.iter().fold(error.to_owned(), |text, (function, flag)| text.replace(function, flag))
}

/// Returns when the server has handled all that this client has sent, and the client has all that the server had
/// sent until then, such as its account's `max_payload`. The client's own `flush` does not wait for the server.
pub async fn round_trip(client: &Client) {
    let inbox = client.new_inbox();
    let echo = async {
        let mut echoes = client.subscribe(inbox.clone()).await.ok()?;
        client.publish(inbox, "".into()).await.ok()?;
        echoes.next().await
    };
    if client.connection_state() == State::Connected {
        let _ = tokio::time::timeout(CONNECT_TIMEOUT, echo).await;
    }
}

/// Returns the name of the connected server. An unnamed server uses its long generated ID, which is
/// shortened.
pub(super) fn server_name(client: &Client) -> String {
    let info = client.server_info();
    if info.server_name == info.server_id {
        info.server_name.chars().take(8).collect()
    } else {
        info.server_name
    }
}
