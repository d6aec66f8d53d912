//! Builds a bundled plugin on its first use in this executable's checkout. `cargo demo` builds only the
//! plugins that it runs, and a debug executable carries none.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::{HOST, watch};
use glomers_toolchains::{Purpose, from_here};

use crate::cli::plugin;
use crate::cli::terminal::note;

/// Whether a directory is a crate in the `plugins` of this executable's checkout.
pub(in crate::cli) fn is_source(dir: &Path) -> bool {
    let real = dir.join("Cargo.toml").is_file().then(|| dunce::canonicalize(dir.join("..")).ok()).flatten();
    real.is_some_and(|plugins| plugins.ends_with("plugins") && plugins.parent().is_some_and(is_own_checkout))
}

/// Returns this executable's copy of the plugin in `source`, or builds it if there is none or a source is newer.
/// `source` is a canonical path.
pub(in crate::cli) fn first_use(source: &Path) -> Result<PathBuf> {
    let name = source.file_name().unwrap_or_default().to_string_lossy();
    let command = format!("{HOST} build {}", quoted_path(from_here(source)));
    if let Some(carried) = super::find(&name)?
        && plugin::staleness(source, &std::env::current_exe()?).is_none()
    {
        return Ok(carried);
    }
    note(format_args!("building the plugin {name} for its first use"));
    let built = plugin::build(source, Purpose::Node(watch::now()));
    Ok(built.with_context(|| format!("cannot build the plugin {name} (`{command}`)"))?.component)
}

/// Whether this executable was built in `root`, even if the checkout has moved since. A build runs code
/// outside the sandbox, so a node must not start one in any other directory that it finds by a name.
pub(in crate::cli) fn is_own_checkout(root: &Path) -> bool {
    let origin = dunce::canonicalize(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    let executable = std::env::current_exe().and_then(dunce::canonicalize);
    origin.is_ok_and(|origin| origin == root)
        || root.join("host/bundle").is_dir() && executable.is_ok_and(|it| it.starts_with(root.join("target")))
}
