//! The options for connecting to NATS. The flags and environment variables follow those of the NATS tools.

use std::path::PathBuf;

use clap::Args;
use glomers_nats::names::{self, Names};
use glomers_nats::{Access, Tls};

/// The default cluster name.
const CLUSTER: &str = "glomers";

/// The options for connecting to a cluster over NATS.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "NATS")]
pub(super) struct Nats {
    /// NATS server URLs, nearest first.
    #[arg(
        long = "nats",
        value_name = "URL,URL",
        value_delimiter = ',',
        env = unless_empty("NATS_URL"),
        hide_env_values = true,
        default_value = "nats://127.0.0.1:4222"
    )]
    servers: Vec<String>,

    /// Name of the cluster.
    ///
    /// Clusters with different names can share NATS servers without receiving each other's messages.
    #[arg(long, value_name = "NAME", default_value = CLUSTER, value_parser = name)]
    cluster: String,

    /// User name, or a token if no password is given.
    #[arg(long, value_name = "NAME", env = unless_empty("NATS_USER"), hide_env_values = true, allow_hyphen_values = true)]
    user: Option<String>,

    /// Password for --user.
    ///
    /// Prefer the environment variable, because other users of the machine can see command lines.
    #[arg(long, value_name = "PASSWORD", env = unless_empty("NATS_PASSWORD"), hide_env_values = true, requires = "user")]
    #[arg(allow_hyphen_values = true)]
    password: Option<String>,

    /// Authentication token.
    #[arg(long, value_name = "TOKEN", env = unless_empty("NATS_TOKEN"), hide_env_values = true, conflicts_with = "user")]
    #[arg(allow_hyphen_values = true)]
    token: Option<String>,

    /// NATS credentials file (.creds).
    #[arg(long, value_name = "FILE", env = unless_empty("NATS_CREDS"))]
    creds: Option<PathBuf>,

    /// File that contains an NKey seed.
    #[arg(long, value_name = "FILE", env = unless_empty("NATS_NKEY"))]
    nkey: Option<PathBuf>,

    /// Require TLS.
    ///
    /// Without this flag, TLS is used only if the server asks for it.
    #[arg(long)]
    tls: bool,

    /// Start TLS before the server's greeting.
    ///
    /// A server with `handshake_first` needs this. It implies --tls.
    #[arg(long)]
    tlsfirst: bool,

    /// CA certificates to trust in addition to the system's.
    #[arg(long, value_name = "FILE", env = unless_empty("NATS_CA"))]
    tlsca: Option<PathBuf>,

    /// Client certificate to present to the server.
    #[arg(long, value_name = "FILE", env = unless_empty("NATS_CERT"), requires = "tlskey")]
    tlscert: Option<PathBuf>,

    /// Private key for --tlscert.
    #[arg(long, value_name = "FILE", env = unless_empty("NATS_KEY"), requires = "tlscert")]
    tlskey: Option<PathBuf>,
}

/// The variable from which a flag takes its value. An empty one counts as unset.
pub(super) fn unless_empty(variable: &'static str) -> Option<&'static str> {
    std::env::var_os(variable).is_none_or(|value| !value.is_empty()).then_some(variable)
}

/// Validates a name for use as part of a NATS subject.
pub(super) fn name(text: &str) -> Result<String, String> {
    names::check(text).map(|()| text.to_owned())
}

impl Nats {
    /// The names of the cluster's NATS subjects.
    pub fn names(&self) -> Names {
        Names::new(&self.cluster)
    }

    /// Connects to the NATS servers.
    pub async fn connect(&self) -> anyhow::Result<async_nats::Client> {
        self.access().connect().await
    }

    /// The server URLs, credentials and TLS settings.
    pub fn access(&self) -> Access {
        Access {
            servers: self.servers.clone(),
            credentials: self.creds.clone(),
            nkey: self.nkey.clone(),
            user: self.user.clone(),
            password: self.password.clone(),
            token: self.token.clone(),
            tls: Tls {
                is_required: self.tls,
                is_first: self.tlsfirst,
                authorities: self.tlsca.clone(),
                certificate: self.tlscert.clone().zip(self.tlskey.clone()),
            },
        }
    }
}
