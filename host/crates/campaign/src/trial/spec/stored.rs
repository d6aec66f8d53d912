//! Keeps the flags in a schedule meaning the same when a default changes.
//!
//! Kafka clients start a new key at offset 0 by default. A schedule that does not name the start was recorded when they
//! started at the committed offset, so new schedules always name it.

use super::{SpecError, TestSpec, shell};
use crate::targets::Target;

const KAFKA_START: &str = "kafka-start";

/// The flags of a schedule that was read, with the defaults it was recorded under.
pub(in crate::trial) fn flags_as_read(flags: &str) -> String {
    // By words, because a scenario may also hold flags that only the command line knows.
    let words = shlex::split(flags).unwrap_or_default();
    let is_kafka =
        |(at, word): (usize, &String)| match word.strip_prefix("--workload").or(word.strip_prefix("-w")) {
            Some("") => words.get(at + 1).is_some_and(|name| name == "kafka"),
            Some(name) => name.trim_start_matches('=') == "kafka",
            None => false,
        };
    // A start that the schedule names comes later, and wins.
    match words.iter().enumerate().any(is_kafka) {
        true => format!("--{KAFKA_START} committed {flags}"),
        false => flags.to_owned(),
    }
}

/// The flags to write into a schedule, with the current defaults that would otherwise be read as the old ones.
pub(in crate::trial) fn flags_to_write(flags: &str) -> String {
    match flags.parse::<TestSpec>() {
        Ok(mut spec) if spec.workload == "kafka" => {
            spec.pin(KAFKA_START);
            spec.to_string()
        }
        _ => flags.to_owned(),
    }
}

/// The test and the targets that the flags of a schedule describe.
pub(crate) fn spec_of(flags: &str) -> Result<(TestSpec, Vec<Target>), SpecError> {
    #[derive(clap::Args)]
    struct Stored {
        #[command(flatten)]
        spec: TestSpec,
        #[arg(long = "target", value_delimiter = ',')]
        targets: Vec<Target>,
    }
    shell::parse(flags).map(|stored: Stored| (stored.spec, stored.targets))
}

#[cfg(test)]
mod tests {
    use glomers_simulator::workload::KafkaStart;

    use super::*;

    fn start(flags: &str) -> KafkaStart {
        flags_as_read(flags).parse::<TestSpec>().unwrap().workload_flags.kafka_start
    }

    #[test]
    fn old_schedules_start_at_the_committed_offset_and_new_ones_keep_their_start() {
        for flags in ["-w kafka", "--rate 5 --workload kafka", "--workload=kafka", "-wkafka"] {
            assert_eq!(start(flags), KafkaStart::Committed, "{flags}");
            assert_eq!(start(&flags_to_write(flags)), KafkaStart::Zero, "{flags}");
            assert_eq!(start(&flags_to_write(&flags_as_read(flags))), KafkaStart::Committed, "{flags}");
        }
        assert_eq!(flags_to_write("-w echo --plugin kafka"), "-w echo --plugin kafka");
    }
}
