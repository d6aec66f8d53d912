//! `host converse`: tests a plugin against a transcript of inputs and expected outputs.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use glomers_campaign::conversation;
use glomers_checker::input::read_text;
use glomers_runtime::guest::Limits;
use glomers_runtime::node::Timeouts;

use super::plugin::{self, setting};
use super::terminal::print_line;
use super::units::duration_or_zero;

/// Test one node against a transcript of inputs and expected outputs.
///
/// Each line of the transcript starts with a marker:
///
/// `> MESSAGE` sends a message to the node. Messages are complete lines of Maelstrom's protocol.
///
/// `< MESSAGE` is the next message that the node must send. Messages are compared as JSON, and "*" matches
/// any value.
///
/// `+ 500ms` advances virtual time.
///
/// `= STATE` is the state that the node must have. Keys that you omit are not compared.
///
/// `! always: NAME` expects the assertion NAME to fail at this point. `! sometimes: NAME` expects the
/// assertion NAME to have been true at least once before this point.
///
/// `#` starts a comment.
///
/// The exit status is 1 if the node deviates from the transcript.
#[derive(Args)]
pub(super) struct Arguments {
    /// Transcript file.
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Plugin to test: a name such as `echo`, a directory or a component.
    ///
    /// The name `echo` stands for `plugins/echo.wasm`. A name or a directory is built first.
    #[arg(long, value_name = "FILE")]
    plugin: String,

    /// Pass a setting to the plugin. Can be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    settings: Vec<(String, String)>,

    /// Time to queue the node's outgoing messages after init.
    ///
    /// Messages to other nodes and to services are queued until this time has passed or the node receives a
    /// message. `0s` disables the queue.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration_or_zero)]
    cluster_wait: Duration,

    /// Time after which a client request expires.
    ///
    /// A later reply is dropped. `0s` disables the timeout.
    #[arg(long, value_name = "TIME", default_value = "4900ms", value_parser = duration_or_zero)]
    request_timeout: Duration,
}

pub(super) fn run(arguments: Arguments) -> Result<ExitCode> {
    let Arguments { file, plugin, settings, cluster_wait, request_timeout } = arguments;
    let timeouts = Timeouts { cluster_wait, request_timeout };
    let text = read_text(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let plugin = plugin::load_for_check(&plugin::find(&plugin, plugin::Rebuild::Always)?)?;
    let messages = conversation::hold(&plugin, Limits::default(), timeouts, settings, &text)
        .with_context(|| file.display().to_string())?;
    ensure!(
        messages > 0,
        "{} checks nothing: it expects no message from the node; add a `>` line with `init` and a `<` line with the reply",
        file.display()
    );
    super::tested::note();
    print_line(&format!("{}: passed, {messages} messages from the node matched", file.display()))?;
    Ok(ExitCode::SUCCESS)
}
