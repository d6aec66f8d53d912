//! Locates the executable of the NATS message broker, which connects the nodes of a real (not simulated)
//! cluster. The host searches the same locations as it does for compilers.

use super::tool::{Found, Missing, Registry, Tool};

/// The name of the NATS toolchain in `host toolchains`.
pub const NAME: &str = "nats";

/// The display name of the NATS toolchain.
pub const TITLE: &str = "NATS";

/// The NATS server. The host's key-value services need batched Direct Get requests, which were added in NATS
/// 2.11.
pub const SERVER: Tool = Tool {
    name: "nats-server",
    registry: Registry::Own("see https://nats.io/download; on macOS, `brew install nats-server`"),
    package: "nats-server",
    version: "2.15.1",
    also_tried: &["2.15.0"],
    oldest: Some("2.11"),
    commands: &[&["nats-server"]],
    version_arguments: &["--version"],
};

/// Finds the NATS server's executable. If it is missing, the error message starts with `who`, a phrase such
/// as `this test needs`.
pub fn require(who: &'static str) -> Result<Found, Missing> {
    SERVER.find().ok_or_else(|| Missing::new(&SERVER, NAME, who.to_owned()))
}
