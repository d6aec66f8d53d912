//! Reads the flags that earlier releases stored as text: in schedules, `test.json`, corpora and `host.toml`.
//! No other module knows the flags that are retired, or the defaults that have changed.
//!
//! By default, Kafka clients start reading a new key at offset 0. Older releases started at the committed
//! offset, and their schedules have no `--kafka-start` flag. A schedule without that flag therefore gets the
//! old default, and new schedules always record the flag.
//!
//! Repeated `--nemesis` flags combine on a command line. In a schedule the last one counts, as it always has.

use super::{SpecError, TestSpec, shell};
use crate::targets::Target;

const KAFKA_START: &str = "kafka-start";

/// Each of these selected a version of the simulator's rules.
const MODEL_FLAGS: [&str; 4] = ["--run-model", "--liveness-model", "--swap-model", "--process-model"];

const STRATEGIES: &str = "--strategies";
const RETIRED_STRATEGY: &str = "timers";

/// Drops the retired flags and the retired strategy from stored flags, or from a stored command. Text that
/// has neither is returned unchanged.
pub fn without_retired(flags: &str) -> String {
    match shlex::split(flags).map(|words| split_retired(&words)) {
        Some((kept, Some(_))) => kept.iter().map(|word| shell::quoted(word)).collect::<Vec<_>>().join(" "),
        _ => flags.to_owned(),
    }
}

/// What to do about a retired flag or strategy among words that a user has typed, if they contain one.
pub fn upgrade_step(words: &[String]) -> Option<String> {
    Some(match split_retired(words).1? {
        RETIRED_STRATEGY => {
            format!("the strategy `{RETIRED_STRATEGY}` no longer exists; remove it from {STRATEGIES}")
        }
        flag => format!(
            "{flag} no longer exists, because every run uses this release's rules; remove it, or use the \
             release that recorded a run to replay it exactly"
        ),
    })
}

/// Returns the words that are still in use, and the name of a retired flag or strategy that was among them.
fn split_retired(words: &[String]) -> (Vec<String>, Option<&'static str>) {
    let (mut kept, mut retired) = (Vec::new(), None);
    // The words after `--` belong to a program.
    let (own, arguments) = words.split_at(words.iter().position(|word| word == "--").unwrap_or(words.len()));
    let mut own = own.iter().map(String::as_str);
    while let Some(word) = own.next() {
        let (flag, attached) = word.split_once('=').map_or((word, None), |(flag, value)| (flag, Some(value)));
        let mut value = || attached.or_else(|| own.next());
        if let Some(model) = MODEL_FLAGS.into_iter().find(|model| *model == flag) {
            value();
            retired = Some(model);
        } else if let Some(list) = (flag == STRATEGIES).then(value).flatten() {
            let (dropped, names): (Vec<_>, Vec<_>) =
                list.split(',').partition(|name| *name == RETIRED_STRATEGY);
            retired = if dropped.is_empty() { retired } else { Some(RETIRED_STRATEGY) };
            kept.push(format!(
                "{flag}={}",
                if names.is_empty() { "none".to_owned() } else { names.join(",") }
            ));
        } else {
            kept.push(word.to_owned());
        }
    }
    kept.extend_from_slice(arguments);
    (kept, retired)
}

/// Returns the flags of a stored schedule, without the retired ones, and with the old defaults added for
/// options that the schedule does not name.
pub(in crate::trial) fn flags_as_read(flags: &str) -> String {
    let flags = without_retired(flags);
    // Search the words instead of parsing a `TestSpec`, because a scenario may also contain flags that only
    // the CLI can parse.
    let mut words = shlex::split(&flags).unwrap_or_default();
    let own = words.iter().enumerate().take_while(|(_, word)| *word != "--");
    let lists = own.filter(|(_, word)| word.split('=').next() == Some("--nemesis"));
    let flags = match lists.skip(1).last() {
        Some((last, _)) => {
            words.insert(last, "--nemesis=none".to_owned());
            Vec::from_iter(words.iter().map(|word| shell::quoted(word))).join(" ")
        }
        None => flags,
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
    fn only_retired_flags_are_dropped() {
        for (stored, read) in [
            ("-w echo --run-model 4 --set 'a=b c' --swap-model=8", "-w echo --set 'a=b c'"),
            ("--process-model 1 --liveness-model 2", ""),
            ("--strategies rounds,timers,holds --rate 5", "--strategies=rounds,holds --rate 5"),
            ("--strategies=timers", "--strategies=none"),
            ("--run-model 1 -- --run-model 1", "-- --run-model 1"),
        ] {
            assert_eq!(without_retired(stored), read);
            assert!(upgrade_step(&shlex::split(stored).unwrap()).is_some(), "{stored}");
        }
        for flags in
            ["--strategies  rounds --set \"timers=--run-model\"", "--slow-timers n1=2 -- --swap-model 3"]
        {
            assert_eq!(without_retired(flags), flags);
            assert_eq!(upgrade_step(&shlex::split(flags).unwrap()), None);
        }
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
