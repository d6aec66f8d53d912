//! `host man`: generates a man page from each command's help.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use clap::Args;
use glomers_protocol::HOST;

use super::command_name;

/// Write a man page for every command
///
/// The pages are named after the executable. Another program's page of the same name, such as the DNS tool's
/// host.1, is never overwritten.
#[derive(Args)]
pub(super) struct Arguments {
    /// Output directory, which is created if necessary
    #[arg(value_name = "DIR")]
    dir: PathBuf,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let dir = &arguments.dir;
    install(dir).with_context(|| format!("cannot write man pages to {}", dir.display()))?;
    Ok(ExitCode::SUCCESS)
}

fn install(dir: &Path) -> Result<()> {
    fs::create_dir_all(dir)?;
    let staging = tempfile::tempdir_in(dir)?;
    clap_mangen::generate_to(command_name::command(), staging.path())?;
    let pages = fs::read_dir(staging.path())?.collect::<Result<Vec<_>, _>>()?;
    for page in &pages {
        let target = dir.join(page.file_name());
        let is_free = target.symlink_metadata().is_err();
        ensure!(
            is_free || heading(&target) == heading(&page.path()),
            "{} was not written by `{HOST} man`; move it away or choose another directory",
            target.display()
        );
    }
    Ok(pages.iter().try_for_each(|page| fs::rename(page.path(), dir.join(page.file_name())))?)
}

/// Reads a man page's preamble and title. They distinguish a page that this command wrote from another
/// program's, such as the DNS tool's `host.1`.
fn heading(page: &Path) -> Option<(String, String)> {
    let text = fs::read_to_string(page).ok()?;
    let (preamble, rest) = text.split_once(".TH ")?;
    Some((preamble.to_owned(), rest.split_whitespace().next()?.to_owned()))
}
