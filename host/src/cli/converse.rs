//! `host converse`: a written conversation with a plugin, checked against what the plugin sends.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use glomers_checker::input::read_text;

use crate::conversation;
use crate::guest::Limits;
use crate::node::Timeouts;

use super::plugin::{self, setting};
use super::terminal::say;
use super::units::duration_or_zero;

/// Hold a written conversation with one node, and see whether it answers as written.
///
/// In the file, `> MESSAGE` is sent to the node, and `< MESSAGE` is what it must send next; `+ 500ms` lets virtual time
/// pass; `#` begins a comment. Messages are whole lines of Maelstrom's protocol, compared by structure; "*" stands for any
/// value. `= STATE` is what the node must show of its state, where keys that are not mentioned do not matter. `! always:
/// NAME` is an assertion that the node breaks here, `! sometimes: NAME` one that it has met by now.
/// Exit status 1 if the node does anything else.
#[derive(Args)]
pub(super) struct Arguments {
    /// The conversation.
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// The plugin: a path, or a bare name (`echo` for `plugins/echo.wasm`).
    #[arg(long, value_name = "FILE")]
    plugin: String,

    /// A setting for the plugin. May be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    settings: Vec<(String, String)>,

    /// How long after init to hold back what the plugin sends to nodes and services, unless a message comes first.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration_or_zero)]
    cluster_wait: Duration,

    /// How long a client's request may wait for its answer.
    #[arg(long, value_name = "TIME", default_value = "4900ms", value_parser = duration_or_zero)]
    request_timeout: Duration,
}

pub(super) fn run(arguments: Arguments) -> Result<ExitCode> {
    let Arguments { file, plugin, settings, cluster_wait, request_timeout } = arguments;
    let timeouts = Timeouts { cluster_wait, request_timeout };
    let text = read_text(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let plugin = plugin::load(&plugin::find(&plugin)?, 1)?;
    let messages = conversation::hold(&plugin, Limits::default(), timeouts, settings, &text)
        .with_context(|| file.display().to_string())?;
    ensure!(
        messages > 0,
        "{} checks nothing: it expects no message from the node; add a `>` line with `init` and a `<` line with the reply",
        file.display()
    );
    say(&format!("{}: as written, {messages} messages from the node", file.display()))?;
    Ok(ExitCode::SUCCESS)
}
