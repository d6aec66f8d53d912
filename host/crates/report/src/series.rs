//! Latency and rate over time: operations counted in windows. The SVG files draw one length of window, for the whole
//! run; the page gets several lengths and draws the one that suits its zoom.

use glomers_checker::checker::quantiles::quantile;
use glomers_checker::history::{History, Kind, Process};
use serde::{Serialize, Serializer};

/// The quantiles of latency that are drawn.
pub const QUANTILES: [f64; 4] = [0.5, 0.95, 0.99, 1.0];

/// Operations in windows of one length. Windows are numbered from the beginning of the load.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Series {
    /// The length of a window.
    pub length_ns: u64,
    /// The latencies, in nanoseconds, of the operations that began in a window and succeeded: their [`QUANTILES`].
    pub latencies: Vec<(u64, [u64; QUANTILES.len()])>,
    /// How many operations ended, by name and outcome.
    pub completions: Vec<Completions>,
}

/// How many operations of one name ended with one outcome.
#[derive(Debug, Serialize)]
pub struct Completions {
    /// The operation's name.
    pub f: String,
    /// The outcome.
    #[serde(serialize_with = "as_name")]
    pub outcome: Kind,
    /// Their number in each window that has any.
    pub counts: Vec<(u64, usize)>,
}

fn as_name<S: Serializer>(outcome: &Kind, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(outcome.as_str())
}

/// Those windows of one length that are over, and the last one.
struct Windows {
    series: Series,
    /// The number of the last window, and the latencies in it.
    last: (u64, Vec<u64>),
}

impl Windows {
    fn of(length_ns: u64) -> Windows {
        let series = Series { length_ns, latencies: Vec::new(), completions: Vec::new() };
        Windows { series, last: (0, Vec::new()) }
    }

    /// Counts an operation that began at a time and succeeded.
    fn succeeded(&mut self, time_ns: u64, latency_ns: u64) {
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

    /// Counts an operation that ended at a time.
    fn ended(&mut self, time_ns: u64, f: &str, outcome: Kind) {
        let (window, all) = (time_ns / self.series.length_ns, &mut self.series.completions);
        let known = all.iter().position(|known| known.outcome == outcome && known.f == f);
        let place = known.unwrap_or_else(|| {
            all.push(Completions { f: f.to_owned(), outcome, counts: Vec::new() });
            all.len() - 1
        });
        match all[place].counts.last_mut().filter(|(last, _)| *last == window) {
            Some((_, count)) => *count += 1,
            None => all[place].counts.push((window, 1)),
        }
    }

    fn end(mut self) -> Series {
        self.end_window();
        let name = |of: &Completions| (of.f.clone(), of.outcome.as_str());
        self.series.completions.sort_by_key(name);
        self.series
    }
}

/// Counts the operations of a history that ends at a time, in nanoseconds since the load began, in windows of these lengths.
/// What is later than that, in a damaged file, counts as happening then; where its clock goes back, it stands still.
pub fn series(history: &History, end_ns: u64, lengths_ns: impl IntoIterator<Item = u64>) -> Vec<Series> {
    let mut all: Vec<Windows> = lengths_ns.into_iter().map(Windows::of).collect();
    let mut now_ns = 0;
    for op in history.outlines().filter(|op| op.process != Process::Nemesis) {
        now_ns = op.time_ns.min(end_ns).max(now_ns);
        if op.kind != Kind::Invoke {
            all.iter_mut().for_each(|windows| windows.ended(now_ns, op.f, op.kind));
            continue;
        }
        let end = history.partner(op.index).and_then(|index| history.outline(index));
        if let Some(end) = end.filter(|end| end.kind == Kind::Ok) {
            let latency_ns = end.time_ns.saturating_sub(op.time_ns);
            all.iter_mut().for_each(|windows| windows.succeeded(now_ns, latency_ns));
        }
    }
    all.into_iter().map(Windows::end).collect()
}

/// The same in windows of several lengths, the shortest first. Still shorter ones, with a few operations each, would
/// say less than the operations themselves.
pub fn at_any_zoom(history: &History, end_ns: u64) -> Vec<Series> {
    const OPS_IN_SHORTEST: usize = 32;
    /// The run has about that many of the shortest, however few operations there are.
    const LEAST_WINDOWS: u64 = 240;
    /// The run has fewer than that of the longest.
    const IN_LONGEST: u64 = 16;
    let most_windows = (history.completed().count() / OPS_IN_SHORTEST).max(LEAST_WINDOWS as usize) as u64;
    let mut lengths: Vec<u64> = lengths().filter(|length_ns| end_ns / length_ns < most_windows).collect();
    let longest = lengths.iter().position(|length_ns| end_ns / length_ns < IN_LONGEST);
    lengths.truncate(longest.map_or(lengths.len(), |longest| longest + 1));
    series(history, end_ns, lengths)
}

/// The shortest round length of which at most `most_windows` cover a time.
pub fn length_for(end_ns: u64, most_windows: u64) -> u64 {
    let is_enough = |length_ns: &u64| length_ns.saturating_mul(most_windows) >= end_ns;
    lengths().find(is_enough).unwrap_or(u64::MAX)
}

/// 1, 2, 5, 10, 20, 50, … nanoseconds.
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
        let series = &series(&history, 6 * ms, [2 * ms])[0];
        assert_eq!(series.latencies, [(0, [2 * ms; 4]), (1, [2 * ms; 4])]);
        let told: Vec<_> = series.completions.iter().map(|it| (&*it.f, it.outcome, &it.counts[..])).collect();
        let expected = [
            ("add", Kind::Ok, &[(2, 1)][..]),
            ("read", Kind::Fail, &[(2, 1)]),
            ("read", Kind::Ok, &[(1, 1)]),
        ];
        assert_eq!(told, expected);
    }

    #[test]
    fn windows_have_round_lengths() {
        assert_eq!(length_for(20_000_000_000, 40), 500_000_000);
        assert_eq!(length_for(21_000_000_000, 40), 1_000_000_000);
        assert_eq!((length_for(0, 40), length_for(u64::MAX, 40)), (1, 500_000_000_000_000_000));
    }

    #[test]
    fn a_page_has_few_windows_for_a_few_operations() {
        let history = written(&["0 invoke read null", "0 ok read 1"]);
        let all = at_any_zoom(&history, 20_000_000_000);
        let lengths: Vec<_> = all.iter().map(|series| series.length_ns / 1_000_000).collect();
        assert_eq!(lengths, [100, 200, 500, 1000, 2000]);
    }
}
