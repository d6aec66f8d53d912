//! Variants of the HTML report that a local web server serves. One variant is embedded in the debugger's page
//! and stays synchronized with it. The other is for `host dev`, and reloads after each new run.

use std::io::{self, Write};

use super::page;
use super::recording::Recording;

/// Returns the HTML page of the interactive debugger. The page contains the debugger's controls and embeds
/// the HTML reports of up to two runs.
pub fn desk() -> String {
    let style = [include_str!("html/report.css"), include_str!("html/desk.css")].concat();
    include_str!("html/desk.html").replacen("/*style*/", &style, 1).replacen(
        "/*script*/",
        include_str!("html/desk.js"),
        1,
    )
}

/// Writes a report for embedding in the debugger's page.
pub fn write(recording: &Recording, out: &mut impl Write) -> io::Result<()> {
    write_with(include_str!("html/live.js"), recording, out)
}

/// Writes the HTML report of a run, with a script that reloads the page when a newer run is available.
/// `number` is the run's sequence number.
pub fn write_passing(recording: &Recording, number: u64, out: &mut impl Write) -> io::Result<()> {
    let script = include_str!("html/passing.js").replacen("/*number*/", &number.to_string(), 1);
    write_with(&script, recording, out)
}

/// Writes the HTML report of `recording` to `out`, with `script` inserted just before `</body>`.
fn write_with(script: &str, recording: &Recording, out: &mut impl Write) -> io::Result<()> {
    let mut report = Vec::new();
    page::write_to(recording, &mut report)?;
    let end = memchr::memmem::rfind(&report, b"</body>").expect("a page has a body");
    out.write_all(&report[..end])?;
    ["<script>\n", script, "</script>\n"].iter().try_for_each(|part| out.write_all(part.as_bytes()))?;
    out.write_all(&report[end..])
}
