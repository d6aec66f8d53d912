//! `host call`: sends a request to a node of a running cluster, and prints the reply.

use std::io::{self, Read};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use async_nats::{Client, StatusCode};
use clap::Args;
use futures_util::StreamExt;
use glomers_nats::fragments::{self, MAX_MESSAGE_BYTES, Reassembler, SendError};
use glomers_nats::names::{FRAGMENTS_SUFFIX, Names};
use glomers_nats::{round_trip, runtime, status};
use glomers_protocol::{Body, HOST, json};

use super::nats::{Nats, name};
use super::terminal::print_verbatim;
use super::units::duration;

/// The value of BODY that means "read standard input".
const STDIN: &str = "-";

/// Send a request to a node of a running cluster and print the reply.
///
/// Exit status: 0 if the node replied, 1 if the reply is an error or no reply arrived.
#[derive(Args)]
pub(super) struct Arguments {
    /// Name of the node.
    #[arg(value_name = "NODE", value_parser = name)]
    node: String,

    /// Request body as a JSON object, or `-` to read it from standard input.
    ///
    /// A `msg_id` is added if the body has none. Standard input can hold up to 64 MiB.
    #[arg(value_name = "BODY", value_parser = body)]
    body: String,

    /// Time limit for the reply.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    timeout: Duration,

    #[command(flatten)]
    nats: Nats,
}

fn body(text: &str) -> Result<String, String> {
    if text == STDIN { Ok(text.to_owned()) } else { with_msg_id(text) }
}

/// Adds a `msg_id` if there is none. The rest stays as typed, so numbers keep all their digits.
fn with_msg_id(text: &str) -> Result<String, String> {
    let (text, ..) = encoding_rs::UTF_8.decode(text.as_bytes());
    let text = text.trim();
    Body::scan(text).map_err(|error| format!("must be a JSON object: {error}"))?;
    // Valid JSON has line breaks only between tokens. Without them, a reply that quotes the request fits one
    // line.
    let text = text.replace(['\r', '\n'], "");
    if json::field(&text, "msg_id").is_some() {
        return Ok(text);
    }
    let members = text[1..text.len() - 1].trim();
    let comma = if members.is_empty() { "" } else { "," };
    Ok(format!(r#"{{{members}{comma}"msg_id":1}}"#))
}

fn read_body() -> Result<String> {
    let mut bytes = Vec::new();
    glomers_checker::input::decoded(io::stdin())
        .take(MAX_MESSAGE_BYTES as u64 + 1)
        .read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= MAX_MESSAGE_BYTES, too_large());
    with_msg_id(str::from_utf8(&bytes).context("must be UTF-8")?).map_err(anyhow::Error::msg)
}

fn too_large() -> String {
    format!("the request exceeds the limit of {} MiB; split it into smaller ones", MAX_MESSAGE_BYTES >> 20)
}

pub(super) fn run(arguments: Arguments) -> Result<ExitCode> {
    let Arguments { node, body, timeout, nats } = arguments;
    let body = if body == STDIN { read_body().context("standard input")? } else { body };
    let answer = runtime()?.block_on(async {
        let (client, names) = (nats.connect().await?, nats.names());
        // An account's limit on the size of a message arrives after the connection has opened.
if body.len() > SMALL_BYTES {
            round_trip(&client).await;
        }
        let Ok(answer) = tokio::time::timeout(timeout, request(&client, &names, &node, &body)).await else {
            bail!("{node} did not reply within {timeout:?}; the request may or may not have taken effect")
        };
        if let Some(answer) = answer? {
            return Ok(answer);
        }
        let reports = status::reports(&client, &names).await?;
        if reports.iter().any(|it| it.status.node == node && it.replica.is_some()) {
            bail!("node {node} had no active process, so the request was not delivered; try again, or see `{HOST} cluster status`");
        }
        let mut running: Vec<_> = reports.into_iter().map(|report| report.status.node).collect();
        running.dedup();
        let running = if running.is_empty() { "none".to_owned() } else { running.join(", ") };
        bail!("node {node} of the cluster {} is not running; running nodes: {running}", names.cluster())
    })?;
    print_verbatim(&answer)?;
    let is_error = Body::scan(&answer).is_ok_and(|answer| answer.is("error"));
    Ok(if is_error { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// No NATS server has a limit below this.
const SMALL_BYTES: usize = 256;

/// Returns the reply, or `None` if the node is not listening.
async fn request(client: &Client, names: &Names, node: &str, body: &str) -> Result<Option<String>> {
    let subject = names.subject(node).expect("a node has a subject");
    let inbox = client.new_inbox() + FRAGMENTS_SUFFIX;
    let mut replies = client.subscribe(inbox.clone()).await?;
    fragments::publish(client, subject.into(), inbox.into(), body.as_bytes()).await.map_err(|error| {
        match error {
            SendError::TooLarge => anyhow!(too_large()),
            _ => anyhow!("cannot send the request to {node}; check the connection to the NATS server"),
        }
    })?;
    let mut reassembler = Reassembler::default();
    while let Some(message) = replies.next().await {
        if message.status == Some(StatusCode::NO_RESPONDERS) {
            return Ok(None);
        }
        if let Some(reply) = reassembler.push(message) {
            return Ok(Some(String::from_utf8_lossy(&reply.payload).into_owned()));
        }
    }
    bail!("the connection to the NATS server closed before {node} replied")
}
