//! Patches Go's runtime so that the SDK can defer its timers during a swap. The SDK could edit the heap of
//! timers itself, but a ticker that is already due never enters that heap.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};

use super::{Compiler, links};
use crate::subprocess::run;

/// The build tag that tells the SDK that the runtime is patched.
pub(super) const TAG: &str = "glomers_timers";

pub(super) const LOSS: &str = "a hot swap stops the plugin's monotonic clock instead of deferring its timers";

/// The end of the two conditions under which a timer does not run yet: in the heap, and when its channel is
/// read.
const NOT_DUE: &str = " t.when > now {";
const NOT_DUE_OR_DEFERRED: &str = " t.when > now || t.when <= timersDeferredUntil {";
const VARIABLE: &str = "\n//go:linkname timersDeferredUntil\nvar timersDeferredUntil int64\n";

impl Compiler {
    /// Returns the path and the new text of the file to replace. If the patch does not fit this version of
    /// Go, the plugin does not export `timers`.
    pub(super) fn patch_timers(&mut self, directory: &Path) -> Result<Option<(PathBuf, String)>> {
        // Without its links, the SDK could not expire the contexts whose timers are deferred.
        if !self.tags.contains(&links::TAG) {
            return Ok(None);
        }
        let original = self.patchable_root(directory)?.map(|root| root.join("src/runtime/time.go"));
        let text = original.as_ref().and_then(|file| patched(&fs::read_to_string(file).ok()?));
        self.tags.extend(text.is_some().then_some(TAG));
        Ok(original.zip(text))
    }

    /// Returns `GOROOT`. Go refuses overlays inside its module cache, where it keeps the toolchains that it
    /// downloads, so such a toolchain is used through a link.
    fn patchable_root(&mut self, directory: &Path) -> Result<Option<PathBuf>> {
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

/// Edits the text of `runtime/time.go`, and keeps its line numbers.
fn patched(text: &str) -> Option<String> {
    (text.matches(NOT_DUE).count() == 2).then(|| text.replace(NOT_DUE, NOT_DUE_OR_DEFERRED) + VARIABLE)
}
