//! A baseline of the benches: an echo node that parses no JSON. It finds the few spans it needs by their spelling, which
//! is right for Maelstrom's and the bench's own messages only, and copies everything else: what pipes cost, and little more.

mod lines;

use std::io;

use memchr::{memchr, memmem};

fn main() -> io::Result<()> {
    lines::answer_lines(|line, output| {
        answer(line, output).expect("a message as the bench spells it");
        Ok(())
    })
}

/// The line with sender and receiver exchanged, `_ok` behind the type, and the number under its other name.
fn answer(line: &[u8], output: &mut Vec<u8>) -> Option<()> {
    let src = string_after(line, br#""src":""#)?;
    let dest = string_after(line, br#""dest":""#)?;
    let body = &line[after(line, br#""body":"#)?..];
    let kind = after(body, br#""type":""#)?;
    let kind_end = kind + memchr(b'"', &body[kind..])?;
    let number = memmem::rfind(body, br#""msg_id":"#)?;
    for piece in [
        br#"{"src":""#,
        dest,
        br#"","dest":""#,
        src,
        br#"","body":"#,
        &body[..kind_end],
        b"_ok",
        &body[kind_end..number],
        br#""in_reply_to":"#,
        &body[number + br#""msg_id":"#.len()..],
        b"\n",
    ] {
        output.extend_from_slice(piece);
    }
    Some(())
}

fn after(text: &[u8], spelling: &[u8]) -> Option<usize> {
    Some(memmem::find(text, spelling)? + spelling.len())
}

fn string_after<'a>(text: &'a [u8], spelling: &[u8]) -> Option<&'a [u8]> {
    let rest = &text[after(text, spelling)?..];
    Some(&rest[..memchr(b'"', rest)?])
}
