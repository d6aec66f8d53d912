//! `host cluster export` and `import`: copy a replicated node's disk to a directory, and back.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use bytesize::ByteSize;
use clap::Args;
use glomers_nats::replica::transfer::{Copied, Transfer};
use glomers_nats::runtime;

use crate::cli::nats::{Nats, name};
use crate::cli::serve::cluster_directory;
use crate::cli::terminal::{note, print_line};

#[derive(Args)]
pub(super) struct Arguments {
    /// Name of the node.
    #[arg(long, value_name = "NAME", value_parser = name)]
    node: String,

    /// The directory, as `host serve --data` takes it.
    #[arg(long, value_name = "DIR")]
    data: PathBuf,

    #[command(flatten)]
    nats: Nats,

    /// JetStream domain that stores the node's disk.
    #[arg(long, value_name = "DOMAIN", value_parser = name)]
    js_domain: Option<String>,
}

/// Runs `copy`, and reports its result with the verb `done` and the stream's preposition.
pub(super) fn run(
    Arguments { node, data, nats, js_domain }: Arguments,
    copy: impl AsyncFnOnce(Transfer<'_>) -> Result<Copied>,
    [done, preposition]: [&str; 2],
) -> Result<ExitCode> {
    let names = nats.names();
    let data = cluster_directory(&data, names.cluster(), &node)?;
    let Copied { stream, keys, bytes, warnings } = runtime()?.block_on(async {
        copy(Transfer { client: nats.connect().await?, js_domain, names, node: &node, data: &data }).await
    })?;
    warnings.iter().for_each(|text| note(format_args!("warning: {text}")));
    let (size, plural) = (ByteSize(bytes as u64), if keys == 1 { "" } else { "s" });
    print_line(&format!("{done} {keys} key{plural} ({size}) {preposition} the stream {stream}"))?;
    Ok(ExitCode::SUCCESS)
}
