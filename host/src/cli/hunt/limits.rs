//! Describes the conditions that a hunt without a finding did not try.

use glomers_protocol::excerpt;
use glomers_search::hunt::Reach;

/// The most types of message that are listed, and the most characters of each.
const MAX_TYPES: usize = 6;
const MAX_TYPE_LENGTH: usize = 40;

/// The summary's line about the limits of a hunt.
pub(super) fn describe(reach: &Reach) -> String {
    let above = |limit_ms: u64, none: &str, some: &str| match limit_ms {
        0 => none.to_owned(),
        _ => format!("{some} {}", length(limit_ms)),
    };
    let mut untried = vec![
        above(reach.longest_outage_ms, "outages", "outages longer than"),
        above(reach.longest_delay_ms, "late messages", "messages later than"),
        above(reach.largest_skew_ms, "wall clocks that differ", "wall clocks that differ by more than"),
    ];
    untried.extend((reach.runs_with_retries == 0).then(|| "clients that retry".to_owned()));
    let missed: Vec<&String> = reach.message_types.difference(&reach.failed_message_types).collect();
    if reach.failed_message_types.is_empty() {
        untried.push("a fault at a single message".to_owned());
    } else if !missed.is_empty() {
        let listed =
            missed.iter().take(MAX_TYPES).map(|kind| format!("`{}`", excerpt(kind, MAX_TYPE_LENGTH)));
        let more = (missed.len() > MAX_TYPES).then(|| format!("or {} other types", missed.len() - MAX_TYPES));
        untried.push(format!("a fault at a single {}", Vec::from_iter(listed.chain(more)).join(", ")));
    }
    format!("  not tried: {}", untried.join("; "))
}

/// Formats milliseconds in the unit that suits them.
pub(super) fn length(time_ms: u64) -> String {
    match time_ms {
        ..2_000 => format!("{time_ms} ms"),
        2_000..20_000 => format!("{:.1} s", time_ms as f64 / 1e3),
        _ => format!("{} s", time_ms / 1_000),
    }
}
