//! Decides whether the Go SDK may use `//go:linkname` to access private symbols of Go's runtime. The host,
//! not the SDK, lists the supported Go versions, so that users can move to a newer Go without updating the
//! copy of the SDK in each project.

use std::ops::RangeInclusive;

/// The build tag that enables the SDK's `//go:linkname` references to Go's runtime. A Go release that needs
/// different references must get a new tag, because existing copies of the SDK enable their references
/// whenever this tag is set.
pub(super) const TAG: &str = "glomers_linkname";

/// The minor versions of Go 1 whose runtime has the private symbols and struct layouts that the SDK's
/// `runtime_*.go` files expect.
pub(super) const VERSIONS: RangeInclusive<u32> = 26..=27;

pub(super) const LOSS: &str = "signal.Notify and signal.NotifyContext crash the plugin; the node polls for Go's timers, so they \
    fire up to 10 ms late; a hot swap also waits for leaked goroutines, and cannot load a state above 64 MiB";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::go::{COMPILER, minor_version};

    #[test]
    fn every_tested_version_gets_the_links() {
        for version in COMPILER.also_tried.iter().chain([&COMPILER.version]) {
            assert!(VERSIONS.contains(&minor_version(version)), "{version}");
        }
    }
}
