//! Reads the directory of a Maelstrom run, `store/<workload>/<time>`.
//!
//! `jepsen.log` gives the workload and the options that affect the verdict. `results.edn` gives the number of
//! operations.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use glomers_checker::checker::availability::Availability;
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Checked};
use glomers_checker::history::{Contacts, History, Kind, Op, Value, read_histories};
use glomers_checker::input::{self, memory};
use glomers_report::store::{self, edn};
use glomers_simulator::workload::Descriptor;

pub(super) const LOG: &str = "jepsen.log";
pub(super) const HISTORY_TEXT: &str = "history.txt";

/// The number of bytes to read from the start of the log. The test's options are logged well within this
/// limit.
const HEADER_BYTES: u64 = 1 << 20;

/// The options that are read from the log.
const OPTIONS: [&str; 9] = [
    "workload",
    "consistency-models",
    "availability",
    "nodes",
    "concurrency",
    "bin",
    "rate",
    "time-limit",
    "node-count",
];

/// An upper bound on the memory that parsed EDN needs, as a multiple of the size of its text.
const PARSED_SIZE_FACTOR: usize = 30;

/// The options and results of a Maelstrom run, read from its directory.
pub(super) struct MaelstromRun {
    pub folder: PathBuf,
    pub workload: String,
    /// The run's options, keyed by flag name. Empty if the directory has no log.
    pub options: BTreeMap<&'static str, Value>,
    /// The parsed `results.edn`, or `null` if the file is missing or unreadable.
    pub results: Value,
}

impl MaelstromRun {
    /// Reads the run's files next to `history`. Returns `None` if Maelstrom did not write this history.
    pub fn beside(history: &Path) -> Option<MaelstromRun> {
        let folder = folder_of(history)?;
        let options = find(&folder, LOG).map(|log| logged_options(&log)).unwrap_or_default();
        let parent = folder.parent().and_then(Path::file_name).and_then(|name| name.to_str());
        let workload = match options.get("workload").and_then(Value::as_str) {
            // Other Jepsen tests use the same workload names, so also require Maelstrom's `--bin` option or
            // its directory layout.
            Some(workload) if options.contains_key("bin") || parent == Some(workload) => workload,
            Some(_) => return None,
            None if options.contains_key("bin") => "lin-kv",
            None => parent.filter(|_| find(&folder, edn::RESULTS).is_some())?,
        };
        let workload = Descriptor::names().any(|name| name == workload).then(|| workload.to_owned())?;
        Some(MaelstromRun { results: results(&folder).unwrap_or_default(), folder, workload, options })
    }

    /// The value of `--consistency-models`, if the log has one.
    pub fn consistency_models(&self) -> Option<String> {
        let models = self.options.get("consistency-models")?;
        let names = models.as_list().unwrap_or(std::slice::from_ref(models)).iter().filter_map(Value::as_str);
        Some(names.collect::<Vec<_>>().join(","))
    }

    pub fn availability(&self) -> Option<Availability> {
        match self.options.get("availability")? {
            Value::Int(fraction) => Some(Availability::Fraction(*fraction as f64)),
            Value::Float(fraction) => Some(Availability::Fraction(*fraction)),
            other => (other.as_str() == Some("total")).then_some(Availability::Total),
        }
    }

    /// The mapping from client processes to nodes, if the log records the nodes and the concurrency.
    pub fn contacts(&self) -> Option<Contacts> {
        let nodes = self.options.get("nodes")?.as_list()?.iter().filter_map(Value::as_str).map(str::to_owned);
        let workers = usize::try_from(self.options.get("concurrency")?.as_i64()?).ok()?;
        Some(Contacts { nodes: nodes.collect(), workers }).filter(|it| workers > 0 && !it.nodes.is_empty())
    }

    pub fn has_transactions(&self) -> bool {
        self.workload.starts_with("txn-")
    }

    /// Formats the run's options that affect the verdict as command-line flags.
    pub fn flags(&self) -> String {
        let models = self.consistency_models().filter(|_| self.has_transactions());
        let availability = self.availability().map(|availability| match availability {
            Availability::Total => "total".to_owned(),
            Availability::Fraction(fraction) => fraction.to_string(),
        });
        let flags = [
            ("-w", Some(self.workload.clone())),
            ("--consistency-models", models),
            ("--availability", availability),
        ];
        let flags = flags.into_iter().filter_map(|(flag, value)| Some(format!("{flag} {}", value?)));
        flags.collect::<Vec<_>>().join(" ")
    }

    /// Fails if the number of completed operations in the history does not match the count in Maelstrom's
    /// results.
    pub fn ensure_whole(&self, history: &History) -> Result<()> {
        let counted = self.results.get("stats").and_then(|stats| stats.get("count")?.as_i64());
        let found = history.completed().count();
        ensure!(
            counted.is_none_or(|counted| counted == found as i64),
            "the history has {found} completed operations, but {} counts {}: it is truncated or \
             belongs to another run",
            edn::RESULTS,
            counted.unwrap_or_default()
        );
        Ok(())
    }

    /// Changes the verdict on a transactional workload's violations to unknown if it is unclear which
    /// consistency models apply. That is the case if the run has no log and the user passed no models
    /// (`has_models` is false).
    pub fn qualify(&self, checked: &mut Checked, has_models: bool) {
        if self.has_transactions() && self.options.is_empty() && !has_models {
            let why =
                format!("without {LOG} the run's consistency models are unknown; pass --consistency-models");
            checked.withdraw(|finding| (!finding.kind.is_mere_unavailability()).then(|| why.clone()));
        }
    }

    /// Returns a warning if Maelstrom wrote no results, which means that the run did not finish.
    pub fn unfinished(&self) -> Option<Finding> {
        let text = format!(
            "Maelstrom wrote no {}, so its run did not finish. A node may have crashed, which a history \
             does not show; no {LOG} reports a crash",
            edn::RESULTS
        );
        find(&self.folder, edn::RESULTS).is_none().then(|| Finding::overall(Anomaly::CutHistory, text))
    }
}

/// Returns the directory that contains `history`, if the file has the name of a Jepsen history or log.
fn folder_of(history: &Path) -> Option<PathBuf> {
    let name = history.file_name()?.to_string_lossy();
    [edn::HISTORY, HISTORY_TEXT, LOG].iter().find(|known| name.starts_with(*known))?;
    Some(dunce::canonicalize(history).ok()?.parent()?.to_owned())
}

/// Returns the path of the run's log. This is `history` itself if the history is read from a log file.
pub(super) fn log_of(history: &Path) -> Option<PathBuf> {
    if history.file_name()?.to_string_lossy().contains(".log") {
        return history.is_file().then(|| history.to_owned());
    }
    find(&folder_of(history)?, LOG)
}

/// Finds the file called `name`, or a compressed version of it, in a run's directory.
pub(super) fn find(folder: &Path, name: &str) -> Option<PathBuf> {
    let files = [store::file::find(&folder.join(name)), folder.join(format!("{name}.gz"))];
    files.into_iter().find(|file| file.is_file())
}

/// Restores the results of Kafka's final polls, which Maelstrom 0.2.3 omits from `history.edn`. The results
/// are read from `history.txt` in the same directory, provided that both files list the same operations.
pub(super) fn with_final_polls(history: &History, file: &Path) -> Option<History> {
    let lacks_result = |op: &Op| {
        let is_bare = |step: &Value| step.as_list().is_some_and(|step| step.len() == 1);
        op.kind == Kind::Ok
            && op.f == "poll"
            && op.value.as_list().is_some_and(|steps| steps.iter().any(is_bare))
    };
    history.client_ops().find(|op| lacks_result(op))?;
    let text = read_histories(File::open(find(file.parent()?, HISTORY_TEXT)?).ok()?).next()?.ok()?.history;
    let pairs = || history.ops().iter().zip(text.ops());
    let is_same = |(op, line): (&Op, &Op)| (op.process, op.kind, &op.f) == (line.process, line.kind, &line.f);
    if history.len() != text.len() || !pairs().all(is_same) {
        return None;
    }
    // Restore the `assign` operations too. In `history.edn`, the keys of the final assignments are numbers,
    // although all other keys are strings.
    let restored = |(op, line): (&Op, &Op)| match lacks_result(op) || op.f == "assign" && op.kind == Kind::Ok
    {
        true => Op { value: line.value.clone(), ..op.clone() },
        false => op.clone(),
    };
    history.derive(pairs().map(restored).collect()).ok()
}

fn results(folder: &Path) -> Option<Value> {
    let text = input::read_text(find(folder, edn::RESULTS)?).ok()?;
    memory::ensure_room(text.len().saturating_mul(PARSED_SIZE_FACTOR)).ok()?;
    Value::from_edn(&text).ok()
}

/// Reads the run's options from its log. Jepsen first logs its command line, and then the test as a map that
/// includes all defaults.
fn logged_options(log: &Path) -> BTreeMap<&'static str, Value> {
    let Ok(file) = store::file::open(log) else { return BTreeMap::new() };
    let lines = BufReader::new(input::decoded(file).take(HEADER_BYTES)).split(b'\n').map_while(Result::ok);
    let header: Vec<String> = lines.map(|line| message(&String::from_utf8_lossy(&line))).collect();
    let header = header.join("\n");
    let command = header.split_once("Command line:\n").and_then(|(_, rest)| rest.lines().next());
    let mut options = command.map(command_options).unwrap_or_default();
    // The map contains objects that are not valid EDN, so parse each entry separately. Each entry starts on a
    // new line.
    let test = header.split_once("Running test:\n{:").map_or("", |(_, test)| test);
    let test = test
        .match_indices('\n')
        .find(|(at, _)| !test[at + 1..].starts_with(' '))
        .map_or(test, |(end, _)| &test[..end]);
    for entry in test.trim_end().strip_suffix('}').unwrap_or(test).split("\n :") {
        let Some((key, value)) = entry.split_once(char::is_whitespace) else { continue };
        let name = OPTIONS.iter().find(|name| **name == key);
        options.extend(name.and_then(|name| Some((*name, Value::from_edn(value).ok()?))));
    }
    options
}

/// Returns the text of a log line. With `--logging-json`, the line is a JSON object and the text is its
/// `message` field.
fn message(line: &str) -> String {
    let object = line.starts_with("{\"").then(|| Value::from_json(line).ok()).flatten();
    object.as_ref().and_then(|object| object.get("message")?.as_str()).unwrap_or(line).to_owned()
}

/// Parses the options from a logged command line such as `lein run test -w echo …`. If a flag is repeated,
/// the last value wins.
fn command_options(command: &str) -> BTreeMap<&'static str, Value> {
    let mut words = shlex::split(command).unwrap_or_default().into_iter().take_while(|word| word != "--");
    let mut options = BTreeMap::new();
    while let Some(word) = words.next() {
        let (flag, attached) =
            word.split_once('=').map_or((&*word, None), |(flag, value)| (flag, Some(value)));
        let flag = if flag == "-w" { Some("workload") } else { flag.strip_prefix("--") };
        let Some(name) = OPTIONS.iter().find(|name| Some(**name) == flag) else { continue };
        let Some(text) = attached.map(str::to_owned).or_else(|| words.next()) else { break };
        options.insert(*name, Value::from_json(&text).unwrap_or_else(|_| text.as_str().into()));
    }
    options
}
