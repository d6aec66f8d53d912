//! Compares the versions that nodes run, have in their files, and would run after a restart.

use std::collections::BTreeMap;

use glomers_nats::status::Report;
use glomers_protocol::HOST;

const UNREADABLE: &str = "an unreadable file";

/// One phrase for each version, such as "0123 on n1, n2", from pairs of a node and its version.
fn grouped<'a>(versions: impl Iterator<Item = (impl Into<String>, &'a str)>) -> Vec<String> {
    let mut nodes = BTreeMap::<_, Vec<String>>::new();
    versions.for_each(|(node, version)| nodes.entry(version).or_default().push(node.into()));
    nodes.iter().map(|(version, nodes)| format!("{version} on {}", nodes.join(", "))).collect()
}

/// Describes the difference, unless these nodes' files all have one version.
pub(super) fn mismatch<'a>(files: impl Iterator<Item = (impl Into<String>, &'a str)>) -> Option<String> {
    let groups = Some(grouped(files)).filter(|groups| groups.len() > 1)?.join("; ");
    Some(format!("the nodes have different plugin files ({groups}); copy the new file to every machine"))
}

/// Names the running versions, if there are several.
pub(super) fn mixture(reports: &[Report]) -> Option<String> {
    let groups = grouped(reports.iter().map(|it| (it.title(), &*it.status.version)));
    (groups.len() > 1).then(|| groups.join("; "))
}

/// Whether a node runs the version in its file, and has not crashed with it.
pub(super) fn is_current(report: &Report) -> bool {
    let running = Some(&*report.status.version);
    in_file(report) == running && report.crashed_version.as_deref() != running
}

/// Describes the crash, if the file of the `chosen` nodes has crashed on any node.
pub(super) fn earlier_crash(chosen: &[&Report], all: &[Report]) -> Option<String> {
    let file = chosen.iter().find(|it| !is_current(it)).and_then(|it| in_file(it))?;
    let crashed = all.iter().find(|it| it.crashed_version.as_deref() == Some(file))?;
    let sequel = if crashed.status.version == file { "" } else { " and was rolled back" };
    Some(format!("{}: this file crashed{sequel}; fix the plugin and build it again", crashed.status.node))
}

/// The version in a node's file.
pub(super) fn in_file(report: &Report) -> Option<&str> {
    report.file.as_ref().map(|file| file.version.as_deref().unwrap_or(UNREADABLE))
}

fn after_restart(report: &Report) -> Option<&str> {
    report.file.as_ref().map(|file| file.after_restart.as_deref().unwrap_or(UNREADABLE))
}

/// Names the nodes that would start with the file of a failed upgrade, given the reports from before and after it.
pub(super) fn advice_after_failure(before: &[Report], after: &[Report]) -> Option<String> {
    let new: Vec<_> =
        before.iter().filter_map(|it| in_file(it).filter(|file| *file != it.status.version)).collect();
    let groups = grouped(before.iter().filter_map(|earlier| {
        let node = earlier.status.node.as_str();
        let latest = after.iter().find(|report| report.status.node == node).unwrap_or(earlier);
        match after_restart(latest) {
            Some(version) => new.contains(&version).then_some((node, version)),
            None => Some((node, "whichever file is now")),
        }
    }));
    let advice = "Unless you finish this upgrade, restore the previous file on these nodes, and run this \
        command again if any node has swapped. But do not restore a file that cannot read its node's disk or the \
        services' data";
    (!groups.is_empty()).then(|| format!("a restart would run {}. {advice}", groups.join(", and ")))
}

/// Names the nodes that a restart would return to another version.
pub(super) fn advice_after_success<'a>(reports: impl Iterator<Item = &'a Report>) -> Option<String> {
    let groups = grouped(reports.filter_map(|report| {
        let version = after_restart(report).filter(|version| *version != report.status.version)?;
        Some((report.status.node.as_str(), version))
    }));
    let advice = "Keep the new version in a file outside the cache, and pass its path to --plugin";
    (!groups.is_empty())
        .then(|| format!("a restart would revert this upgrade, and run {}. {advice}", groups.join(", and ")))
}

/// Says what the command could not check, if the nodes that it has `tried` share data without a declared format.
pub(super) fn unchecked_formats<'a>(
    mut tried: impl Iterator<Item = &'a Report>,
    all: &[Report],
) -> Option<String> {
    (tried.any(|it| it.is_undeclared) && all.iter().any(|it| it.has_service_data)).then(|| {
        format!(
            "the plugin writes to a key-value service and declares no format, so this command has not checked that \
             the old and the new version read each other's values. Test that with `{HOST} test -w WORKLOAD --plugin \
             OLD.wasm --nemesis swap=NEW.wasm`, and declare the formats with the key `disk` of a `declare` message"
        )
    })
}
