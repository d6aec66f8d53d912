//! The `time` field of a file's operations. Tools write nanoseconds, seconds, either of them in a string, or a date.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

use super::{Op, Value};

/// Eleven days in seconds, a millisecond in nanoseconds: a history's duration shows which unit it uses.
const LONGEST_S: f64 = 1e6;

/// The times of the operations read so far.
#[derive(Default)]
pub(super) struct Times {
    /// Each operation's time as a number, in the file's unit.
    numbers: Vec<Option<f64>>,
    has_dates: bool,
    /// The first `time` that is neither a number nor a date.
    pub unreadable: Option<Value>,
}

impl Times {
    /// Records the `time` field of the next operation, and returns it in nanoseconds, if it is one.
    pub fn add(&mut self, field: Option<Value>) -> Option<u64> {
        let field = field.unwrap_or_default();
        let time = match field.as_str() {
            Some(text) => self.parse(text.trim()),
            None => Some(field.clone()),
        };
        let (number, time_ns) = match time {
            Some(Value::Int(time)) => (Some(time as f64), time as u64),
            Some(Value::Float(time)) => (Some(time), time as u64),
            Some(Value::Null) => (None, 0),
            _ => {
                self.unreadable.get_or_insert(field);
                (None, 0)
            }
        };
        // Jepsen writes -1 for a missing time.
        let number = number.filter(|time| (0.0..9e18).contains(time));
        self.numbers.push(number);
        number.map(|_| time_ns)
    }

    fn parse(&mut self, text: &str) -> Option<Value> {
        if text.is_empty() {
            return Some(Value::Null);
        }
        if let Ok(number) = text.parse().map(Value::Int).or_else(|_| text.parse().map(Value::Float)) {
            return Some(number);
        }
        let text = text.strip_prefix("#inst ").unwrap_or(text);
        let in_utc = || Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
        let moment = text.parse::<Timestamp>().ok().or_else(in_utc)?;
        self.has_dates = true;
        i64::try_from(moment.as_nanosecond()).ok().map(Value::Int)
    }

    /// Corrects the operations' times, now that all are known: dates count from the earliest, and numbers are seconds
    /// if some have a fraction and nanoseconds would make the history last only a moment.
    pub fn apply(&self, ops: &mut [Op]) {
        if self.has_dates {
            let known = ops.iter().zip(&self.numbers).filter(|(_, time)| time.is_some());
            let origin_ns = known.map(|(op, _)| op.time_ns).min().unwrap_or_default();
            return ops.iter_mut().for_each(|op| op.time_ns = op.time_ns.saturating_sub(origin_ns));
        }
        let known = || self.numbers.iter().flatten().copied();
        let duration = known().fold(0.0, f64::max) - known().fold(f64::MAX, f64::min);
        if duration > LONGEST_S || known().all(|time| time.fract() == 0.0) {
            return;
        }
        let mut time_ns = 0;
        for (op, time) in ops.iter_mut().zip(&self.numbers) {
            // Since 1970 a float is exact to the microsecond.
            time_ns = time.map_or(time_ns, |seconds| ((seconds * 1e6).round() as u64).saturating_mul(1_000));
            op.time_ns = time_ns;
        }
    }
}
