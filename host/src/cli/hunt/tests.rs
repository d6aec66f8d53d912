//! Checks which flags limit the time of a hunt.

use std::time::Duration;

use clap::{Args, Command, FromArgMatches};

use super::{Arguments, time_limit};

fn limit_of(flags: &str) -> Option<Duration> {
    let command = Arguments::augment_args(Command::new("hunt").no_binary_name(true));
    let matches = command.try_get_matches_from(flags.split_whitespace()).unwrap();
    time_limit(&Arguments::from_arg_matches(&matches).unwrap())
}

#[test]
fn a_count_replaces_the_default_time_limit() {
    for flags in ["--runs 300", "--runs 0", "--events 1000", "--runs 3 --events 1000"] {
        assert_eq!(limit_of(flags), Some(Duration::MAX), "{flags}");
    }
    for flags in ["", "--first", "--shard 1/2"] {
        assert_eq!(limit_of(flags), None, "{flags}");
    }
}

#[test]
fn a_stated_time_limit_applies_beside_a_count() {
    for flags in ["--for 5s", "--for 5s --runs 300", "--events 1000 --for 5s"] {
        assert_eq!(limit_of(flags), Some(Duration::from_secs(5)), "{flags}");
    }
}
