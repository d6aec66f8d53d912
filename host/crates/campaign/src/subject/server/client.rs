//! The built-in client for servers. This module parses the `[server.client]` table, and embeds the client's
//! Go sources from the `client` directory.

use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use glomers_runtime::sandbox::Cache;
use glomers_toolchains::replace_file;
use serde::Deserialize;
use toml::Value;

use super::check_placeholders;

const SOURCES: [(&str, &str); 11] = [
    ("go.mod", include_str!("client/go.mod")),
    // Give the client its own `go.work`, because the cache directory may be inside the user's Go workspace.
    ("go.work", "go 1.21\n\nuse .\n"),
    ("call.go", include_str!("client/call.go")),
    ("cluster.go", include_str!("client/cluster.go")),
    ("damage.go", include_str!("client/damage.go")),
    ("main.go", include_str!("client/main.go")),
    ("pattern.go", include_str!("client/pattern.go")),
    ("protocols.go", include_str!("client/protocols.go")),
    ("start.go", include_str!("client/start.go")),
    ("template.go", include_str!("client/template.go")),
    ("timeout.go", include_str!("client/timeout.go")),
];

/// The placeholders that the client fills in for each request. Each may have the suffix `:base64`.
const FIELDS: [&str; 6] = ["key", "value", "from", "to", "length", "id"];

/// The allowed range of the `timeout` key.
const TIMEOUTS: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_secs(60);

/// The `[server.client]` table.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ClientTable {
    protocol: Protocol,
    /// The server's port: a number, or a string with placeholders such as `800{index}`.
    port: Value,
    write: Option<String>,
    write_ok: Option<Patterns>,
    read: Option<String>,
    read_ok: Option<Patterns>,
    missing: Option<Patterns>,
    refused: Option<Patterns>,
    cas: Option<String>,
    cas_ok: Option<Patterns>,
    cas_failed: Option<Patterns>,
    pub join: Option<String>,
    join_ok: Option<Patterns>,
    join_to: Option<JoinTarget>,
    greeting: Option<Patterns>,
    /// How long an operation may take, such as `3s`.
    timeout: Option<String>,
    #[serde(default)]
    headers: BTreeMap<String, String>,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
enum Protocol {
    Http,
    Resp,
    Line,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
enum JoinTarget {
    Cluster,
    Joiner,
}

#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "expected a pattern in quotes, or a list of patterns")]
enum Patterns {
    One(String),
    Several(Vec<String>),
}

impl Protocol {
    fn name(self) -> &'static str {
        match self {
            Protocol::Http => "http",
            Protocol::Resp => "resp",
            Protocol::Line => "line",
        }
    }

    /// Returns the default for a key that the table omits. `refused` has no default, because mistaking a
    /// reply for a refusal would make the checker report a false violation.
    fn default(self, key: &str) -> &'static [&'static str] {
        match (self, key) {
            (Protocol::Http, "write_ok") => &["2xx", "2xx OK", "2xx ok"],
            (Protocol::Http, "read_ok") => &["200 {value}"],
            (Protocol::Http, "missing") => &["404"],
            (Protocol::Http, "join_ok") => &["2xx *"],
            (Protocol::Resp, "write") => &["SET {key} {value}"],
            (Protocol::Resp, "read") => &["GET {key}"],
            (Protocol::Resp, "missing") => &["(nil)"],
            (_, "write_ok" | "join_ok") => &["OK"],
            (_, "read_ok") => &["{value}"],
            _ => &[],
        }
    }
}

impl ClientTable {
    /// Validates the table, and converts it to command-line arguments for the built-in client.
    pub fn arguments(&self) -> Result<Vec<String>> {
        let mut arguments = vec![
            format!("protocol={}", self.protocol.name()),
            format!("addresses={{nodes( ):{{node}}:{}}}", self.port()?),
            "index={index}".to_owned(),
        ];
        self.check_keys()?;
        for (key, given) in
            [("write", &self.write), ("read", &self.read), ("cas", &self.cas), ("join", &self.join)]
        {
            if let Some(template) = given.as_deref().or(self.protocol.default(key).first().copied()) {
                self.check_template(key, template).with_context(|| format!("`{key}`"))?;
                arguments.push(format!("{key}={template}"));
            }
        }
        for (key, given) in [
            ("write_ok", &self.write_ok),
            ("read_ok", &self.read_ok),
            ("missing", &self.missing),
            ("refused", &self.refused),
            ("cas_ok", &self.cas_ok),
            ("cas_failed", &self.cas_failed),
            ("join_ok", &self.join_ok),
            ("greeting", &self.greeting),
        ] {
            let patterns = match given {
                Some(Patterns::One(pattern)) => vec![pattern.as_str()],
                Some(Patterns::Several(patterns)) => patterns.iter().map(String::as_str).collect(),
                None => self.protocol.default(key).to_vec(),
            };
            ensure!(
                given.is_none() || !patterns.is_empty() || !key.ends_with("_ok"),
                "`{key}` needs a pattern"
            );
            for pattern in patterns {
                self.check_pattern(key, pattern).with_context(|| format!("`{key}`"))?;
                arguments.push(format!("{key}={pattern}"));
            }
        }
        for (name, value) in &self.headers {
            let header = format!("{name}: {value}");
            ensure!(!header.contains(char::is_control), "`headers`: {header:?} has a control character");
            check_fields(&header, &FIELDS).context("`headers`")?;
            arguments.push(format!("headers={header}"));
        }
        arguments.extend((self.join_to == Some(JoinTarget::Joiner)).then(|| "join_to=joiner".to_owned()));
        if let Some(text) = &self.timeout {
            let timeout = humantime::parse_duration(text).ok().filter(|timeout| TIMEOUTS.contains(timeout));
            let timeout = timeout.with_context(|| {
                format!("`timeout`: {text:?} is not a time from 10ms to 1m, such as \"3s\"")
            })?;
            arguments.push(format!("timeout={}", timeout.as_millis()));
        }
        Ok(arguments)
    }

    fn port(&self) -> Result<String> {
        let port = self.port.as_str().map_or_else(|| self.port.to_string(), str::to_owned);
        let example = port.replace("{index}", "0").replace("{number}", "1");
        ensure!(
            example.parse::<u16>().is_ok_and(|port| port > 0),
            "`port`: {port} is no port; write, for example, 8080 or \"800{{index}}\""
        );
        Ok(port)
    }

    /// Fails if a required key is missing, or if a key would have no effect.
    fn check_keys(&self) -> Result<()> {
        let is = |protocol| self.protocol == protocol;
        for (key, given, example) in [("write", &self.write, "{key} {value}"), ("read", &self.read, "{key}")]
        {
            let verb = match (self.protocol, key) {
                (Protocol::Http, "write") => "PUT /kv/",
                (Protocol::Http, _) => "GET /kv/",
                (_, "write") => "SET ",
                _ => "GET ",
            };
            ensure!(
                given.is_some() || is(Protocol::Resp),
                "`{key}` is missing; write, for example, {key} = \"{verb}{example}\""
            );
        }
        let has_cas = [self.cas.is_some(), self.cas_ok.is_some(), self.cas_failed.is_some()];
        ensure!(
            has_cas == [has_cas[0]; 3],
            "`cas`, `cas_ok` and `cas_failed` need each other; give all or none"
        );
        ensure!(
            self.join.is_some() || self.join_ok.is_none() && self.join_to.is_none(),
            "`join_ok` and `join_to` need `join`"
        );
        ensure!(self.headers.is_empty() || is(Protocol::Http), "`headers` needs protocol = \"http\"");
        ensure!(self.greeting.is_none() || is(Protocol::Line), "`greeting` needs protocol = \"line\"");
        ensure!(
            self.missing.is_some() || !is(Protocol::Line),
            "`missing` is missing; give the reply to a read of a key that was never written"
        );
        Ok(())
    }

    fn check_template(&self, key: &str, template: &str) -> Result<()> {
        let (needed, allowed): (&[&str], &[&str]) = match key {
            "read" => (&["key"], &["key", "id"]),
            "write" => (&["key", "value"], &["key", "value", "length", "id"]),
            "cas" => (&["key", "from", "to"], &["key", "from", "to", "length", "id"]),
            _ => (&[], &["id"]),
        };
        let is_present = |field: &&&str| {
            has_field(template, field) || self.headers.values().any(|header| has_field(header, field))
        };
        check_fields(template, allowed)?;
        if let Some(field) = needed.iter().find(|field| !is_present(field)) {
            bail!("{template:?} lacks {{{field}}}");
        }
        let mut words = template.split_whitespace();
        let (method, path) = (words.next().context("it is empty")?, words.next().unwrap_or_default());
        ensure!(
            self.protocol != Protocol::Http
                || method.bytes().all(|byte| byte.is_ascii_uppercase()) && path.starts_with('/'),
            "{template:?} must be a method, a path and perhaps a body, as in \"PUT /kv/{{key}} {{value}}\""
        );
        Ok(())
    }

    fn check_pattern(&self, key: &str, pattern: &str) -> Result<()> {
        check_fields(pattern, if key == "missing" { &["key", "id"] } else { &FIELDS })?;
        ensure!(key != "read_ok" || has_field(pattern, "value"), "{pattern:?} lacks {{value}}");
        let status = pattern.split_whitespace().next().unwrap_or_default().as_bytes();
        let is_status = matches!(status, [b'1'..=b'5', b'0'..=b'9' | b'x', b'0'..=b'9' | b'x']);
        ensure!(
            self.protocol != Protocol::Http || is_status,
            "{pattern:?} must begin with a status, as in \"503\" or \"5xx *not leader*\""
        );
        Ok(())
    }
}

fn has_field(text: &str, field: &str) -> bool {
    text.contains(&format!("{{{field}}}")) || text.contains(&format!("{{{field}:base64}}"))
}

/// Rejects a word in braces that is neither in `fields` nor a node placeholder such as `{node}`.
fn check_fields(text: &str, fields: &[&str]) -> Result<()> {
    let without = |text: String, field: &&str| {
        text.replace(&format!("{{{field}}}"), "0").replace(&format!("{{{field}:base64}}"), "0")
    };
    let rest = fields.iter().fold(text.to_owned(), without);
    if check_placeholders(&rest).is_err() || FIELDS.iter().any(|field| rest.contains(&format!("{{{field}:")))
    {
        let names: Vec<_> = fields.iter().map(|field| format!("{{{field}}}")).collect();
        bail!("{text:?} has an invalid placeholder; use {}, or one such as {{node}}", names.join(", "));
    }
    Ok(())
}

/// Writes the client's Go sources into the cache, and returns their directory.
pub(super) fn unpack() -> Result<PathBuf> {
    let cache = Cache::for_user();
    let cache = cache.directory().context("there is no cache directory to build in; set GLOMERS_CACHE")?;
    let version = blake3::hash(format!("{SOURCES:?}").as_bytes()).to_hex();
    let directory = std::path::absolute(cache)?.join(format!("built-in-client-{}", &version[..8]));
    fs::create_dir_all(&directory)
        .with_context(|| format!("cannot write to {}; set GLOMERS_CACHE", directory.display()))?;
    for (name, text) in SOURCES {
        let path = directory.join(name);
        if !fs::read(&path).is_ok_and(|old| old == text.as_bytes()) {
            replace_file(&path, text.as_bytes())?;
        }
    }
    Ok(directory)
}
