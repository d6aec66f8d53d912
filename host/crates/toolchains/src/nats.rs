//! The server that clusters on real machines talk over. Not a language's, but found as their tools are.

use super::tool::{Found, Missing, Registry, Tool};

/// What `host toolchains` calls it.
pub const NAME: &str = "nats";

/// As people write it.
pub const TITLE: &str = "NATS";

/// The server, with JetStream, which can say up to where a read is true since 2.11.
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

/// Finds the server for somebody who needs it: the beginning of a sentence, such as `this test needs`.
pub fn require(who: &'static str) -> Result<Found, Missing> {
    SERVER.find().ok_or_else(|| Missing::new(&SERVER, NAME, who.to_owned()))
}
