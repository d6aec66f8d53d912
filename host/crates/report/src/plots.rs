//! Draws `latency.svg` and `rate.svg`, standalone plots like Maelstrom's (spec §12.5). The HTML report draws
//! its own zoomable charts from the same data.

use std::fmt::Display;
use std::io;

use glomers_checker::history::{History, Kind, Outline};
use glomers_simulator::nemesis::Span;
use plotters::prelude::*;

use super::marks;
use super::markup::xml_characters;
use super::recording::Recording;
use super::series::{self, Series, length_for};

type DrawingError = DrawingAreaErrorKind<<SVGBackend<'static> as DrawingBackend>::ErrorType>;

const GRID: RGBColor = RGBColor(0xe6, 0xe9, 0xed);
const MUTED: RGBColor = RGBColor(0x75, 0x80, 0x8c);
const FAULT: RGBColor = RGBColor(0xcf, 0x22, 0x2e);

const SIZE: (u32, u32) = (960, 420);

/// The lowest latency on the logarithmic axis, in milliseconds. Lower latencies are clamped to it.
const FLOOR_MS: f64 = 0.01;

/// Returns the colour for an operation's outcome (ok, fail or info). These are the colours of Maelstrom's
/// timeline, darkened so that thin lines stay visible.
fn colour(kind: Kind) -> RGBColor {
    match kind {
        Kind::Ok => RGBColor(0x1f, 0x85, 0xe0),
        Kind::Fail => RGBColor(0xd6, 0x2a, 0x8a),
        Kind::Info | Kind::Invoke => RGBColor(0xd0, 0x80, 0x00),
    }
}

/// Draws `latency.svg`: the latency of each operation against its invocation time, on a logarithmic axis,
/// with quantiles of the successful operations.
pub fn latency(recording: &Recording) -> io::Result<String> {
    draw_latency(recording).map_err(io::Error::other)
}

fn draw_latency(recording: &Recording) -> Result<String, DrawingError> {
    let history = &recording.history;
    let samples = || samples(history, end_s(recording));
    let y_max = samples().map(|sample| sample.latency_ms).fold(1.0, f64::max);
    let mut svg = String::new();
    {
        let area = SVGBackend::with_string(&mut svg, SIZE).into_drawing_area();
        area.fill(&WHITE)?;
        let mut chart = ChartBuilder::on(&area)
            .caption(title(recording, "latency"), ("sans-serif", 17))
            .margin(12)
            .x_label_area_size(34)
            .y_label_area_size(66)
            .build_cartesian_2d(0.0..end_s(recording), (FLOOR_MS..y_max * 1.6).log_scale())?;
        chart
            .configure_mesh()
            .light_line_style(WHITE)
            .bold_line_style(GRID)
            .x_desc("s")
            .y_desc("ms")
            .draw()?;
        for (from, to) in fault_intervals(recording) {
            let corners = [(from, FLOOR_MS), (to, y_max * 1.6)];
            chart.draw_series([Rectangle::new(corners, FAULT.mix(0.08).filled())])?;
        }
        for kind in [Kind::Ok, Kind::Info, Kind::Fail] {
            let points = downsample(samples().filter(|sample| sample.kind == kind), recording, y_max);
            let marks = points.into_iter().map(|at| Circle::new(at, 2, colour(kind).mix(0.7).filled()));
            let series = chart.draw_series(marks)?;
            series.label(kind.as_str()).legend(move |at| Circle::new(at, 4, colour(kind).filled()));
        }
        let series = series(recording);
        for (name, index, shade, width) in [("median", 0, BLACK, 2), ("p99", 2, MUTED, 1)] {
            let points = series.latencies.iter().map(|(window, quantiles)| {
                (middle_s(&series, *window), (quantiles[index] as f64 / 1e6).max(FLOOR_MS))
            });
            let line = LineSeries::new(points, shade.stroke_width(width));
            let series = chart.draw_series(line)?;
            series
                .label(name)
                .legend(move |(x, y)| PathElement::new([(x - 6, y), (x + 6, y)], shade.stroke_width(width)));
        }
        chart.configure_series_labels().background_style(WHITE.mix(0.85)).border_style(MUTED).draw()?;
        area.present()?;
    }
    Ok(svg)
}

/// Draws `rate.svg`: the number of operations completed per second, by operation name and outcome.
pub fn rate(recording: &Recording) -> io::Result<String> {
    draw_rate(recording).map_err(io::Error::other)
}

fn draw_rate(recording: &Recording) -> Result<String, DrawingError> {
    let (end, series) = (end_s(recording), series(recording));
    let rate = |count: usize| count as f64 / (series.length_ns as f64 / 1e9);
    let counts = series.completions.iter().flat_map(|completions| &completions.counts);
    let y_max = counts.map(|(_, count)| rate(*count)).fold(1.0, f64::max) * 1.1;
    let mut svg = String::new();
    {
        let area = SVGBackend::with_string(&mut svg, SIZE).into_drawing_area();
        area.fill(&WHITE)?;
        let mut chart = ChartBuilder::on(&area)
            .caption(title(recording, "rate"), ("sans-serif", 17))
            .margin(12)
            .x_label_area_size(34)
            .y_label_area_size(66)
            .build_cartesian_2d(0.0..end, 0.0..y_max)?;
        chart
            .configure_mesh()
            .light_line_style(WHITE)
            .bold_line_style(GRID)
            .x_desc("s")
            .y_desc("operations per second")
            .draw()?;
        for (from, to) in fault_intervals(recording) {
            chart.draw_series([Rectangle::new([(from, 0.0), (to, y_max)], FAULT.mix(0.08).filled())])?;
        }
        for (index, completions) in series.completions.iter().enumerate() {
            let style = colour(completions.outcome).mix([1.0, 0.6, 0.35][index / 3 % 3]).stroke_width(2);
            let mut counts = completions.counts.iter().peekable();
            let points = (0..=recording.end_ns() / series.length_ns).map(|window| {
                let count = counts.next_if(|(counted, _)| *counted == window).map_or(0, |(_, count)| *count);
                (middle_s(&series, window), rate(count))
            });
            let drawn = chart.draw_series(LineSeries::new(points, style))?;
            drawn
                .label(format!("{} {}", xml_characters(&completions.f), completions.outcome.as_str()))
                .legend(move |(x, y)| PathElement::new([(x - 6, y), (x + 6, y)], style));
        }
        chart.configure_series_labels().background_style(WHITE.mix(0.85)).border_style(MUTED).draw()?;
        area.present()?;
    }
    Ok(svg)
}

/// A completed client operation, as one point in the latency plot.
struct Sample {
    kind: Kind,
    invoked_s: f64,
    latency_ms: f64,
}

fn samples(history: &History, end_s: f64) -> impl Iterator<Item = Sample> {
    let sample = move |(invocation, op): (Outline<'_>, Outline<'_>)| {
        // In an imported history, a completion may have an earlier timestamp than its invocation.
        let latency_ns = op.time_ns.saturating_sub(invocation.time_ns);
        let latency_ms = (latency_ns as f64 / 1e6).max(FLOOR_MS);
        let invoked_s = (invocation.time_ns as f64 / 1e9).min(end_s);
        Sample { kind: op.kind, invoked_s, latency_ms }
    };
    history.completed().map(sample)
}

/// Keeps one sample for each cell of 2×2 pixels, which bounds the size of the plot for long runs.
fn downsample(samples: impl Iterator<Item = Sample>, recording: &Recording, y_max: f64) -> Vec<(f64, f64)> {
    let (width, height) = (f64::from(SIZE.0), f64::from(SIZE.1));
    let pixel = |sample: &Sample| {
        let x = sample.invoked_s / end_s(recording) * width;
        let y = (sample.latency_ms / FLOOR_MS).ln() / (y_max / FLOOR_MS).ln() * height;
        (x as i64 / 2, y as i64 / 2)
    };
    let mut taken = rustc_hash::FxHashSet::default();
    let kept = samples.filter(|sample| taken.insert(pixel(sample)));
    kept.map(|sample| (sample.invoked_s, sample.latency_ms)).collect()
}

/// Computes latency and throughput over about 40 time windows.
fn series(recording: &Recording) -> Series {
    let end_ns = recording.end_ns();
    series::series(&recording.history, end_ns, length_for(end_ns, 40))
}

fn middle_s(series: &Series, window: u64) -> f64 {
    (window as f64 + 0.5) * (series.length_ns as f64 / 1e9)
}

fn fault_intervals(recording: &Recording) -> Vec<(f64, f64)> {
    let end = end_s(recording);
    let span = |fault: &Span| {
        let to = fault.to_ns.map_or(end, |to_ns| to_ns as f64 / 1e9).min(end);
        (fault.from_ns as f64 / 1e9, to)
    };
    marks::faults(recording).map(span).filter(|(from, to)| to > from).collect()
}

fn end_s(recording: &Recording) -> f64 {
    recording.end_ns() as f64 / 1e9
}

fn title(recording: &Recording, metric: impl Display) -> String {
    let about = &recording.about;
    format!(
        "{} on {} nodes, seed {}: {metric}",
        xml_characters(&about.workload),
        about.nodes.len(),
        about.seed
    )
}
