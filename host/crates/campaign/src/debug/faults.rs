//! Parses the commands that inject a fault, for the debugger and the shell.

use anyhow::{Result, anyhow, bail, ensure};
use glomers_simulator::nemesis::{Backup, Description, FaultAction, Outage, Requirement, describe_named};
use glomers_simulator::network::Links;

use super::what_if::{around, targets};
use crate::subject::Capabilities;
use crate::trial::spec::units;

/// The duration of a fault whose command has no `for MS` clause.
pub(crate) const DEFAULT_DURATION_MS: u64 = 1_000;

const MAX_MS: u64 = 1_000_000_000;

/// A command such as `kill n1 for 500`.
pub(crate) struct FaultCommand {
    /// The text of the command, without the `for MS` clause.
    pub label: String,
    pub action: FaultAction,
    pub duration_ms: Option<u64>,
}

impl FaultCommand {
    /// Parses a fault command. `names` holds the names of the cluster's nodes.
    pub fn parse(
        verb: &str,
        words: &[&str],
        names: &[String],
        subject: Capabilities,
    ) -> Result<FaultCommand> {
        let (named, duration_ms) = match words {
            [named @ .., "for", time] => {
                let with_unit = units::milliseconds(time).ok().filter(|ms| *ms <= MAX_MS);
                (named, Some(with_unit.map_or_else(|| milliseconds(time), Ok)?))
            }
            named => (named, None),
        };
        let action = match (fault_of_command(verb), named) {
            (Some(row), _) => {
                ensure!(
                    row.requires != Requirement::Programs || subject.environment,
                    "`{verb}` needs a run with --program"
                );
                row.start_on(targets(nodes(named, names)?))
                    .expect("a fault with a command needs only its victims")
            }
            (None, [] | [_]) if verb == "service" => bail!("usage: `service FAILURE NODE… [for MS]`"),
            (None, [failure, victims @ ..]) if verb == "service" => {
                let outage = Outage::Total(failure.parse().map_err(anyhow::Error::msg)?);
                FaultAction::FailServices(targets(nodes(victims, names)?), outage)
            }
            (None, [] | [_]) if verb == "restore" => bail!("usage: `restore AGE NODE… [for MS]`"),
            (None, [age, victims @ ..]) if verb == "restore" => {
                let backup = Backup { age_ms: milliseconds(age)?, stagger_ms: 0 };
                FaultAction::Restore(targets(nodes(victims, names)?), backup)
            }
            (None, [src, "->", dest]) => {
                let mut cut = Links::none(names.len());
                cut.insert(node(src, names)?, node(dest, names)?);
                FaultAction::StartPartition(None, cut)
            }
            (None, _) => FaultAction::StartPartition(None, around(&nodes(named, names)?, names.len())),
        };
        Ok(FaultCommand { label: format!("{verb} {}", named.join(" ")), action, duration_ms })
    }
}

/// Whether `verb` and `words` form a fault command, which [`FaultCommand::parse`] handles.
pub(crate) fn is_fault(verb: &str, words: &[&str]) -> bool {
    matches!(verb, "service" | "restore")
        || !words.is_empty() && (verb == "cut" || fault_of_command(verb).is_some())
}

/// Returns the description of the fault that the command `verb` injects. Such a command has the same name as
/// its fault.
pub(super) fn fault_of_command(verb: &str) -> Option<&'static Description> {
    describe_named(verb).filter(|row| row.command.is_some())
}

pub(crate) fn node(name: &str, names: &[String]) -> Result<usize> {
    let index = names.iter().position(|node| node == name);
    index.ok_or_else(|| anyhow!("unknown node {name}; the nodes are {}", names.join(", ")))
}

pub(crate) fn nodes(words: &[&str], names: &[String]) -> Result<Vec<usize>> {
    let mut nodes = words.iter().map(|name| node(name, names)).collect::<Result<Vec<_>>>()?;
    nodes.sort_unstable();
    nodes.dedup();
    Ok(nodes)
}

pub(super) fn milliseconds(text: &str) -> Result<u64> {
    let number = text.trim_end_matches("ms").parse().ok().filter(|number: &u64| *number <= MAX_MS);
    number.ok_or_else(|| anyhow!("expected a number of milliseconds, found `{text}`"))
}
