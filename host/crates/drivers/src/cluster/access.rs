//! The way to the NATS servers: which they are, how one proves who one is, and what is told when they are out of reach.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use async_nats::{AuthError, Client, ConnectErrorKind, ConnectOptions, Event, ServerAddr};
use glomers_protocol::without_secrets;
use percent_encoding::percent_decode_str;
use tokio::sync::mpsc;

use super::credentials::Credentials;

/// How often a silent server is asked whether it is there. After three unanswered ones the connection counts as broken; NATS
/// itself waits minutes, which is long for a protocol that elects leaders.
const PING_INTERVAL: Duration = Duration::from_secs(2);

/// How long to wait for a server that does not take a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The longest time between two attempts to reach a server.
const MAX_DELAY: Duration = Duration::from_secs(1);

/// Messages of a subscription that nobody has taken yet. The library drops more without counting them, so there is room for all that
/// come until [`super::inbox`] has had its turn.
const MAX_UNTAKEN: usize = 1 << 20;

/// Events that wait to be told.
const MAX_EVENTS: usize = 64;

/// Servers, and credentials for them. What is not given is not used.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// One or more, in the order in which they are tried.
    pub servers: Vec<String>,
    /// A `.creds` file: a JWT and its key.
    pub credentials: Option<PathBuf>,
    /// A file with the seed of an NKey.
    pub nkey: Option<PathBuf>,
    /// A user's name; without a password, a token.
    pub user: Option<String>,
    /// The user's password.
    pub password: Option<String>,
    /// A token.
    pub token: Option<String>,
    /// How TLS is used, if it must be.
    pub tls: Tls,
}

/// What TLS needs. Anything that is set makes it obligatory.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    /// Whether it must be used.
    pub is_required: bool,
    /// Certificates to trust beside the system's.
    pub authorities: Option<PathBuf>,
    /// The client's own certificate and its key.
    pub certificate: Option<(PathBuf, PathBuf)>,
}

/// What happens to a connection, for its user to tell.
pub type Events = mpsc::Receiver<Event>;

/// How a connection begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Handshake {
    /// The server introduces itself in plain text, and TLS may follow.
    #[default]
    InfoFirst,
    /// TLS comes first, as a server with `handshake_first` expects.
    TlsFirst,
}

/// [`Access::connect`] with a choice of the handshake. It is not a method, which would become part of the released API.
pub async fn connect(access: &Access, handshake: Handshake) -> Result<Client> {
    access.connect_once(access.options(handshake)?).await
}

impl Access {
    /// Connects now, or fails in a line. For a command that somebody waits for.
    pub async fn connect(&self) -> Result<Client> {
        connect(self, Handshake::default()).await
    }

    pub(super) async fn connect_once(&self, options: ConnectOptions) -> Result<Client> {
        let connected =
            options.name("host").max_reconnects(self.servers.len()).connect(self.addresses()?).await;
        connected.map_err(|error| {
            let is_silent = error.kind() == ConnectErrorKind::TimedOut;
            let hint = if is_silent { " (a server with handshake_first needs --tlsfirst)" } else { "" };
            anyhow::anyhow!("cannot reach {}: {}{hint}", self.told(), by_flags(&error.to_string()))
        })
    }

    /// Connects as soon as a server can be reached, and again whenever the connection breaks. The events tell how it goes.
    pub async fn stay_connected(&self, name: &str) -> Result<(Client, Events)> {
        self.stay_connected_with(self.options(Handshake::default())?.name(name)).await
    }

    pub(super) async fn stay_connected_with(&self, options: ConnectOptions) -> Result<(Client, Events)> {
        let (tell, events) = mpsc::channel(MAX_EVENTS);
        let options = options.retry_on_initial_connect().event_callback(move |event| {
            let tell = tell.clone();
            async move {
                // Who does not keep up has been told enough.
                let _ = tell.try_send(event);
            }
        });
        Ok((options.connect(self.addresses()?).await?, events))
    }

    /// The servers, for people: without the passwords that their URLs may have.
    pub(super) fn told(&self) -> String {
        self.servers.iter().map(|url| without_secrets(url)).collect::<Vec<_>>().join(", ")
    }

    fn addresses(&self) -> Result<Vec<ServerAddr>> {
        ensure!(!self.servers.is_empty(), "no NATS server given; pass --nats URL or set NATS_URL");
        let parse = |url: &String| {
            url.parse().with_context(|| {
                format!(
                    "{} is not the URL of a NATS server; expected one such as nats://127.0.0.1:4222",
                    without_secrets(url)
                )
            })
        };
        self.servers.iter().map(parse).collect()
    }

    /// The user and the password. The library does not look for them in a URL, where NATS's own tools take them too.
    pub(super) fn user(&self) -> Result<(Option<String>, Option<String>)> {
        let in_url = self.addresses()?.into_iter().find(ServerAddr::has_user_pass);
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        Ok(match in_url.filter(|_| self.user.is_none()) {
            Some(url) => (url.username().map(decode), url.password().map(decode)),
            None => (self.user.clone(), self.password.clone()),
        })
    }

    pub(super) fn options(&self, handshake: Handshake) -> Result<ConnectOptions> {
        let credentials = Credentials::new(self)?;
        let authenticate = move |nonce: Vec<u8>| {
            std::future::ready(
                credentials.answer(&nonce).map_err(|error| AuthError::new(format!("{error:#}"))),
            )
        };
        let mut options = ConnectOptions::with_auth_callback(authenticate)
            .ping_interval(PING_INTERVAL)
            .connection_timeout(CONNECT_TIMEOUT)
            .retain_servers_order()
            .subscription_capacity(MAX_UNTAKEN)
            .reconnect_delay_callback(|attempts| match attempts {
                0 | 1 => Duration::ZERO,
                _ => MAX_DELAY.min(Duration::from_millis(50 * attempts as u64)),
            });
        if handshake == Handshake::TlsFirst {
            options = options.tls_first();
        }
        let Tls { is_required, authorities, certificate } = &self.tls;
        if let Some(file) = authorities {
            options = options.tls_client_config(super::tls::config(file, certificate.as_ref())?);
        } else if let Some((certificate, key)) = certificate {
            options = options.add_client_certificate(certificate.clone(), key.clone());
        }
        Ok(if *is_required { options.require_tls(true) } else { options })
    }
}

/// An error of the client library, with the flags in the place of its own functions.
fn by_flags(error: &str) -> String {
    const FLAGS: [(&str, &str); 4] = [
        ("require_tls(true)", "--tls"),
        ("tls_client_config()", "--tlsca"),
        ("add_client_certificate()", "--tlscert"),
        ("; tls_optional() leaves TLS to each server", "; omit the flag, or enable TLS on the server"),
    ];
    FLAGS.iter().fold(error.to_owned(), |text, (function, flag)| text.replace(function, flag))
}

/// What the server is called; where nobody has given it a name, the first letters of the one it has made up.
pub(super) fn server_name(client: &Client) -> String {
    let info = client.server_info();
    if info.server_name == info.server_id {
        info.server_name.chars().take(8).collect()
    } else {
        info.server_name
    }
}
