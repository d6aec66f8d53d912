//! Writes the directory `elle`, where Maelstrom explains the dependency cycles of a transactional run.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use glomers_checker::history::History;
use glomers_simulator::results::Results;

use crate::findings;

/// The directory in a run.
pub(crate) const DIRECTORY: &str = "elle";

/// Whether this is the name of one of Adya's anomalies, such as `G2-item`, or of its file.
pub(crate) fn is_anomaly(name: &str) -> bool {
    name.strip_prefix('G').is_some_and(|rest| rest.starts_with(['0', '1', '2', '-']))
}

/// Writes one text file for each such anomaly of a run.
pub fn write(folder: &Path, results: &Results, history: &History) -> io::Result<()> {
    let mut files = BTreeMap::<_, String>::new();
    for finding in results.violations.iter().filter(|finding| is_anomaly(finding.kind.name())) {
        *files.entry(finding.kind.name()).or_default() +=
            &(findings::violation("", finding, Some(history)) + "\n");
    }
    files.into_iter().try_for_each(|(name, text)| {
        fs::create_dir_all(folder.join(DIRECTORY))?;
        fs::write(folder.join(DIRECTORY).join(format!("{name}.txt")), text)
    })
}
