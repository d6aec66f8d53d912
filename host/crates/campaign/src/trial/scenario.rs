//! Reads and writes `schedule.json`, which holds everything needed to replay a run. Hand-written scenarios
//! use the same format. `host/docs/schedule.md` describes it.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail, ensure};
use glomers_checker::checker::{Anomaly, Valid};
use glomers_protocol::{ErrorCode, excerpt};
use glomers_report::store;
use glomers_simulator::Test;
use glomers_simulator::nemesis::FaultAction;
use glomers_simulator::results::Results;
use glomers_simulator::schedule::{Entry, Names, Schedule, complaint};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::provenance::RELEASE;
use super::spec::stored;
use crate::subject::Subject;

/// The version of the schedule file format.
pub const VERSION: u32 = 1;

/// The name of the schedule file in a run's directory.
pub const NAME: &str = glomers_report::store::SCHEDULE;

/// The maximum number of unanswered operations with which a run can meet `expect: valid` if no operation
/// succeeded. More unanswered operations suggest that the nodes never reply at all.
const MAX_UNANSWERED: usize = 5;

/// A schedule file: a header, and the list of decisions that determine a run.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The path from which the file was read.
    pub path: PathBuf,
    /// The file's fields other than the schedule entries.
    pub header: Header,
    /// The release that recorded the file, unless that is this release or the file was written by hand.
    pub(super) other_release: Option<String>,
    /// The line number and JSON text of each schedule entry.
    entries: Vec<(usize, String)>,
}

/// The fields of a schedule file other than its entries: the code under test, the flags, the seed and the
/// expected result.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Header {
    /// The version of the schedule file format.
    #[serde(default = "version")]
    pub version: u32,
    /// The version of the host that wrote the file. [`write()`] sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// A description of the scenario, for human readers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<String>,
    /// The plugin with which the schedule was recorded.
    ///
    /// If `program` is also set, the program ran in the simulator, and this field identifies its WebAssembly
    /// module. In that case the field's key in the file is `module`.
    #[serde(default, alias = "module", skip_serializing_if = "Option::is_none")]
    pub plugin: Option<PluginName>,
    /// The path and arguments of the program with which the schedule was recorded. Empty for a plugin.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub program: Vec<String>,
    /// The flags of `host test`.
    #[serde(default)]
    pub test: String,
    /// The seed for the random numbers of nodes and workloads, and for the order of the final operations.
    #[serde(default)]
    pub seed: u64,
    /// The expected result of a replay: `valid`, or the kind of an anomaly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// A placeholder that lets the header be parsed from the whole file. The schedule entries are read and
    /// written separately.
    #[serde(default, skip_serializing)]
    pub schedule: IgnoredAny,
}

impl Header {
    /// The path and the arguments of the program, if the run was made with `--program`.
    pub fn simulated_program(&self) -> Option<(&String, &[String])> {
        self.program.split_first().filter(|_| self.plugin.is_some())
    }

    fn hash(&self) -> Option<&String> {
        self.plugin.as_ref()?.hash.as_ref()
    }

    /// Names the release that recorded the schedule, unless it is this one. Before schedules named their
    /// release, a recorded one had a hash or the flag of a model.
    fn other_release(&self) -> Option<String> {
        match &self.release {
            Some(release) => (release != RELEASE).then(|| format!("host {}", excerpt(release, 60))),
            None => (self.hash().is_some() || stored::without_retired(&self.test) != self.test)
                .then(|| "an earlier release".to_owned()),
        }
    }

    /// Whether `results` match the `expect` field. Without that field, the run must be valid.
    ///
    /// With `expect: valid`, a run also passes if its only problem is that operations failed in a way that a
    /// correct system allows. For example, a small run often has just one operation of a kind, and a correct
    /// node may reject that operation during a partition.
    pub fn is_met_by(&self, results: &Results) -> bool {
        match self.expect.as_deref() {
            None => results.valid == Valid::True,
            Some("valid") => {
                results.valid == Valid::True || results.is_merely_undone() && is_plausible(results)
            }
            Some(expected) => results.problem(expected).is_some(),
        }
    }
}

/// Whether a correct system could have produced this run, in which too few operations succeeded. That is
/// plausible for a shrunk run: it may have no operations at all, or only operations that time out or are
/// correctly rejected, such as a read of a missing key.
fn is_plausible(results: &Results) -> bool {
    let failures = || results.errors.by_f.values();
    let unanswered: usize = failures().map(|failures| failures.no_answer_count).sum();
    let has_only_expected_errors = failures().all(|failures| failures.error_count == failures.expected_count);
    !results.errors.have_any(&[ErrorCode::NOT_SUPPORTED])
        && (results.shows_some_sense() || has_only_expected_errors && unanswered <= MAX_UNANSWERED)
}

/// The name and hash that identify a plugin.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct PluginName {
    /// The plugin's path, or a bare name that the loader resolves.
    pub name: String,
    /// The BLAKE3 hash of the component.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hash: Option<String>,
}

fn version() -> u32 {
    VERSION
}

/// The schedule entries as raw JSON. They are parsed later, once the test's nodes and workload are known.
#[derive(Deserialize)]
struct Decisions<'a> {
    #[serde(borrow, default)]
    schedule: Vec<&'a RawValue>,
}

impl Scenario {
    /// Reads a schedule file. If the file is malformed, the error gives the line number.
    pub fn read(path: &Path) -> Result<Scenario> {
        let text = store::file::read_json(path);
        let text = text.with_context(|| format!("cannot read {}", path.display()))?;
        let wrong = |error: serde_json::Error| nonsense(path, error.line(), &complaint(&error));
        let mut header: Header = serde_json::from_str(&text).map_err(wrong)?;
        let other_release = header.other_release();
        header.test = stored::flags_as_read(&header.test);
        super::builds::resolve(&mut header.plugin, &mut header.test, &store::file::find(path))?;
        let Decisions { schedule } = serde_json::from_str(&text).map_err(wrong)?;
        let version = header.version;
        ensure!(version == VERSION, "{} has version {version}; this host reads {VERSION}", path.display());
        let (mut line, mut counted) = (1, 0);
        let entries = schedule.into_iter().map(|entry| {
            let place = entry.get().as_ptr() as usize - text.as_ptr() as usize;
            line += memchr::memchr_iter(b'\n', &text.as_bytes()[counted..place]).count();
            counted = place;
            (line, entry.get().to_owned())
        });
        let entries = entries.collect();
        Ok(Scenario { path: path.to_owned(), header, other_release, entries })
    }

    /// Whether the schedule was recorded with the code of `subject`. `None` if the schedule has no hash.
    pub fn has_code_of(&self, subject: &dyn Subject) -> Option<bool> {
        Some(Some(self.header.hash()?) == subject.name().and_then(|name| name.hash.as_ref()))
    }

    /// Fails unless `expect` is absent, `valid` or a known anomaly.
    pub fn check_expectation(&self) -> Result<()> {
        if let Some(expected) = &self.header.expect {
            let kind = expected.split(": ").next().unwrap_or_default();
            let is_known = kind == "valid" || Anomaly::ALL.iter().any(|anomaly| anomaly.name() == kind);
            ensure!(
                is_known,
                "{}: `expect` must be `valid` or the name of an anomaly, not `{kind}`",
                self.path.display()
            );
        }
        Ok(())
    }

    /// Parses the schedule entries for `test`, which must have the options that the file names. If an entry
    /// is invalid, the error gives its line number.
    pub fn schedule(&self, test: &Test) -> Result<Schedule> {
        let workload = test.workload.begin(&test.options).map_err(|error| anyhow!(error))?;
        let names = Names::new(&test.options, &*workload);
        let read = |(line, text): &(usize, String)| {
            names
                .read(text)
                .and_then(|entry| with_known_build(entry, test))
                .map_err(|error| nonsense(&self.path, *line, &error))
        };
        Ok(Schedule { entries: self.entries.iter().map(read).collect::<Result<_>>()? })
    }

    /// Formats the entries with the given indices as `line N: TEXT`, for messages to the user.
    pub fn lines(&self, places: &[usize]) -> Vec<String> {
        places
            .iter()
            .map(|place| format!("line {}: {}", self.entries[*place].0, self.entries[*place].1))
            .collect()
    }
}

fn with_known_build(entry: Entry, test: &Test) -> Result<Entry, String> {
    if let Entry::Fault(fault) = &entry
        && let FaultAction::SwapTo(_, order) = &fault.action
        && test.variation.versions.builds.get(order.build).is_none()
    {
        return Err(format!(
            "there is no build {}; it counts the --build flags of `test` from 1",
            order.build
        ));
    }
    Ok(entry)
}

/// Converts a path that may contain wildcards to a glob pattern. The longest prefix that exists on disk is
/// escaped, so that a directory name such as `[course] 1` is matched literally.
pub fn glob_pattern(path: &Path) -> String {
    let existing = path.ancestors().find(|part| part.exists()).unwrap_or(Path::new(""));
    let (existing, whole) = (existing.to_string_lossy(), path.to_string_lossy());
    glob::Pattern::escape(&existing) + &whole[existing.len()..]
}

/// Expands file names, run directories and glob patterns to the paths of scenario files. A pattern never
/// matches an editor's lock, backup or swap file.
pub fn paths(patterns: &[String]) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for pattern in patterns {
        let path = Path::new(pattern);
        let named = store::file::find(&if path.is_dir() { path.join(NAME) } else { path.to_owned() });
        if named.is_file() {
            paths.push(named);
            continue;
        }
        let before = paths.len();
        let matches = glob::glob(&glob_pattern(Path::new(pattern)));
        for path in matches.with_context(|| format!("{pattern} is not a valid glob pattern"))? {
            paths.extend(Some(path?).filter(|path| !glomers_toolchains::is_editor_file(path)));
        }
        if paths.len() == before {
            bail!("no file matches {pattern}");
        }
    }
    Ok(paths)
}

/// Builds the error for an invalid line of a scenario file. The message stays on one line, even if `why`
/// quotes a name with line breaks.
fn nonsense(path: &Path, line: usize, why: &str) -> anyhow::Error {
    anyhow!("{}, line {line}: {}", path.display(), excerpt(why, usize::MAX))
}

/// Writes a scenario file, with one schedule entry per line.
pub fn write(
    out: &mut impl Write,
    header: &Header,
    names: Names<'_>,
    entries: impl Iterator<Item = Entry>,
) -> io::Result<()> {
    let header = Header {
        release: Some(RELEASE.to_owned()),
        test: stored::flags_to_write(&header.test),
        ..header.clone()
    };
    let mut fields = serde_json::to_value(&header)?.as_object().cloned().unwrap_or_default();
    if header.simulated_program().is_some() {
        let rename =
            |(key, value): (String, _)| (if key == "plugin" { "module".to_owned() } else { key }, value);
        fields = fields.into_iter().map(rename).collect();
    }
    let header = serde_json::to_string_pretty(&fields)?;
    write!(out, "{},\n  \"schedule\": [", header.trim_end_matches(['}', '\n']))?;
    for (place, entry) in entries.enumerate() {
        let comma = if place == 0 { "" } else { "," };
        write!(out, "{comma}\n    ")?;
        names.write(&entry, out)?;
    }
    out.write_all(b"\n  ]\n}\n")
}
