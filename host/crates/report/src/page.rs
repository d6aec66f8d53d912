//! Writes `report.html`, a self-contained page that needs only a browser.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use super::markup::escaped;
use super::recording::Recording;
use super::{columns, lamport, plots};

/// The name of the report file in a run's directory.
pub const NAME: &str = "report.html";

const TEMPLATE: &str = include_str!("html/report.html");
const STYLE: &str = include_str!("html/report.css");

/// The report's scripts, in dependency order.
const SCRIPT: &[&str] = &[
    include_str!("html/data.js"),
    include_str!("html/turns.js"),
    include_str!("html/causes.js"),
    include_str!("html/view.js"),
    include_str!("html/filter.js"),
    include_str!("html/order.js"),
    include_str!("html/axis.js"),
    include_str!("html/bodies.js"),
    include_str!("html/idle.js"),
    include_str!("html/labels.js"),
    include_str!("html/lanes.js"),
    include_str!("html/faults.js"),
    include_str!("html/messages.js"),
    include_str!("html/segments.js"),
    include_str!("html/log-marks.js"),
    include_str!("html/events.js"),
    include_str!("html/operations.js"),
    include_str!("html/fields.js"),
    include_str!("html/state.js"),
    include_str!("html/steps.js"),
    include_str!("html/series.js"),
    include_str!("html/charts.js"),
    include_str!("html/prospects.js"),
    include_str!("html/logs.js"),
    include_str!("html/verdict.js"),
    include_str!("html/anomalies.js"),
    include_str!("html/failure.js"),
    include_str!("html/checks.js"),
    include_str!("html/timeline.js"),
    include_str!("html/divergence.js"),
    include_str!("html/targets.js"),
    include_str!("html/links.js"),
    include_str!("html/search.js"),
    include_str!("html/address.js"),
    include_str!("html/focus.js"),
    include_str!("html/main.js"),
];

/// A function that writes one part of the HTML report, or one SVG file.
type Render = fn(&Recording, &mut dyn Write) -> io::Result<()>;

/// The standalone SVG files that are written next to the report.
pub(super) const DRAWINGS: [(&str, Render); 3] = [
    ("messages.svg", |recording, mut out| lamport::write(recording, &mut out)),
    ("latency.svg", |recording, out| out.write_all(plots::latency(recording)?.as_bytes())),
    ("rate.svg", |recording, out| out.write_all(plots::rate(recording)?.as_bytes())),
];

/// Writes the HTML report and its SVG files into `folder`. Returns the path of the report.
pub fn write(recording: &Recording, folder: &Path) -> io::Result<PathBuf> {
    let path = folder.join(NAME);
    let draw_all = || -> io::Result<()> {
        for (name, draw) in DRAWINGS {
            let mut out = create(&folder.join(name))?;
            draw(recording, &mut out)?;
            out.flush()?;
        }
        Ok(())
    };
    let write_page = || {
        let mut out = create(&path)?;
        write_to(recording, &mut out)?;
        out.flush()
    };
    let (page, drawings) = rayon::join(write_page, draw_all);
    // Maelstrom's tutorial opens this file. The link is only a convenience, so it may fail.
    #[cfg(unix)]
    let _ = std::os::unix::fs::symlink(NAME, folder.join(TIMELINE));
    page.and(drawings).map(|()| path)
}

/// A link to the report.
pub(crate) const TIMELINE: &str = "timeline.html";

fn create(path: &Path) -> io::Result<BufWriter<File>> {
    Ok(BufWriter::with_capacity(1 << 18, File::create(path)?))
}

/// Writes the HTML report of a recording to `out`.
pub fn write_to(recording: &Recording, out: &mut impl Write) -> io::Result<()> {
    let mut rest = TEMPLATE;
    for (placeholder, render) in PARTS {
        let (before, after) =
            rest.split_once(placeholder).expect("the template has every mark, in this order");
        out.write_all(before.as_bytes())?;
        render(recording, out)?;
        rest = after;
    }
    out.write_all(rest.as_bytes())
}

/// The placeholders in the template, each with the function that writes its replacement.
const PARTS: [(&str, Render); 4] = [
    ("{title}", |recording, out| out.write_all(escaped(&recording.about.workload).as_bytes())),
    ("/*style*/", |_, out| out.write_all(STYLE.as_bytes())),
    ("{data}", |recording, mut out| columns::write(recording, &mut out)),
    ("/*script*/", |_, out| SCRIPT.iter().try_for_each(|part| out.write_all(part.as_bytes()))),
];
