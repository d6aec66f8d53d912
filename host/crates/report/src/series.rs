//! Aggregates latency and throughput in time windows, for the SVG plots.

use glomers_checker::checker::quantiles::quantile;
use glomers_checker::history::{History, Kind, Process};

/// The quantiles of latency that are drawn.
pub const QUANTILES: [f64; 4] = [0.5, 0.95, 0.99, 1.0];

/// Latency and throughput of client operations, in consecutive time windows of equal length. Window 0 begins
/// when the client load starts.
#[derive(Debug)]
pub struct Series {
    /// The length of each time window in nanoseconds.
    pub length_ns: u64,
    /// Pairs of a time window's number and its latency [`QUANTILES`] in nanoseconds. The quantiles cover the
    /// successful operations that began in that window.
    pub latencies: Vec<(u64, [u64; QUANTILES.len()])>,
    /// How many operations ended, by name and outcome.
    pub completions: Vec<Completions>,
}

/// The number of operations with a given name and outcome that completed in each time window.
#[derive(Debug)]
pub struct Completions {
    /// The operation's name.
    pub f: String,
    /// The outcome of these operations: ok, fail or info.
    pub outcome: Kind,
    /// Pairs of a time window's number and the number of operations that completed in it. Empty windows are
    /// omitted.
    pub counts: Vec<(u64, usize)>,
}

/// Accumulates a [`Series`], one window at a time.
struct SeriesBuilder {
    series: Series,
    /// The number of the time window that is being filled, and the latencies collected for it so far.
    last: (u64, Vec<u64>),
}

impl SeriesBuilder {
    fn of(length_ns: u64) -> SeriesBuilder {
        let series = Series { length_ns, latencies: Vec::new(), completions: Vec::new() };
        SeriesBuilder { series, last: (0, Vec::new()) }
    }

    /// Records the latency of a successful operation that began at `time_ns`.
    fn add_latency(&mut self, time_ns: u64, latency_ns: u64) {
        let window = time_ns / self.series.length_ns;
        if window != self.last.0 {
            self.end_window();
            self.last.0 = window;
        }
        self.last.1.push(latency_ns);
    }

    fn end_window(&mut self) {
        let (window, latencies) = &mut self.last;
        latencies.sort_unstable();
        if !latencies.is_empty() {
            let quantiles = QUANTILES.map(|fraction| quantile(latencies, fraction).unwrap_or_default());
            self.series.latencies.push((*window, quantiles));
        }
        latencies.clear();
    }

    /// Counts an operation that completed at `time_ns`.
    fn add_completion(&mut self, time_ns: u64, f: &str, outcome: Kind) {
        let (window, all) = (time_ns / self.series.length_ns, &mut self.series.completions);
        let known = all.iter().position(|known| known.outcome == outcome && known.f == f);
        let slot = known.unwrap_or_else(|| {
            all.push(Completions { f: f.to_owned(), outcome, counts: Vec::new() });
            all.len() - 1
        });
        match all[slot].counts.last_mut().filter(|(last, _)| *last == window) {
            Some((_, count)) => *count += 1,
            None => all[slot].counts.push((window, 1)),
        }
    }

    fn end(mut self) -> Series {
        self.end_window();
        let name = |of: &Completions| (of.f.clone(), of.outcome.as_str());
        self.series.completions.sort_by_key(name);
        self.series
    }
}

/// Computes a latency and throughput series in time windows of `length_ns`. `end_ns` is the end
/// of the history, in nanoseconds since the client load began. To tolerate damaged files, timestamps are
/// clamped so that they never decrease or exceed `end_ns`.
pub fn series(history: &History, end_ns: u64, length_ns: u64) -> Series {
    let mut windows = SeriesBuilder::of(length_ns);
    let mut now_ns = 0;
    for op in history.outlines().filter(|op| op.process != Process::Nemesis) {
        now_ns = op.time_ns.min(end_ns).max(now_ns);
        if op.kind != Kind::Invoke {
            windows.add_completion(now_ns, op.f, op.kind);
            continue;
        }
        let end = history.partner(op.index).and_then(|index| history.outline(index));
        if let Some(end) = end.filter(|end| end.kind == Kind::Ok) {
            let latency_ns = end.time_ns.saturating_sub(op.time_ns);
            windows.add_latency(now_ns, latency_ns);
        }
    }
    windows.end()
}

/// Returns the shortest window length that divides a duration of `end_ns` into at most `most_windows`
/// windows. The length is 1, 2 or 5 times a power of ten.
pub fn length_for(end_ns: u64, most_windows: u64) -> u64 {
    let is_enough = |length_ns: &u64| length_ns.saturating_mul(most_windows) >= end_ns;
    lengths().find(is_enough).unwrap_or(u64::MAX)
}

/// The candidate window lengths: 1, 2, 5, 10, 20, 50, … nanoseconds.
fn lengths() -> impl Iterator<Item = u64> {
    (0..19).flat_map(|power| [1, 2, 5].map(|step| step * 10u64.pow(power)))
}

#[cfg(test)]
mod tests {
    use glomers_checker::history::written;

    use super::*;

    #[test]
    fn operations_count_where_they_begin_and_end() {
        let history = written(&[
            "0 invoke read null",
            "1 invoke read null",
            "0 ok read 1",
            "0 invoke add 1",
            "1 fail read null",
            "0 ok add 1",
        ]);
        let ms = 1_000_000;
        let series = series(&history, 6 * ms, 2 * ms);
        assert_eq!(series.latencies, [(0, [2 * ms; 4]), (1, [2 * ms; 4])]);
        let actual: Vec<_> =
            series.completions.iter().map(|it| (&*it.f, it.outcome, &it.counts[..])).collect();
        let expected = [
            ("add", Kind::Ok, &[(2, 1)][..]),
            ("read", Kind::Fail, &[(2, 1)]),
            ("read", Kind::Ok, &[(1, 1)]),
        ];
        assert_eq!(actual, expected);
    }

    #[test]
    fn windows_have_round_lengths() {
        assert_eq!(length_for(20_000_000_000, 40), 500_000_000);
        assert_eq!(length_for(21_000_000_000, 40), 1_000_000_000);
        assert_eq!((length_for(0, 40), length_for(u64::MAX, 40)), (1, 500_000_000_000_000_000));
    }
}
