//! Holds our plugins to what they promise, for as long as one likes:
//!
//!     cargo bench --bench soak -- --for 8h
//!
//! A batch is a promise of `tests/promises.toml`, flags that must make no difference, and a hundred seeds of `host hunt`, which
//! draws everything else. One seed in ten is run again in another process, and once more from its schedule: all three must leave
//! the same files. The log has a line for each batch; what is wrong is told with the command that shows it again.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::ops::AddAssign;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Parser;
use glomers_report::store;
use glomers_simulator::random::{Seed, Stream};
use glomers_test_support::host_executable;
use glomers_test_support::promises::Promise;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};

/// One run in so many is done again.
const AGAIN: usize = 10;

/// What a plugin must be indifferent to. Each batch has some of it.
const INDIFFERENT: [&str; 9] = [
    "--head-of-line",
    "--lww-merge",
    "--lww-replicas=3",
    "--start-spread=3000",
    "--sync-latency=25",
    "--slow-links=0.2",
    "--log-level=debug",
    "--topology=line",
    "--max-txn-length=8",
];

/// The files of a run that two runs of a seed have in common.
const FILES: [&str; 4] = ["journal.jsonl", "history.jsonl", "results.json", "schedule.json"];

#[derive(Parser)]
struct Arguments {
    /// How long.
    #[arg(long = "for", default_value = "10m", value_parser = humantime::parse_duration)]
    budget: Duration,

    /// What batches are drawn from. Another one each time, unless it is said.
    #[arg(long)]
    seed: Option<u64>,

    /// Runs of a batch.
    #[arg(long, default_value_t = 100)]
    runs: usize,

    /// How many of them at a time.
    #[arg(long, default_value_t = 2)]
    jobs: usize,

    /// Only plugins with this in their names.
    #[arg(long, default_value = "")]
    only: String,

    /// Where it is written what was tried; it is added to what is there.
    #[arg(long, default_value = "store/soak.jsonl")]
    log: PathBuf,

    /// What `cargo bench` says.
    #[arg(long, hide = true)]
    bench: bool,
}

/// What was tried and what came of it, in a batch or in all.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
struct Tally {
    runs: usize,
    operations: usize,
    events: usize,
    /// Runs in which something is wrong.
    invalid: usize,
    /// Runs that could not be judged.
    undecided: usize,
    /// Runs that had to be ended.
    endless: usize,
    faults: BTreeMap<String, usize>,
    findings: Vec<Finding>,
    /// Runs that were done again.
    #[serde(default)]
    again: usize,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
struct Finding {
    problem: String,
    seed: u64,
}

/// A line of the log.
#[derive(Serialize)]
struct Line<'a> {
    flags: String,
    seed: u64,
    seconds: f64,
    #[serde(flatten)]
    tally: &'a Tally,
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Tally) {
        self.runs += other.runs;
        self.operations += other.operations;
        self.events += other.events;
        self.invalid += other.invalid;
        self.undecided += other.undecided;
        self.endless += other.endless;
        self.again += other.again;
        other.faults.into_iter().for_each(|(fault, runs)| *self.faults.entry(fault).or_default() += runs);
        self.findings.extend(other.findings);
    }
}

fn main() -> Result<ExitCode> {
    let arguments = Arguments::parse();
    let promises: Vec<Promise> =
        Promise::all().into_iter().filter(|promise| promise.plugin.contains(&arguments.only)).collect();
    glomers_toolchains::workspace(Path::new(env!("CARGO_MANIFEST_DIR")))?;
    if let Some(folder) = arguments.log.parent() {
        fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
    }
    let log = File::options().create(true).append(true).open(&arguments.log);
    let mut log = log.with_context(|| format!("cannot write to {}", arguments.log.display()))?;
    let seed = arguments.seed.map_or_else(getrandom::u64, Ok)?;
    println!("drawn from {seed}; the log is {}", arguments.log.display());
    let (began, mut all) = (Instant::now(), Tally::default());
    for nth in 0.. {
        if began.elapsed() > arguments.budget {
            break;
        }
        let draws = &mut Seed(seed).stream("soak", nth);
        let promise = promises.choose(draws).context("no plugin has that name")?;
        let (flags, first, since) = (flags(promise, draws), draws.random::<u32>().into(), Instant::now());
        let tally = batch(&flags, first, &arguments)?;
        for Finding { problem, seed } in &tally.findings {
            println!("{problem}: host test {} --swarm --seed {seed}", flags.join(" "));
        }
        let seconds = since.elapsed().as_secs_f64();
        let line = Line { flags: flags.join(" "), seed: first, seconds, tally: &tally };
        writeln!(log, "{}", serde_json::to_string(&line)?)?;
        all += tally;
    }
    let Tally { runs, operations, events, invalid, undecided, endless, again, .. } = &all;
    println!(
        "{runs} runs in {:.0} s: {operations} operations, {events} events; {invalid} invalid, {undecided} without a verdict, \
         {endless} at the event limit; {again} replayed",
        began.elapsed().as_secs_f64()
    );
    let faults: Vec<String> = all.faults.iter().map(|(fault, runs)| format!("{fault} in {runs}")).collect();
    println!("faults: {}", faults.join(", "));
    Ok(ExitCode::from(u8::from(!all.findings.is_empty())))
}

/// The flags of a batch.
fn flags(promise: &Promise, draws: &mut Stream) -> Vec<String> {
    let Promise { plugin, workload, faults, flags } = promise;
    // Every plugin can take over from itself, whatever else happens.
    let swap = if draws.random_ratio(1, 4) { format!(",swap={plugin}") } else { String::new() };
    let words = format!("-w {workload} --plugin {plugin} --nemesis {faults}{swap} {flags}");
    let indifferent = INDIFFERENT.iter().copied().filter(|_| draws.random_ratio(1, 5));
    words.split_whitespace().chain(indifferent).map(str::to_owned).collect()
}

fn batch(flags: &[String], first: u64, arguments: &Arguments) -> Result<Tally> {
    let output = Command::new(host_executable())
        .args(["hunt", "--json", "--for", "1h"])
        .args([format!("--jobs={}", arguments.jobs), format!("--runs={}", arguments.runs)])
        .arg(format!("--seed={first}"))
        .args(flags)
        .output()?;
    let told = String::from_utf8_lossy(&output.stdout);
    let failed = || format!("host hunt {}: {}", flags.join(" "), String::from_utf8_lossy(&output.stderr));
    let mut tally: Tally = serde_json::from_str(&told).with_context(failed)?;
    for seed in (first..).step_by(AGAIN).take(arguments.runs / AGAIN) {
        tally.again += 1;
        let problem = again(flags, seed).unwrap_or_else(|error| Some(error.to_string()));
        if let Some(problem) = problem {
            tally.findings.push(Finding { problem, seed });
        }
    }
    Ok(tally)
}

/// Runs a seed three times, each time in a process of its own; says what differs.
fn again(flags: &[String], seed: u64) -> Result<Option<String>> {
    let stores = tempfile::tempdir()?;
    let run = |name: &str, words: &[String]| -> Result<PathBuf> {
        let store = stores.path().join(name);
        let output = Command::new(host_executable())
            .args(["test", "--no-report", "--store"])
            .arg(&store)
            .args(words)
            .output()?;
        let run = store.join("latest");
        ensure!(run.exists(), "host test {}: {}", words.join(" "), String::from_utf8_lossy(&output.stderr));
        Ok(run)
    };
    let drawn = [flags, &["--swarm".to_owned(), format!("--seed={seed}")]].concat();
    let first = run("first", &drawn)?;
    let schedule = first.join("schedule.json").to_string_lossy().into_owned();
    for (what, words) in
        [("another process", drawn), ("its schedule", vec!["--schedule".to_owned(), schedule])]
    {
        let second = run(what, &words)?;
        for file in FILES {
            if hash(&first.join(file))? != hash(&second.join(file))? {
                return Ok(Some(format!("{file} differs in {what}")));
            }
        }
    }
    Ok(None)
}

fn hash(file: &Path) -> Result<blake3::Hash> {
    Ok(blake3::hash(&store::file::read(file).with_context(|| format!("cannot read {}", file.display()))?))
}
