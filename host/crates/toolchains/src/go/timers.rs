//! Patches Go's runtime so that the SDK can postpone timers while the host replaces a running plugin's code.
//! The SDK cannot do this by editing the runtime's timer heap, because a ticker that is already due never
//! enters that heap.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};

use super::{Compiler, links};
use crate::subprocess::run;

/// The build tag that tells the SDK that the runtime is patched.
pub(super) const TAG: &str = "glomers_timers";

pub(super) const LOSS: &str = "a hot swap stops the plugin's monotonic clock instead of deferring its timers";

/// The end of the condition with which Go's `runtime/time.go` tests that a timer is not yet due. The
/// condition occurs twice: for timers in the timer heap, and for reads from a timer's channel.
const NOT_DUE: &str = " t.when > now {";
const NOT_DUE_OR_DEFERRED: &str = " t.when > now || t.when <= timersDeferredUntil {";
const VARIABLE: &str = "\n//go:linkname timersDeferredUntil\nvar timersDeferredUntil int64\n";

impl Compiler {
    /// Returns the path of Go's `runtime/time.go` and its patched text, for the build's `-overlay`. Returns
    /// `None` if the patch cannot be applied to this Go toolchain. The plugin then does not export the WIT
    /// interface `timers`.
    pub(super) fn patch_timers(&mut self, directory: &Path) -> Result<Option<(PathBuf, String)>> {
        // Skip the patch unless `//go:linkname` access to Go's runtime is enabled. When the SDK postpones the
        // timer of a `context.Context`, it needs that access to expire the context itself.
        if !self.tags.contains(&links::TAG) {
            return Ok(None);
        }
        let original = self.patchable_root(directory)?.map(|root| root.join("src/runtime/time.go"));
        let text = original.as_ref().and_then(|file| patched(&fs::read_to_string(file).ok()?));
        self.tags.extend(text.is_some().then_some(TAG));
        Ok(original.zip(text))
    }

    /// Returns a `GOROOT` whose files `-overlay` can replace. Go keeps downloaded toolchains in its module
    /// cache, where it refuses overlays. For such a toolchain, this creates a symbolic link in `directory`
    /// and sets `GOROOT` to the link.
    pub(super) fn patchable_root(&mut self, directory: &Path) -> Result<Option<PathBuf>> {
        let paths =
            run(self.command().args(["env", "GOROOT", "GOMODCACHE"]))?.map_err(|error| anyhow!(error))?;
        let mut paths = paths.lines().map(PathBuf::from);
        let Some(root) = paths.next() else { return Ok(None) };
        if !paths.any(|cache| root.starts_with(cache)) {
            return Ok(Some(root));
        }
        let link = directory.join("_goroot");
        let _ = fs::remove_file(&link);
        #[cfg(unix)]
        std::os::unix::fs::symlink(root, &link)?;
        Ok(link.exists().then_some(link).inspect(|link| self.variables.push(("GOROOT", link.into()))))
    }
}

/// Patches the text of `runtime/time.go` without changing its line numbers. Returns `None` unless `NOT_DUE`
/// occurs exactly twice.
fn patched(text: &str) -> Option<String> {
    (text.matches(NOT_DUE).count() == 2).then(|| text.replace(NOT_DUE, NOT_DUE_OR_DEFERRED) + VARIABLE)
}
