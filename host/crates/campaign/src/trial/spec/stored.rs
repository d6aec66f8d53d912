//! Preserves the meaning of the flags in stored schedules when a flag's default changes.
//!
//! By default, Kafka clients start reading a new key at offset 0. Older releases started at the committed
//! offset, and their schedules have no `--kafka-start` flag. A schedule without that flag therefore gets the
//! old default, and new schedules always record the flag.
//!
//! Repeated `--nemesis` flags combine on a command line. In a schedule the last one counts, as it always has.

use super::{SpecError, TestSpec, shell};
use crate::targets::Target;

const KAFKA_START: &str = "kafka-start";

/// Returns the flags of a stored schedule, with the old defaults added for options that the schedule does not
/// name.
pub(in crate::trial) fn flags_as_read(flags: &str) -> String {
    // Search the words instead of parsing a `TestSpec`, because a scenario may also contain flags that only
    // the CLI can parse.
    let mut words = shlex::split(flags).unwrap_or_default();
    let own = words.iter().enumerate().take_while(|(_, word)| *word != "--");
    let lists = own.filter(|(_, word)| word.split('=').next() == Some("--nemesis"));
    let flags = match lists.skip(1).last() {
        Some((last, _)) => {
            words.insert(last, "--nemesis=none".to_owned());
            Vec::from_iter(words.iter().map(|word| shell::quoted(word))).join(" ")
        }
        None => flags.to_owned(),
    };
    let is_kafka =
        |(at, word): (usize, &String)| match word.strip_prefix("--workload").or(word.strip_prefix("-w")) {
            Some("") => words.get(at + 1).is_some_and(|name| name == "kafka"),
            Some(name) => name.trim_start_matches('=') == "kafka",
            None => false,
        };
    // Put the old default first. The last occurrence of a flag wins, so the schedule's own `--kafka-start`
    // overrides it.
    match words.iter().enumerate().any(is_kafka) {
        true => format!("--{KAFKA_START} committed {flags}"),
        false => flags,
    }
}

/// Returns the flags to write into a schedule. Defaults that have changed are written explicitly, because a
/// reader would otherwise assume the old defaults.
pub(in crate::trial) fn flags_to_write(flags: &str) -> String {
    match flags.parse::<TestSpec>() {
        Ok(mut spec) if spec.workload == "kafka" => {
            spec.pin(KAFKA_START);
            spec.to_string()
        }
        _ => flags.to_owned(),
    }
}

/// Parses the flags of a schedule into a test spec and performance targets.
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

    #[test]
    fn repeated_faults_combine_except_in_a_schedule() {
        let faults = |flags: &str| flags.parse::<TestSpec>().unwrap().nemesis.as_ref().unwrap().to_string();
        for (flags, combined, last) in [
            ("--nemesis kill --rate 5 --nemesis=partition", "partition,kill", "partition"),
            ("--nemesis 'swap=a b' --nemesis pause --nemesis kill", "kill,pause,swap=a b", "kill"),
            ("--nemesis upgrade=a --nemesis rollback", "upgrade=a,rollback", "rollback"),
            ("--nemesis kill --nemesis none", "none", "none"),
            ("--nemesis kill --nemesis none --nemesis loss", "loss", "loss"),
        ] {
            assert_eq!([faults(flags), faults(&flags_as_read(flags))], [combined, last]);
        }
    }
}
