//! `host serve` without a node: shows the stored runs in a browser, as `maelstrom serve` does.

use std::ffi::OsString;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use clap::error::ErrorKind;
use clap::{Args, Command, Error, FromArgMatches};
use glomers_protocol::HOST;
use glomers_report::browse::StoreServer;

use super::terminal::print_line;

// No doc comment: clap would show it in the help of `host serve`.
#[derive(Args)]
#[group(id = "browsing")]
#[command(next_help_heading = "Browsing stored runs (without --node)")]
pub(super) struct Arguments {
    /// Port for browsing stored runs; 0 picks a free one.
    #[arg(short, long, value_name = "N", default_value_t = 8080)]
    port: u16,

    /// Loopback address to listen on.
    #[arg(short = 'b', long, value_name = "ADDRESS", default_value = "127.0.0.1", value_parser = loopback)]
    host: IpAddr,

    /// Directory of the runs to browse.
    #[arg(long, value_name = "DIR", default_value = "store")]
    store: PathBuf,
}

fn loopback(text: &str) -> Result<IpAddr, String> {
    let address = if text == "localhost" { Some(Ipv4Addr::LOCALHOST.into()) } else { text.parse().ok() };
    address.filter(IpAddr::is_loopback).ok_or_else(|| {
        "must be a loopback address, because stored runs are served without authentication; to browse \
         them from another machine, forward the port with `ssh -L`"
            .to_owned()
    })
}

/// Parses the command line if it is `host serve` with only the flags for browsing.
pub(super) fn requested() -> Option<Result<Arguments, Error>> {
    parse(std::env::args_os().skip(1).collect())
}

/// Like [`requested`], but parses `words` instead of the process's arguments.
pub(super) fn parse(words: Vec<OsString>) -> Option<Result<Arguments, Error>> {
    if words.first()? != "serve" {
        return None;
    }
    let command = Command::new("serve")
        .bin_name(format!("{HOST} serve"))
        .disable_help_flag(true)
        .args_override_self(true);
    match Arguments::augment_args(command).try_get_matches_from(words) {
        Err(error) if error.kind() == ErrorKind::UnknownArgument => None,
        parsed => Some(parsed.and_then(|matches| Arguments::from_arg_matches(&matches))),
    }
}

pub(super) fn run(Arguments { port, host, store }: &Arguments) -> Result<ExitCode> {
    ensure!(
        store.is_dir(),
        "there are no runs in {}; run `{HOST} test` first, or pass another directory to --store",
        store.display()
    );
    let address = SocketAddr::new(*host, *port);
    let server = StoreServer::start(store, address)
        .with_context(|| format!("cannot serve on {address} (choose another port with -p)"))?;
    print_line(&format!("{}\nServing the runs in {}; press Ctrl-C to stop", server.url(), store.display()))?;
    server.serve();
    Ok(ExitCode::SUCCESS)
}
