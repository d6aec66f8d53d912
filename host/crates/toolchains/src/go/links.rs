//! Decides whether the Go SDK may use `//go:linkname` to access private symbols of Go's runtime. The host,
//! not the SDK, lists the supported Go versions, so that users can move to a newer Go without updating the
//! copy of the SDK in each project.

use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use glomers_protocol::{HOST, diagnostics};

use crate::from_here;

/// The build tag that enables the SDK's `//go:linkname` references to Go's runtime. A Go release that needs
/// different references must get a new tag, because existing copies of the SDK enable their references
/// whenever this tag is set.
pub(super) const TAG: &str = "glomers_linkname";

/// The minor versions of Go 1 whose runtime has the private symbols and struct layouts that the SDK's
/// `runtime_*.go` files expect.
pub(super) const VERSIONS: RangeInclusive<u32> = 26..=27;

pub(super) const LOSS: &str = "signal.Notify and signal.NotifyContext crash the plugin; the node polls for Go's timers, so they \
    fire up to 10 ms late; a hot swap also waits for leaked goroutines, and cannot load a state above 64 MiB";

/// Warns if the project's copy of the SDK, in `sdk`, is too old to support Go 1.`minor` fully.
pub(super) fn warn_of_old_sdk(sdk: &Path, minor: u32) {
    let text = fs::read_to_string(sdk.join("runtime_known.go")).unwrap_or_default();
    if excludes(&text, minor) {
        diagnostics::note(format_args!(
            "warning: the SDK in {} is too old for Go 1.{minor}: {LOSS}. To update it, run `{HOST} new .` in the plugin's directory",
            from_here(sdk)
        ));
    }
}

/// Whether the build constraint on the first line of `file` excludes Go 1.`minor`. SDK versions up to 0.1.1
/// have such a constraint, of the form `!go1.N`.
fn excludes(file: &str, minor: u32) -> bool {
    let terms = file.lines().next().unwrap_or_default().split_whitespace();
    terms.filter_map(|term| term.strip_prefix("!go1.")?.parse().ok()).any(|first: u32| minor >= first)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::go::{COMPILER, minor_version};

    #[test]
    fn only_an_old_sdk_limits_the_version_of_go() {
        let current = crate::sdk::text("go/runtime_known.go").unwrap();
        let old = current.replace(TAG, &format!("{TAG} && !go1.28"));
        assert_eq!([excludes(&current, 99), excludes(&old, 27), excludes(&old, 28)], [false, false, true]);
    }

    #[test]
    fn every_tested_version_gets_the_links() {
        for version in COMPILER.also_tried.iter().chain([&COMPILER.version]) {
            assert!(VERSIONS.contains(&minor_version(version)), "{version}");
        }
    }
}
