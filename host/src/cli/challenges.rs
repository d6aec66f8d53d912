//! `host challenges`: runs the Gossip Glomers [challenges](list), and shows what came of them as one table.

mod list;
mod row;

use std::ffi::OsString;
use std::mem;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context, Result};
use clap::Args;
use clap::builder::PossibleValuesParser;
use rayon::iter::{IntoParallelIterator, ParallelIterator};

use crate::bench::random::Seed;
use crate::bench::readiness::Failure;
use crate::bench::results::{Results, is_harmless};
use crate::checker::verdict::Finding;
use crate::checker::{Anomaly, Valid};
use crate::protocol::{ErrorCode, HOST};
use crate::toolchains;
use crate::trial::Trial;
use crate::trial::spec::TestSpec;
use crate::trial::spec::shell::quoted;

use self::list::{BUSY, CHALLENGES, Challenge};
use self::row::{Row, table};
use super::advice::value_of;
use super::plugin::setting;
use super::status::{self, BAD_ARGUMENTS};
use super::terminal::{note, say};
use super::{host_test, junit, terminal};

/// Seeds that are tried until faults hit somebody.
const MAX_TRIES: u64 = 8;

/// The name of the JUnit test suite.
const SUITE: &str = "host challenges";

/// Run the Gossip Glomers challenges and check their targets.
///
/// A plugin passes if the verdict is valid, most operations succeeded, and its metrics are below the
/// targets. A challenge with latency targets must also be valid on a simulated busy machine
/// (--scheduling-jitter 50), where a missed target is only a warning.
///
/// Exit status: 0 all pass, 1 at least one fails, 254 bad arguments, such as a missing plugin.
#[derive(Args)]
pub(super) struct Arguments {
    /// Challenges to run, such as `3d`; all by default.
    #[arg(value_name = "CHALLENGE", value_parser = ids())]
    only: Vec<String>,

    /// Test your own plugin against the targets.
    ///
    /// It runs in the challenges that you name, or else in every challenge whose requests it handles.
    #[arg(long, value_name = "FILE", conflicts_with = "build")]
    plugin: Option<String>,

    /// Test an ordinary Maelstrom program in the simulator.
    ///
    /// Takes a source directory, a source file or a WASI command. Pass its arguments after `--`.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["build", "plugin", "settings"])]
    program: Option<PathBuf>,

    /// Set an environment variable for --program.
    ///
    /// Can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting, requires = "program", conflicts_with = "plugin")]
    env: Vec<(String, String)>,

    /// Arguments for --program.
    #[arg(last = true, value_name = "ARGS", requires = "program", conflicts_with = "plugin")]
    program_arguments: Vec<OsString>,

    /// Pass a setting to --plugin.
    ///
    /// Can be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting, requires = "plugin")]
    settings: Vec<(String, String)>,

    /// Run seeds 1 to N and show the worst metrics.
    ///
    /// Seeds run in parallel. A seed whose faults affect no node is replaced by a later one.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,

    /// Print a JSON list with one object for each challenge.
    #[arg(long)]
    json: bool,

    /// Write a JUnit report to FILE.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,

    /// Build the plugins first.
    #[arg(long)]
    build: bool,
}

impl Arguments {
    /// The user's plugin or program, if one is tested.
    fn own(&self) -> Option<String> {
        self.plugin.clone().or_else(|| Some(self.program.as_ref()?.display().to_string()))
    }
}

/// The command that does what `host challenges` was asked for with a flag that only `host test` has.
pub(super) fn instead(words: &[String]) -> String {
    let named = words.iter().find_map(|word| CHALLENGES.iter().find(|challenge| challenge.id == word));
    let challenge = named.unwrap_or(&CHALLENGES[0]);
    let given =
        ["--bin", "--program", "--plugin"].into_iter().find_map(|flag| Some((flag, value_of(words, flag)?)));
    let (flag, subject) = given.unwrap_or(("--plugin", challenge.plugin));
    let (subject, flags) = (quoted(subject), challenge.flags);
    format!("each challenge has fixed flags; to change them, run: {HOST} test {flag} {subject} {flags}")
}

fn ids() -> PossibleValuesParser {
    PossibleValuesParser::new(CHALLENGES.iter().map(|challenge| challenge.id))
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    if let Err(error) = junit::begin(arguments.junit.as_deref(), SUITE) {
        return Ok(status::failed(BAD_ARGUMENTS, &error));
    }
    if arguments.build {
        toolchains::workspace_with(Path::new("."), toolchains::Profile::Test)?;
    }
    let rows = match rows(arguments) {
        Ok(rows) => rows,
        Err(error) => return Ok(status::failed(BAD_ARGUMENTS, &error)),
    };
    if !rows.is_empty() {
        junit::write(arguments.junit.as_deref(), SUITE, &rows.iter().map(Row::case).collect::<Vec<_>>())?;
    }
    if arguments.json {
        say(&serde_json::to_string_pretty(&rows)?)?;
    } else if !rows.is_empty() {
        say(&terminal::fitted(table(&rows)))?;
        rows.iter().filter_map(Row::remarks).try_for_each(|remarks| say(&remarks))?;
    }
    let have_passed = !rows.is_empty() && rows.iter().all(Row::has_passed);
    Ok(if have_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// What comes of the challenges that are wanted; nothing if the plugin answers the requests of none.
fn rows(arguments: &Arguments) -> Result<Vec<Row>> {
    let mut chosen: Vec<&'static Challenge> = CHALLENGES.iter().collect();
    if !arguments.only.is_empty() {
        chosen.retain(|challenge| arguments.only.iter().any(|id| id == challenge.id));
    } else if let Some(plugin) = &arguments.own() {
        chosen = answered(chosen, arguments, plugin)?;
    }
    let bar = terminal::bar(arguments.json, chosen.len() as u64, "{bar:30} {elapsed}: {msg}");
    let mut rows = Vec::new();
    for challenge in chosen {
        bar.set_message(format!("challenge {}, {}", challenge.id, challenge.title));
        rows.push(challenge.run(arguments).with_context(|| format!("challenge {}", challenge.id))?);
        bar.inc(1);
    }
    bar.finish_and_clear();
    Ok(rows)
}

/// How a plugin gets on with the requests of a workload.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Skill {
    /// Some succeed.
    Good,
    /// It does not refuse them, but none succeeds.
    Poor,
    /// It does not know them.
    None,
}

impl Skill {
    fn of(results: &Results) -> Skill {
        let is_refused = results.errors.have_any(&[ErrorCode::NOT_SUPPORTED]);
        let has_begun = |failure: &Failure| {
            matches!(failure, Failure::Died { .. } | Failure::Storm { .. } | Failure::Unsupported { .. })
        };
        match &results.aborted {
            Some(aborted) if !has_begun(&aborted.failure) => Skill::None,
            None if results.stats.total.ok_count > 0 => Skill::Good,
            _ if is_refused => Skill::None,
            _ => Skill::Poor,
        }
    }
}

/// The challenges whose requests a plugin answers, or else those that it fails at; none, with a word on the reason, if it knows
/// none, or fails at all alike.
fn answered(
    all: Vec<&'static Challenge>,
    arguments: &Arguments,
    plugin: &str,
) -> Result<Vec<&'static Challenge>> {
    let mut known: Vec<(String, Skill, String)> = Vec::new();
    for challenge in &all {
        let mut test = challenge.test(arguments);
        if known.iter().any(|(workload, ..)| *workload == test.spec.workload) {
            continue;
        }
        test.spec.time_limit = 2.0;
        let results = test.trial()?.run(Seed(1), &mut |_| {}).results;
        known.push((test.spec.workload.clone(), Skill::of(&results), results.reason()));
    }
    let best = known.iter().map(|(_, skill, _)| *skill).min().unwrap_or(Skill::None);
    let (chosen, others): (Vec<_>, Vec<_>) = known.into_iter().partition(|(_, skill, _)| *skill == best);
    if best == Skill::None || best == Skill::Poor && others.is_empty() {
        let (workload, _, reason) = &chosen[0];
        note(format_args!("{plugin} does not handle the requests of any challenge; {workload}: {reason}"));
        return Ok(Vec::new());
    }
    if !others.is_empty() {
        let names: Vec<_> = others.iter().map(|(workload, ..)| workload.as_str()).collect();
        note(format_args!("skipping {}: {plugin} does not handle their requests", names.join(", ")));
    }
    let is_chosen =
        |challenge: &&Challenge| chosen.iter().any(|(name, ..)| *name == challenge.spec().workload);
    Ok(all.into_iter().filter(is_chosen).collect())
}

/// The run of a seed, or of one of the next if all its faults hit nobody: such a run says nothing of what the challenge is about.
fn with_faults(trial: &Trial, seed: u64, seeds: u64) -> Results {
    let run = |attempt| trial.run(Seed(seed + attempt * seeds), &mut |_| {});
    let mut outcome = run(0);
    for attempt in 1..MAX_TRIES {
        if outcome.results.valid != Valid::True || !is_harmless(&trial.test, &outcome.run) {
            break;
        }
        outcome = run(attempt);
    }
    outcome.results
}

/// Runs `test` on the seeds from 1 to `seeds`.
fn run_seeds(test: &host_test::Arguments, seeds: u64) -> Result<Vec<Results>> {
    let trial = test.trial()?;
    Ok((1..=seeds).into_par_iter().map(|seed| with_faults(&trial, seed, seeds)).collect())
}

/// Whether a kafka run failed only because messages were never polled, while polls timed out and sends did not. A final poll reads
/// thousands of messages, which takes too long at 1 ms of latency if the node fetches them one by one.
fn has_only_slow_polls(results: &Results) -> bool {
    let has_timeouts = |f: &str| results.stats.by_f.get(f).is_some_and(|counts| counts.info_count > 0);
    let is_unseen = |finding: &Finding| finding.kind == Anomaly::Unseen;
    results.valid == Valid::False
        && results.violations.iter().all(is_unseen)
        && has_timeouts("poll")
        && !has_timeouts("send")
}

impl Challenge {
    fn spec(&self) -> TestSpec {
        self.flags.parse().expect("the flags of a challenge are valid")
    }

    /// The test to run. A user's plugin gets the user's settings instead of the challenge's.
    fn test(&self, arguments: &Arguments) -> host_test::Arguments {
        let mut test = host_test::Arguments { spec: self.spec(), ..Default::default() };
        if arguments.program.is_some() {
            test.program.clone_from(&arguments.program);
            test.program_arguments.clone_from(&arguments.program_arguments);
            test.spec.env.clone_from(&arguments.env);
            return test;
        }
        test.plugin = Some(arguments.plugin.as_deref().unwrap_or(self.plugin).to_owned());
        test.spec.settings = match &arguments.plugin {
            Some(_) => arguments.settings.clone(),
            None => self.settings.iter().map(|text| setting(text).expect("it is KEY=VALUE")).collect(),
        };
        test
    }

    fn run(&'static self, arguments: &Arguments) -> Result<Row> {
        let began = Instant::now();
        let mut test = self.test(arguments);
        let runs = run_seeds(&test, arguments.seeds)?;
        let mut row = self.row(arguments, &test, &runs);
        let mut failures = runs.iter().filter(|run| run.valid != Valid::True).peekable();
        if failures.peek().is_some() && failures.all(has_only_slow_polls) {
            row = self.without_latency(arguments, row)?;
        }
        if row.has_passed() && self.is_timed() {
            test.spec = test.spec.overlay(&BUSY.join(" ").parse()?)?;
            row = row.and_when_busy(self.row(arguments, &test, &run_seeds(&test, arguments.seeds)?));
        }
        row.wall_seconds = began.elapsed().as_secs_f64();
        Ok(row)
    }

    /// Repeats a challenge that may have failed only because of the added latency, with fly.io's exact flags.
    fn without_latency(&'static self, arguments: &Arguments, failed: Row) -> Result<Row> {
        let mut test = self.test(arguments);
        if mem::take(&mut test.spec.latency) == 0 {
            return Ok(failed);
        }
        let exact = self.row(arguments, &test, &run_seeds(&test, arguments.seeds)?);
        Ok(if exact.has_passed() { exact.despite_slow_polls(&failed) } else { failed })
    }

    fn row(&'static self, arguments: &Arguments, test: &host_test::Arguments, runs: &[Results]) -> Row {
        let plugin = arguments.own().unwrap_or_else(|| [&[self.plugin], self.settings].concat().join(" "));
        Row::of(self, plugin, runs, test)
    }
}
