//! `host hunt`: searches for failing runs with randomized faults and configurations.

mod limits;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use clap::Args;
use glomers_campaign::counterexample::why_large;
use glomers_campaign::default_budget;
use glomers_campaign::sweep_coverage::Coverage;
use glomers_campaign::trial::provenance::Cause;
use glomers_campaign::trial::scenario::Scenario;
use glomers_campaign::trial::swarm::randomized_settings;
use glomers_campaign::trial::{Outcome, Trial};
use glomers_campaign::verdict::{Criteria, RunResult, Verdict};
use glomers_campaign::{Campaign, Event, Goal, HuntOptions, HuntSummary, MAX_SHRUNK, Plan, targets};
use glomers_checker::checker::Problem;
use glomers_protocol::HOST;
use glomers_report::diagnosis;
use glomers_report::findings::{self, counted};
use glomers_search::hunt::{Found, Shard, Tally};
use glomers_search::skew;
use glomers_simulator::Test;
use glomers_simulator::nemesis::{Fault, Requirement, describe};
use glomers_toolchains::from_here;

use super::code_coverage::CodeCoverage;
use super::host_test;
use super::host_test::replay::next_step;
use super::host_test::shrinking::ShrinkPrinter;
use super::junit::{self, Case, Report};
use super::limit::Limit;
use super::status::{self, BAD_ARGUMENTS, INTERNAL_ERROR};
use super::terminal::{Progress, mark_answer, note, print_line, print_next_steps, print_verbatim};
use super::units::duration;

/// The name of the JUnit test suite.
const SUITE: &str = "host hunt";

/// Search for bugs with randomized faults and configurations.
///
/// Accepts the flags of `host test`. A flag that you pass applies to all runs. Each run's seed chooses the
/// options that you leave unset, as with --swarm and --strategies. By default, every run ends with a liveness
/// check. The hunt reports each kind of anomaly once, and shrinks the first five findings. A summary shows
/// what the search covered. Ctrl-C stops the search and keeps its results.
///
/// Exit status: 0 nothing found, 1 violation found, 2 unproven or no verdict, 254 bad arguments, 255 error.
#[derive(Args)]
pub(super) struct Arguments {
    /// Time limit for the search, including its preparation and shrinking.
    ///
    /// Takes a duration such as `30s` or `10m`. Defaults to 60s, or 5m for a server. With --runs or --events,
    /// there is no default limit. The first build does not count towards the limit.
    #[arg(long = "for", value_name = "TIME", value_parser = duration, help_heading = "Hunt")]
    budget: Option<Duration>,

    /// Number of runs in parallel.
    ///
    /// Defaults to the number of cores.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..), help_heading = "Hunt")]
    jobs: Option<u16>,

    /// Stop after N runs.
    #[arg(long, value_name = "N", help_heading = "Hunt")]
    runs: Option<u64>,

    /// Stop after the batch of runs that reaches N simulated events.
    #[arg(long, value_name = "N", help_heading = "Hunt")]
    events: Option<u64>,

    /// Stop at the first violation, and store it without shrinking.
    #[arg(long, help_heading = "Hunt")]
    first: bool,

    /// Save findings and progress in DIR for later hunts.
    ///
    /// The hunt saves each finding as a scenario. A later hunt with the same DIR first replays those
    /// scenarios, and then continues with the next untried seed.
    #[arg(long, value_name = "DIR", help_heading = "Hunt")]
    corpus: Option<PathBuf>,

    /// Run only shard I of N, to split a hunt across machines.
    ///
    /// The shard tries only the seeds that are congruent to I modulo N. To merge the results of the shards,
    /// copy the files of their --corpus directories into one directory.
    #[arg(long, value_name = "I/N", default_value = "1/1", help_heading = "Hunt")]
    shard: Shard,

    #[command(flatten)]
    pub test: host_test::Arguments,
}

/// The time limit, or `None` for the subject's default. A count alone gives the same runs on every machine.
fn time_limit(arguments: &Arguments) -> Option<Duration> {
    arguments.budget.or(arguments.runs.or(arguments.events).map(|_| Duration::MAX))
}

pub(super) fn run(arguments: &Arguments) -> ExitCode {
    let (flags, plan, code, report) = match prepare(arguments) {
        Ok(ready) => ready,
        Err(error) => return status::failed(BAD_ARGUMENTS, &error),
    };
    let hunt = || hunt(arguments, &flags, &plan, code.as_ref(), report);
    let done = match arguments.jobs {
        None => hunt(),
        Some(jobs) => match rayon::ThreadPoolBuilder::new().num_threads(jobs.into()).build() {
            Ok(pool) => pool.install(hunt),
            Err(error) => Err(error.into()),
        },
    };
    let done =
        done.and_then(|status| code.as_ref().map_or(Ok(()), |code| code.report(&flags)).map(|()| status));
    done.unwrap_or_else(|error| status::failed(INTERNAL_ERROR, &error))
}

/// Validates the flags and adds a hunt's defaults. Returns them with the plan, the optional coverage
/// measurement and the JUnit report.
fn prepare(arguments: &Arguments) -> Result<(host_test::Arguments, Plan, Option<CodeCoverage>, Report)> {
    let test = &arguments.test;
    ensure!(
        test.targets.is_empty(),
        "--target applies only to `{HOST} test`; add --seeds there to check many runs"
    );
    test.check_subject()?;
    let others = [
        ("--schedule", !test.schedule.is_empty()),
        ("--seeds", test.seeds.is_some()),
        ("--branch", !test.spec.branch.is_empty()),
        ("--test-count", test.test_count != 1),
        ("--check-determinism", test.check_determinism),
    ];
    if let Some((flag, _)) = others.into_iter().find(|(_, is_set)| *is_set) {
        bail!(
            "{flag} applies only to `{HOST} test`: a hunt generates its own runs; limit their number with --runs"
        );
    }
    let report = Report::begin(test.junit.as_deref(), SUITE)?;
    let plan = test.plan_within(Goal::Hunt, time_limit(arguments))?;
    let mut flags = host_test::Arguments { spec: plan.spec.clone(), ..test.clone() };
    let code = CodeCoverage::prepare(&flags, &plan.trial)?;
    flags.coverage = None;
    flags.warn_ignored_by(&format!("{HOST} hunt"));
    Ok((flags, plan, code, report))
}

fn hunt(
    arguments: &Arguments,
    flags: &host_test::Arguments,
    plan: &Plan,
    code: Option<&CodeCoverage>,
    report: Report,
) -> Result<ExitCode> {
    let &Arguments { runs, events, first, shard, .. } = arguments;
    let budget = time_limit(arguments).unwrap_or_else(|| default_budget(&*plan.trial.subject));
    let options =
        HuntOptions { budget, runs, events, stops_at_first: first, corpus: arguments.corpus.clone(), shard };
    let printer = Printer {
        arguments,
        flags,
        plan,
        progress: Progress::new(flags.quiet || flags.json, "hunting"),
        shrinking: ShrinkPrinter::default(),
        coverage: Coverage::default(),
        details: BTreeMap::new(),
        replay: String::new(),
        next_steps: Vec::new(),
    };
    let printer = Mutex::new(printer);
    let listener = |event: Event<'_>| match event {
        Event::RunFinished(test, outcome) => {
            code.iter().for_each(|code| code.measure(test, outcome));
            Ok(())
        }
        _ => printer.lock().unwrap_or_else(PoisonError::into_inner).handle(event),
    };
    let limit = Limit::until_interrupt()?;
    let hunt =
        Campaign::new(plan).reporting_to(&listener).interrupted_by(limit.interrupt()).hunt(&options, flags);
    let Printer { progress, coverage, details, next_steps, .. } =
        printer.into_inner().unwrap_or_else(PoisonError::into_inner);
    drop(progress);
    let hunt = hunt?;
    report.hiding(&plan.spec.env).finish(&cases(arguments, &hunt, details), &|| flags.inputs())?;
    if flags.json {
        print_verbatim(&json(&hunt, plan).to_string())?;
    } else if hunt.tally.runs == 0 && hunt.verdict() == Verdict::Unknown {
        let lines: String = why_inconclusive(&hunt).iter().map(|line| findings::line("", line)).collect();
        print_line(&format!("inconclusive: {}", lines.trim_end()))?;
    } else {
        let (summary, coverage) = (summary(&hunt, &plan.trial), coverage.told());
        let any_run = format!("{}\n  replay any run: {}", super::tested::line(), one_run(flags, "N"));
        if hunt.findings.is_empty() {
            mark_answer(&summary, &any_run);
            print_line(format!("{summary}\n{coverage}").trim_end())?;
            print_next_steps(&any_run)?;
        } else {
            print_line(&format!("{summary}\n{}", super::tested::line()))?;
            let steps = next_steps.iter().map(|(problem, step)| format!("INVALID: {problem}\n{step}"));
            print_next_steps(&steps.collect::<String>())?;
        }
    }
    arguments.test.hint_at_workload(hunt.verdict());
    Ok(status::of_verdict(hunt.verdict()))
}

/// Prints the events of a hunt, and collects what the summary needs.
struct Printer<'a> {
    arguments: &'a Arguments,
    flags: &'a host_test::Arguments,
    plan: &'a Plan,
    progress: Progress,
    shrinking: ShrinkPrinter,
    coverage: Coverage,
    /// For each problem, how to reproduce it.
    details: BTreeMap<String, String>,
    /// The line with the command that repeats the latest finding.
    replay: String,
    /// For each finding, the line with the command that examines its smallest stored run.
    next_steps: Vec<(String, String)>,
}

impl Printer<'_> {
    fn handle(&mut self, event: Event<'_>) -> Result<()> {
        match event {
            Event::RunCounted(seed, assertions, warnings) => {
                self.coverage.add(assertions);
                self.coverage.warn(seed, warnings);
            }
            Event::HuntProgress(Tally { runs, invalid, .. }, findings) => {
                self.progress
                    .set_message(format_args!("{runs} runs, {invalid} invalid, {findings} findings"));
            }
            Event::Found(Found { problem, others, candidate, .. }, outcome) => {
                self.replay = format!("replay: {}", replay(self.flags, &candidate.test));
                self.next_steps.push((problem.to_string(), format!("  {}\n", self.replay)));
                for problem in others.iter().chain([problem]) {
                    self.details.insert(
                        problem.to_string(),
                        evidence("", outcome, problem) + &self.settings("", &candidate.test) + &self.replay,
                    );
                }
            }
            Event::Stored(folder) => {
                if let Some((_, step)) = self.next_steps.last_mut() {
                    *step = next_step("shrink", folder);
                }
            }
            Event::Shrunk { problem, counterexample, .. } => {
                if let Some((_, step)) = self.next_steps.iter_mut().find(|(it, _)| *it == problem.to_string())
                {
                    *step = next_step("debug", &counterexample.kept.folder);
                }
                let replay = self.details.get(&problem.to_string()).and_then(|text| text.lines().last());
                let details = format!("{}\n{}", counterexample.narrative(), replay.unwrap_or_default());
                self.details.insert(problem.to_string(), details);
            }
            _ => {}
        }
        if !self.flags.json {
            self.shrinking.print(&self.plan.trial, event)?;
        }
        self.print(event)
    }

    /// The line with the randomized settings of a run, if it has any.
    fn settings(&self, indent: &str, test: &Test) -> String {
        let settings = randomized_settings(&self.plan.spec, &self.plan.trial.test, test);
        settings.map(|settings| findings::line(indent, &format!("settings: {settings}"))).unwrap_or_default()
    }

    /// Prints a hunt's event. With `--json`, standard output is reserved for the summary.
    fn print(&self, event: Event<'_>) -> Result<()> {
        let is_quiet = self.flags.quiet || self.flags.json;
        let text = match (event, &self.flags.spec.nemesis, &self.arguments.corpus) {
            (Event::Stored(folder), ..) if !is_quiet => {
                note(format!("stored the failing run in {}", from_here(folder)));
                return Ok(());
            }
            (Event::NotStored(seed, error), ..) => {
                note(format!("cannot save the files of seed {seed}: {error:#}"));
                return Ok(());
            }
            (Event::CorpusReplayed(scenario, criteria, run), ..) if self.flags.json => {
                note(corpus_verdict(scenario, criteria, run, self.plan));
                return Ok(());
            }
            _ if self.flags.json => return Ok(()),
            (Event::CorpusReplayed(scenario, criteria, run), ..) => {
                corpus_verdict(scenario, criteria, run, self.plan)
            }
            (Event::OtherShards(runs), _, Some(corpus)) if !is_quiet => {
                format!("{} also records {} by other shards", corpus.display(), counted(runs as usize, "run"))
            }
            (Event::SearchStarted, Some(faults), _) if !is_quiet && faults.is_empty() => {
                "hunting without faults; use --nemesis to choose some".to_owned()
            }
            (Event::SearchStarted, Some(faults), _) if !is_quiet => {
                format!("hunting with {faults}; use --nemesis to choose the faults")
            }
            (Event::Found(Found { problem, others, run, candidate, .. }, outcome), ..) => {
                let needed_skew_ms = skew::needed_ms(&self.plan.trial, candidate, problem);
                let others: String = others.iter().map(|other| format!("; also {other}")).collect();
                let heading = format!("found in run {run}: {problem}{others}\n");
                let skew = needed_skew_ms.map(skew_advice).unwrap_or_default();
                let finding = format!("{heading}{}{skew}", evidence("  ", outcome, problem))
                    + &self.settings("  ", &candidate.test);
                let is_gravest = outcome.results.gravest().is_some_and(|it| it.problem() == *problem);
                let help = if is_gravest { diagnosis::help(&outcome.results) } else { String::new() };
                mark_answer(&finding, &format!("{help}  {}", self.replay));
                // A shrunk run has its own evidence, remedy and replay.
                if why_large(problem).is_some() || self.arguments.first || self.next_steps.len() > MAX_SHRUNK
                {
                    format!("{finding}{help}  {}", self.replay)
                } else {
                    format!("{heading}{skew}").trim_end().to_owned()
                }
            }
            (Event::NoTimeToShrink(_), ..) => {
                let details = self.next_steps.last().and_then(|(problem, _)| self.details.get(problem));
                format!("  not shrunk, because the hunt has ended\n{}", details.map_or("", String::as_str))
            }
            (Event::Shrunk { .. }, ..) => String::new(),
            (Event::ShrinkingOthers(problem), ..) => {
                format!("{problem}: trying other failing runs for a smaller counterexample")
            }
            (Event::NoneSmaller, ..) => "  found no smaller one\n".to_owned(),
            _ => return Ok(()),
        };
        print_line(&text)
    }
}

/// The line that says how much skew a finding needs, and how to exclude it.
fn skew_advice(needed_ms: u64) -> String {
    let text = format!(
        "this run passes with equal wall clocks, and fails if they differ by {}; if your design assumes a smaller \
         difference, state it with --max-skew",
        limits::length(needed_ms)
    );
    findings::line("  ", &text)
}

/// How the replay of a corpus scenario compares with its expectation.
fn corpus_verdict(scenario: &Scenario, criteria: &Criteria, run: &RunResult, plan: &Plan) -> String {
    let results = &run.outcome.results;
    let verdict = match (run.verdict, criteria.expected_anomaly()) {
        (Verdict::Unproven | Verdict::Unknown | Verdict::NotRun, _) => {
            format!("no verdict: {}", results.reason())
        }
        (Verdict::Missed, _) => format!("missed {}", targets::named(&criteria.missed(results))),
        (verdict, None) if verdict.is_pass() => "valid, as expected".to_owned(),
        (_, None) => format!("expected valid, got {}", results.reason()),
        (Verdict::Expected, Some(expected)) => format!("{expected} still reproduces"),
        (_, Some(expected)) => match Cause::of_other_release(scenario, &*plan.trial.subject) {
            Some(cause) => format!("{expected} no longer reproduces. {cause}"),
            None => {
                format!("{expected} no longer reproduces; if the bug is fixed, change `expect` to `valid`")
            }
        },
    };
    format!("{}: {verdict}", scenario.path.display())
}

fn json(hunt: &HuntSummary, plan: &Plan) -> serde_json::Value {
    let Tally { runs, events, operations, invalid, undecided, endless, faults, .. } = &hunt.tally;
    let finding = |Found { problem, candidate, run, events, .. }: &Found| {
        serde_json::json!({
            "problem": problem.to_string(), "seed": candidate.test.seed.0, "branches": branches(&candidate.test),
            "runs": run, "events": events, "needed-skew-ms": skew::needed_ms(&plan.trial, candidate, problem),
        })
    };
    let findings: Vec<_> = hunt.findings.iter().map(finding).collect();
    let mut json = serde_json::json!({
        "verdict": hunt.verdict(), "findings": findings, "runs": runs, "events": events, "operations": operations, "invalid": invalid,
        "undecided": undecided, "endless": endless, "faults": faults, "seconds": hunt.search_time.as_secs_f64(),
        "hardly-searched": hunt.has_hardly_searched(), "reach": hunt.reach,
        "cpu-seconds": cpu_time::ProcessTime::now().as_duration().as_secs_f64(),
    });
    if let Some((seed, reason)) = &hunt.doubt {
        json["doubt"] = serde_json::json!({"seed": seed, "reason": reason});
    }
    if let Some(inconclusive) = &hunt.inconclusive {
        json["inconclusive"] =
            serde_json::json!({"reason": inconclusive.reason, "causes": inconclusive.causes});
    }
    json
}

/// A JUnit test case for each problem, or one for the hunt if it has found none.
fn cases(arguments: &Arguments, hunt: &HuntSummary, mut details: BTreeMap<String, String>) -> Vec<Case> {
    let (tally, seconds, reasons) = (&hunt.tally, hunt.search_time.as_secs_f64(), why_inconclusive(hunt));
    let shard =
        if arguments.shard == Shard::WHOLE { String::new() } else { format!(" shard {}", arguments.shard) };
    let name = format!("{}{shard}", arguments.test.spec.workload);
    if tally.known.is_empty() {
        let problem = reasons.split_first().map(|(reason, causes)| junit::Problem {
            details: causes.join("\n"),
            ..junit::Problem::error("unknown", reason.clone())
        });
        let unproven =
            |(seed, doubt)| junit::Problem::error("unproven", format!("with --seed {seed}, {doubt}"));
        return vec![Case { name, seconds, problem: problem.or_else(|| hunt.doubt.clone().map(unproven)) }];
    }
    let failure = |(kind, runs): (&String, &u64)| {
        let message = match runs {
            0 => format!("{kind} in a corpus scenario"),
            _ => format!("{kind} in {runs} of {}", counted(tally.runs as usize, "run")),
        };
        let details =
            details.remove(kind).unwrap_or_else(|| "an earlier hunt found it; see the corpus".to_owned());
        let problem = Some(junit::Problem { is_failure: true, kind: kind.clone(), message, details });
        Case { name: format!("{name}: {kind}"), seconds: seconds / tally.known.len() as f64, problem }
    };
    tally.known.iter().map(failure).collect()
}

/// The first violation of a run that has this problem, with its operations and causes.
fn evidence(indent: &str, outcome: &Outcome, problem: &Problem) -> String {
    let finding = outcome.results.violations.iter().find(|finding| finding.problem() == *problem);
    finding
        .map(|finding| findings::violation(indent, finding, Some(&outcome.run.history)))
        .unwrap_or_default()
}

/// Explains why the hunt has no verdict, with the causes found in its first run. Returns no lines if the
/// hunt has a verdict.
fn why_inconclusive(hunt: &HuntSummary) -> Vec<String> {
    let Some(inconclusive) = &hunt.inconclusive else { return Vec::new() };
    let causes = inconclusive.causes.iter().map(|line| format!("    {line}"));
    [inconclusive.reason.clone()].into_iter().chain(causes).collect()
}

/// The `host test` command that reruns one seed of the hunt.
fn one_run(flags: &host_test::Arguments, seed: impl std::fmt::Display) -> String {
    format!("{HOST} test {} --seed {seed}{}", flags.replay_flags(), flags.replay_arguments())
}

/// The command that replays a run of the hunt, including the points at which it branched to other seeds.
fn replay(flags: &host_test::Arguments, test: &Test) -> String {
    let mut flags = flags.clone();
    flags.spec.branch = branches(test);
    one_run(&flags, test.seed)
}

fn branches(test: &Test) -> Vec<(u64, u64)> {
    test.variation.branches.iter().map(|branch| (branch.at_ns, branch.seed.0)).collect()
}

/// Summarizes the findings and the coverage, so that the user can judge a hunt that found nothing. All
/// figures except `runs` and `wall` include earlier hunts.
fn summary(hunt: &HuntSummary, trial: &Trial) -> String {
    let tried = &trial.test.faults;
    let (tally, runs, wall) = (&hunt.tally, hunt.runs, hunt.search_time.as_secs_f64());
    let format_runs = |count: u64| counted(count as usize, "run");
    let wrong = match hunt.verdict() {
        verdict if verdict <= Verdict::Unproven => "no violations found".to_owned(),
        verdict if !verdict.is_failure() => "inconclusive".to_owned(),
        _ if tally.invalid == 0 => "no new violations".to_owned(),
        _ => format!("{} invalid", tally.invalid),
    };
    let events = tally.events as f64 / 1e6;
    let before = match tally.runs == runs {
        true => String::new(),
        false => format!(" ({} including earlier hunts)", format_runs(tally.runs)),
    };
    let mut lines =
        vec![format!("{} in {wall:.1} s{before}, {events:.1} million events: {wrong}", format_runs(runs))];
    if hunt.has_hardly_searched() {
        lines.push("  this hunt has hardly searched, because many bugs take hundreds of runs; raise --for, --runs or --events".to_owned());
    }
    lines.extend(tally.known.iter().map(|(problem, runs)| match runs {
        0 => format!("  {problem}: in a corpus scenario"),
        runs => format!("  {problem}: in {}", format_runs(*runs)),
    }));
    lines.extend(why_inconclusive(hunt).iter().map(|line| format!("  {line}")));
    let doubt = hunt.doubt.iter().filter(|_| hunt.verdict() == Verdict::Unproven);
    lines.extend(doubt.map(|(seed, doubt)| format!("  unproven: with --seed {seed}, {doubt}")));
    let faults: Vec<_> = tally.faults.iter().map(|(fault, runs)| format!("{fault} in {runs}")).collect();
    // How far the search went matters only if it has found nothing.
    let has_findings = !hunt.findings.is_empty();
    if !faults.is_empty() && !has_findings {
        lines.push(format!("  runs per fault: {}", faults.join(", ")));
    }
    // Suggest only useful faults. Except for servers, `kill` already covers `kill-process`, and few programs
    // check their files for corruption.
    let is_relevant = |fault: Fault| match describe(fault).requires {
        Requirement::Servers => false,
        Requirement::Programs => trial.subject.has_sockets(),
        _ if fault == Fault::Service => hunt.calls_services,
        _ => fault != Fault::KillProcess || trial.subject.has_sockets(),
    };
    let untried = Fault::all().filter(|fault| is_relevant(*fault) && !tried.has(*fault));
    // `--max-skew` and the strategy `clients` inject faults that --nemesis does not list.
    let untried =
        untried.filter(|fault| *fault == Fault::OneWay || !tally.faults.contains_key(fault.as_str()));
    let untried: Vec<_> = untried.map(Fault::as_str).collect();
    if !untried.is_empty() && !has_findings {
        lines.push(format!("  faults not tried: {}; add them with --nemesis", untried.join(", ")));
    }
    if hunt.verdict() <= Verdict::Unproven && runs > 0 {
        lines.push(limits::describe(&hunt.reach));
    }
    let (features, last, all) = (tally.features.len(), tally.last_new, tally.runs);
    lines.extend((!has_findings).then(|| format!(
        "  coverage: {} of message exchanges and outcomes; the last new one appeared in run {last} of {all}",
        counted(features, "kind")
    )));
    if tally.undecided > 0 {
        let example = tally.example_undecided.as_ref().filter(|_| hunt.inconclusive.is_none());
        let example =
            example.map_or_else(String::new, |(seed, reason)| format!("; with --seed {seed}: {reason}"));
        lines.push(format!("  {} could not be checked{example}", format_runs(tally.undecided)));
    }
    if tally.endless > 0 {
        let seed = tally.example_endless.map_or_else(String::new, |seed| format!(", such as --seed {seed}"));
        lines.push(format!(
            "  {} hit the event limit{seed}: nodes never stop sending messages",
            format_runs(tally.endless)
        ));
    }
    let lines: String = lines.iter().map(|line| findings::line("", line)).collect();
    lines.trim_end().to_owned()
}
