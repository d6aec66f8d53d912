//! Maelstrom's line protocol (spec §3), its errors (spec §7), and the data that passes between a node and its
//! host. Parsing returns spans of the original text. Nothing here depends on a node, a guest or a driver.

mod body;
mod command_name;
pub mod diagnostics;
mod envelope;
mod error;
mod excerpt;
pub mod interface;
pub mod json;
mod kind;
mod names;
pub mod repository;
mod specials;
pub mod watch;

pub use body::{Body, MsgId, Stamp, without_ids, write_error_body, write_message};
pub use command_name::{CommandName, HOST, with_command_name};
pub use envelope::{Envelope, Malformed, is_client};
pub use error::ErrorCode;
pub use excerpt::{excerpt, printable, quote, without_numbers, without_secrets};
pub use kind::kind;
pub use names::Names;

/// Percent-encodes a node's name for use as a file name, so that it cannot escape its directory. Distinct
/// nodes get distinct files on a case-sensitive file system.
pub fn file_name(node: &str) -> String {
    let is_safe = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_');
    let mut name = String::new();
    for c in node.chars() {
        match is_safe(c) {
            true => name.push(c),
            false => c.encode_utf8(&mut [0; 4]).bytes().for_each(|byte| name += &format!("%{byte:02X}")),
        }
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_name_is_unique_and_stays_in_its_directory() {
        assert_eq!(file_name("n1"), "n1");
        assert_eq!(file_name("../ä b"), "%2E%2E%2Fä%20b");
        let names = ["a_b", "a/b", "a b", "a%2Fb"].map(file_name);
        assert!(names.iter().enumerate().all(|(at, name)| !names[..at].contains(name)), "{names:?}");
    }
}
