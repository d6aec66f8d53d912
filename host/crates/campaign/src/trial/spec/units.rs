//! Parses time arguments. As in Maelstrom, some flags take a bare number of milliseconds or seconds. These
//! flags also accept a time with an explicit unit.

use std::time::Duration;

/// The unit suffixes, each with its length in milliseconds.
const UNITS: [(&str, f64); 5] = [("ms", 1.0), ("us", 1e-3), ("s", 1e3), ("min", 60e3), ("m", 60e3)];

/// Parses a whole number of milliseconds, such as `100`, `100ms` or `0.1s`.
pub fn milliseconds(text: &str) -> Result<u64, String> {
    let time = in_unit(text, 1.0).filter(|ms| (0.0..=1e12).contains(ms) && ms.fract() == 0.0);
    time.map(|ms| ms as u64)
        .ok_or_else(|| "must be a whole number of milliseconds, such as 100, 100ms or 0.1s".to_owned())
}

/// Parses a time in seconds, such as `20`, `20s` or `500ms`. Negative times are allowed.
pub fn seconds(text: &str) -> Result<f64, String> {
    let time = in_unit(text, 1e3).filter(|seconds| seconds.is_finite());
    time.ok_or_else(|| "must be a time in seconds, such as 20, 0.5 or 500ms".to_owned())
}

/// Parses a time, and returns it in units of `unit_ms` milliseconds. A bare number is taken to be in that
/// unit already.
fn in_unit(text: &str, unit_ms: f64) -> Option<f64> {
    if let Ok(number) = text.parse() {
        return Some(number);
    }
    let (number, length_ms) =
        UNITS.iter().find_map(|(name, length_ms)| Some((text.strip_suffix(name)?, length_ms)))?;
    let time_ms = number.trim_end().parse::<f64>().ok()? * length_ms;
    // Round to whole nanoseconds to remove floating-point error, so that `0.3s` is exactly 300 ms.
    Some((time_ms * 1e6).round() / 1e6 / unit_ms)
}

/// Parses a duration with a unit, such as `500ms`. A bare number means seconds, and zero is allowed.
pub fn duration_or_zero(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    seconds.map_or_else(|| humantime::parse_duration(text).map_err(|error| error.to_string()), Ok)
}

/// Like [`duration_or_zero`], but rejects zero.
pub fn duration(text: &str) -> Result<Duration, String> {
    let time = duration_or_zero(text)?;
    if time.is_zero() { Err("must be greater than zero".to_owned()) } else { Ok(time) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_understood_with_and_without_its_unit() {
        for text in ["300", "300ms", "300 ms", "0.3s", "300000us"] {
            assert_eq!(milliseconds(text), Ok(300), "{text}");
        }
        for text in ["1.5", "1us", "-1", "fast", "ms", "", "3h", "inf"] {
            assert!(milliseconds(text).is_err(), "{text}");
        }
        assert_eq!((seconds("0.287"), seconds("20s"), seconds("-50ms")), (Ok(0.287), Ok(20.0), Ok(-0.05)));
        assert_eq!((seconds("1m"), seconds("2min")), (Ok(60.0), Ok(120.0)));
    }
}
