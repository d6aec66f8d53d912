//! The report as a page that is served. While somebody debugs the run: the same page, which also moves with others beside it,
//! and the desk around it, from which the debugger is spoken to. While somebody writes a plugin: always that of the latest run.

use std::io::{self, Write};

use super::page;
use super::recording::Recording;

/// The page that holds one or two reports and all that can be said about them.
pub fn desk() -> String {
    let style = [include_str!("html/report.css"), include_str!("html/desk.css")].concat();
    include_str!("html/desk.html").replacen("/*style*/", &style, 1).replacen(
        "/*script*/",
        include_str!("html/desk.js"),
        1,
    )
}

/// Writes the page of a recording as a part of the desk.
pub fn write(recording: &Recording, out: &mut impl Write) -> io::Result<()> {
    write_with(include_str!("html/live.js"), recording, out)
}

/// Writes the page of a recording as one of many, which gives way to the next as soon as there is one.
pub fn write_passing(recording: &Recording, number: u64, out: &mut impl Write) -> io::Result<()> {
    let script = include_str!("html/passing.js").replacen("/*number*/", &number.to_string(), 1);
    write_with(&script, recording, out)
}

/// Adds a script to a report, before the end of its body.
fn write_with(script: &str, recording: &Recording, out: &mut impl Write) -> io::Result<()> {
    let mut report = Vec::new();
    page::write_to(recording, &mut report)?;
    let end = memchr::memmem::rfind(&report, b"</body>").expect("a page has a body");
    out.write_all(&report[..end])?;
    ["<script>\n", script, "</script>\n"].iter().try_for_each(|part| out.write_all(part.as_bytes()))?;
    out.write_all(&report[end..])
}
