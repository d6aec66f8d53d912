//! Maelstrom's messages. [`Envelope::parse`] reads one for a node, and [`write_message`] writes one from its outbox.

pub use glomers_protocol::{
    Body, CommandName, Envelope, ErrorCode, HOST, Malformed, MsgId, Names, Stamp, excerpt, file_name,
    is_client, kind, printable, quote, with_command_name, without_numbers, without_secrets, write_error_body,
    write_message,
};
pub use glomers_traffic::shape;

/// Scans JSON text without building values.
pub mod json {
    pub use glomers_protocol::json::{
        Member, Object, RawStr, SyntaxError, check_value, field, scan_object, write_string,
    };
}
