//! Parses the `time` field of operations. Tools write a date, or a number of nanoseconds or seconds. The number may be
//! inside a string.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

use super::{Op, Value};

/// The longest history whose timestamps may be interpreted as seconds. A million seconds is over eleven days, so
/// timestamps that span a larger range are assumed to be nanoseconds.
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
    /// Records the `time` field of the next operation. Returns the time, assumed to be in nanoseconds, or `None` if the
    /// field is missing or invalid.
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

    /// Corrects the operations' times after all have been read. Dates become offsets from the earliest date. Numbers
    /// are interpreted as seconds if some have a fraction and the history's duration is at most `LONGEST_S`.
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
            // A float that counts seconds since 1970 has only microsecond precision, so round to microseconds.
            time_ns = time.map_or(time_ns, |seconds| ((seconds * 1e6).round() as u64).saturating_mul(1_000));
            op.time_ns = time_ns;
        }
    }
}
