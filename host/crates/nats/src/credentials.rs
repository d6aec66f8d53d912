//! Answers a server's challenge with the current contents of the credential files, so that a renewal needs no
//! restart.

use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use async_nats::Auth;
use glomers_checker::input::read_text;
use nkeys::KeyPair;

use super::access::Access;

/// The credentials of one client.
pub(super) struct Credentials {
    /// The user, the password and the token.
    fixed: Auth,
    jwt: Option<Source>,
    nkey: Option<Source>,
}

impl Credentials {
    /// Collects the credentials. It reads the files once, so that an unusable file fails at startup.
    pub fn new(access: &Access) -> Result<Credentials> {
        let mut fixed = Auth::new();
        match access.user()? {
            (None, Some(_)) => bail!("--password requires --user"),
            (token, None) => fixed.token = token,
            both => (fixed.username, fixed.password) = both,
        }
        fixed.token = access.token.clone().or(fixed.token);
        let [jwt, nkey] = [&access.credentials, &access.nkey].map(|path| path.as_deref().map(Source::new));
        let credentials = Credentials { fixed, jwt, nkey };
        credentials.authenticate(&[])?;
        Ok(credentials)
    }

    /// Builds the credentials for one connection attempt, and signs the server's `nonce` if there is a key.
    pub fn authenticate(&self, nonce: &[u8]) -> Result<Auth> {
        let mut auth = self.fixed.clone();
        if let Some(file) = &self.nkey {
            let key = file.read().and_then(|seed| Ok(KeyPair::from_seed(seed.trim())?));
            let key = key.with_context(|| format!("cannot read the key in {file}"))?;
            (auth.nkey, auth.signature) = (Some(key.public_key()), Some(key.sign(nonce)?));
        }
        if let Some(file) = &self.jwt {
            let parsed = file.read().and_then(|text| parse_creds(&text));
            let (jwt, key) = parsed.with_context(|| format!("cannot use the credentials in {file}"))?;
            (auth.jwt, auth.signature) = (Some(jwt), Some(key.sign(nonce)?));
        }
        Ok(auth)
    }
}

/// A `.creds` file has a JWT and then a seed, each between two lines that start with dashes.
fn parse_creds(text: &str) -> Result<(String, KeyPair)> {
    let lines: Vec<_> = text.lines().map(str::trim).collect();
    let is_value = |line: &str| !line.is_empty() && !line.contains([' ', '*']);
    let mut blocks =
        lines.windows(3).filter(|it| it[0].starts_with("---") && is_value(it[1]) && it[2].starts_with("---"));
    let (jwt, seed) = blocks.next().zip(blocks.next()).context("expected a user JWT and an NKey seed")?;
    Ok((jwt[1].to_owned(), KeyPair::from_seed(seed[1])?))
}

/// A file with a secret or a certificate.
pub(super) struct Source {
    path: PathBuf,
    /// The contents of a pipe, such as `<(command)`, which can be read only once.
    piped: Option<String>,
}

impl Source {
    pub fn new(path: &Path) -> Source {
        Source { path: path.to_owned(), piped: if path.is_file() { None } else { read_text(path).ok() } }
    }

    /// Reads the file again, or returns the cached contents of a pipe.
    pub fn read(&self) -> Result<String> {
        Ok(self.piped.clone().map_or_else(|| read_text(&self.path), Ok)?)
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.path.display())
    }
}

/// Prints only the path, because the contents may be secret.
impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
